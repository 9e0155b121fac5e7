//! A message's header: the original fields, and those that only the properties have.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mail_builder::headers::Header;
use mail_builder::headers::address::Address;
use mail_builder::headers::text::Text;
use postino_message::outlook::Reader;
use postino_message::{
    AddressItem, Field, addresses, date_field, fields, first_field, message_ids,
};

use crate::Key;
use crate::keys;
use crate::party::{Party, RECEIVER, RECIPIENT, SENDER, smtp_address};
use crate::source::{Source, View, one_line};

/// The longest value that fits in a line.
const MAX_WORD: usize = 900;
const MAX_REFERENCES: usize = 1000;

/// Each field with its recipient type, and the property that has only the names.
const RECIPIENT_FIELDS: [(&str, i64, u16); 3] =
    [("To", 1, 0x0e04), ("Cc", 2, 0x0e03), ("Bcc", 3, 0x0e02)];

/// All fields but those of the MIME entity.
pub(super) fn write(source: &Source<'_>) -> Vec<u8> {
    let mut out = original(source);
    let was_transported = first_field(&out, "From").is_some();
    let derived = derived(source);
    for field in fields(&derived) {
        let is_essential = ["Date", "From", "To", "Cc", "Bcc", "Subject", "Message-ID"];
        let is_wanted = !was_transported || is_essential.iter().any(|it| field.is(it));
        if is_wanted && !fields(&out).any(|it| it.name.eq_ignore_ascii_case(field.name)) {
            out.extend(&derived[field.range.start as usize..field.range.end as usize]);
        }
    }
    if first_field(&out, "Message-ID").is_none() {
        // Neither a resolved address nor a repaired attachment may change it.
        let id = source.derived_uid();
        out.extend(format!("Message-ID: <{id}@outlook.invalid>\r\n").bytes());
    }
    out.extend(b"MIME-Version: 1.0\r\n");
    out
}

/// Whether a field describes the body's encoding, which the conversion changes.
pub(super) fn is_mime(field: &Field<'_>) -> bool {
    let prefix = field.name.get(..8).unwrap_or_default();
    let is_content = prefix.eq_ignore_ascii_case(b"Content-");
    // Outlook knows a message with restricted permission by its class.
    let is_kept = field.is("Content-Language") || field.is("Content-Class");
    (is_content && !is_kept) || field.is("MIME-Version")
}

/// The fields with which the message arrived, without the MIME fields.
fn original(view: &View<'_>) -> Vec<u8> {
    let text = view.text(keys::TRANSPORT_HEADERS).unwrap_or_default();
    let lines = text.trim().lines();
    let block: String = lines.map(|it| it.replace('\r', " ") + "\r\n").collect();
    let is_valid = |it: &Field<'_>| !it.name.is_empty() && it.name.iter().all(u8::is_ascii_graphic);
    let kept = fields(block.as_bytes()).filter(|it| is_valid(it) && !is_mime(it));
    kept.flat_map(|it| [it.name, b":", it.raw, b"\r\n"].concat())
        .collect()
}

/// The address in the original `From` field.
pub(crate) fn original_author(view: &View<'_>) -> Option<String> {
    let block = original(view);
    let value = first_field(&block, "From")?.unfolded();
    let AddressItem::Mailbox(mailbox) = addresses(&value).into_iter().next()? else {
        return None;
    };
    let address = [mailbox.local, mailbox.domain?].join(&b'@');
    smtp_address(str::from_utf8(&address).ok()?)
}

pub(super) fn push_field(out: &mut Vec<u8>, name: &str, value: &impl Header) {
    out.extend(name.bytes().chain(*b": "));
    value.write_header(out, name.len() + 2);
}

