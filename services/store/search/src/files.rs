//! The index on disk: a directory per mailbox, and in it a file per segment.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, io};

use postino_cache::Cache;
use postino_store_db::identity::ClusterId;
use postino_store_db::{Db, Space};
use postino_types::ShardId;

use super::segment::{FORMAT, Segment};

/// Memory for the segments that were searched last.
const CACHE: u64 = 64 << 20;

/// The index of a node with a key lies in this subdirectory, apart from what it wrote without one.
const ENCRYPTED: &str = "encrypted";

/// A segment has this name while it is written.
const PARTIAL: &str = "partial";

/// A mailbox in which a UID never changes its content. A restore changes the cluster, and a snapshot
/// changes the space. With the mailbox 0, it is the account's pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Source {
    pub(super) cluster: ClusterId,
    pub(super) space: Space,
    pub(super) account: u64,
    pub(super) mailbox: u64,
    pub(super) uid_validity: u32,
}

impl Source {
    /// The small mailboxes of an account; see `pool`.
    pub(super) fn pool(cluster: ClusterId, space: Space, account: u64) -> Self {
        Self {
            cluster,
            space,
            account,
            mailbox: 0,
            uid_validity: 0,
        }
    }

    pub(super) fn is_pool(self) -> bool {
        self.mailbox == 0
    }

    fn directory(self) -> String {
        format!(
            "{FORMAT}.{}_{}_{}_{}_{}_{}_{}",
            postino_message::text::VERSION,
            self.cluster,
            self.space.shard().get(),
            self.space.generation(),
            self.account,
            self.mailbox,
            self.uid_validity
        )
    }

    /// `None` also for a directory of another version.
    pub(super) fn parse(directory: &str) -> Option<Self> {
        let mut parts = directory.split('_').skip(1);
        let source = Self {
            cluster: parts.next()?.parse().ok()?,
            space: Space::new(
                ShardId::new(parts.next()?.parse().ok()?),
                parts.next()?.parse().ok()?,
            ),
            account: parts.next()?.parse().ok()?,
            mailbox: parts.next()?.parse().ok()?,
            uid_validity: parts.next()?.parse().ok()?,
        };
        (source.directory() == directory).then_some(source)
    }
}

/// What the name of a segment's file says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Name {
    /// The segment covers all UIDs from `first` to `last`; in a pool, these mailbox ids.
    pub(super) first: u32,
    pub(super) last: u32,
    pub(super) messages: u32,
    /// Octets of indexed text; an estimate once messages were removed.
    pub(super) text: u64,
}

impl Name {
    fn file(self) -> String {
        format!(
            "{}_{}_{}_{}",
            self.first, self.last, self.messages, self.text
        )
    }

    fn parse(file: &str) -> Option<Self> {
        let mut parts = file.split('_');
        let name = Self {
            first: parts.next()?.parse().ok()?,
            last: parts.next()?.parse().ok()?,
            messages: parts.next()?.parse().ok()?,
            text: parts.next()?.parse().ok()?,
        };
        ((1..=name.last).contains(&name.first) && name.file() == file).then_some(name)
    }
}

/// A sealed segment opens only under this name, so it cannot answer for another mailbox.
fn sealed_name(source: Source, name: Name) -> String {
    format!("search/{}/{}", source.directory(), name.file())
}

fn unless_missing(removal: io::Result<()>) -> io::Result<()> {
    match removal {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        outcome => outcome,
    }
}

/// Octets of segment files, and of the text that they index.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Size {
    pub(super) files: u64,
    pub(super) text: u64,
}

/// All methods except [`Files::size`] block.
pub(super) struct Files {
    pub(super) root: PathBuf,
    /// Seals the files, if it has a key.
    db: Db,
    cache: Cache<(Source, Name), Arc<Segment>>,
    sizes: Mutex<HashMap<Source, Size>>,
}

impl Files {
    /// Nothing is created until the first write.
    pub(super) fn new(db: Db) -> Self {
        let mut root = db.path().with_file_name("search");
        if db.is_encrypted() {
            root.push(ENCRYPTED);
        }
        let cache = Cache::builder(CACHE);
        let cache = cache
            .weigher(|segment: &Arc<Segment>| u32::try_from(segment.weight()).unwrap_or(u32::MAX));
        Self {
            root,
            db,
            cache: cache.build(),
            sizes: Mutex::default(),
        }
    }

