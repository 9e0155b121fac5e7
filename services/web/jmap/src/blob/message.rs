//! Blobs that are a stored email, or a decoded part of any message.
//!
//! `B…` is an email, and `{blob}-{partId}` is a part of the message in that blob. Parts are streamed.
//! `{blob}-T` is the `winmail.dat` in that blob, converted to a message. `{blob}-S` is the content of
//! the S/MIME signed-data in that blob.

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use postino_client::CallError;
use postino_jmap::{MethodError, id};
use postino_jmap_email::{find_part, tnef, with_fallback_text};
use postino_message::decode::{Encoding, TransferDecoder};
use postino_message::smime::Signed;
use postino_message::{ByteRange, Email, Limits, Part, Scanner, keep};

use super::{Chunks, Content, upload};
use crate::call::Call;
use crate::email::query::stored::{self, Depth, Stored, unless_gone};
use crate::failure::failed;
use crate::index::compute;

/// Blob ids of emails.
pub(crate) const ID: id::Kind = id::Kind('B');
/// The most messages within each other that an id can name.
const MAX_DEPTH: usize = 8;
/// Converting TNEF holds the stream, its files, and the message in base64. Signed-data needs less.
const COPIES: u64 = 4;

/// A format that holds a message.
#[derive(Clone, Copy)]
enum Wrapper {
    Tnef,
    Signed,
}

impl Wrapper {
    fn open(self, bytes: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Tnef => tnef::to_message(bytes),
            Self::Signed => {
                let signed = Signed::read(Encoding::Identity, bytes)?;
                signed.is_whole.then_some(signed.entity)
            }
        }
    }
}

enum Source {
    Upload(u64),
    Email(Box<Stored>),
    Converted(Bytes),
}

/// An upload, an email, or a part of either.
pub(super) async fn open(call: &Call, blob: &str) -> Result<Option<Content>, MethodError> {
    let mut words = blob.split('-');
    let (first, ids) = (words.next().unwrap_or_default(), words.collect::<Vec<_>>());
    let mut source = match (upload::ID.parse(first), ID.parse(first)) {
        _ if ids.len() > MAX_DEPTH => return Ok(None),
        (Some(number), _) => Source::Upload(number),
        (_, Some(number)) => match find(call, number, Depth::Record).await? {
            Some(stored) => Source::Email(Box::new(stored)),
            None => return Ok(None),
        },
        _ => return Ok(None),
    };
    let mut start = 0;
    for (at, id) in ids.iter().enumerate() {
        let wrapper = match *id {
            "T" => Wrapper::Tnef,
            "S" => Wrapper::Signed,
            _ => continue,
        };
        let Some(message) = converted(call, &source, &ids[start..at], wrapper).await? else {
            return Ok(None);
        };
        (source, start) = (message, at + 1);
    }
    source.part(call, &ids[start..]).await
}

/// The message that a part holds.
async fn converted(
    call: &Call,
    source: &Source,
    path: &[&str],
    wrapper: Wrapper,
) -> Result<Option<Source>, MethodError> {
    let Some(mut content) = source.part(call, path).await? else {
        return Ok(None);
    };
    let most = content.most;
    let held = call.reserve(most.saturating_mul(COPIES)).await?;
    let mut stream = Vec::with_capacity(usize::try_from(most).unwrap_or_default());
    while let Some(chunk) = content.chunks.try_next().await.map_err(failed)? {
        stream.extend_from_slice(&chunk);
    }
    let turn = call.server.cpu.turn(stream.len()).await;
    let message = compute(stream.len(), move || {
        let _held = (held, turn);
        wrapper.open(&stream)
    });
    let Some(message) = message.await? else {
        return Ok(None);
    };
    let held = call.reserve(message.len() as u64).await?;
    Ok(Some(Source::Converted(held.attach(message))))
}

