//! The keys by which an account remembers imported messages.
//!
//! A key depends only on the content, and on how many messages like it the folder has had before. Paths, dates and
//! UIDs change when a source is copied, and two sources can have the same ones.

use std::collections::HashMap;
use std::io::{self, Read, Seek};

use super::unreadable;
use crate::AdminError;

/// How many bytes at the start of a message identify it, together with its size.
pub(crate) const DIGESTED: usize = 4096;

/// A message's [`stem`], then a hash of its whole content and its number among the messages with that stem.
/// Accounts store keys, so their form must not change.
pub(crate) type Key = u128;

/// Hashes the first [`DIGESTED`] bytes of a message.
pub(crate) fn digest(message: &[u8]) -> u64 {
    short(blake3::hash(&message[..message.len().min(DIGESTED)]))
}

/// The part of a key that is known without the whole message.
pub(crate) fn stem(size: u64, digest: u64) -> u64 {
    digest ^ size
}

fn short(hash: blake3::Hash) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = *hash.as_bytes();
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// Gives the messages of one folder their keys.
#[derive(Debug, Default)]
pub(crate) struct Keys(HashMap<u64, u64>);

impl Keys {
    /// Continues after the messages with these stems.
    pub(crate) fn after(stems: impl Iterator<Item = u64>) -> Self {
        let mut keys = Self::default();
        for stem in stems {
            keys.count(stem);
        }
        keys
    }

    /// Counts a message, and returns its number among those with its stem.
    pub(crate) fn count(&mut self, stem: u64) -> u64 {
        let count = self.0.entry(stem).or_default();
        *count += 1;
        *count
    }

    /// Counts a message, and returns its key. `label` names it in an error.
    pub(crate) fn next_key(
        &mut self,
        content: &mut (impl Read + Seek),
        label: &str,
    ) -> Result<Key, AdminError> {
        let (stem, mut hasher) = read(content).map_err(|error| unreadable(label, &error))?;
        hasher.update(&self.count(stem).to_le_bytes());
        Ok((Key::from(stem) << 64) | Key::from(short(hasher.finalize())))
    }
}

/// A message's stem, and a hasher that has read it all.
fn read(content: &mut (impl Read + Seek)) -> io::Result<(u64, blake3::Hasher)> {
    let (mut start, mut hasher) = (Vec::with_capacity(DIGESTED), blake3::Hasher::new());
    content.rewind()?;
    content
        .by_ref()
        .take(DIGESTED as u64)
        .read_to_end(&mut start)?;
    hasher.update(&start);
    let size = start.len() as u64 + io::copy(content, &mut hasher)?;
    Ok((stem(size, digest(&start)), hasher))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(keys: &mut Keys, message: &[u8]) -> Key {
        keys.next_key(&mut io::Cursor::new(message), "").unwrap()
    }

    #[test]
    fn keys_are_golden() {
        assert_eq!(digest(b""), 0xa6a1_f9f5_b949_13af);
        assert_eq!(
            key(&mut Keys::default(), b"a"),
            0x53a4_69d9_dd2f_7616_25b1_9414_37d7_a650
        );
    }

    #[test]
    fn twins_and_messages_that_differ_late_have_different_keys() {
        let [one, other] = b"ab".map(|last| [vec![b'x'; 5000], vec![last]].concat());
        let mut keys = Keys::default();
        let (first, second) = (key(&mut keys, &one), key(&mut keys, &one));
        assert_ne!(first, second);
        assert_ne!(first, key(&mut Keys::default(), &other));
        assert_eq!(first, key(&mut Keys::default(), &one));
        let known = [stem(5001, digest(&one))];
        assert_eq!(second, key(&mut Keys::after(known.into_iter()), &one));
    }
}