    pub(super) fn directory(&self, source: Source) -> PathBuf {
        self.root.join(source.directory())
    }

    pub(super) fn path(&self, source: Source, name: Name) -> PathBuf {
        self.directory(source).join(name.file())
    }

    /// The segments of a mailbox, sorted; none if its directory is unreadable.
    pub(super) fn list(&self, source: Source) -> Vec<Name> {
        let entries = fs::read_dir(self.directory(source)).into_iter().flatten();
        let name = |entry: fs::DirEntry| Name::parse(entry.file_name().to_str()?);
        let mut names: Vec<Name> = entries.map_while(Result::ok).filter_map(name).collect();
        names.sort_unstable();
        names
    }

    /// A segment, unless it is gone or unreadable. A damaged one is deleted.
    pub(super) fn load(&self, source: Source, name: Name) -> Option<Arc<Segment>> {
        self.cache
            .optionally_get_with((source, name), || self.read(source, name).map(Arc::new))
    }

    /// The same, without the cache.
    pub(super) fn read(&self, source: Source, name: Name) -> Option<Segment> {
        let path = self.path(source, name);
        let stored = fs::read(&path).ok()?;
        let content = self.db.open_file(&sealed_name(source, name), stored);
        match content.and_then(|content| Segment::read(&content)) {
            Ok(segment) => Some(segment),
            Err(error) => {
                // Files are not synced, so a power failure causes this.
                let deleted = fs::remove_file(&path).is_ok();
                tracing::info!(%error, path = %path.display(), deleted, "a search index segment is damaged");
                None
            }
        }
    }

    /// Adds a segment, and removes those that it overlaps. One writer at a time.
    pub(super) fn write(&self, source: Source, name: Name, content: &[u8]) -> io::Result<()> {
        let directory = self.directory(source);
        fs::create_dir_all(&directory)?;
        let partial = directory.join(PARTIAL);
        let stored = self.db.seal_file(&sealed_name(source, name), content);
        fs::write(&partial, stored)?;
        fs::rename(partial, self.path(source, name))?;
        // A segment of a pool may have the name of the one that it replaces.
        self.cache.invalidate(&(source, name));
        for old in self.list(source) {
            if old != name && old.first <= name.last && name.first <= old.last {
                self.remove(source, old)?;
            }
        }
        self.measure(source);
        Ok(())
    }

    pub(super) fn remove(&self, source: Source, name: Name) -> io::Result<()> {
        self.cache.invalidate(&(source, name));
        unless_missing(fs::remove_file(self.path(source, name)))
    }

    /// Deletes what an interrupted write has left, and a directory without segments. Not during a write.
    pub(super) fn tidy(&self, source: Source) -> io::Result<()> {
        self.measure(source);
        let directory = self.directory(source);
        unless_missing(match self.list(source).is_empty() {
            true => fs::remove_dir_all(directory),
            false => fs::remove_file(directory.join(PARTIAL)),
        })
    }

    /// With a key: the directories that were written without one.
    pub(super) fn unencrypted(&self) -> io::Result<Vec<PathBuf>> {
        let parent = self.root.parent().filter(|_| self.db.is_encrypted());
        let mut paths = Vec::new();
        if let Some(parent) = parent.filter(|parent| parent.exists()) {
            for entry in fs::read_dir(parent)? {
                paths.push(entry?.path());
            }
        }
        paths.retain(|path| *path != self.root && path.is_dir());
        Ok(paths)
    }

    /// Updates a mailbox's share of [`Files::size`].
    pub(super) fn measure(&self, source: Source) {
        let mut size = Size::default();
        for name in self.list(source) {
            size.files += fs::metadata(self.path(source, name)).map_or(0, |file| file.len());
            size.text += name.text;
        }
        match size.files {
            0 => self.sizes().remove(&source),
            _ => self.sizes().insert(source, size),
        };
    }

    /// Of all mailboxes.
    pub(super) fn size(&self) -> Size {
        self.sizes()
            .values()
            .fold(Size::default(), |sum, size| Size {
                files: sum.files + size.files,
                text: sum.text + size.text,
            })
    }

    fn sizes(&self) -> MutexGuard<'_, HashMap<Source, Size>> {
        self.sizes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