/// An email that the caller may read.
pub(crate) async fn find(
    call: &Call,
    email: u64,
    depth: Depth,
) -> Result<Option<Stored>, MethodError> {
    let index = call.index().await?;
    let emails = Vec::from_iter(index.email(email));
    Ok(stored::read(call, &emails, depth)
        .await
        .map_err(failed)?
        .pop())
}

impl Source {
    async fn part(&self, call: &Call, ids: &[&str]) -> Result<Option<Content>, MethodError> {
        let content = unless_gone(self.follow(call, ids).await).map_err(failed)?;
        Ok(content.flatten())
    }

    async fn follow(&self, call: &Call, ids: &[&str]) -> Result<Option<Content>, CallError> {
        let mut path: Vec<Part> = Vec::new();
        for id in ids {
            let record = match self {
                Self::Email(stored) if path.is_empty() => stored.record.clone(),
                _ => scan(self.open(call, &path).await?.chunks).await?,
            };
            let part = find_part(&with_fallback_text(record), id).cloned();
            let Some(part) = part else { return Ok(None) };
            path.push(part);
        }
        self.open(call, &path).await.map(Some)
    }

    /// Each part of `path` lies in the decoded content of the one before it.
    async fn open(&self, call: &Call, path: &[Part]) -> Result<Content, CallError> {
        let (mut content, rest) = match (self, path) {
            (Self::Upload(number), _) => {
                let (size, chunks) = upload::open(call, *number).await?;
                (Content::sized(size, chunks), path)
            }
            (Self::Converted(message), _) => (message.clone().into(), path),
            (Self::Email(stored), []) => (
                range(call, stored, ByteRange::at(0, stored.record.size)).await?,
                path,
            ),
            (Self::Email(stored), [part, rest @ ..]) => {
                (decoded(range(call, stored, part.body).await?, part), rest)
            }
        };
        for part in rest {
            content = decoded(slice(content.chunks, part.body), part);
        }
        Ok(content)
    }
}

async fn scan(mut chunks: Chunks) -> Result<Email, CallError> {
    let mut scanner = Scanner::new(Limits::default());
    while let Some(chunk) = chunks.try_next().await? {
        scanner.feed(&chunk);
        tokio::task::yield_now().await;
    }
    Ok(keep(scanner.finish()).email)
}

async fn range(call: &Call, stored: &Stored, range: ByteRange) -> Result<Content, CallError> {
    if range.is_empty() {
        return Ok(Bytes::new().into());
    }
    let chunks = stored.stream(call, range).await?;
    let chunks = chunks.map_ok(|chunk| chunk.data);
    Ok(Content::sized(range.len(), chunks.boxed()))
}

fn slice(chunks: Chunks, range: ByteRange) -> Content {
    let mut offset = 0;
    let within = chunks.map_ok(move |chunk| {
        let (start, length) = (offset, chunk.len() as u64);
        offset += length;
        let place = |at: u64| at.saturating_sub(start).min(length) as usize;
        chunk.slice(place(range.start)..place(range.end))
    });
    Content::sized(range.len(), within.boxed())
}

fn decoded(content: Content, part: &Part) -> Content {
    let encoding = part.transfer_encoding();
    if !matches!(encoding, Encoding::Base64 | Encoding::QuotedPrintable) {
        return content;
    }
    let most = match encoding {
        Encoding::Base64 => content.most.div_ceil(4) * 3,
        _ => content.most,
    };
    let start = Some((content.chunks, TransferDecoder::new(encoding)));
    Content::up_to(most, stream::try_unfold(start, decode_next).boxed())
}

/// `None` after the end.
type Decoding = Option<(Chunks, TransferDecoder)>;

async fn decode_next(state: Decoding) -> Result<Option<(Bytes, Decoding)>, CallError> {
    let Some((mut chunks, mut decoder)) = state else {
        return Ok(None);
    };
    let mut out = Vec::new();
    let Some(chunk) = chunks.try_next().await? else {
        decoder.finish(&mut out);
        return Ok(Some((out.into(), None)));
    };
    decoder.feed(&chunk, &mut out);
    Ok(Some((out.into(), Some((chunks, decoder)))))
}
