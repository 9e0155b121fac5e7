//! Header fields in which mail software records the state of a message: flags, UIDs and labels.

use postino_message::{Field, fields, first_field, parse_date};
use postino_types::{Flag, FlagSet};

/// The UTF-8 byte order mark.
pub(crate) const BOM: &[u8] = b"\xef\xbb\xbf";

/// Dovecot hides these fields of an mbox file from clients.
const DOVECOT: [&str; 7] = [
    "Content-Length",
    "Status",
    "X-IMAP",
    "X-IMAPbase",
    "X-Keywords",
    "X-Status",
    "X-UID",
];
/// Thunderbird rewrites these fields in place when a flag changes.
const MOZILLA: [&str; 3] = ["X-Mozilla-Status", "X-Mozilla-Status2", "X-Mozilla-Keys"];
const X_STATUS: [(char, Flag); 4] = [
    ('D', Flag::Deleted),
    ('F', Flag::Flagged),
    ('A', Flag::Answered),
    ('T', Flag::Draft),
];

/// The UID state of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UidBase {
    /// UIDVALIDITY.
    pub validity: u32,
    /// UIDNEXT.
    pub next: u32,
}

/// What the header of a message records about it.
#[derive(Debug, Default)]
pub struct Metadata {
    /// System flags and keywords.
    pub flags: FlagSet,
    /// The time of the first `Received` field, or else of `Date`, in Unix milliseconds.
    pub date_ms: Option<i64>,
    /// `X-UID`, in a file that has a [`UidBase`].
    pub uid: Option<u32>,
    /// `Content-Length`.
    pub content_length: Option<usize>,
    /// Whether this is the pseudo message in which Dovecot and UW-IMAP keep a folder's UID state.
    pub is_placeholder: bool,
    /// Whether Thunderbird deleted the message and has not compacted the folder since.
    pub is_expunged: bool,
    /// The decoded `X-Gmail-Labels` of Google Takeout.
    pub labels: Option<String>,
    /// What could not be kept.
    pub warnings: Vec<String>,
}

pub(crate) fn is_empty_line(line: &[u8]) -> bool {
    matches!(line, b"\n" | b"\r\n")
}

/// Whether text starts with a field name and a colon (RFC 5322 sections 2.2 and 4.5).
pub(crate) fn is_field(text: &[u8]) -> bool {
    let is_name = |octet: &&u8| octet.is_ascii_graphic() && **octet != b':';
    let name = text.iter().take_while(is_name).count();
    let mut rest = text[name..]
        .iter()
        .skip_while(|c| matches!(c, b' ' | b'\t'));
    name > 0 && rest.next() == Some(&b':')
}

/// The UID state in the first header of an mbox file: UIDVALIDITY, then the last UID used.
pub(crate) fn uid_base(header: &[u8]) -> Option<UidBase> {
    let field = fields(header).find(|field| field.is("X-IMAPbase") || field.is("X-IMAP"))?;
    let text = text(&field);
    let mut numbers = text.split_whitespace().map(str::parse::<u32>);
    let validity = numbers.next()?.ok().filter(|validity| *validity > 0)?;
    let next = numbers.next()?.ok()?.checked_add(1)?;
    Some(UidBase { validity, next })
}

/// The metadata of a message in an mbox file, and its header without the fields that only hold state.
pub(crate) fn of_mbox(header: &[u8], is_dovecot: bool) -> (Metadata, Vec<u8>) {
    if !is_dovecot && let Some((metadata, own)) = exported(header) {
        return (metadata, own.to_vec());
    }
    let (mut metadata, rest) = match is_dovecot {
        true => (dated(header), without(header, &DOVECOT)),
        false => of_thunderbird(header),
    };
    let separators: &[char] = if is_dovecot {
        &[' ', '\t']
    } else {
        &[' ', '\t', ',']
    };
    // Takeout puts the field first. Further down, it came with the message.
    let labels = fields(header)
        .take(2)
        .find(|field| field.is("X-Gmail-Labels"));
    metadata.labels = labels.filter(|_| !is_dovecot).map(|field| field.decoded());
    // Thunderbird, Takeout and readpst have their own fields for flags, so `X-Status` there is the sender's.
    let has_flags = !is_dovecot && (rest.len() < header.len() || is_readpst(header));
    if !has_flags && metadata.labels.is_none() {
        for field in fields(header) {
            metadata.add_flags(&field, separators);
        }
    } else if is_readpst(header)
        && let Some(status) = first_field(header, "Status")
    {
        metadata.add_flags(&status, &[]);
    }
    let value = |name| first_field(header, name).map(|field| text(&field));
    metadata.content_length = value("Content-Length").and_then(|text| text.parse().ok());
    metadata.uid = value("X-UID").and_then(|text| text.parse().ok());
    metadata.is_placeholder = value("X-IMAP").is_some()
        && value("Subject").is_some_and(|text| text.contains("FOLDER INTERNAL DATA"));
    (metadata, rest)
}

/// The metadata of a message that has a file of its own, and its header without Thunderbird's fields.
pub(crate) fn of_file(header: &[u8]) -> (Metadata, Vec<u8>) {
    let (mut metadata, rest) = of_thunderbird(header);
    // `Status` can only mark the message as read. `X-Status` may be the sender's, and could delete it.
    if rest.len() == header.len()
        && let Some(status) = first_field(header, "Status")
        && text(&status).trim().chars().all(|c| "RO".contains(c))
    {
        metadata.add_flags(&status, &[]);
    }
    (metadata, rest)
}

