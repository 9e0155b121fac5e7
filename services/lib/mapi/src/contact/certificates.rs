//! A contact's S/MIME certificates (MS-OXOABK section 2.2.4.36).

use postino_contacts::{Builder, Media};
use postino_message::outlook::Reader;

use crate::source::Source;
use crate::{Value, keys};

/// Starts an ASN.1 structure.
const SEQUENCE: u8 = 0x30;
/// The tags of the settings with the certificates for encryption and for signatures.
const CERTIFICATE_TAGS: [u16; 2] = [0x0003, 0x0008];
/// With a photo and a note, the card stays below the store's limit.
const MAX_SIZE: usize = 128 << 10;

pub(super) fn add(source: &Source<'_>, card: &mut Builder, omissions: &mut Vec<String>) {
    let mut size = 0;
    for value in source.list(keys::CERTIFICATES) {
        let Value::Binary(value) = value else {
            continue;
        };
        let (media_type, found) = match value.first() {
            None => continue,
            Some(&SEQUENCE) => ("application/pkcs7-mime", vec![value.as_slice()]),
            Some(_) => ("application/pkix-cert", certificates(value)),
        };
        size += value.len();
        if size > MAX_SIZE {
            return omissions.push("some certificates: they are over 128 KiB".to_owned());
        }
        if found.is_empty() {
            omissions.push("a certificate: the file has only its settings".to_owned());
        }
        for data in found {
            card.uri("KEY", &[], &Media::new(data.to_vec(), media_type).to_uri());
        }
    }
}

fn certificates(settings: &[u8]) -> Vec<&[u8]> {
    let mut reader = Reader(settings);
    let all = std::iter::from_fn(|| {
        let (tag, length) = (reader.u16()?, reader.u16()?);
        Some((tag, reader.take(usize::from(length).checked_sub(4)?)?))
    });
    let wanted =
        all.filter(|(tag, data)| CERTIFICATE_TAGS.contains(tag) && data.starts_with(&[SEQUENCE]));
    let mut found = Vec::from_iter(wanted.map(|it| it.1));
    found.dedup();
    found
}
