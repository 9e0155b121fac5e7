//! Taking many rows in at once: written to sorted files beside the database, then made part of it.
//!
//! Such rows pass neither the write-ahead log nor the memory tables, and are written once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};

use rocksdb::{Cache, IngestExternalFileOptions, Options, SstFileWriter};

use super::{Db, DbError, Family, Step};

/// Bytes after which a sorted file is full.
const FILE: u64 = 64 << 20;

/// A sorted file while it is written; of bodies it is one for each of their column families.
pub struct SortedFile<'a> {
    db: &'a Db,
    family: Family,
    options: &'a Options,
    /// Without an extension, which is the name of the column family.
    path: PathBuf,
    writers: BTreeMap<&'static str, SstFileWriter<'a>>,
}

impl SortedFile<'_> {
    /// Adds a row, whose key follows those before.
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<(), DbError> {
        let column = self.family.column(key.as_ref());
        let writer = match self.writers.entry(column) {
            Entry::Occupied(writer) => writer.into_mut(),
            Entry::Vacant(place) => {
                let writer = SstFileWriter::create(self.options);
                writer.open(self.path.with_extension(column))?;
                place.insert(writer)
            }
        };
        let value = self.db.seal(self.family, key.as_ref(), value.as_ref());
        Ok(writer.put(key, value)?)
    }

    /// Whether the next row belongs into another file.
    pub fn is_full(&self) -> bool {
        let mut writers = self.writers.values();
        writers.any(|writer| writer.file_size() >= FILE)
    }
}

/// Sorted files in a directory of their own, which goes with this. Nothing of them is in the
/// database before [`SortedFiles::ingest`].
pub struct SortedFiles {
    db: Db,
    directory: PathBuf,
    /// Each with the column family that it is for.
    files: Vec<(&'static str, PathBuf)>,
}

impl Db {
    fn incoming(&self) -> PathBuf {
        self.inner.path.join("incoming")
    }

    /// A place for sorted files, in an empty directory of this name.
    pub fn sorted_files(&self, name: &str) -> Result<SortedFiles, DbError> {
        let directory = self.incoming().join(name);
        remove(&directory)?;
        std::fs::create_dir_all(&directory)?;
        Ok(SortedFiles {
            db: self.clone(),
            directory,
            files: Vec::new(),
        })
    }

    /// Removes the files that a crash left behind, when nobody writes any yet.
    pub fn clear_sorted_files(&self) -> Result<(), DbError> {
        remove(&self.incoming())
    }
}

fn remove(directory: &Path) -> Result<(), DbError> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

impl SortedFiles {
    /// Writes one file of a family: `fill` adds its rows.
    /// The file is durable when this returns.
    pub fn write<E: From<DbError>>(
        &mut self,
        family: Family,
        fill: impl FnOnce(&mut SortedFile<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        // Blocks are cached by whoever reads the file later.
        let mut options = family.options(&Cache::new_lru_cache(0));
        if self.db.is_encrypted() {
            family.expect_ciphertext(&mut options);
        }
        let mut file = SortedFile {
            db: &self.db,
            family,
            options: &options,
            path: self.directory.join(self.files.len().to_string()),
            writers: BTreeMap::new(),
        };
        fill(&mut file)?;
        for (column, writer) in &mut file.writers {
            writer.finish().map_err(DbError::from)?;
            self.files.push((*column, file.path.with_extension(column)));
        }
        Ok(())
    }

    /// Makes all files part of the database, one column family after another. The rows of each are there
    /// all at once, and durable when this returns.
    pub fn ingest(mut self) -> Result<(), DbError> {
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        let files = std::mem::take(&mut self.files);
        for column in Family::ALL.into_iter().flat_map(Family::columns) {
            let of_column = files.iter().filter(|(of, _)| *of == column);
            let paths: Vec<&PathBuf> = of_column.map(|(_, path)| path).collect();
            if !paths.is_empty() {
                let handle = self.db.column(column);
                let ingested = self.db.step(Step::Ingest, |db| {
                    let _paused = db.pause_conversion();
                    let rocks = &db.inner.rocks;
                    rocks.ingest_external_file_cf_opts(handle, &options, paths)
                });
                self.db.written(ingested)?;
            }
        }
        Ok(())
    }
}

impl Drop for SortedFiles {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.directory) {
            tracing::warn!(%error, "files of a snapshot could not be removed");
        }
    }
}
