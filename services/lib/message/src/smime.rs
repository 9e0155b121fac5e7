//! Signed mail: the content of S/MIME signed-data (RFC 8551 section 3.5.2), and detached signatures
//! (RFC 1847 section 2.1). No signature is verified.

use crate::decode::{Encoding, TransferDecoder};
use crate::{ContentType, Email, Part, first_field};

const OCTET_STRING: u8 = 0x04;
const SEQUENCE: u8 = 0x30;
/// `[0] EXPLICIT`.
const CONTENT: u8 = 0xa0;
/// The bit in the tag of an element that consists of other elements.
const CONSTRUCTED: u8 = 0x20;
/// The encoded OIDs `id-data` and `id-signedData` (RFC 5652 sections 4 and 5.1).
const DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const SIGNED_DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
/// The most constructed elements within each other, in one field of SignedData.
const MAX_DEPTH: u8 = 8;

/// The message's only part, if it may be signed-data.
pub fn opaque_part(email: &Email) -> Option<&Part> {
    let part = email.parts.first().filter(|part| part.header.start == 0)?;
    let is_cms = matches!(
        part.content_type.as_str(),
        "application/pkcs7-mime" | "application/x-pkcs7-mime"
    );
    // Only BODYSTRUCTURE has the parameter `smime-type`, which is optional.
    let is_encrypted = || {
        let word = b"enveloped-data";
        let mut words = email.bodystructure.windows(word.len());
        words.any(|it| it.eq_ignore_ascii_case(word))
    };
    (is_cms && !is_encrypted()).then_some(part)
}

/// Whether a part is signed-data or enveloped-data.
pub(crate) fn is_cms(part: &ContentType) -> bool {
    part.is("application", "pkcs7-mime") || part.is("application", "x-pkcs7-mime")
}

/// Whether the second part of a message is its detached S/MIME or OpenPGP signature.
pub fn is_signature(message: &ContentType, second: &ContentType) -> bool {
    let subtypes = ["pkcs7-signature", "x-pkcs7-signature", "pgp-signature"];
    message.is("multipart", "signed") && subtypes.iter().any(|it| second.is("application", it))
}

/// The content of signed-data.
#[derive(Debug)]
pub struct Signed {
    /// A MIME entity. It is shorter than the input.
    pub entity: Vec<u8>,
    /// False if the input ends or is malformed within the entity.
    pub is_whole: bool,
}

impl Signed {
    /// Reads the body of a part, or its start. `None` unless it is signed-data around a MIME entity.
    pub fn read(encoding: Encoding, body: &[u8]) -> Option<Self> {
        let mut decoder = TransferDecoder::new(encoding);
        let mut cms = Vec::with_capacity(body.len());
        decoder.feed(body, &mut cms);
        decoder.finish(&mut cms);
        let mut rest = content(&cms)?;
        let mut entity = Vec::with_capacity(rest.len());
        let is_whole = take_element(&mut rest, MAX_DEPTH, &mut entity).is_some();
        // A signed file, such as `invoice.pdf.p7m`, has no header.
        let is_mime = entity.starts_with(b"\r\n") || first_field(&entity, "Content-Type").is_some();
        is_mime.then_some(Self { entity, is_whole })
    }
}

/// The input from the OCTET STRING `eContent` on (RFC 5652 sections 3, 5.1 and 5.2).
fn content(cms: &[u8]) -> Option<&[u8]> {
    let rest = enter(cms, SEQUENCE)?.strip_prefix(SIGNED_DATA)?;
    let mut rest = enter(enter(rest, CONTENT)?, SEQUENCE)?;
    // The version and the digest algorithms.
    for _ in 0..2 {
        take_element(&mut rest, MAX_DEPTH, &mut Vec::new())?;
    }
    let rest = enter(enter(rest, SEQUENCE)?.strip_prefix(DATA)?, CONTENT)?;
    // Without `eContent`, the certificates follow under the same tag.
    let tag = *rest.first()? & !CONSTRUCTED;
    (tag == OCTET_STRING).then_some(rest)
}

/// The input after the header of an element with this tag.
fn enter(mut rest: &[u8], tag: u8) -> Option<&[u8]> {
    let (found, _) = take_header(&mut rest)?;
    (found == tag).then_some(rest)
}

