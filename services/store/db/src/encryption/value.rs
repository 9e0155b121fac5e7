//! The format of a sealed value.
//!
//! | Part       | Bytes   | Content                                                        |
//! |------------|---------|----------------------------------------------------------------|
//! | mark       | 0 or 8  | only in values that were written during a conversion           |
//! | session    | 8       | random at each start; selects the subkey                       |
//! | nonce      | 1 to 10 | a varint: twice a counter, plus 1 if the text is compressed    |
//! | ciphertext |         | the text, or its length (4 bytes, little-endian) and LZ4 block |
//! | tag        | 16      | also covers the family's name, a zero byte and the row's key   |
//!
//! The mark derives from the data key, which is newer than all plain values. None of them can imitate it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use postino_seal::{Cipher, DataKey, SealError, TAG};
use prost::encoding::{decode_varint, encode_varint};

use super::Phase;

type Session = [u8; 8];
type Slot = OnceLock<Box<(Session, Cipher)>>;

/// Shorter values are not compressed.
const COMPRESS_FROM: usize = 256;
const LONGEST_HEAD: usize = 8 + 8 + 10;
/// Sessions whose ciphers are kept. Only a start that has left rows needs one.
const SLOTS: usize = 2048;
/// Slots that are tried for a session, before its cipher is derived for one use.
const PROBES: usize = 16;

/// Seals and opens values under one data key.
pub(super) struct Codec {
    key: DataKey,
    mark: [u8; 8],
    session: Session,
    counter: AtomicU64,
    /// A hash table that readers share without a lock.
    ciphers: Vec<Slot>,
}

impl Codec {
    /// `session` must never have been used with this key, also not on a copy of the disk.
    pub(super) fn new(key: DataKey, session: Session) -> Self {
        let mut mark = [0; 8];
        mark.copy_from_slice(&key.derive(b"mark").expose()[..8]);
        Self {
            key,
            mark,
            session,
            counter: AtomicU64::new(0),
            ciphers: (0..SLOTS).map(|_| Slot::new()).collect(),
        }
    }

    /// During a conversion: whether a stored value is sealed.
    pub(super) fn is_marked(&self, stored: &[u8]) -> bool {
        stored.first_chunk() == Some(&self.mark)
    }

    pub(super) fn seal(&self, family: &str, key: &[u8], value: &[u8], phase: Phase) -> Vec<u8> {
        let compressed = compress(value);
        let text = compressed.as_deref().unwrap_or(value);
        let count = self.counter.fetch_add(1, Ordering::Relaxed);
        let nonce = count * 2 + u64::from(compressed.is_some());
        let mut sealed = Vec::with_capacity(LONGEST_HEAD + text.len() + TAG);
        if phase == Phase::Converting {
            sealed.extend_from_slice(&self.mark);
        }
        sealed.extend_from_slice(&self.session);
        encode_varint(nonce, &mut sealed);
        let start = sealed.len();
        sealed.extend_from_slice(text);
        self.with_cipher(self.session, |cipher| {
            with_place(family, key, |place| {
                cipher.seal(nonce, place, &mut sealed, start);
            });
        });
        sealed
    }

    /// Replaces the content of `text` with the plaintext.
    pub(super) fn open(
        &self,
        family: &str,
        key: &[u8],
        stored: &[u8],
        text: &mut Vec<u8>,
    ) -> Result<(), SealError> {
        let unmarked = stored.strip_prefix(&self.mark).unwrap_or(stored);
        let (session, mut rest) = unmarked.split_first_chunk().ok_or(SealError::Damaged)?;
        let nonce = decode_varint(&mut rest).map_err(|_| SealError::Damaged)?;
        text.clear();
        text.extend_from_slice(rest);
        let length = self.with_cipher(*session, |cipher| {
            with_place(family, key, |place| {
                cipher.open(nonce, place, text).map(|opened| opened.len())
            })
        })?;
        text.truncate(length);
        if nonce % 2 == 1 {
            let expanded = lz4_flex::block::decompress_size_prepended(text);
            *text = expanded.map_err(|_| SealError::Damaged)?;
        }
        Ok(())
    }

