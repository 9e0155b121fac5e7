//! Reads the start of each message in the files that `postino import` reads.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::sync::atomic::AtomicU64;

use postino_archive::read::{Event, Message, Plan};
use postino_archive::temporary;
use postino_archive::uidlist::UidlFormat;
use postino_classifier::PREFIX_BYTES;
use postino_types::MailboxName;
use tempfile::NamedTempFile;

use crate::archive::at;
use crate::{AdminError, output};

/// The most unreadable files that are named. All are counted.
const LISTED: usize = 100;

/// The files that may hold mail, but cannot be read.
#[derive(Debug, Default)]
pub struct Unreadable {
    pub(super) count: u64,
    reasons: Vec<String>,
}

impl Unreadable {
    fn add(&mut self, reason: String) {
        output::bad_news();
        self.count += 1;
        if self.reasons.len() < LISTED {
            self.reasons.push(output::harmless(&reason));
        }
    }

    /// The error for paths without any usable message.
    pub fn nothing_in(&self, paths: &str) -> AdminError {
        let mut lines = vec![format!("found no usable message in {paths}")];
        lines.extend_from_slice(&self.reasons);
        AdminError::Input(lines.join("\n"))
    }

    /// Names the files on standard error, and fails if there are any.
    pub fn check(&self) -> Result<(), AdminError> {
        if self.count == 0 {
            return Ok(());
        }
        for reason in &self.reasons {
            output::aside(&format_args!("not read: {reason}"));
        }
        let files = output::counted(self.count, "file", "files");
        output::refused(false, &format!("{files} could not be read"), None);
        Err(AdminError::Shown)
    }
}

/// Fails if a path does not exist, so that a typing error stops a command before it starts.
pub fn check_path(path: &Path) -> Result<(), AdminError> {
    match is_stdin(path) {
        true => Ok(()),
        false => fs::metadata(path)
            .map(drop)
            .map_err(|error| at(path, &error)),
    }
}

/// Calls `each` with every message at `path` and its first [`PREFIX_BYTES`]. The messages of a single
/// file or of the top directory are in INBOX.
pub fn read(path: &Path, unreadable: &mut Unreadable, each: &mut dyn FnMut(&Message, &[u8])) {
    let (before, mut is_empty) = (unreadable.count, true);
    let read = read_all(path, unreadable, &mut |message, prefix| {
        is_empty = false;
        each(message, prefix);
    });
    if let Err(error) = read {
        unreadable.add(at(path, &error).to_string());
    } else if is_empty && unreadable.count == before {
        output::warnings(&[format!("{} is empty, or holds no mail", path.display())]);
    }
}

fn read_all(
    path: &Path,
    unreadable: &mut Unreadable,
    each: &mut dyn FnMut(&Message, &[u8]),
) -> io::Result<()> {
    let copy = copy_of_pipe(path)?;
    let source = copy.as_ref().map_or(path, NamedTempFile::path);
    let shown =
        |label: &str| label.replacen(&*source.to_string_lossy(), &path.to_string_lossy(), 1);
    let plan = Plan::new(source, &MailboxName::inbox())?;
    let mut prefix = Vec::new();
    plan.read(&UidlFormat::default(), &AtomicU64::new(0), &mut |event| {
        match event {
            Event::Message(mut message) => {
                prefix.clear();
                message.content.rewind()?;
                (&mut message.content)
                    .take(PREFIX_BYTES as u64)
                    .read_to_end(&mut prefix)?;
                message.label = shown(&message.label);
                each(&message, &prefix);
            }
            Event::Skipped(skipped) if skipped.is_mail => {
                unreadable.add(format!("{}: {}", shown(&skipped.path), skipped.reason));
            }
            _ => {}
        }
        Ok(())
    })
}

fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// A copy of standard input or of a pipe, because a file is read more than once.
fn copy_of_pipe(path: &Path) -> io::Result<Option<NamedTempFile>> {
    let mut pipe: Box<dyn Read> = if is_stdin(path) {
        Box::new(io::stdin())
    } else if fs::metadata(path)?.file_type().is_fifo() {
        Box::new(File::open(path)?)
    } else {
        return Ok(None);
    };
    let mut copy = NamedTempFile::new().map_err(temporary::unwritable)?;
    io::copy(&mut pipe, &mut temporary::Writer(&mut copy))?;
    Ok(Some(copy))
}
