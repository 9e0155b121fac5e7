//! What a message is sorted and threaded by (RFC 5256, RFC 5957).

use postino_imap::order::Keys;
use postino_message::decode::decode_text;
use postino_message::text::sort_key;
use postino_message::{AddressItem, Field, addresses, base_subject, fields, message_ids};

use crate::cache::{Record, Row};

/// Octets of a subject from which its base subject is taken.
const MAX_SUBJECT: usize = 2000;

/// The nearest ancestors that threading uses.
const MAX_REFERENCES: usize = 100;

const NAMES: [&str; 7] = [
    "Subject",
    "From",
    "To",
    "Cc",
    "Message-ID",
    "References",
    "In-Reply-To",
];

pub(super) fn of(row: &Row, record: &Record, header: &[u8]) -> Keys {
    Keys {
        arrival: row.internal_date().unix(),
        sent: record.email.sent_seconds,
        size: row.size,
        ..of_header(header)
    }
}

/// Enough for ARRIVAL, DATE and SIZE.
pub(super) fn without_texts(row: &Row, sent: Option<i64>) -> Keys {
    Keys {
        arrival: row.internal_date().unix(),
        sent,
        size: row.size,
        ..Keys::default()
    }
}

fn of_header(header: &[u8]) -> Keys {
    let mut first: [Option<Field<'_>>; NAMES.len()] = [None; NAMES.len()];
    for field in fields(header) {
        if let Some(at) = NAMES.iter().position(|name| field.is(name)) {
            first[at].get_or_insert(field);
        }
    }
    let [subject, from, to, cc, message_id, references, in_reply_to] =
        first.map(|field| field.map(|field| field.unfolded()).unwrap_or_default());
    let mut references = ids(&references);
    references.drain(..references.len().saturating_sub(MAX_REFERENCES));
    if references.is_empty() {
        references.extend(ids(&in_reply_to).into_iter().next());
    }
    let base = base_subject(&subject);
    let ((from, display_from), (to, display_to)) = (first_address(&from), first_address(&to));
    Keys {
        subject: sort_key(&base),
        is_reply: is_reply(&subject, &base),
        from,
        to,
        cc: first_address(&cc).0,
        display_from,
        display_to,
        message_id: ids(&message_id).into_iter().next(),
        references,
        ..Keys::default()
    }
}

/// The valid message ids of a field. Quoting makes no difference (RFC 5256 section 3).
fn ids(value: &[u8]) -> Vec<String> {
    let mut ids = message_ids(value, usize::MAX);
    ids.retain(|id| id.contains('@'));
    for id in &mut ids {
        id.retain(|character| character != '"');
    }
    ids
}

/// Whether more than leading `[tags]` was removed to get the base subject.
fn is_reply(subject: &[u8], base: &str) -> bool {
    let decoded = decode_text(&subject[..subject.len().min(MAX_SUBJECT)]);
    let text = decoded.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut rest = text.as_str();
    while rest != base {
        match rest.strip_prefix('[').and_then(|tag| tag.split_once(']')) {
            Some((_, after)) => rest = after.trim_start(),
            None => return true,
        }
    }
    false
}

/// The local part and the display form of a field's first address.
fn first_address(value: &[u8]) -> (String, String) {
    let text = |octets: &[u8]| String::from_utf8_lossy(octets).into_owned();
    match addresses(value).first() {
        Some(AddressItem::Mailbox(mailbox)) => {
            let local = text(&mailbox.local);
            let name = mailbox.name.as_deref().map(decode_text);
            let display = match (name.filter(|name| !name.is_empty()), &mailbox.domain) {
                (Some(name), _) => name,
                (None, Some(domain)) => format!("{local}@{}", text(domain)),
                (None, None) => local.clone(),
            };
            (sort_key(&local), sort_key(&display))
        }
        // ENVELOPE has a group's name in the place of the local part.
        Some(AddressItem::GroupStart(name)) => {
            (sort_key(&text(name)), sort_key(&decode_text(name)))
        }
        Some(AddressItem::GroupEnd) | None => Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_and_forwards_are_told_from_tags() {
        for (subject, expected) in [
            ("hello", false),
            ("[a] [b]  hello", false),
            ("[a] [b]", false),
            ("", false),
            ("[list] Re: hello", true),
            ("hello (fwd)", true),
            ("[Fwd: hello]", true),
            ("Re:", true),
        ] {
            let keys = of_header(format!("Subject: {subject}\r\n\r\n").as_bytes());
            assert_eq!(keys.is_reply, expected, "{subject}");
        }
    }

    #[test]
    fn addresses_and_ids_are_normalized() {
        let keys = of_header(
            b"From: =?utf-8?q?Zo=C3=AB?= <z@example.org>, a@example.org\r\nTo: b@example.org\r\n\
              Cc: team: c@example.org;\r\nMessage-ID: <\"1\"@example.org>\r\nReferences: <none>\r\n\
              In-Reply-To: <2@example.org> <3@example.org>\r\n\r\n",
        );
        assert_eq!([keys.from, keys.to, keys.cc], ["Z", "B", "TEAM"]);
        let names = [keys.display_from, keys.display_to];
        assert_eq!(names, ["ZOE\u{308}", "B@EXAMPLE.ORG"]);
        assert_eq!(keys.message_id.as_deref(), Some("<1@example.org>"));
        assert_eq!(keys.references, ["<2@example.org>"]);
    }
}
