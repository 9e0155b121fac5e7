//! The commands of the replicated log, as bytes and back.
//!
//! `proto/postino/store/v1/command.proto` lists them; the state crate's `apply/commands/table.rs`
//! says what each one does.

use bytes::{BufMut, Bytes, BytesMut};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{Cause, Command, CommandAnswer};
use prost::Message;

/// The version in front of each command. A change that an older replica would misread raises it.
const VERSION: u8 = 1;

/// What a chunk of an upload starts with.
const CHUNK: [u8; 2] = [VERSION, 0x32];

/// What a mark for checksums starts with: the version, and the key of the field.
const MARK: [u8; 3] = [VERSION, 0x82, 0x04];

/// What `Archived` starts with.
const ARCHIVED: [u8; 3] = [VERSION, 0xc2, 0x25];

/// What `Accept`, `Settle`, `Deliver` and `Append` start with.
const LETTERS: [&[u8]; 4] = [
    &[VERSION, 0x0a],
    &[VERSION, 0x12],
    &[VERSION, 0x82, 0x01],
    &[VERSION, 0x8a, 0x01],
];

/// What a `CommitPack` starts with.
const COMMIT_PACK: [u8; 3] = [VERSION, 0xda, 0x0f];

/// Bytes of such a command that has no room for hundreds of recipients.
const FEW_RECIPIENTS: usize = 2048;

/// Bytes that are no command of this version. The replica that meets them halts: it is older than
/// whoever wrote them.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The version byte is missing or unknown.
    #[error("a command of version {0:?}")]
    Version(Option<u8>),
    /// The kind is unknown.
    #[error("a command of a kind that this version does not know")]
    Kind,
    /// The bytes are no protobuf message.
    #[error(transparent)]
    Prost(#[from] prost::DecodeError),
}

/// A command's bytes.
pub fn encode(kind: Kind) -> Bytes {
    let command = Command { kind: Some(kind) };
    let mut bytes = BytesMut::with_capacity(1 + command.encoded_len());
    bytes.put_u8(VERSION);
    command
        .encode(&mut bytes)
        .expect("a buffer grows as far as it has to");
    bytes.freeze()
}

/// Reads what [`encode`] wrote, without copying the byte fields.
pub fn decode(bytes: Bytes) -> Result<Kind, CommandError> {
    match bytes.first() {
        Some(&VERSION) => {}
        version => return Err(CommandError::Version(version.copied())),
    }
    let command = Command::decode(bytes.slice(1..))?;
    command.kind.ok_or(CommandError::Kind)
}

/// The command within another. `None` also if it cannot be decoded, at which apply halts.
pub fn wrapped(kind: &Kind) -> Option<Kind> {
    let bytes = match kind {
        Kind::Delegated(it) => &it.command,
        Kind::Sequenced(it) => &it.command,
        _ => return None,
    };
    decode(bytes.clone()).ok()
}

/// Whether a command is a `CommitPack`, without decoding it.
pub fn is_commit_pack(bytes: &[u8]) -> bool {
    bytes.starts_with(&COMMIT_PACK)
}

/// Whether a command is a mark for checksums: told by its first bytes, since every command that is
/// applied is asked.
pub fn is_mark(bytes: &[u8]) -> bool {
    bytes.starts_with(&MARK)
}

/// Whether a command is `Archived`, by its first bytes.
pub fn is_archived(bytes: &[u8]) -> bool {
    bytes.starts_with(&ARCHIVED)
}

/// The entries of other shards that a restore must include if it includes this command.
pub fn needs(bytes: &Bytes) -> Vec<Cause> {
    match is_archived(bytes).then(|| decode(bytes.clone())) {
        Some(Ok(Kind::Archived(command))) if !command.off => command.known,
        _ => Vec::new(),
    }
}

/// Whether a command is applied in some tens of microseconds: it brings or settles a letter for a few, or brings a
/// chunk. Told by its first bytes, too.
pub fn is_brief(bytes: &[u8]) -> bool {
    if bytes.starts_with(&CHUNK) {
        return true;
    }
    bytes.len() <= FEW_RECIPIENTS && LETTERS.iter().any(|start| bytes.starts_with(start))
}

/// Whether a command changes the flags of a few messages, which is as brief.
pub fn is_small_flag_change(bytes: &Bytes) -> bool {
    const OCTETS: usize = 96;
    const MESSAGES: u64 = 4;
    let Some(Ok(Kind::StoreFlags(store))) = (bytes.len() <= OCTETS).then(|| decode(bytes.clone()))
    else {
        return false;
    };
    let sizes = store
        .uids
        .iter()
        .map(|uids| u64::from(uids.last.saturating_sub(uids.first)) + 1);
    sizes.sum::<u64>() <= MESSAGES
}

/// Up to which entry bodies are to be summed up at a mark; 0 if all are, or if this is no mark.
pub fn bodies_upto(command: &Bytes) -> u64 {
    match is_mark(command).then(|| decode(command.clone())) {
        Some(Ok(Kind::Checksum(mark))) => mark.bodies_upto,
        _ => 0,
    }
}

/// An answer's bytes, which only this node's own service reads.
pub fn encode_answer(answer: Answer) -> Bytes {
    let answer = CommandAnswer {
        result: Some(answer),
    };
    answer.encode_to_vec().into()
}

/// Reads what [`encode_answer`] wrote.
pub fn decode_answer(bytes: Bytes) -> Result<Answer, CommandError> {
    CommandAnswer::decode(bytes)?
        .result
        .ok_or(CommandError::Kind)
}

#[cfg(test)]
mod tests;
