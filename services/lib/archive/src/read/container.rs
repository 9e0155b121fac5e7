//! Zip and tar archives.
//!
//! A first pass rebuilds the tree in a private temporary directory, where it is searched like any other.
//! Single messages are unpacked there, because they must be read in another order. An mbox file, which
//! can be huge, is represented by its first octets and streamed from the archive in a second pass.

mod members;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use tempfile::TempDir;

use super::compression::{Budget, Opened};
use super::content::{self, Content};
use super::run::Run;
use super::walk::{Kind, MAX_SUBSCRIPTIONS, Skip, Source};
use super::{mbox, names, single};
use crate::maildir::PARTS;
use crate::{temporary, uidlist};
use members::{Body, Member};

/// What a member costs of the budget apart from its content, so that their number is bounded too.
const MEMBER_COST: u64 = 1 << 10;
const LINK: &str = "a symbolic link in an archive is not followed";

pub(super) struct Unpacked {
    archive: PathBuf,
    metadata: fs::Metadata,
    /// Removes the directory when it is dropped.
    _directory: TempDir,
    root: PathBuf,
    /// The number of the member that each mbox file stands for.
    streamed: BTreeMap<PathBuf, usize>,
    skipped: Vec<Skip>,
}

impl Unpacked {
    pub(super) fn new(archive: &Path) -> io::Result<Self> {
        let directory = tempfile::Builder::new()
            .prefix("postino-import-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir()
            .map_err(temporary::unwritable)?;
        let mut unpacked = Self {
            archive: archive.to_owned(),
            metadata: fs::metadata(archive)?,
            root: fs::canonicalize(directory.path())?,
            _directory: directory,
            streamed: BTreeMap::new(),
            skipped: Vec::new(),
        };
        let budget = Budget::new(unpacked.size());
        let read = members::for_each(archive, &mut |member| {
            budget.spend(MEMBER_COST)?;
            let name = member.path.clone();
            match unpacked.unpack(member, &budget) {
                Err(error) if budget.is_spent() => return Err(error),
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                    return Err(temporary::unwritable(error));
                }
                Err(error) => unpacked.skip(&name, error.to_string()),
                Ok(()) => {}
            }
            Ok(())
        });
        if let Err(error) = read {
            unpacked.skip(
                Path::new(""),
                format!("cannot read the whole archive: {error}"),
            );
        }
        Ok(unpacked)
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// The size of the archive.
    pub(super) fn size(&self) -> u64 {
        self.metadata.len()
    }

    pub(super) fn skipped(&self) -> &[Skip] {
        &self.skipped
    }

    pub(super) fn is_streamed(&self, path: &Path) -> bool {
        self.streamed.contains_key(path)
    }

    /// The directory that mailbox names start at. Directories that only wrap the rest, such as
    /// `home/alice/Maildir`, are not part of the names.
    pub(super) fn top(&self) -> io::Result<PathBuf> {
        let mut top = self.root.clone();
        loop {
            let entries = fs::read_dir(&top)?.flatten();
            let names = entries.map(|entry| entry.file_name());
            let is_clutter =
                |name: &str| matches!(name, "__MACOSX" | ".DS_Store") || name.starts_with("._");
            let names = names.filter(|name| !is_clutter(&name.to_string_lossy()));
            let [only] = &names.take(2).collect::<Vec<_>>()[..] else {
                return Ok(top);
            };
            let name = only.to_string_lossy();
            let is_folder = PARTS.contains(&&*name)
                || names::is_bundle(&name)
                || name.ends_with(".sbd")
                || (name.starts_with('.') && !name.eq_ignore_ascii_case(".maildir"));
            if is_folder || !top.join(only).is_dir() {
                return Ok(top);
            }
            top.push(only);
        }
    }

    /// Reads the mbox files among `sources` from the archive.
    pub(super) fn stream(&self, run: &mut Run<'_>, sources: &[Source]) -> io::Result<()> {
        let mboxes = sources.iter().filter(|source| source.kind == Kind::Mbox);
        let mut waiting: BTreeMap<usize, &Source> = mboxes
            .filter_map(|source| Some((*self.streamed.get(&source.path)?, source)))
            .collect();
        if waiting.is_empty() {
            return Ok(());
        }
        let read = members::for_each(&self.archive, &mut |member| {
            if let Body::File(content) = member.body
                && let Some(source) = waiting.remove(&member.number)
            {
                let (budget, progress) = (run.budget, Some(run.progress));
                let content = Charged {
                    content,
                    budget,
                    progress,
                };
                let read = Opened::new(content, budget).and_then(|opened| {
                    mbox::read(run, source, opened.buffered(), member.modified_ms)
                });
                run.close(&source.path, read)?;
            }
            Ok(())
        });
        let reason = read.map_or_else(
            |error| error.to_string(),
            |()| "the archive has changed".to_owned(),
        );
        let unread: BTreeSet<&Path> = waiting
            .values()
            .map(|source| source.path.as_path())
            .collect();
        unread
            .into_iter()
            .try_for_each(|path| run.skip(path, &reason, true))
    }

    fn unpack(&mut self, member: Member<'_>, budget: &Budget) -> io::Result<()> {
        let path = self.inside(&member.path)?;
        let content = match member.body {
            Body::Directory => return fs::create_dir_all(path),
            Body::Unreadable(reason) => return Err(io::Error::other(reason)),
            Body::SymbolicLink if names::has_extension(&path, ".sieve") => return Ok(()),
            Body::SymbolicLink => return Err(io::Error::other(LINK)),
            // Dovecot copies a message by linking its file.
            Body::HardLink(target) => {
                let target = self.inside(&target)?;
                if self.is_streamed(&target) {
                    return Err(io::Error::other(
                        "a hard link to an mbox file; unpack the archive first",
                    ));
                }
                return match target == path {
                    true => Ok(()),
                    false => self
                        .clear(&path)
                        .and_then(|()| fs::hard_link(target, &path)),
                };
            }
            Body::File(content) => Charged {
                content,
                budget,
                progress: None,
            },
        };
        self.clear(&path)?;
        let mut file = File::create_new(&path)?;
        match copy(&path, content, budget, &mut file) {
            Ok(Content::Mbox) => drop(self.streamed.insert(path, member.number)),
            Ok(_) => {}
            Err(error) => return fs::remove_file(&path).and(Err(error)),
        }
        let since = Duration::from_millis(u64::try_from(member.modified_ms).unwrap_or(0));
        file.set_modified(UNIX_EPOCH + since)
    }

    /// Makes room for a file. As in tar, a later member replaces an earlier one.
    fn clear(&mut self, path: &Path) -> io::Result<()> {
        self.streamed.remove(path);
        match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                fs::create_dir_all(path.parent().unwrap_or(&self.root))
            }
            removed => removed,
        }
    }

    /// The place of a member. No symbolic link is ever created, so this cannot lead out of the directory.
    fn inside(&self, name: &Path) -> io::Result<PathBuf> {
        let mut path = self.root.clone();
        for component in name.components() {
            match component {
                Component::Normal(name) => path.push(name),
                Component::ParentDir => {
                    return Err(io::Error::other("its path leads out of the archive"));
                }
                _ => {}
            }
        }
        Ok(path)
    }

    fn skip(&mut self, name: &Path, reason: String) {
        self.skipped.push(Skip {
            path: self.root.join(name.strip_prefix("/").unwrap_or(name)),
            reason,
            is_mail: true,
        });
    }
}

