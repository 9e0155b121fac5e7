//! The file of a segment.
//!
//! | bytes | content                                                                             |
//! |-------|-------------------------------------------------------------------------------------|
//! | 4     | `PLG`, then the version: 1                                                          |
//! | 4     | the length of the header, big-endian                                                |
//! | …     | the [`Header`]                                                                      |
//! | 16    | the start of the BLAKE3 hash of all before it                                       |
//! | …     | the [`Content`]; if sealed, under AES-256-GCM with nonce 0 and all before it as associated data |
//! | 16    | if sealed, the tag; otherwise the start of the BLAKE3 hash of all before it         |
//!
//! A body is copied once, into the file's buffer, and then either encrypted or hashed in place.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_proto::raft::v1::command::Body;
use postino_proto::raft::v1::entry::Payload;
use postino_proto::raft::v1::{Command, Entry};
use postino_seal::{DataKey, Keyring, SealError};
use postino_store_raft::Mark;
use prost::Message;

use super::header::{Header, Need, RunHeader};
use super::layout::SegmentFile;
use crate::direct::Spare;

const MAGIC: &[u8] = b"PLG";
const VERSION: u8 = 1;
/// The bytes before the header.
const PREFIX: usize = 8;
const CHECKSUM: usize = 16;
/// What the master key wraps the data key for.
const PURPOSE: &str = "log archive";
const CONTEXT: &[u8] = b"segment";

const TRUNCATED: Fault = Fault::Damaged("it is truncated");
const MALFORMED: Fault = Fault::Damaged("its content is malformed");
const ALTERED: Fault = Fault::Damaged("its checksum differs");

/// What one node uploads at once.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Segment {
    /// The history that it belongs to.
    pub history: String,
    /// Names the process: letters, digits and `_`.
    pub writer: String,
    /// Counts the writer's segments.
    pub sequence: u64,
    /// A time after all of its entries were read, in Unix milliseconds.
    pub time_ms: u64,
    /// Usually one for each shard that the node leads.
    pub runs: Vec<Run>,
}

/// Consecutive entries of one shard.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Run {
    /// The shard.
    pub shard: u32,
    /// The entry before the first.
    pub before: Mark,
    /// The entries, with inline bodies. A heartbeat has none.
    pub entries: Vec<Entry>,
    /// No later entry was committed before this time; 0 if that is unknown.
    pub reach_ms: u64,
    /// What its entries need of other shards.
    pub needs: Vec<Need>,
    /// Whether the entries are a tail, which is not known to be committed.
    pub is_tentative: bool,
    /// The writer led this term, never will again, and acknowledged nothing after this run; or 0.
    pub resigned_term: u64,
    /// The index of the shard's last gap, up to which entries may be missing; or 0.
    pub gap_upto: u64,
}

/// The entries of each run of the header. A shared body that came before is `Stored`, with its id.
#[derive(Clone, PartialEq, Message)]
struct Content {
    #[prost(message, repeated, tag = "1")]
    runs: Vec<Entries>,
}

#[derive(Clone, PartialEq, Message)]
struct Entries {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<Entry>,
}

/// Why a file cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fault {
    Damaged(&'static str),
    /// It is intact, but needs another key or a later release.
    Refused(String),
}

impl Content {
    fn commands(&mut self) -> impl Iterator<Item = &mut Command> {
        let entries = self.runs.iter_mut().flat_map(|run| &mut run.entries);
        let batches = entries.filter_map(|entry| match &mut entry.payload {
            Some(Payload::Batch(batch)) => Some(batch),
            _ => None,
        });
        batches.flat_map(|batch| &mut batch.commands)
    }

    /// Leaves out repeated bodies. Fails if an entry lacks one.
    fn share(&mut self) -> Result<(), &'static str> {
        let mut seen = HashSet::new();
        for command in self.commands() {
            let length = match &command.body {
                None => continue,
                Some(Body::Inline(body)) => body.len() as u64,
                Some(Body::Stored(_) | Body::Gone(_)) => return Err("an entry lacks its body"),
            };
            if !command.share_id.is_empty() && !seen.insert(command.share_id.clone()) {
                command.body = Some(Body::Stored(length));
            }
        }
        Ok(())
    }

    /// The reverse of [`Self::share`].
    fn join(&mut self) -> Result<(), Fault> {
        let mut seen = HashMap::new();
        for command in self.commands().filter(|it| !it.share_id.is_empty()) {
            if let Some(Body::Inline(body)) = &command.body {
                seen.insert(command.share_id.clone(), body.clone());
            } else if command.body.is_some() {
                let body = seen.get(&command.share_id).ok_or(MALFORMED)?;
                command.body = Some(Body::Inline(body.clone()));
            }
        }
        Ok(())
    }
}

