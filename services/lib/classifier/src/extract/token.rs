//! Hashing and collecting tokens.

use crate::features::{CHECK_SLOTS, MAX_TOKENS, SLOT_BITS};

/// A stable hash, built one character at a time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Hash(u64);

impl Hash {
    pub(crate) const EMPTY: Self = Self(0x243f_6a88_85a3_08d3);
    const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

    /// Hashes text without regard to ASCII case.
    pub(super) const fn of(text: &[u8]) -> Self {
        let (mut hash, mut at) = (Self::EMPTY, 0);
        while at < text.len() {
            hash = hash.push(text[at].to_ascii_lowercase() as u32);
            at += 1;
        }
        hash
    }

    /// Appends a character.
    pub(super) const fn push(self, character: u32) -> Self {
        Self((self.0 ^ character as u64).wrapping_mul(Self::MULTIPLIER))
    }

    /// Appends a number or another hash.
    pub(crate) const fn join(self, value: u64) -> Self {
        Self((self.0.rotate_left(29) ^ value).wrapping_mul(Self::MULTIPLIER))
    }

    /// The state, which is less evenly distributed than [`finish`](Self::finish).
    pub(super) const fn bits(self) -> u64 {
        self.0
    }

    pub(crate) const fn finish(self) -> u64 {
        (self.0 ^ (self.0 >> 32)).wrapping_mul(Self::MULTIPLIER)
    }
}

/// The place of a token in the message. The same word in two places gives two tokens.
#[derive(Clone, Copy)]
pub(super) struct Place {
    name: &'static str,
    hash: Hash,
}

impl Place {
    pub(super) const fn new(name: &'static str) -> Self {
        Self {
            name,
            hash: Hash::of(name.as_bytes()),
        }
    }
}

/// The tokens found so far. Tokens beyond the limit are dropped.
pub(crate) struct Tokens {
    slots: Vec<u32>,
    /// The text of each element of `slots`, if the caller wants it.
    names: Option<Vec<String>>,
    limit: usize,
}

/// The most results of other checks. They have their own share of [`MAX_TOKENS`], so that they
/// never displace content.
const MAX_CHECKS: usize = 32;
/// The most characters of a token's name.
const MAX_NAME: usize = 80;

impl Tokens {
    /// Collects slots only, with no allocation per token.
    pub(crate) fn hashed() -> Self {
        Self {
            slots: Vec::with_capacity(MAX_TOKENS),
            names: None,
            limit: MAX_TOKENS - MAX_CHECKS,
        }
    }

    /// Collects slots and their text.
    pub(crate) fn named() -> Self {
        Self {
            names: Some(Vec::new()),
            ..Self::hashed()
        }
    }

    pub(crate) fn into_slots(self) -> Vec<u32> {
        self.slots
    }

    pub(crate) fn into_named(self) -> Vec<(u32, String)> {
        self.slots
            .into_iter()
            .zip(self.names.unwrap_or_default())
            .collect()
    }

    pub(super) fn is_full(&self) -> bool {
        self.slots.len() >= self.limit
    }

    /// Runs `extract` and keeps at most `count` of its tokens.
    pub(super) fn at_most(&mut self, count: usize, extract: impl FnOnce(&mut Self)) {
        let outer = self.limit;
        self.limit = outer.min(self.slots.len() + count);
        extract(self);
        self.limit = outer;
    }

    /// Adds text as one token.
    pub(super) fn add(&mut self, place: Place, text: &[u8]) {
        self.add_hash(place, Hash::of(text), || {
            String::from_utf8_lossy(text).into_owned()
        });
    }

    /// Adds a token that the caller has hashed.
    #[inline]
    pub(super) fn add_hash(&mut self, place: Place, hash: Hash, text: impl FnOnce() -> String) {
        if self.is_full() {
            return;
        }
        let slot = (place.hash.join(hash.0).finish() >> (64 - SLOT_BITS)) as u32;
        self.slots.push(if slot < CHECK_SLOTS {
            slot + CHECK_SLOTS
        } else {
            slot
        });
        if let Some(names) = &mut self.names {
            names.push(printable(place, &text()));
        }
    }

    /// Adds the results of other checks. This must be the last call.
    pub(super) fn add_checks(&mut self, results: impl Iterator<Item = (Place, impl AsRef<[u8]>)>) {
        for (place, text) in results.take(MAX_CHECKS) {
            let hash = place.hash.join(Hash::of(text.as_ref()).0).finish();
            self.slots.push((hash >> 32) as u32 % CHECK_SLOTS);
            if let Some(names) = &mut self.names {
                names.push(printable(place, &String::from_utf8_lossy(text.as_ref())));
            }
        }
    }
}

/// `place:text`, without characters that could control a terminal or reorder a line.
#[cold]
fn printable(place: Place, text: &str) -> String {
    let is_safe = |c: char| c == ' ' || c.is_ascii_graphic() || c.is_alphanumeric();
    let text = text.chars().take(MAX_NAME).flat_map(char::to_lowercase);
    let text: String = text.map(|c| if is_safe(c) { c } else { '?' }).collect();
    format!("{}:{text}", place.name)
}
