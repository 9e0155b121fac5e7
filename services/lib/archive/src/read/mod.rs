//! Finds the mail in a file, a directory or an archive, and reads it one message at a time.
//!
//! [`Plan::new`] identifies the files by their content. [`Plan::read`] then reports each message, and
//! each file that it cannot read, as an [`Event`].

mod acls;
mod compression;
mod container;
mod content;
mod home;
mod labels;
mod languages;
mod listing;
mod maildir;
mod mbox;
mod names;
mod native;
mod outlook;
mod run;
mod single;
#[cfg(test)]
mod tests;
mod walk;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;

use postino_types::MailboxName;
use tempfile::SpooledTempFile;

use crate::Attributes;
use crate::metadata::UidBase;
use crate::uidlist::UidlFormat;
use container::Unpacked;
use content::Content;
pub use home::Existing;
pub use names::mailbox;
pub use native::OutlookFile;
use run::Run;
pub use run::buffer;
use walk::{Found, Kind};

/// A message that was read.
#[derive(Debug)]
pub struct Message {
    /// Where it goes.
    pub mailbox: MailboxName,
    /// The message with CRLF line ends.
    pub content: SpooledTempFile,
    /// The size of `content` in octets.
    pub size: u64,
    /// Flags, keywords and INTERNALDATE.
    pub attributes: Attributes,
    /// Its UID at the source.
    pub uid: Option<u32>,
    /// Its POP3 UIDL at the source.
    pub pop3_uidl: Option<String>,
    /// Names the message for the operator.
    pub label: String,
}

/// A file, or messages in one, that are not imported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    /// The file or directory.
    pub path: String,
    /// Why, with advice if there is any.
    pub reason: String,
    /// Whether it is mail, or may be.
    pub is_mail: bool,
}

/// What [`Plan::read`] reports.
#[derive(Debug)]
pub enum Event {
    /// Messages for this mailbox may follow until the next `Close`. A Takeout file opens several.
    Open(MailboxName, Option<UidBase>),
    /// A message for an open mailbox. Those with a UID come first, in ascending order.
    Message(Box<Message>),
    /// A file or directory has been read: all open mailboxes are complete.
    Close,
    /// Something is not imported.
    Skipped(Skipped),
    /// Something is imported with a change.
    Warning {
        /// The file or message.
        path: String,
        /// The change.
        text: String,
    },
}

/// The mail that was found at a path.
pub struct Plan {
    /// The path as the operator wrote it.
    given: PathBuf,
    /// The same path, canonical.
    canonical: PathBuf,
    unpacked: Option<Unpacked>,
    top: MailboxName,
    found: Found,
}

impl Plan {
    /// Looks for mail at `path`. The messages of the top directory or of a single file go to `top`.
    /// Fails only if `path` itself cannot be read.
    pub fn new(path: &Path, top: &MailboxName) -> io::Result<Self> {
        let canonical = fs::canonicalize(path)?;
        let is_archive = canonical.is_file()
            && matches!(walk::identify(&canonical)?, Content::Zip | Content::Tar);
        let unpacked = match is_archive {
            true => Some(Unpacked::new(&canonical)?),
            false => None,
        };
        let found = match &unpacked {
            Some(unpacked) => home::find(&unpacked.top()?, top)?,
            None => home::find(&canonical, top)?,
        };
        Ok(Self {
            given: path.to_owned(),
            canonical,
            unpacked,
            top: top.clone(),
            found,
        })
    }

    /// Whether nothing was found that is mail or may be.
    pub fn is_empty(&self) -> bool {
        self.found.sources.is_empty() && !self.skipped().any(|skip| skip.is_mail)
    }

    /// The size of the files to be read, in octets; 0 for an archive, where it is not known.
    pub fn size(&self) -> u64 {
        match self.unpacked {
            Some(_) => 0,
            None => self.found.size,
        }
    }

    /// The mailboxes that files and directories are named for. Takeout's labels are not among them.
    pub fn mailboxes(&self) -> impl Iterator<Item = &MailboxName> {
        self.found.sources.iter().map(|source| &source.mailbox)
    }

    /// The subscribed mailboxes, if the source has a subscription file.
    pub fn subscriptions(&self) -> Option<&BTreeSet<MailboxName>> {
        self.found.subscriptions.as_ref()
    }

    /// Reads everything, and adds the octets read to `progress`. A file that cannot be read is an event,
    /// not an error. To stop the reading, `emit` fails for this and all later events.
    pub fn read(
        &self,
        uidls: &UidlFormat,
        progress: &AtomicU64,
        emit: &mut dyn FnMut(Event) -> io::Result<()>,
    ) -> io::Result<()> {
        let archive_size = self.unpacked.as_ref().map_or(0, Unpacked::size);
        let budget = compression::Budget::new(archive_size);
        let mut run = Run::new(self, uidls, &budget, progress, emit);
        for skip in self.skipped() {
            run.skip(&skip.path, &skip.reason, skip.is_mail)?;
        }
        let is_streamed = |path: &Path| self.unpacked.as_ref().is_some_and(|u| u.is_streamed(path));
        for source in &self.found.sources {
            if source.is_renamed {
                let text = format!(
                    "not a valid mailbox name; imported as {:?}",
                    source.mailbox.as_str()
                );
                run.warn(&source.path, text)?;
            }
            let read = match source.kind {
                Kind::Mbox if is_streamed(&source.path) => continue,
                Kind::Mbox => mbox::read_file(&mut run, source),
                Kind::Maildir => maildir::read(&mut run, source),
                Kind::Messages => single::read_all(&mut run, source),
            };
            run.close(&source.path, read)?;
        }
        match &self.unpacked {
            Some(unpacked) => unpacked.stream(&mut run, &self.found.sources),
            None => Ok(()),
        }
    }

    fn skipped(&self) -> impl Iterator<Item = &walk::Skip> {
        let members = self.unpacked.iter().flat_map(Unpacked::skipped);
        members.chain(&self.found.skipped)
    }

    /// The directory that all files are in, or the only file.
    fn root(&self) -> &Path {
        self.unpacked
            .as_ref()
            .map_or(self.canonical.as_path(), Unpacked::root)
    }

    /// A path as the operator knows it; that of an archive's member continues the archive's.
    fn shown(&self, path: &Path) -> String {
        match path.strip_prefix(self.root()) {
            Ok(rest) if !rest.as_os_str().is_empty() => self.given.join(rest).display().to_string(),
            _ => self.given.display().to_string(),
        }
    }
}

/// A file's modification time in Unix milliseconds.
pub(crate) fn modified_ms(metadata: &fs::Metadata) -> i64 {
    let seconds = metadata.mtime().saturating_mul(1000);
    seconds.saturating_add(metadata.mtime_nsec() / 1_000_000)
}