/// A BER tag and length (X.690 section 8.1). An indefinite length is `None`.
fn take_header(rest: &mut &[u8]) -> Option<(u8, Option<usize>)> {
    let (&[tag, first], after) = rest.split_first_chunk::<2>()?;
    *rest = after;
    let length = match first {
        0..=0x7f => Some(usize::from(first)),
        0x80 => None,
        _ => {
            let (digits, after) = after.split_at_checked(usize::from(first & 0x7f))?;
            *rest = after;
            let push = |sum: usize, digit: &u8| Some(sum.checked_mul(256)? | usize::from(*digit));
            Some(digits.iter().try_fold(0, push)?)
        }
    };
    Some((tag, length))
}

/// Appends the contents of the primitive elements in the next element, which joins the chunks of an
/// OCTET STRING. `None` if it is cut short or malformed; `out` then has the contents before that place.
fn take_element(rest: &mut &[u8], depth: u8, out: &mut Vec<u8>) -> Option<()> {
    let (tag, length) = take_header(rest)?;
    let is_primitive = tag & CONSTRUCTED == 0;
    let Some(length) = length else {
        let depth = depth.checked_sub(1).filter(|_| !is_primitive)?;
        while !rest.starts_with(&[0, 0]) {
            take_element(rest, depth, out)?;
        }
        return take_header(rest).map(drop);
    };
    let (mut contents, after) = rest.split_at(length.min(rest.len()));
    *rest = after;
    let is_whole = contents.len() == length;
    if is_primitive {
        out.extend_from_slice(contents);
    } else {
        while !contents.is_empty() {
            take_element(&mut contents, depth.checked_sub(1)?, out)?;
        }
    }
    is_whole.then_some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTITY: &[u8] = b"\r\nText";

    /// Signed-data with indefinite lengths, up to the end of this `eContent`.
    fn cms(content: &[u8]) -> Vec<u8> {
        let fields: &[u8] = b"\xa0\x80\x30\x80\x02\x01\x01\x31\x80\x30\x00\x00\x00\x30\x80";
        let pieces: [&[u8]; 6] = [b"\x30\x80", SIGNED_DATA, fields, DATA, b"\xa0\x80", content];
        pieces.concat()
    }

    fn read(cms: &[u8]) -> Option<(Vec<u8>, bool)> {
        Signed::read(Encoding::Identity, cms).map(|it| (it.entity, it.is_whole))
    }

    #[test]
    fn chunks_are_joined_and_a_cut_is_noticed() {
        let contents: [&[u8]; 4] = [
            b"\x04\x06\r\nText",
            b"\x04\x84\0\0\0\x06\r\nText",
            b"\x24\x0a\x04\x03\r\nT\x04\x03ext",
            b"\x24\x80\x04\x03\r\nT\x04\x00\x24\x80\x04\x03ext\0\0\0\0",
        ];
        for content in contents {
            let whole = cms(content);
            assert_eq!(read(&whole), Some((ENTITY.to_vec(), true)));
            for (start, is_whole) in (0..whole.len()).filter_map(|end| read(&whole[..end])) {
                assert!(!is_whole && ENTITY.starts_with(&start));
            }
            for at in 0..whole.len() {
                for byte in [0, 0x24, 0x7f, 0x80, 0x88, 0xff] {
                    let mut changed = whole.clone();
                    changed[at] = byte;
                    assert!(read(&changed).is_none_or(|(entity, _)| entity.len() < whole.len()));
                }
            }
        }
    }

    #[test]
    fn other_content_is_refused() {
        let deep = [b"\x24\x80".repeat(100_000), b"\x04\x06\r\nText".to_vec()].concat();
        let contents: [&[u8]; 5] = [
            &deep,
            b"\x30\x08\x04\x06\r\nText",
            b"\x04\x89\x01\0\0\0\0\0\0\0\x06\r\nText",
            b"\x04\x80\x04\x06\r\nText\0\0",
            b"\x04\x08%PDF-1.4",
        ];
        for content in contents {
            assert_eq!(read(&cms(content)), None);
        }
    }
}
