//! Signed and encrypted messages, whose only attachment is the original entity (MS-OXOSMIME).

use postino_message::fields;

use super::header::is_mime;
use super::part::{push_base64, push_lines};
use crate::keys;
use crate::source::Source;

/// The DER of the content types that begin a CMS structure.
const CMS_TYPES: [(&[u8], &str); 3] = [
    (b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02", "signed-data"),
    (b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x03", "enveloped-data"),
    (
        b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x10\x01\x17",
        "authEnveloped-data",
    ),
];

pub(super) fn entity(source: &Source<'_>) -> Option<Vec<u8>> {
    let [attachment] = &source.item.attachments[..] else {
        return None;
    };
    let class = source.line(keys::CLASS)?.to_ascii_lowercase();
    let is_smime = class.split('.').any(|it| it == "smime" || it == "secure");
    let data = source.of(&attachment.properties).binary(keys::DATA);
    let data = data.filter(|_| is_smime)?;
    opaque(data).or_else(|| clear_signed(data))
}

fn opaque(data: &[u8]) -> Option<Vec<u8>> {
    let start = &data[..data.len().min(24)];
    let begins = |oid: &[u8]| start.windows(oid.len()).any(|it| it == oid);
    let (_, kind) = CMS_TYPES.iter().find(|it| begins(it.0))?;
    let mut out = format!(
        "Content-Type: application/pkcs7-mime; smime-type={kind};\r\n name=\"smime.p7m\"\r\n\
         Content-Disposition: attachment; filename=\"smime.p7m\"\r\n"
    )
    .into_bytes();
    push_base64(&mut out, data);
    Some(out)
}

/// The signature covers only the first part, so the entity's other fields can go.
fn clear_signed(data: &[u8]) -> Option<Vec<u8>> {
    fields(data).find(|it| it.is("Content-Type"))?;
    let (mut out, mut end) = (Vec::new(), 0);
    for field in fields(data) {
        end = field.range.end as usize;
        if is_mime(&field) && !field.is("MIME-Version") {
            push_lines(&mut out, &data[field.range.start as usize..end]);
        }
    }
    let body = &data[end..];
    match body.starts_with(b"\r\n") {
        true => out.extend(body),
        false => push_lines(&mut out, body),
    }
    Some(out)
}