    fn with_cipher<T>(&self, session: Session, apply: impl FnOnce(&Cipher) -> T) -> T {
        let derive = || self.key.cipher(&[&b"values"[..], &session].concat());
        let first = usize::from(u16::from_be_bytes([session[0], session[1]]));
        for probe in first..first + PROBES {
            let slot = self.ciphers[probe % SLOTS].get_or_init(|| Box::new((session, derive())));
            if slot.0 == session {
                return apply(&slot.1);
            }
        }
        apply(&derive())
    }
}

/// `None` unless it saves a sixteenth. LZ4 skips through data that does not repeat.
fn compress(value: &[u8]) -> Option<Vec<u8>> {
    let is_worth_trying = (COMPRESS_FROM..=u32::MAX as usize).contains(&value.len());
    let compressed = is_worth_trying.then(|| lz4_flex::block::compress_prepend_size(value))?;
    (compressed.len() <= value.len() - value.len() / 16).then_some(compressed)
}

/// Builds the associated data, on the stack for most rows.
fn with_place<T>(family: &str, key: &[u8], apply: impl FnOnce(&[u8]) -> T) -> T {
    let mut buffer = [0; 96];
    match buffer.get_mut(..family.len() + 1 + key.len()) {
        Some(place) => {
            place[..family.len()].copy_from_slice(family.as_bytes());
            place[family.len() + 1..].copy_from_slice(key);
            apply(place)
        }
        None => apply(&[family.as_bytes(), &[0], key].concat()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codec(session: u64) -> Codec {
        let key = DataKey::from_bytes(&[7; 32]).unwrap();
        Codec::new(key, session.to_be_bytes())
    }

    fn open(family: &str, key: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
        let mut text = b"earlier".to_vec();
        let opened = codec(0).open(family, key, stored, &mut text);
        opened.ok().map(|()| text)
    }

    fn bytes(hex: &str) -> Vec<u8> {
        data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap()
    }

    /// The expected values are from Python's cryptography package.
    #[test]
    fn sealed_values_are_golden() {
        let codec = codec(258);
        let sealed = codec.seal("email", b"key", b"mail", Phase::Complete);
        assert_eq!(
            sealed,
            bytes("0000000000000102000b0637bf8c15278c16a0074d5d1137c1737a193f")
        );
        let marked = codec.seal("email", b"key", b"mail", Phase::Converting);
        assert_eq!(
            marked,
            bytes("b5cbe7c360061db40000000000000102020ff06ab120b3eeb983fd86ef1f50cf3090fc0184")
        );
        assert!(codec.is_marked(&marked) && !codec.is_marked(&sealed));
        assert_eq!(open("email", b"key", &marked).unwrap(), b"mail");
        let compressed = bytes(
            "0000000000000102051271d98bfc311751ebdcc1b2b2444dc2da96d145f42634ea90bb45a068966a1e43",
        );
        assert_eq!(open("email", b"key", &compressed).unwrap(), [b'a'; 300]);
        let sealed = codec.seal("email", b"key", &[b'a'; 300], Phase::Complete);
        assert!(sealed.len() < 50, "{} bytes", sealed.len());
    }

    #[test]
    fn a_value_opens_only_unchanged_and_in_its_place() {
        for key in [&b"key"[..], &[b'k'; 200]] {
            let sealed = codec(1).seal("email", key, &[b'a'; 300], Phase::Converting);
            assert!(open("email", key, &sealed).is_some());
            assert_eq!(open("spool", key, &sealed), None);
            assert_eq!(open("email", &key[1..], &sealed), None);
            for place in 0..sealed.len() {
                let mut changed = sealed.clone();
                changed[place] ^= 1;
                assert_eq!(open("email", key, &changed), None);
                assert_eq!(open("email", key, &sealed[..place]), None);
            }
        }
    }

    #[test]
    fn values_of_more_sessions_than_fit_the_table_open() {
        // All these sessions start at the same slot.
        let (reader, mut text) = (codec(0), Vec::new());
        for session in 0..2 * PROBES as u64 {
            let sealed = codec(session).seal("log", b"key", b"entry", Phase::Complete);
            reader.open("log", b"key", &sealed, &mut text).unwrap();
            assert_eq!(text, b"entry");
        }
    }
}
