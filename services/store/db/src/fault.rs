//! Fault points: before and after each step at which a crash could leave something half done.
//!
//! Only builds with the feature `faults` have them; elsewhere they cost nothing. A test that watches is called at
//! every point, and can take an [`Image`] of the database as a crash at that moment would leave it
//! on disk: of the process, or of the power.

use super::Db;

/// What a process can be in the middle of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Step {
    /// The write-ahead log is synced.
    Sync,
    /// A vote is written.
    Vote,
    /// Entries are appended to a log.
    Append,
    /// The end of a log is cut off.
    Truncate,
    /// The start of a log is let go.
    Purge,
    /// The sorted files of a snapshot become part of the database.
    Ingest,
    /// A generation becomes the current one.
    Flip,
    /// The files of a generation that is no longer are dropped.
    Drop,
    /// The rest of its rows is deleted.
    Sweep,
}

impl Db {
    /// Takes a step, with a fault point before and one after it.
    pub fn step<T>(&self, step: Step, take: impl FnOnce(&Self) -> T) -> T {
        self.pass(step, false);
        let done = take(self);
        self.pass(step, true);
        done
    }

    #[cfg(not(any(test, feature = "faults")))]
    #[inline]
    fn pass(&self, _step: Step, _taken: bool) {}

    /// Syncs the write-ahead log.
    #[cfg(not(any(test, feature = "faults")))]
    #[inline]
    pub(super) fn sync_by(
        &self,
        sync: impl FnOnce() -> Result<(), rocksdb::Error>,
    ) -> Result<(), rocksdb::Error> {
        sync()
    }
}

#[cfg(any(test, feature = "faults"))]
pub(crate) use watched::Faults;
#[cfg(any(test, feature = "faults"))]
pub use watched::{Image, Point};

#[cfg(any(test, feature = "faults"))]
#[expect(clippy::unwrap_used, reason = "test support")]
mod watched {
    use std::collections::HashMap;
    use std::fs::{self, File};
    use std::path::{Path, PathBuf};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Mutex, OnceLock};

    use tempfile::TempDir;

    use super::Step;
    use crate::{Db, synced};

    /// A moment: before a step, or after it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub struct Point {
        /// The step.
        pub step: Step,
        /// Whether it is done.
        pub taken: bool,
    }

    type Watch = Box<dyn Fn(&Db, Point) + Send + Sync>;

    /// Who watches a database, and what is durable of it.
    #[derive(Default)]
    pub(crate) struct Faults {
        watch: OnceLock<Watch>,
        /// Octets of each write-ahead log that were synced.
        synced: Mutex<HashMap<PathBuf, u64>>,
        without_sync: AtomicBool,
        failing_sync: AtomicBool,
    }

    /// A copy of a database as a crash would have left it.
    pub struct Image {
        /// Where the copy lies.
        pub directory: TempDir,
    }

    impl Db {
        pub(super) fn pass(&self, step: Step, taken: bool) {
            if let Some(watch) = self.inner.faults.watch.get() {
                watch(self, Point { step, taken });
            }
        }

        /// Calls this at every point from now on.
        pub fn watch(&self, watch: impl Fn(&Self, Point) + Send + Sync + 'static) {
            let unwatched = self.inner.faults.watch.set(Box::new(watch));
            assert!(unwatched.is_ok(), "one watches");
        }

        /// From now on says that it has synced, and has not.
        pub fn lose_syncs(&self) {
            self.inner
                .faults
                .without_sync
                .store(true, Ordering::Relaxed);
        }

        /// From now on no sync is made, and each fails as RocksDB tells of a disk that does.
        pub fn fail_syncs(&self) {
            self.inner
                .faults
                .failing_sync
                .store(true, Ordering::Relaxed);
        }

        /// Syncs the write-ahead log, and takes down what is durable then: what was written before.
        pub(crate) fn sync_by(
            &self,
            sync: impl FnOnce() -> Result<(), rocksdb::Error>,
        ) -> Result<(), rocksdb::Error> {
            let faults = &self.inner.faults;
            if faults.failing_sync.load(Ordering::Relaxed) {
                // Its errors are made by itself alone: no database lies below a device.
                return rocksdb::DB::list_cf(&rocksdb::Options::default(), "/dev/null/db")
                    .map(drop);
            }
            if faults.watch.get().is_none() {
                return sync();
            }
            if faults.without_sync.load(Ordering::Relaxed) {
                return Ok(());
            }
            let written = logs(self.path());
            sync()?;
            faults.synced.lock().unwrap().extend(written);
            Ok(())
        }

        /// What is on disk if the process ends now: everything that was written.
        pub fn image_of_kill(&self) -> Image {
            copy(self.path(), |_, length| length)
        }

        /// What is on disk if the power fails now: of the write-ahead log, what was synced. Sorted
        /// files and the manifest are synced as they are made, and a log that is no longer written to
        /// before the first sorted file that holds some of it: an ingest may have had rows flushed.
        pub fn image_of_power_cut(&self) -> Image {
            let synced = self.inner.faults.synced.lock().unwrap().clone();
            let written_to = logs(self.path()).into_keys().max();
            copy(self.path(), |log, length| match &written_to {
                Some(written_to) if written_to != log => length,
                _ => synced.get(log).copied().unwrap_or(0),
            })
        }
    }

    fn is_log(path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == "log")
    }

    fn logs(directory: &Path) -> HashMap<PathBuf, u64> {
        sizes(directory, is_log)
    }

    fn manifests(directory: &Path) -> HashMap<PathBuf, u64> {
        sizes(directory, |path| {
            path.to_string_lossy().contains("/MANIFEST-")
        })
    }

    fn sizes(directory: &Path, is_wanted: fn(&Path) -> bool) -> HashMap<PathBuf, u64> {
        let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
        let files = entries.filter(|entry| is_wanted(&entry.path()));
        // RocksDB deletes obsolete files in the background.
        files
            .filter_map(|file| Some((file.path(), file.metadata().ok()?.len())))
            .collect()
    }

    fn copy(from: &Path, length: impl Fn(&Path, u64) -> u64) -> Image {
        // A crash stops flushes and compactions. If one ends during the copy, the manifest misses its files.
        loop {
            let (before, directory) = (manifests(from), tempfile::tempdir().unwrap());
            copy_into(from, directory.path(), &length);
            if manifests(from) == before {
                return Image { directory };
            }
        }
    }

    fn copy_into(from: &Path, to: &Path, length: &impl Fn(&Path, u64) -> u64) {
        let mut entries: Vec<_> = fs::read_dir(from).unwrap().map(Result::unwrap).collect();
        // What says how far the log is synced must not be newer than the log.
        entries.sort_by_key(|entry| entry.file_name() != synced::FILE);
        for entry in entries {
            let (path, target) = (entry.path(), to.join(entry.file_name()));
            if path.is_dir() {
                fs::create_dir(&target).unwrap();
                copy_into(&path, &target, length);
            } else if entry.file_name() != "LOCK" {
                let copied = match fs::copy(&path, &target) {
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
                    copied => copied.unwrap(),
                };
                if is_log(&path) {
                    let file = File::options().write(true).open(&target).unwrap();
                    file.set_len(length(&path, copied).min(copied)).unwrap();
                }
            }
        }
    }
}
