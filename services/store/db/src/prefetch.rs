//! Reads new table files of the shards' state into the page cache.
//!
//! Direct writes leave a file uncached. After each flush or compaction, apply would otherwise wait for the
//! disk once for every block of the rows in use. Bodies are read only on demand.

use std::collections::HashSet;
use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use rustix::fs::{Advice, fadvise};

use super::{Db, DbError, Family};

/// Rises whenever the files of a column family change.
const VERSION: &str = "rocksdb.current-super-version-number";
/// Linux reads at most the device's readahead for one call. This is its default.
const STEP: u64 = 128 << 10;

/// Remembers the files that it has seen.
#[derive(Default)]
pub(super) struct Prefetch {
    version: u64,
    /// `None` before the first pass.
    known: Option<HashSet<String>>,
    reader: Option<JoinHandle<()>>,
}

impl Prefetch {
    /// Starts to read the new files, unless the last pass still runs. Does not wait for the disk.
    pub(super) fn pass(&mut self, db: &Db) {
        if self.reader.as_ref().is_some_and(|it| !it.is_finished()) {
            return;
        }
        // After any failure, the blocks are read on demand.
        let paths = self.new_files(db).unwrap_or_default();
        if paths.is_empty() {
            return;
        }
        let read = move || {
            for path in paths {
                let _ = read_ahead(&path);
            }
        };
        let thread = std::thread::Builder::new().name("postino-tables".into());
        self.reader = thread.spawn(read).ok();
    }

    /// The files that have appeared since the last call. The first call returns none.
    fn new_files(&mut self, db: &Db) -> Result<Vec<PathBuf>, DbError> {
        let mut version = 0;
        for family in Family::STATE {
            version += db.property(family, VERSION)?.unwrap_or(0);
        }
        if version == self.version {
            return Ok(Vec::new());
        }
        let mut files = db.inner.rocks.live_files()?;
        files.retain(|it| {
            Family::by_name(&it.column_family_name).is_some_and(|of| Family::STATE.contains(&of))
        });
        let names: HashSet<String> = files.into_iter().map(|it| it.name).collect();
        let new = names.difference(self.known.as_ref().unwrap_or(&names));
        let paths: Vec<PathBuf> = new
            .map(|name| db.path().join(name.trim_start_matches('/')))
            .collect();
        self.version = version;
        self.known = Some(names);
        Ok(paths)
    }
}

fn read_ahead(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    for step in 0..file.metadata()?.len().div_ceil(STEP) {
        fadvise(&file, step * STEP, NonZeroU64::new(STEP), Advice::WillNeed)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_file_of_state_is_read_once() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open_still(directory.path()).unwrap();
        let flush = |family: Family| {
            let mut batch = db.batch();
            batch.put(family, b"key", b"row");
            db.write(batch).unwrap();
            db.flush().unwrap();
        };
        let mut prefetch = Prefetch::default();
        flush(Family::Mailbox);
        assert!(prefetch.new_files(&db).unwrap().is_empty());

        flush(Family::Log);
        flush(Family::Mailbox);
        let paths = prefetch.new_files(&db).unwrap();
        assert_eq!(paths.len(), 1);
        read_ahead(&paths[0]).unwrap();
        assert!(prefetch.new_files(&db).unwrap().is_empty());
    }
}