/// Writes as much of a member as the search needs. Returns `Content::Mbox` if it must be streamed later.
fn copy(
    path: &Path,
    mut content: impl Read,
    budget: &Budget,
    file: &mut File,
) -> io::Result<Content> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let in_maildir = path
        .parent()
        .is_some_and(|part| part.ends_with("cur") || part.ends_with("new"));
    if in_maildir || name == uidlist::FILE {
        return io::copy(&mut content, file).map(|_| Content::Unknown);
    }
    let opened = Opened::new(content, budget)?;
    let (found, length) = match content::identify(&opened.head) {
        found if single::is_message(path, found) => (Content::Message, u64::MAX),
        found @ Content::Unsupported(content::MSG) => (found, u64::MAX),
        Content::Unknown if name.contains("subscri") => (Content::Unknown, MAX_SUBSCRIPTIONS),
        found => (found, opened.head.len() as u64),
    };
    io::copy(&mut opened.buffered().take(length), file).map(|_| found)
}

/// A member's content, which counts against the budget.
struct Charged<'a> {
    content: &'a mut dyn Read,
    budget: &'a Budget,
    progress: Option<&'a AtomicU64>,
}

impl Read for Charged<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let length = self.content.read(out)?;
        self.budget.spend(length as u64)?;
        if let Some(progress) = self.progress {
            progress.fetch_add(length as u64, Ordering::Relaxed);
        }
        Ok(length)
    }
}
