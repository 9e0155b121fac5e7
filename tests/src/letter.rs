//! Letters for tests: each known by its Message-ID, with a body that cannot be compressed.

use std::fmt::Write as _;

use crate::seed;

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// A line of random characters, with its end.
const LINE: usize = 78;

/// A letter of about `size` octets with CRLF line ends.
pub fn letter(id: &str, from: &str, to: &str, size: usize) -> Vec<u8> {
    let mut bytes = header(id, from, to, size);
    random_lines(&mut bytes, size);
    bytes
}

/// The same, with the Message-ID that its text gives it, which comes first: so whoever has the letter can
/// tell whether the text is the one that was sent.
pub fn named_letter(from: &str, to: &str, size: usize) -> (String, Vec<u8>) {
    // Every id is as long as another one.
    let header_size = header(&fresh_id(), from, to, 0).len();
    let mut text = Vec::with_capacity(size);
    // Letters without a text would all have one name.
    random_lines(&mut text, size.saturating_sub(header_size).max(LINE));
    let id = id_of(&text);
    let mut bytes = header(&id, from, to, size);
    bytes.extend_from_slice(&text);
    (id, bytes)
}

/// The Message-ID of a letter as it is stored, and the one that its text would give it.
pub fn names(stored: &[u8]) -> Option<(String, String)> {
    let end = stored.windows(4).position(|octets| octets == b"\r\n\r\n")?;
    let header = String::from_utf8_lossy(&stored[..end]);
    let (_, id) = header.split_once("Message-ID: <")?;
    let (id, _) = id.split_once('>')?;
    Some((id.to_owned(), id_of(&stored[end + 4..])))
}

fn id_of(text: &[u8]) -> String {
    let hash = blake3::hash(text).to_hex();
    format!("{}@e2e.test", &hash[..16])
}

/// A header with the empty line behind it, and room for the rest of a letter.
fn header(id: &str, from: &str, to: &str, size: usize) -> Vec<u8> {
    let mut text = String::with_capacity(size + 512);
    let _ = write!(
        text,
        "From: <{from}>\r\nTo: <{to}>\r\nSubject: letter {id}\r\n\
         Date: Tue, 24 Nov 2026 12:00:00 +0000\r\nMessage-ID: <{id}>\r\n\r\n"
    );
    text.into_bytes()
}

/// Fills up to `size` octets with lines of 76 random characters.
fn random_lines(bytes: &mut Vec<u8>, size: usize) {
    let mut random = seed::fork();
    while bytes.len() < size {
        let mut left = 76.min(size - bytes.len());
        while left > 0 {
            let mut word = random.u64(..);
            for _ in 0..left.min(10) {
                bytes.push(ALPHABET[(word & 63) as usize]);
                word >>= 6;
            }
            left -= left.min(10);
        }
        bytes.extend_from_slice(b"\r\n");
    }
}

/// The message as the sender made it: everything from its own first header on.
pub fn below_trace<'a>(stored: &'a [u8], sent: &[u8]) -> Option<&'a [u8]> {
    let start = stored.len().checked_sub(sent.len())?;
    Some(&stored[start..])
}

/// A Message-ID that this process uses only once.
pub fn fresh_id() -> String {
    format!("{:016x}@e2e.test", seed::fork().u64(..))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_letter_is_known_by_its_text() {
        let (id, sent) = named_letter("a@b.test", "c@d.test", 5000);
        assert!((5000..5000 + LINE).contains(&sent.len()), "{}", sent.len());
        let mut stored = [b"Received: from x\r\n", &sent[..]].concat();
        assert_eq!(names(&stored), Some((id.clone(), id.clone())));
        let last = stored.len() - 3;
        stored[last] ^= 1;
        let (known, text) = names(&stored).unwrap();
        assert!(known == id && text != id);
        let short = || named_letter("a@b.test", "c@d.test", 10).0;
        assert_ne!(short(), short());
    }
}