/// The date and Thunderbird's flags, and the header without Thunderbird's fields.
fn of_thunderbird(header: &[u8]) -> (Metadata, Vec<u8>) {
    let mut metadata = dated(header);
    // Only at most X-Account-Key and X-UIDL precede Thunderbird's own. A sender's field must not mark a
    // message as deleted.
    let mut own =
        fields(header).skip_while(|field| field.is("X-Account-Key") || field.is("X-UIDL"));
    if !own
        .next()
        .is_some_and(|field| MOZILLA.iter().any(|name| field.is(name)))
    {
        return (metadata, header.to_vec());
    }
    metadata.add_mozilla(header);
    (metadata, without(header, &MOZILLA))
}

/// Whether readpst wrote this header. It puts every body in a multipart with its own boundary.
pub(crate) fn is_readpst(header: &[u8]) -> bool {
    fields(header)
        .any(|field| field.is("Content-Type") && text(&field).contains("boundary-LibPST-"))
}

/// Reads the flags that `mbox::Writer` puts first. What follows `Status` belongs to the message.
fn exported(header: &[u8]) -> Option<(Metadata, &[u8])> {
    let (mut metadata, mut rest) = (Metadata::default(), header);
    for line in header.split_inclusive(|octet| *octet == b'\n') {
        let field = fields(line).next()?;
        if !metadata.add_flags(&field, &[' ']) {
            return None;
        }
        rest = &rest[line.len()..];
        if field.is("Status") {
            metadata.date_ms = dated(rest).date_ms;
            return Some((metadata, rest));
        }
    }
    None
}

fn dated(header: &[u8]) -> Metadata {
    let received = first_field(header, "Received").and_then(|field| {
        let value = field.unfolded();
        let semicolon = value.iter().rposition(|octet| *octet == b';')?;
        parse_date(&value[semicolon + 1..])
    });
    let date = received.or_else(|| parse_date(&first_field(header, "Date")?.unfolded()));
    Metadata {
        date_ms: date.map(|date| date.seconds.saturating_mul(1000)),
        ..Metadata::default()
    }
}

fn text(field: &Field<'_>) -> String {
    String::from_utf8_lossy(&field.unfolded()).into_owned()
}

fn without(header: &[u8], names: &[&str]) -> Vec<u8> {
    let (mut kept, mut is_dropped) = (Vec::with_capacity(header.len()), false);
    for line in header.split_inclusive(|octet| *octet == b'\n') {
        if !matches!(line.first(), Some(b' ' | b'\t')) {
            let field = fields(line).next();
            is_dropped = field.is_some_and(|field| names.iter().any(|name| field.is(name)));
        }
        if !is_dropped {
            kept.extend_from_slice(line);
        }
    }
    kept
}

impl Metadata {
    /// Adds the flags of `Status`, `X-Status` or `X-Keywords`. Returns whether the field is one of these.
    fn add_flags(&mut self, field: &Field<'_>, separators: &[char]) -> bool {
        let letters: &[(char, Flag)] = if field.is("Status") {
            &[('R', Flag::Seen)]
        } else if field.is("X-Status") {
            &X_STATUS
        } else if field.is("X-Keywords") {
            for name in text(field).split(separators) {
                self.add_keyword(name);
            }
            return true;
        } else {
            return false;
        };
        let value = text(field);
        let set = letters.iter().filter(|(letter, _)| value.contains(*letter));
        self.flags.extend(set.map(|(_, flag)| flag.clone()));
        true
    }

    /// Adds a keyword, or a warning if IMAP does not allow its name.
    pub(crate) fn add_keyword(&mut self, name: &str) {
        match name.parse() {
            Ok(flag) => drop(self.flags.insert(flag)),
            Err(_) if name.is_empty() => {}
            Err(_) => self.warnings.push(invalid_keyword(name)),
        }
    }

    /// The bits are those of Thunderbird's `nsMsgMessageFlags`.
    fn add_mozilla(&mut self, header: &[u8]) {
        let [status, status2, keys] =
            MOZILLA.map(|name| first_field(header, name).map_or_else(String::new, |f| text(&f)));
        let hex = |text: &str| u32::from_str_radix(text, 16).unwrap_or(0);
        let bits = (hex(&status) & 0xffff) | (hex(&status2) & 0xffff_0000);
        for (bit, name) in [
            (0x1, "\\Seen"),
            (0x2, "\\Answered"),
            (0x4, "\\Flagged"),
            (0x1000, "$Forwarded"),
            (0x20_0000, "\\Deleted"),
            (0x80_0000, "$MDNSent"),
        ] {
            if bits & bit != 0 {
                self.add_keyword(name);
            }
        }
        self.is_expunged = bits & 0x8 != 0;
        if bits & 0x400 != 0 {
            let warning = "Thunderbird downloaded only part of this message";
            self.warnings.push(warning.to_owned());
        }
        for name in keys.split_whitespace() {
            self.add_keyword(name);
        }
    }
}

/// The warning for a keyword that is dropped.
pub(crate) fn invalid_keyword(name: &str) -> String {
    let name: String = name.chars().take(120).collect();
    format!("the keyword {name:?} is not valid in IMAP and is dropped")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_cannot_mark_an_exported_message_as_deleted() {
        for (first, is_unflagged) in [
            ("X-Mozilla-Status: 0000", true),
            ("X-Gmail-Labels: Inbox", true),
            ("From: a@example.org", false),
        ] {
            let header = format!("{first}\nSubject: s\nX-Status: D\n\n");
            let (metadata, _) = of_mbox(header.as_bytes(), false);
            assert_eq!(metadata.flags.is_empty(), is_unflagged, "{first}");
        }
    }
}