fn derived(source: &Source<'_>) -> Vec<u8> {
    let sent = source.stamp([
        keys::SUBMITTED,
        keys::DELIVERED,
        keys::CREATED,
        keys::MODIFIED,
    ]);
    let mut out = sent.map(date_field).unwrap_or_default().into_bytes();
    push_parties(&mut out, source);
    let categories = Some(source.categories().join(", ")).filter(|it| !it.is_empty());
    let texts = [
        ("Subject", source.subject()),
        ("Thread-Topic", source.line(keys::TOPIC)),
        ("Keywords", categories),
    ];
    for (name, text) in texts {
        if let Some(text) = text {
            push_field(&mut out, name, &Text::new(text));
        }
    }
    let index = source
        .binary(keys::THREAD_INDEX)
        .map(|it| STANDARD.encode(it));
    let word = |key, words: &[&str]| {
        let word = words.get(usize::try_from(source.integer(key)?).ok()?)?;
        Some((*word).to_owned())
    };
    let words = [
        ("Message-ID", ids(source, keys::MESSAGE_ID, 1)),
        (
            "In-Reply-To",
            ids(source, keys::IN_REPLY_TO, MAX_REFERENCES),
        ),
        ("References", ids(source, keys::REFERENCES, MAX_REFERENCES)),
        ("Thread-Index", index.filter(|it| it.len() < MAX_WORD)),
        ("Importance", word(keys::IMPORTANCE, &["low", "", "high"])),
        ("X-Priority", word(keys::IMPORTANCE, &["5", "", "1"])),
        (
            "Sensitivity",
            word(
                keys::SENSITIVITY,
                &["", "Personal", "Private", "Company-Confidential"],
            ),
        ),
    ];
    for (name, value) in words {
        if let Some(value) = value.filter(|it| !it.is_empty()) {
            out.extend(format!("{name}: {value}\r\n").bytes());
        }
    }
    out
}

fn ids(view: &View<'_>, key: Key, limit: usize) -> Option<String> {
    let mut value = view.line(key)?;
    if !value.contains('<') {
        value = format!("<{value}>");
    }
    let mut ids = message_ids(value.as_bytes(), limit);
    ids.retain(|id| id.len() < MAX_WORD);
    Some(ids.join("\r\n "))
}

fn push_parties(out: &mut Vec<u8>, source: &Source<'_>) {
    let directory = &source.context.directory;
    let mut push = |field, parties: Vec<Party>| {
        let written = parties.iter().map(|party| {
            let address = party.address(directory);
            let name = party
                .name
                .as_ref()
                .filter(|it| it.trim_matches('\'') != address);
            Address::new_address(name.map(|it| format!("{it:.255}")), address)
        });
        if !parties.is_empty() {
            push_field(out, field, &Address::new_list(written.collect()));
        }
    };
    let author = Party::author(source);
    let is_delegate = |sender: &Party| {
        let other = |it: &Party| {
            it.address(directory)
                .eq_ignore_ascii_case(&sender.address(directory))
        };
        !author.as_ref().is_some_and(other)
    };
    let sender = Party::read(source, SENDER).filter(is_delegate);
    push("From", Vec::from_iter(author));
    push("Sender", Vec::from_iter(sender));
    push("Reply-To", reply_to(source).unwrap_or_default());
    // A delivery report's table lists the recipients of the original message.
    let class = source
        .line(keys::CLASS)
        .unwrap_or_default()
        .to_ascii_uppercase();
    if source.is("REPORT") && (class.ends_with(".NDR") || class.ends_with(".DR")) {
        return push("To", Vec::from_iter(Party::read(source, RECEIVER)));
    }
    for (field, kind, names) in RECIPIENT_FIELDS {
        // The high bits are flags for resending.
        let is_here = |row: &View<'_>| row.integer(keys::RECIPIENT_TYPE).unwrap_or(1) & 0xf == kind;
        let rows = source.recipients().filter(is_here);
        let mut parties: Vec<_> = rows
            .filter_map(|row| Party::read(&row, RECIPIENT))
            .collect();
        if let Some(names) = source
            .text(Key::Tag(names))
            .filter(|_| source.item.recipients.is_empty())
        {
            let names = names.split(';').map(one_line).filter(|it| !it.is_empty());
            parties.extend(names.map(|name| Party::new(Some(name), None)));
        }
        push(field, parties);
    }
}

/// Reads a FlatEntryList (MS-OXCDATA section 2.3.3).
fn reply_to(view: &View<'_>) -> Option<Vec<Party>> {
    let mut reader = Reader(view.binary(keys::REPLY_ENTRIES)?);
    let (count, _size) = (reader.u32()?, reader.u32()?);
    let entries = (0..count).map_while(|_| {
        let entry = reader.block()?;
        let _padding = reader.take(entry.len().wrapping_neg() % 4);
        Some(entry)
    });
    Some(
        entries
            .filter_map(|it| Party::of_entry(it, view.code_page))
            .collect(),
    )
}
