//! The bytes of a new email. Large attachments are streamed from their blobs.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use futures::TryStreamExt as _;
use postino_jmap::SetError;
use postino_jmap_email::{Draft, Gap, GapEncoder};

use super::create::too_large;
use crate::blob::{self, Content, Cost};
use crate::call::Call;
use crate::failure::{of_object, refused};

/// The bytes of a draft's blobs that are read whole. Further blobs are streamed.
const WHOLE: u64 = 256 << 10;
/// A blob that is read whole is also in the message, and in one copy between the two.
const WRITTEN: Cost<'static> = Cost::Copies(3);
/// The bytes of the chunks that are being read, encoded and sent.
const STREAMING: u64 = 4 << 20;

/// The blobs of a draft, by id.
#[derive(Default)]
pub(super) struct Attachments {
    pub(super) whole: HashMap<String, Bytes>,
    /// Their sizes.
    pub(super) streamed: HashMap<String, u64>,
}

impl Attachments {
    /// Reads or measures blobs that have at most `left` bytes together.
    pub(super) async fn of(
        call: &Call,
        draft: &Draft<'_>,
        mut left: u64,
    ) -> Result<Self, SetError> {
        let (mut found, mut missing) = (Self::default(), Vec::new());
        let (enclosed, mut whole_left) = (draft.enclosed_blobs(), WHOLE);
        for id in draft.blobs() {
            // The encoding of an enclosed message depends on all its content.
            let most_whole = match enclosed.contains(&id) {
                true => u64::MAX,
                false => whole_left,
            };
            match found.add(call, id, most_whole, left).await {
                Ok(size) => (left, whole_left) = (left - size, whole_left.saturating_sub(size)),
                Err(error) if error.kind == "blobNotFound" => missing.push(id),
                Err(error) if error.kind == "tooLarge" => {
                    return Err(too_large(call.server.message_size));
                }
                Err(error) => return Err(error),
            }
        }
        match missing.is_empty() {
            true => Ok(found),
            false => Err(blob::not_found(missing)),
        }
    }

    /// Reads a blob that cannot exceed `most_whole`, and measures any other. Returns its size.
    async fn add(
        &mut self,
        call: &Call,
        id: &str,
        most_whole: u64,
        limit: u64,
    ) -> Result<u64, SetError> {
        let content = blob::require(call, call.created.resolve(id), limit).await?;
        if content.most <= most_whole {
            let bytes = blob::collect(call, content, limit, WRITTEN).await?;
            let size = bytes.len() as u64;
            self.whole.insert(id.to_owned(), bytes);
            return Ok(size);
        }
        let size = blob::size(content, limit).await?;
        if self.streamed.is_empty() {
            // The reservation stays at its peak until the method ends.
            call.reserve_stream(STREAMING).await.map_err(of_object)?;
        }
        self.streamed.insert(id.to_owned(), size);
        Ok(size)
    }
}

/// A message of a known size, which is read once.
pub(super) struct NewMessage {
    pub(super) size: u64,
    pieces: VecDeque<Piece>,
    open: Option<OpenBlob>,
}

enum Piece {
    Written(Bytes),
    Blob(Gap),
}

struct OpenBlob {
    content: Content,
    encoder: GapEncoder,
    /// Bytes still expected.
    left: u64,
}

impl NewMessage {
    /// The written bytes, with a blob in each gap.
    pub(super) fn new(written: Bytes, gaps: Vec<Gap>) -> Self {
        let size = written.len() as u64 + gaps.iter().map(Gap::encoded_size).sum::<u64>();
        let (mut pieces, mut start) = (VecDeque::new(), 0);
        for gap in gaps {
            pieces.push_back(Piece::Written(written.slice(start..gap.offset)));
            start = gap.offset;
            pieces.push_back(Piece::Blob(gap));
        }
        pieces.push_back(Piece::Written(written.slice(start..)));
        Self {
            size,
            pieces,
            open: None,
        }
    }

    /// The next bytes, which may be empty; `None` at the end.
    pub(super) async fn read(&mut self, call: &Call) -> Result<Option<Bytes>, SetError> {
        let mut open = match self.open.take() {
            Some(open) => open,
            None => match self.pieces.pop_front() {
                None => return Ok(None),
                Some(Piece::Written(bytes)) => return Ok(Some(bytes)),
                Some(Piece::Blob(gap)) => OpenBlob {
                    content: blob::require(call, call.created.resolve(&gap.blob), u64::MAX).await?,
                    encoder: GapEncoder::default(),
                    left: gap.size,
                },
            },
        };
        match open.content.chunks.try_next().await.map_err(refused)? {
            Some(chunk) if chunk.len() as u64 <= open.left => {
                open.left -= chunk.len() as u64;
                let lines = open.encoder.feed(&chunk);
                self.open = Some(open);
                Ok(Some(lines.into()))
            }
            None if open.left == 0 => Ok(Some(open.encoder.finish().into())),
            // Only an exported address book can change.
            _ => Err(SetError::described(
                "serverUnavailable",
                "An attachment changed while it was read. Try again.",
            )),
        }
    }
}
