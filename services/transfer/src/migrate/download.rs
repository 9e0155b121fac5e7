//! Reads messages from the source with bounded memory.

use std::io::Write;

use postino_archive::read::buffer;
use postino_archive::temporary;
use tempfile::SpooledTempFile;

use super::fetched::Items;
use super::server::SourceError;
use super::source::Source;
use crate::archive::sink::digest;

/// The most bytes asked for with one command. Larger messages are fetched in parts.
const REQUEST_SIZE: u64 = 2 << 20;

/// A source message that is to be copied.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted {
    pub(super) uid: u32,
    /// RFC822.SIZE
    pub(super) size: u64,
    pub(super) arrived_ms: i64,
    pub(super) date_offset: i32,
}

pub(super) struct Content {
    pub(super) file: SpooledTempFile,
    pub(super) size: u64,
    pub(super) digest: u64,
}

/// The content, or why it cannot be read; `None` if the message was expunged meanwhile.
pub(super) type Download = Option<Result<Content, String>>;

/// Splits off the messages for one call of [`download`]: one large message, or several small ones.
pub(super) fn next_batch(wanted: &[Wanted]) -> (&[Wanted], &[Wanted]) {
    let mut size = 0;
    let fitting = wanted.iter().take_while(|message| {
        size += message.size;
        size <= REQUEST_SIZE
    });
    wanted.split_at(fitting.count().max(1).min(wanted.len()))
}

/// Downloads a batch, and returns its messages in the same order.
pub(super) async fn download(
    source: &mut Source<'_>,
    batch: &[Wanted],
) -> Result<Vec<Download>, SourceError> {
    if let [message] = batch
        && message.size > REQUEST_SIZE
    {
        return Ok(vec![in_parts(source, message).await?]);
    }
    let uids: Vec<u32> = batch.iter().map(|message| message.uid).collect();
    let mut answers = source.fetch(&uids, Items::Whole).await?;
    let content = |message: &Wanted| {
        let body = match answers.remove(&message.uid)? {
            Ok(fetched) => fetched.body.unwrap_or_default(),
            Err(_) if message.size == 0 => return Some(Err("the message is empty".to_owned())),
            Err(why) => return Some(Err(why)),
        };
        let mut content = Content::new();
        Some(content.append(&body).map(|()| content))
    };
    Ok(batch.iter().map(content).collect())
}

async fn in_parts(source: &mut Source<'_>, message: &Wanted) -> Result<Download, SourceError> {
    let (mut content, mut parts) = (Content::new(), Parts::new(message.size));
    loop {
        let offset = parts.offset();
        let items = Items::Part {
            offset,
            length: REQUEST_SIZE,
        };
        let mut answers = source.fetch(&[message.uid], items).await?;
        let part = match answers.remove(&message.uid) {
            Some(Ok(fetched)) => fetched.body.unwrap_or_default(),
            Some(Err(why)) => return Ok(Some(Err(why))),
            None => return Ok(None),
        };
        if offset == content.size
            && let Err(why) = content.append(&part)
        {
            return Ok(Some(Err(why)));
        }
        if let Some(outcome) = parts.add(part.len() as u64) {
            return Ok(Some(outcome.map(|()| content)));
        }
    }
}

/// Finds the end of a message that is read in parts.
///
/// RFC822.SIZE alone does not decide, since some servers estimate it. Neither does a part's length: some send
/// less than was asked for, some send the whole message, and some send nothing when they cannot read it.
#[derive(Default)]
struct Parts {
    /// RFC822.SIZE
    stated: u64,
    read: u64,
    longest: u64,
    /// The next part starts at the last octet read. If the message ends there, it has only that octet.
    is_confirming: bool,
}

impl Parts {
    fn new(stated: u64) -> Self {
        Self {
            stated,
            ..Self::default()
        }
    }

    /// Where the next part starts.
    fn offset(&self) -> u64 {
        self.read.saturating_sub(u64::from(self.is_confirming))
    }

    /// Takes the length of the next part. Returns the outcome, or `None` if another part is needed.
    fn add(&mut self, length: u64) -> Option<Result<(), String>> {
        if self.is_confirming {
            return Some(match length {
                1 => Ok(()),
                _ => Err(format!(
                    "the source sent only {} of {} bytes",
                    self.read, self.stated
                )),
            });
        }
        self.read += length;
        let has_stated_size = self.read >= self.stated;
        if length > REQUEST_SIZE || (length < self.longest && has_stated_size) {
            return Some(Ok(()));
        }
        self.is_confirming = length == 0;
        self.longest = length.max(self.longest);
        let why = "the source sent far more than the message's size";
        (self.read > self.stated * 2).then(|| Err(why.to_owned()))
    }
}

impl Content {
    fn new() -> Self {
        Self {
            file: buffer(),
            size: 0,
            digest: 0,
        }
    }

    fn append(&mut self, part: &[u8]) -> Result<(), String> {
        if self.size == 0 {
            self.digest = digest(part);
        }
        self.size += part.len() as u64;
        let written = self.file.write_all(part);
        written.map_err(|error| temporary::unwritable(error).to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// The size that is read from a source. `sends` gives the length of the part at an offset.
    fn read(stated: u64, sends: impl Fn(u64) -> u64) -> Result<u64, String> {
        let mut parts = Parts::new(stated);
        loop {
            if let Some(outcome) = parts.add(sends(parts.offset())) {
                return outcome.map(|()| parts.read);
            }
        }
    }

    #[test]
    fn a_message_is_read_to_its_end_whatever_size_the_source_states() {
        for size in [800_000, 2 * MIB, 3_000_000, 4 * MIB, 5 * MIB + 1] {
            for stated in [size, size * 21 / 20, size * 3, 3 * MIB, 4 * MIB] {
                for cap in [REQUEST_SIZE, MIB, 100_000] {
                    let found = read(stated, |offset| cap.min(size - offset));
                    assert_eq!(found, Ok(size), "stated as {stated}, in parts of {cap}");
                }
            }
        }
    }

    #[test]
    fn an_empty_part_within_a_message_is_a_failure() {
        for cap in [REQUEST_SIZE, MIB, 100_000] {
            let failed = Err(format!("the source sent only {cap} of 5000000 bytes"));
            let only_the_first = |offset| if offset == 0 { cap } else { 0 };
            assert_eq!(read(5_000_000, only_the_first), failed);
            let all_but_the_second = |offset| if offset == cap { 0 } else { cap };
            assert_eq!(read(5_000_000, all_but_the_second), failed);
        }
    }

    #[test]
    fn a_whole_message_instead_of_a_part_is_not_asked_for_again() {
        assert_eq!(read(5 * MIB, |_| 3 * MIB), Ok(3 * MIB));
    }
}
