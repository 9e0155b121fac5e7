//! What goes out of a letter: its own octets, or a seven-bit form of them for a server that takes no
//! others (RFC 6152 section 3).

use bytes::Bytes;
use futures::StreamExt;
use postino_message::seven_bit::{Conversion, Converter, NotConvertible, Survey};
use postino_message::{Limits, Scanner, Structure};
use postino_smtp::BodyKind;

use super::folding::Folder;
use super::{Parcel, Remote};
use crate::ports::CallError;

/// What goes to one server.
#[derive(Debug, Clone)]
pub(super) struct Content {
    /// Octets. Breaking long lines may add to them, so this is an estimate (RFC 1870 section 5).
    pub(super) size: u64,
    /// What the server is told of them. A letter that cannot be converted stays eight-bit, which the
    /// client then refuses for the server.
    pub(super) kind: BodyKind,
    /// `DKIM-Signature` fields that go first; `size` includes them.
    pub(super) signatures: String,
    conversion: Option<Conversion>,
}

/// Why there is no converted letter.
enum NoConversion {
    /// There can be none.
    Never(NotConvertible),
    /// The spool cannot be read now.
    Now(CallError),
}

impl Remote {
    /// What of a letter goes to a server that takes eight-bit data, or does not.
    pub(super) async fn content(
        &self,
        parcel: &Parcel,
        takes_eight_bit: bool,
    ) -> Result<Content, CallError> {
        let kind = match parcel.eight_bit {
            true => BodyKind::EightBitMime,
            false => BodyKind::SevenBit,
        };
        let as_it_is = Content {
            size: parcel.size,
            kind,
            signatures: String::new(),
            conversion: None,
        };
        if takes_eight_bit || !parcel.eight_bit {
            return Ok(as_it_is);
        }
        match self.convert(parcel, Survey::new).await {
            Ok(converted) => Ok(converted),
            Err(NoConversion::Never(NotConvertible)) => Ok(as_it_is),
            Err(NoConversion::Now(error)) => Err(error),
        }
    }

    /// The seven-bit form in which parts with overlong lines are encoded, too; `None` if there is none.
    pub(super) async fn with_short_lines(
        &self,
        parcel: &Parcel,
    ) -> Result<Option<Content>, CallError> {
        let survey = |structure: &Structure| Survey::new(structure).with_long_lines();
        match self.convert(parcel, survey).await {
            Ok(converted) => Ok(Some(converted)),
            Err(NoConversion::Never(NotConvertible)) => Ok(None),
            Err(NoConversion::Now(error)) => Err(error),
        }
    }

    /// Reads the letter thrice, since it is not kept: what it is made of, what has to be converted, and
    /// how large that becomes.
    async fn convert(
        &self,
        parcel: &Parcel,
        survey: fn(&Structure) -> Survey,
    ) -> Result<Content, NoConversion> {
        let mut scanner = Scanner::new(Limits::default());
        self.read(parcel, |chunk| {
            scanner.feed(chunk);
            Ok(())
        })
        .await?;
        let mut survey = survey(&scanner.finish());
        self.read(parcel, |chunk| {
            survey.feed(chunk);
            Ok(())
        })
        .await?;
        let conversion = survey.finish();
        let mut content = Content {
            size: 0,
            kind: BodyKind::SevenBit,
            signatures: String::new(),
            conversion: Some(conversion),
        };
        let mut writer = content.writer();
        let mut size = 0;
        self.read(parcel, |chunk| {
            size += writer.next(chunk.clone())?.len() as u64;
            Ok(())
        })
        .await?;
        content.size = size + writer.finish().len() as u64;
        Ok(content)
    }

    async fn read(
        &self,
        parcel: &Parcel,
        mut take: impl FnMut(&Bytes) -> Result<(), NotConvertible>,
    ) -> Result<(), NoConversion> {
        let chunks = self.body(parcel).await;
        let mut chunks = chunks.map_err(NoConversion::Now)?;
        while let Some(chunk) = chunks.next().await {
            take(&chunk.map_err(NoConversion::Now)?).map_err(NoConversion::Never)?;
        }
        Ok(())
    }
}

impl Content {
    /// Turns the letter's octets into these.
    pub(super) fn writer(&self) -> Writer {
        Writer {
            converter: self.conversion.as_ref().map(Converter::new),
            folder: Folder::default(),
        }
    }
}

/// Writes what goes out, chunk by chunk.
pub(super) struct Writer {
    converter: Option<Converter>,
    folder: Folder,
}

impl Writer {
    /// What the next chunk of the letter becomes.
    pub(super) fn next(&mut self, mut chunk: Bytes) -> Result<Bytes, NotConvertible> {
        if let Some(converter) = &mut self.converter {
            let mut converted = Vec::with_capacity(chunk.len());
            converter.feed(&chunk, &mut converted)?;
            chunk = converted.into();
        }
        let mut out = Vec::with_capacity(chunk.len());
        self.folder.feed(&chunk, &mut out);
        Ok(out.into())
    }

    /// Whether a line of the body was too long so far.
    pub(super) fn broke_body(&self) -> bool {
        self.folder.broke_body()
    }

    /// What is left at the letter's end.
    pub(super) fn finish(mut self) -> Bytes {
        let (mut rest, mut out) = (Vec::new(), Vec::new());
        if let Some(converter) = self.converter {
            converter.finish(&mut rest);
        }
        self.folder.feed(&rest, &mut out);
        self.folder.finish(&mut out);
        out.into()
    }
}
