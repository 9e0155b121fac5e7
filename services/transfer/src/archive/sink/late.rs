//! Messages that can no longer get their UID, because an earlier run stored a higher one. They are sent
//! last, so that they take no UID from the others.

use std::collections::VecDeque;
use std::io::{self, Read, Seek, SeekFrom};
use std::mem;

use postino_archive::read::buffer;
use tempfile::SpooledTempFile;

use super::Message;
use crate::AdminError;
use crate::archive::download::temporary;

/// A queue of messages. Their contents share one temporary file, since there may be many.
pub(super) struct Late {
    contents: SpooledTempFile,
    /// Each message without its content, and the content's offset and size.
    messages: VecDeque<(Message, u64, u64)>,
}

impl Late {
    pub(super) fn new() -> Self {
        Self {
            contents: buffer(),
            messages: VecDeque::new(),
        }
    }

    pub(super) fn push(&mut self, mut message: Message) -> Result<(), AdminError> {
        let mut content = mem::replace(&mut message.content, buffer());
        let mut append = || -> io::Result<(u64, u64)> {
            content.rewind()?;
            let offset = self.contents.seek(SeekFrom::End(0))?;
            Ok((offset, io::copy(&mut content, &mut self.contents)?))
        };
        let (offset, size) = append().map_err(temporary)?;
        self.messages.push_back((message, offset, size));
        Ok(())
    }

    /// The oldest message and its size.
    pub(super) fn pop(&mut self) -> Result<Option<(Message, u64)>, AdminError> {
        let Some((mut message, offset, size)) = self.messages.pop_front() else {
            return Ok(None);
        };
        let contents = &mut self.contents;
        contents
            .seek(SeekFrom::Start(offset))
            .and_then(|_| io::copy(&mut contents.take(size), &mut message.content))
            .map_err(temporary)?;
        Ok(Some((message, size)))
    }
}
