//! The directory of an export, and when its files are synced.

use std::fs::File;
use std::io;
use std::path::Path;

use super::Format;

/// A smaller export syncs each file, because `syncfs` also waits for the data of other programs.
const MANY: u64 = 100;

/// Where and how an export is written.
pub(super) struct Destination<'a> {
    pub(super) directory: &'a Path,
    pub(super) format: Format,
    /// Set if one sync at the end replaces those of small messages.
    file_system: Option<FileSystem>,
}

impl<'a> Destination<'a> {
    /// Prepares an export of `messages` messages into an existing directory.
    pub(super) fn open(directory: &'a Path, format: Format, messages: u64) -> io::Result<Self> {
        let file_system = match format == Format::Maildir && messages >= MANY {
            true => FileSystem::open(directory)?,
            false => None,
        };
        Ok(Self {
            directory,
            format,
            file_system,
        })
    }

    pub(super) fn syncs_at_end(&self) -> bool {
        self.file_system.is_some()
    }

    /// Makes the files durable that were not synced when they were written.
    pub(super) fn finish(self) -> io::Result<()> {
        self.file_system.map_or(Ok(()), FileSystem::sync)
    }
}

/// A file system on which one `syncfs` makes all files durable.
#[derive(Debug)]
pub struct FileSystem(File);

impl FileSystem {
    /// The directory's file system, or `None` if each file needs its own sync. Call it before writing, because
    /// `syncfs` reports the write errors since then.
    pub fn open(directory: &Path) -> io::Result<Option<Self>> {
        let directory = File::open(directory)?;
        Ok(honours_syncfs(&directory).then_some(Self(directory)))
    }

    /// Makes all files and directories durable.
    pub fn sync(self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(&self.0)?)
    }
}

/// Whether the file system is ext4, XFS, Btrfs or tmpfs. FUSE may not pass `syncfs` on to its storage, and
/// an overlay may not report the write errors of its upper layer.
fn honours_syncfs(directory: &File) -> bool {
    rustix::fs::fstatfs(directory)
        .is_ok_and(|it| matches!(it.f_type, 0xEF53 | 0x5846_5342 | 0x9123_683E | 0x0102_1994))
}