impl Segment {
    /// The name and the content of its file. An error says what the writer did wrong.
    pub(super) fn encode(
        self,
        keys: Option<&Keyring>,
        spare: &Spare,
    ) -> Result<(String, Bytes), &'static str> {
        let follows = |run: &Run| {
            let mut entries = (run.before.index + 1..).zip(&run.entries);
            entries.all(|(index, entry)| entry.index == index)
        };
        if !self.runs.iter().all(follows) {
            return Err("its entries are not consecutive");
        }
        let key = keys.map(|keys| (keys, DataKey::random()));
        let wrapped = key.as_ref().map(|(keys, key)| keys.wrap(key, PURPOSE));
        let mut header = Header {
            name: SegmentFile::name(self.time_ms, &self.writer, self.sequence),
            history: self.history,
            key: wrapped.unwrap_or_default(),
            runs: self.runs.iter().map(RunHeader::of).collect(),
            content_bytes: 0,
        };
        let runs = self.runs.into_iter().map(|run| run.entries);
        let mut content = Content {
            runs: runs.map(|entries| Entries { entries }).collect(),
        };
        content.share()?;
        let content_bytes = content.encoded_len();
        header.content_bytes = content_bytes as u64;

        let encoded = header.encode_to_vec();
        let length = u32::try_from(encoded.len()).map_err(|_| "its header is too large")?;
        let mut head = [MAGIC, &[VERSION], &length.to_be_bytes(), &encoded].concat();
        append_checksum(&mut head, 0);
        let mut file = spare.take(head.len() + content_bytes + CHECKSUM);
        let start = file.len();
        file.extend_from_slice(&head);
        content.encode(&mut file).expect("a vector grows as needed");
        match key {
            Some((_, key)) => key
                .cipher(CONTEXT)
                .seal(0, &head, &mut file, start + head.len()),
            None => append_checksum(&mut file, start),
        }
        Ok((header.name, Bytes::from(file).slice(start..)))
    }
}

impl Header {
    /// A smaller file is truncated.
    pub(super) fn least_size(&self) -> u64 {
        let frame = PREFIX + self.encoded_len() + 2 * CHECKSUM;
        self.content_bytes.saturating_add(frame as u64)
    }
}

/// Covers the bytes from `start` on.
fn append_checksum(bytes: &mut Vec<u8>, start: usize) {
    let hash = blake3::hash(&bytes[start..]);
    bytes.extend_from_slice(&hash.as_bytes()[..CHECKSUM]);
}

/// The bytes before their checksum.
fn verified(bytes: &[u8]) -> Result<&[u8], Fault> {
    let (bytes, checksum) = bytes.split_last_chunk::<CHECKSUM>().ok_or(TRUNCATED)?;
    match blake3::hash(bytes).as_bytes()[..CHECKSUM] == *checksum {
        true => Ok(bytes),
        false => Err(ALTERED),
    }
}

/// How many bytes [`decode_header`] needs of the file that starts so.
pub(super) fn head_length(start: &[u8]) -> Result<usize, Fault> {
    let [magic @ .., _, a, b, c, d] = *start.first_chunk::<PREFIX>().ok_or(TRUNCATED)?;
    match magic == *MAGIC {
        true => Ok(PREFIX + u32::from_be_bytes([a, b, c, d]) as usize + CHECKSUM),
        false => Err(Fault::Damaged("it is no segment")),
    }
}

/// The header of the file with this name in this history. It borrows nothing from `start`.
pub(super) fn decode_header(start: &[u8], history: &str, name: &str) -> Result<Header, Fault> {
    let head = verified(start.get(..head_length(start)?).ok_or(TRUNCATED)?)?;
    let version = head[MAGIC.len()];
    if version != VERSION {
        return Err(Fault::Refused(format!(
            "it has format {version}, which this version cannot read; upgrade first"
        )));
    }
    let header = Header::decode(&head[PREFIX..]).map_err(|_| MALFORMED)?;
    match header.history == history && header.name == name {
        true => Ok(header),
        false => Err(Fault::Damaged("it is another segment")),
    }
}

/// The entries of each run. Their bodies are slices of the file.
pub(super) fn decode_entries(
    file: Bytes,
    header: &Header,
    keys: Option<&Keyring>,
) -> Result<Vec<Vec<Entry>>, Fault> {
    let start = head_length(&file)?;
    let end = file.len().checked_sub(CHECKSUM);
    let end = end.filter(|end| *end >= start).ok_or(TRUNCATED)?;
    let file = if header.key.is_empty() {
        verified(&file)?;
        file
    } else {
        let cipher = unwrap_key(&header.key, keys)?.cipher(CONTEXT);
        let mut file = Vec::from(file);
        let (head, sealed) = file.split_at_mut(start);
        cipher.open(0, head, sealed).map_err(|_| ALTERED)?;
        Bytes::from(file)
    };
    let mut content = Content::decode(file.slice(start..end)).map_err(|_| MALFORMED)?;
    content.join()?;
    let is_described =
        |(run, header): (&Entries, &RunHeader)| run.entries.iter().map(Mark::of).eq(header.marks());
    if content.runs.len() != header.runs.len()
        || !content.runs.iter().zip(&header.runs).all(is_described)
    {
        return Err(MALFORMED);
    }
    Ok(content.runs.into_iter().map(|run| run.entries).collect())
}

fn unwrap_key(wrapped: &[u8], keys: Option<&Keyring>) -> Result<DataKey, Fault> {
    let why = "it is encrypted; name its master key with --key-file or archive.key_file";
    let keys = keys.ok_or_else(|| Fault::Refused(why.to_owned()))?;
    keys.unwrap(wrapped, PURPOSE).map_err(|error| match error {
        SealError::WrongKey { .. } => Fault::Refused(format!(
            "{error}; add that key with --previous-key-file or archive.previous_key_files"
        )),
        _ => ALTERED,
    })
}
