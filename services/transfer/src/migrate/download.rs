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
    let (mut content, mut longest) = (Content::new(), 0);
    loop {
        let items = Items::Part {
            offset: content.size,
            length: REQUEST_SIZE,
        };
        let mut answers = source.fetch(&[message.uid], items).await?;
        let part = match answers.remove(&message.uid) {
            Some(Ok(fetched)) => fetched.body.unwrap_or_default(),
            Some(Err(why)) => return Ok(Some(Err(why))),
            None => return Ok(None),
        };
        if let Err(why) = content.append(&part) {
            return Ok(Some(Err(why)));
        }
        let length = part.len() as u64;
        if is_last(length, longest, content.size >= message.size) {
            return Ok(Some(Ok(content)));
        }
        longest = length.max(longest);
        if content.size > message.size * 2 {
            let why = "the source sent far more than the message's size";
            return Ok(Some(Err(why.to_owned())));
        }
    }
}

/// Whether a part of this length ends a message. `longest` is the longest earlier part.
///
/// RFC822.SIZE alone does not decide, since some servers estimate it. Neither does the length alone: some send
/// less than was asked for, and some send the whole message.
fn is_last(length: u64, longest: u64, has_stated_size: bool) -> bool {
    length == 0 || length > REQUEST_SIZE || (length < longest && has_stated_size)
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

    #[test]
    fn a_message_is_read_to_its_end_whatever_size_the_source_states() {
        const MIB: u64 = 1 << 20;
        for size in [800_000, 2 * MIB, 3_000_000, 4 * MIB, 5 * MIB + 1] {
            for stated in [size, size * 21 / 20, size * 3, 3 * MIB, 4 * MIB] {
                for cap in [REQUEST_SIZE, MIB, 100_000] {
                    let (mut read, mut longest) = (0, 0);
                    loop {
                        let length = cap.min(size - read);
                        read += length;
                        if is_last(length, longest, read >= stated) {
                            break;
                        }
                        longest = length.max(longest);
                    }
                    assert_eq!(read, size, "stated as {stated}, in parts of {cap}");
                }
            }
        }
    }

    #[test]
    fn a_whole_message_instead_of_a_part_is_not_asked_for_again() {
        assert!(is_last(REQUEST_SIZE + 1, 0, false));
    }
}
