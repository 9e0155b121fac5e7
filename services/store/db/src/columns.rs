//! The column families of an open database. Those of bodies are created and dropped while it runs.

use std::path::Path;
use std::sync::Arc;

use rocksdb::{BoundColumnFamily, Cache, ColumnFamilyDescriptor, Options};

use crate::arrival::{self, CONTENTS, Filter, LINKS};
use crate::family::{self, BODIES, Merging};
use crate::{Db, DbError, DbSettings, Encryption, Family};

pub(crate) type Rocks = rocksdb::DBWithThreadMode<rocksdb::MultiThreaded>;
/// A dropped column family stays readable through it. It must outlive its iterators.
pub(crate) type Column<'a> = Arc<BoundColumnFamily<'a>>;

/// Makes the options of each column family.
pub(crate) struct ColumnOptions {
    cache: Cache,
    pub(crate) write_buffer: usize,
    pub(crate) merging: Merging,
    is_sealed: bool,
    guard: Option<String>,
    pub(crate) filter: Filter,
}

impl ColumnOptions {
    pub(crate) fn new(
        settings: &DbSettings,
        merging: Merging,
        encryption: Option<&Encryption>,
    ) -> Self {
        Self {
            cache: Cache::new_lru_cache(settings.block_cache),
            write_buffer: settings.write_buffer,
            merging,
            is_sealed: encryption.is_some_and(Encryption::is_complete),
            guard: encryption.map(Encryption::guard),
            filter: Filter::default(),
        }
    }

    fn of(&self, family: Family, column: &str) -> Options {
        let mut options = match column {
            // Small rows that are looked up by key, and often absent.
            LINKS => Family::Dedupe.options(&self.cache),
            CONTENTS => arrival::options(&self.cache, self.write_buffer, self.filter.clone()),
            _ => family.options(&self.cache),
        };
        // Each memory table in use takes a block of the write buffer. With RocksDB's 1 MiB, a small
        // buffer would be flushed after every write.
        options.set_arena_block_size((self.write_buffer / 256).clamp(16 << 10, 1 << 20));
        options.set_disable_auto_compactions(self.merging != Merging::Automatic);
        if BODIES.contains(&column) {
            // Until `Db::rotate_eighths` gives it its turn.
            options.set_disable_auto_compactions(true);
            options.set_write_buffer_size(family::body_table(self.write_buffer));
        }
        if self.is_sealed && column != LINKS {
            family.expect_ciphertext(&mut options);
        }
        options
    }

    /// What RocksDB needs to open the database in `directory`. A new one has no column family for bodies.
    pub(crate) fn descriptors(&self, directory: &Path) -> Vec<ColumnFamilyDescriptor> {
        // If the list is unreadable, opening fails too, and tells why.
        let existing = Rocks::list_cf(&Options::default(), directory).unwrap_or_default();
        let mut descriptors = Vec::new();
        for family in Family::ALL {
            for column in family.columns() {
                if family != Family::Bodies || existing.iter().any(|it| it == column) {
                    descriptors.push(ColumnFamilyDescriptor::new(column, self.of(family, column)));
                }
            }
        }
        if let Some(guard) = &self.guard {
            let options = Family::Meta.options(&self.cache);
            descriptors.push(ColumnFamilyDescriptor::new(guard, options));
        }
        descriptors
    }
}

impl Db {
    /// A column family that is known to exist.
    pub(crate) fn column(&self, name: &str) -> Column<'_> {
        self.find_column(name).expect("the column family exists")
    }

    pub(crate) fn find_column(&self, name: &str) -> Option<Column<'_>> {
        self.inner.rocks.cf_handle(name)
    }

    /// The existing column families of a family.
    pub(crate) fn handles(&self, family: Family) -> Vec<Column<'_>> {
        let columns = family.columns().into_iter();
        columns.filter_map(|it| self.find_column(it)).collect()
    }

    /// The existing column families of the old layout of bodies, with their names.
    pub(crate) fn eighths(&self) -> impl Iterator<Item = (&'static str, Column<'_>)> {
        let names = BODIES.into_iter();
        names.filter_map(|name| Some((name, self.find_column(name)?)))
    }

    /// A column family of bodies, which is created if it is missing.
    pub(crate) fn body_column(
        &self,
        _turn: &arrival::Turn<'_>,
        name: &str,
    ) -> Result<Column<'_>, DbError> {
        if let Some(column) = self.find_column(name) {
            return Ok(column);
        }
        let options = self.inner.options.of(Family::Bodies, name);
        self.await_writes()?;
        self.written(self.inner.rocks.create_cf(name, &options))?;
        Ok(self.column(name))
    }

    /// A number that RocksDB keeps about a column family; 0 if that does not exist.
    pub(crate) fn column_property(&self, column: &str, name: &str) -> Result<u64, DbError> {
        let Some(column) = self.find_column(column) else {
            return Ok(0);
        };
        let number = self.inner.rocks.property_int_value_cf(&column, name)?;
        Ok(number.unwrap_or(0))
    }

    /// The number of a column family's files in level 0.
    pub(crate) fn first_level_files(&self, column: &str) -> Result<u64, DbError> {
        self.column_property(column, "rocksdb.num-files-at-level0")
    }

    /// About how many bytes of a column family's files hold the keys `start..end`.
    pub(crate) fn size_between(&self, column: &Column<'_>, start: &[u8], end: &[u8]) -> u64 {
        let range = [rocksdb::Range::new(start, end)];
        let sizes = self.inner.rocks.get_approximate_sizes_cf(column, &range);
        sizes.into_iter().sum()
    }
}
