//! Outlook's `winmail.dat` (MS-OXTNEF) as a MIME message.

#[cfg(test)]
mod tests;

use std::collections::HashMap;

use bytes::Bytes;
use postino_message::outlook::tnef::{Contents, File, SIGNATURE};
use serde_json::{Value, json};

use crate::{Defaults, Draft};

/// The body and the files of a TNEF stream as a message. A body that was written in RTF becomes
/// text, and also the file `message.rtf`.
///
/// `None` if the stream is not TNEF, is cut short or has over 500 files.
pub fn to_message(stream: &[u8]) -> Option<Vec<u8>> {
    let contents = Contents::read(stream)?;
    let rtf = contents.rtf.as_deref().map(|data| File {
        name: "message.rtf".to_owned(),
        data,
        ..File::default()
    });
    let (mut blobs, mut attachments) = (HashMap::new(), Vec::new());
    for (number, file) in contents.files.iter().chain(&rtf).enumerate() {
        blobs.insert(number.to_string(), Bytes::copy_from_slice(file.data));
        attachments.push(part(file, number));
    }
    let mut email = json!({"subject": one_line(&contents.subject), "attachments": attachments});
    let (list, body) = match contents.html.is_empty() {
        true => ("textBody", contents.text),
        false => ("htmlBody", contents.html),
    };
    email[list] = json!([{"partId": "body"}]);
    email["bodyValues"] = json!({"body": {"value": body}});
    // A body that contains the boundary adds only parts that its sender could have attached.
    let defaults = Defaults {
        now: 0,
        unique: "tnef",
        domain: "invalid",
    };
    Some(
        Draft::parse(email.as_object()?)
            .ok()?
            .write(&blobs, defaults),
    )
}

fn part(file: &File<'_>, number: usize) -> Value {
    let mut part = json!({"blobId": number.to_string()});
    if !file.name.is_empty() {
        part["name"] = one_line(&file.name).into();
    }
    // An attached Outlook item.
    if file.data.starts_with(&SIGNATURE.to_le_bytes()) {
        part["type"] = "application/ms-tnef".into();
    }
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@.-_$".contains(c);
    if (1..200).contains(&file.cid.len()) && file.cid.chars().all(is_plain) {
        part["cid"] = file.cid.as_str().into();
    }
    part
}

fn one_line(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(255).collect()
}
