//! The envelope of every binary file in format 3: compression, encryption and a checksum.
//!
//! | bytes | content                                                                   |
//! |-------|---------------------------------------------------------------------------|
//! | 5     | `PBK3`, then 0 for a plain file or 1 for a sealed one                     |
//! | 16    | if sealed: a random salt, from which the file's own key is derived        |
//! | …     | the content as a Zstandard frame; if sealed, under AES-256-GCM with nonce 0 |
//! | 16    | the start of the BLAKE3 hash of all before it                             |

use std::io::Read as _;

use bytes::Bytes;
use postino_seal::{Cipher, DataKey, Keyring, SealError};

const MAGIC: &[u8] = b"PBK3";
const SALT: usize = 16;
const CHECKSUM: usize = 16;
const LEVEL: i32 = 3;
/// Limits the memory that a forged file can take.
const LARGEST: u64 = 1 << 30;
/// What the master key wraps the data key for.
const PURPOSE: &str = "backup";

/// Encodes and names files: sealed with a data key, or plain.
#[derive(Clone)]
pub struct Codec(Option<DataKey>);

impl Codec {
    pub(super) const PLAIN: Self = Self(None);

    /// A codec with a new data key if there are master keys.
    pub(super) fn new(keys: Option<&Keyring>) -> Self {
        Self(keys.map(|_| DataKey::random()))
    }

    pub(super) fn unwrap(keys: &Keyring, wrapped: &[u8]) -> Result<Self, SealError> {
        keys.unwrap(wrapped, PURPOSE).map(|key| Self(Some(key)))
    }

    /// The data key under the current master key; empty without either.
    pub(super) fn wrap(&self, keys: Option<&Keyring>) -> Vec<u8> {
        let both = keys.zip(self.0.as_ref());
        both.map_or_else(Vec::new, |(keys, key)| keys.wrap(key, PURPOSE))
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.0.is_some()
    }

    /// Whether each reads the other's files.
    pub(super) fn matches(&self, other: &Self) -> bool {
        self.id(b"") == other.id(b"")
    }

    /// Names content. With a key, the name confirms no guess of the content.
    pub(super) fn id(&self, content: &[u8]) -> Bytes {
        let hash = match &self.0 {
            Some(key) => blake3::keyed_hash(key.derive(b"id").expose(), content),
            None => blake3::hash(content),
        };
        Bytes::copy_from_slice(hash.as_bytes())
    }

    /// The file for some content. A sealed one opens only with the same `associated` data.
    pub(super) fn encode(&self, content: &[u8], associated: &[u8]) -> Bytes {
        let frame = zstd::bulk::compress(content, LEVEL).expect("the buffer fits any frame");
        let mut file = [MAGIC, &[u8::from(self.is_sealed())]].concat();
        match &self.0 {
            Some(key) => {
                let salt: [u8; SALT] = postino_seal::random();
                file.extend_from_slice(&salt);
                let start = file.len();
                file.extend_from_slice(&frame);
                cipher(key, &salt).seal(0, associated, &mut file, start);
            }
            None => file.extend_from_slice(&frame),
        }
        let checksum = blake3::hash(&file);
        file.extend_from_slice(&checksum.as_bytes()[..CHECKSUM]);
        file.into()
    }

    /// The reverse of [`Self::encode`]. An error says what is wrong with the file.
    pub(super) fn decode(&self, file: &[u8], associated: &[u8]) -> Result<Bytes, &'static str> {
        let (file, checksum) = file
            .split_last_chunk::<CHECKSUM>()
            .ok_or("it is truncated")?;
        if blake3::hash(file).as_bytes()[..CHECKSUM] != *checksum {
            return Err("its checksum differs");
        }
        let rest = file.strip_prefix(MAGIC).and_then(<[u8]>::split_first);
        match (rest, &self.0) {
            (Some((0, frame)), None) => decompress(frame),
            (Some((1, rest)), Some(key)) => {
                let (salt, sealed) = rest.split_at_checked(SALT).ok_or("it is truncated")?;
                let mut sealed = sealed.to_vec();
                let frame = cipher(key, salt).open(0, associated, &mut sealed);
                decompress(frame.map_err(|_| "it was changed, or belongs to another backup")?)
            }
            _ => Err("it belongs to another backup"),
        }
    }
}

fn cipher(key: &DataKey, salt: &[u8]) -> Cipher {
    key.cipher(&[b"file", salt].concat())
}

fn decompress(frame: &[u8]) -> Result<Bytes, &'static str> {
    let mut content = Vec::new();
    let read = zstd::Decoder::with_buffer(frame)
        .and_then(|decoder| decoder.take(LARGEST).read_to_end(&mut content));
    read.map(|_| content.into())
        .map_err(|_| "it cannot be decompressed")
}
