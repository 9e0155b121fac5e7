//! The state that the readers of all formats share during one pass.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use postino_types::MailboxName;
use tempfile::SpooledTempFile;

use super::compression::Budget;
use super::{Event, Message, Plan, Skipped, modified_ms};
use crate::metadata::UidBase;
use crate::uidlist::UidlFormat;

/// Messages up to this size stay in memory; larger ones go to an unnamed temporary file.
const IN_MEMORY: usize = 1 << 20;
const GONE: &str =
    "the file was moved or deleted during the import; repeat the import to pick it up";

/// An empty buffer for a message, which moves to a temporary file when it grows large.
pub fn buffer() -> SpooledTempFile {
    SpooledTempFile::new(IN_MEMORY)
}

pub(super) struct Run<'a> {
    pub(super) plan: &'a Plan,
    pub(super) uidls: &'a UidlFormat,
    pub(super) budget: &'a Budget,
    pub(super) progress: &'a AtomicU64,
    /// Digests of the Takeout messages so far. An export by label repeats a message in each label's file.
    pub(super) labelled: HashSet<u128>,
    open: BTreeSet<MailboxName>,
    emit: &'a mut dyn FnMut(Event) -> io::Result<()>,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        plan: &'a Plan,
        uidls: &'a UidlFormat,
        budget: &'a Budget,
        progress: &'a AtomicU64,
        emit: &'a mut dyn FnMut(Event) -> io::Result<()>,
    ) -> Self {
        Self {
            plan,
            uidls,
            budget,
            progress,
            labelled: HashSet::new(),
            open: BTreeSet::new(),
            emit,
        }
    }

    /// Opens a file of mail.
    pub(super) fn file(&self, path: &Path) -> io::Result<Input<'a>> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if self.plan.unpacked.is_none() {
            self.budget.next_file(metadata.len());
        }
        Ok(Input {
            file,
            size: metadata.len(),
            modified_ms: modified_ms(&metadata),
            progress: self.progress,
        })
    }

    /// Opens a mailbox unless it is open.
    pub(super) fn open(&mut self, mailbox: &MailboxName, uids: Option<UidBase>) -> io::Result<()> {
        if self.open.contains(mailbox) {
            return Ok(());
        }
        self.open.insert(mailbox.clone());
        (self.emit)(Event::Open(mailbox.clone(), uids))
    }

    pub(super) fn message(&mut self, message: Message) -> io::Result<()> {
        self.open(&message.mailbox, None)?;
        (self.emit)(Event::Message(Box::new(message)))
    }

    /// Ends a source, and reports the error that stopped it.
    pub(super) fn close(&mut self, path: &Path, read: io::Result<()>) -> io::Result<()> {
        if let Err(error) = read {
            self.failed(path, &error)?;
        }
        self.open.clear();
        (self.emit)(Event::Close)
    }

    pub(super) fn failed(&mut self, path: &Path, error: &io::Error) -> io::Result<()> {
        match error.kind() == io::ErrorKind::NotFound && !path.exists() {
            true => self.skip(path, GONE, true),
            false => self.skip(path, &error.to_string(), true),
        }
    }

    pub(super) fn skip(&mut self, path: &Path, reason: &str, is_mail: bool) -> io::Result<()> {
        (self.emit)(Event::Skipped(Skipped {
            path: self.plan.shown(path),
            reason: reason.to_owned(),
            is_mail,
        }))
    }

    /// Reports a part that is missing from imported mail.
    pub(super) fn omit(&mut self, path: &Path, what: &str) -> io::Result<()> {
        self.skip(path, &format!("imported in part: {what}"), true)
    }

    pub(super) fn warn(&mut self, path: &Path, text: String) -> io::Result<()> {
        let path = self.plan.shown(path);
        (self.emit)(Event::Warning { path, text })
    }
}

/// An open file. Reading it counts as progress.
pub(super) struct Input<'a> {
    file: File,
    pub(super) size: u64,
    pub(super) modified_ms: i64,
    progress: &'a AtomicU64,
}

impl Read for Input<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read(out)?;
        self.progress.fetch_add(length as u64, Ordering::Relaxed);
        Ok(length)
    }
}
