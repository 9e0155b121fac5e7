//! Reading: single rows and ranges, of the database or of a snapshot.

use bytes::Bytes;
use rocksdb::{DBPinnableSlice, DBRawIteratorWithThreadMode, ReadOptions};

use super::budget::Budget;
use super::encryption::Opener;
use super::shared::{Link, is_link};
use super::{Db, DbError, Direction, Family, KeyRange};

/// Reading rows, from the database as it is or from a [`Snapshot`] of it.
pub trait Read {
    /// A row's value.
    fn get(&self, family: Family, key: impl AsRef<[u8]>) -> Result<Option<Bytes>, DbError>;

    /// The values of many rows, in the order of their keys in `keys`. `sorted`
    /// keys are found faster.
    fn multi_get(
        &self,
        family: Family,
        keys: &[impl AsRef<[u8]>],
    ) -> Result<Vec<Option<Bytes>>, DbError>;

    /// The rows of a range, in its direction.
    fn scan(&self, family: Family, range: KeyRange) -> Scan<'_>;

    /// Whether there is such a row.
    fn contains(&self, family: Family, key: impl AsRef<[u8]>) -> Result<bool, DbError>;

    /// The first row of a range, in its direction.
    fn first(&self, family: Family, range: KeyRange) -> Result<Option<Row>, DbError> {
        self.scan(family, range).next().transpose()
    }
}

/// A row, taken out of the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// Its key.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
}

/// A row's key and value, lent until the scan goes on.
pub type LentRow<'a> = (&'a [u8], &'a [u8]);

/// The rows of a range. [`Scan::advance`] lends them without copying; as an
/// iterator it hands out copies.
pub struct Scan<'a> {
    db: &'a Db,
    family: Family,
    /// Where links are followed; `None` for a scan of the database as it is.
    view: Option<&'a Snapshot<'a>>,
    /// The last value, if its row was a link.
    shared: Option<Bytes>,
    opener: Opener<'a>,
    /// The last value, if it was sealed.
    plaintext: Vec<u8>,
    /// Of each column family; the scan merges them.
    columns: Vec<Rows<'a>>,
    /// The one whose row came last.
    current: usize,
    direction: Direction,
    state: State,
    budget: Option<&'a Budget>,
    /// Added to the database's count when the scan is dropped.
    steps: usize,
}

type Rows<'a> = DBRawIteratorWithThreadMode<'a, rocksdb::DB>;

#[derive(PartialEq, Eq)]
enum State {
    Start,
    Inside,
    End,
}

impl<'a> Scan<'a> {
    fn new(
        db: &'a Db,
        family: Family,
        direction: Direction,
        open: impl Fn(&rocksdb::ColumnFamily) -> Rows<'a>,
    ) -> Self {
        Self {
            db,
            family,
            view: None,
            shared: None,
            opener: db.opener(family),
            plaintext: Vec::new(),
            columns: db.handles(family).into_iter().map(open).collect(),
            current: 0,
            direction,
            state: State::Start,
            steps: 0,
            budget: None,
        }
    }

    /// The next row, or `None` at the end of the range.
    pub fn advance(&mut self) -> Result<Option<LentRow<'_>>, DbError> {
        self.shared = None;
        while self.shared.is_none() {
            if !self.step()? {
                return Ok(None);
            }
            let row = self.columns[self.current].item();
            let Some((key, _)) = row.filter(|row| is_link(self.family, Some(row.1))) else {
                break;
            };
            self.shared = match self.view {
                Some(view) => Some(view.follow(once, key)?),
                // It may have been deleted since the scan began.
                None => self.db.snapshot().get_once(self.family, key)?,
            };
        }
        let Some((key, stored)) = self.columns[self.current].item() else {
            return Ok(None);
        };
        if let Some(shared) = &self.shared {
            return Ok(Some((key, shared)));
        }
        spend_octets(self.budget, stored.len())?;
        let value = self.opener.lend(key, stored, &mut self.plaintext)?;
        spend_octets(self.budget, value.len().saturating_sub(stored.len()))?;
        Ok(Some((key, value)))
    }

    /// Goes to the next row, and returns whether there is one.
    fn step(&mut self) -> Result<bool, DbError> {
        if let Some(budget) = self.budget {
            budget.spend(1)?;
        }
        let columns = &mut self.columns;
        match (&self.state, self.direction) {
            (State::Start, Direction::Forward) => {
                columns.iter_mut().for_each(|rows| rows.seek_to_first());
            }
            (State::Start, Direction::Reverse) => {
                columns.iter_mut().for_each(|rows| rows.seek_to_last());
            }
            (State::Inside, Direction::Forward) => columns[self.current].next(),
            (State::Inside, Direction::Reverse) => columns[self.current].prev(),
            (State::End, _) => return Ok(false),
        }
        self.state = State::End;
        self.steps += 1;
        // One that failed looks as if it had no more rows.
        for rows in self.columns.iter().filter(|rows| !rows.valid()) {
            let status = self.db.checked(rows.status());
            status.map_err(|error| Budget::failed(self.budget, error))?;
        }
        let columns = self.columns.iter().enumerate();
        let keys = columns.filter_map(|(column, rows)| Some((rows.key()?, column)));
        let next = match self.direction {
            Direction::Forward => keys.min(),
            Direction::Reverse => keys.max(),
        };
        let Some((_, column)) = next else {
            return Ok(false);
        };
        self.current = column;
        self.state = State::Inside;
        Ok(true)
    }
}

impl Drop for Scan<'_> {
    fn drop(&mut self) {
        self.db.count_read(self.family, self.steps);
    }
}

impl Iterator for Scan<'_> {
    type Item = Result<Row, DbError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance()
            .map(|row| {
                row.map(|(key, value)| Row {
                    key: Bytes::copy_from_slice(key),
                    value: Bytes::copy_from_slice(value),
                })
            })
            .transpose()
    }
}

fn spend_octets(budget: Option<&Budget>, octets: usize) -> Result<(), DbError> {
    match budget {
        Some(budget) if octets > 0 => budget.spend_octets(octets),
        _ => Ok(()),
    }
}

fn bounded(mut options: ReadOptions, range: &KeyRange) -> ReadOptions {
    options.set_iterate_lower_bound(range.start.clone());
    if let Some(end) = &range.end {
        options.set_iterate_upper_bound(end.clone());
    }
    options
}

/// For rows that are not to be kept in memory.
pub(super) fn once() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.fill_cache(false);
    options
}

impl Read for Db {
    fn get(&self, family: Family, key: impl AsRef<[u8]>) -> Result<Option<Bytes>, DbError> {
        self.count_read(family, 1);
        let handle = self.handle(family, key.as_ref());
        let opener = self.opener(family);
        let row = self.checked(self.inner.rocks.get_pinned_cf(handle, key.as_ref()))?;
        let value = row.map(|row| opener.copy(key.as_ref(), &row)).transpose()?;
        self.followed(family, key.as_ref(), value)
    }

    fn multi_get(
        &self,
        family: Family,
        keys: &[impl AsRef<[u8]>],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        self.get_near(family, keys)
    }

    fn scan(&self, family: Family, range: KeyRange) -> Scan<'_> {
        Scan::new(self, family, range.direction, |handle| {
            let options = bounded(ReadOptions::default(), &range);
            self.inner.rocks.raw_iterator_cf_opt(handle, options)
        })
    }

    fn contains(&self, family: Family, key: impl AsRef<[u8]>) -> Result<bool, DbError> {
        self.count_read(family, 1);
        let handle = self.handle(family, key.as_ref());
        let row = self.inner.rocks.get_pinned_cf(handle, key);
        Ok(self.checked(row)?.is_some())
    }
}

/// The database as it was at one moment.
pub struct Snapshot<'a> {
    db: &'a Db,
    rocks: rocksdb::SnapshotWithThreadMode<'a, rocksdb::DB>,
    budget: Option<Budget>,
}

impl<'a> Snapshot<'a> {
    pub(super) fn new(db: &'a Db) -> Self {
        Self {
            db,
            rocks: db.inner.rocks.snapshot(),
            budget: None,
        }
    }

    /// Limits the snapshot to a few rows from memory, so that an async task can read it. A read that
    /// needs the disk or exceeds the limit fails with an error that [`DbError::would_block`].
    #[must_use]
    pub fn non_blocking(mut self) -> Self {
        self.budget = Some(Budget::new());
        self
    }

    /// Whether a read has failed because of [`Self::non_blocking`].
    pub fn would_block(&self) -> bool {
        self.budget.as_ref().is_some_and(Budget::is_spent)
    }

    /// The reader of bodies that are not on this disk. It may wait, so a non-blocking snapshot refuses.
    pub fn remote(&self) -> Result<Option<&dyn super::RemoteBodies>, DbError> {
        self.spend(u16::MAX.into())?;
        Ok(self.db.inner.remote.get().map(AsRef::as_ref))
    }

    /// Whether [`Self::non_blocking`] limits it.
    pub fn is_non_blocking(&self) -> bool {
        self.budget.is_some()
    }

    fn limited(&self, options: ReadOptions) -> ReadOptions {
        match self.budget {
            Some(_) => Budget::memory_only(options),
            None => options,
        }
    }

    fn spend(&self, rows: usize) -> Result<(), DbError> {
        self.budget
            .as_ref()
            .map_or(Ok(()), |budget| budget.spend(rows))
    }

    /// Copies a value out of the database.
    fn take(
        &self,
        opener: Opener<'_>,
        key: &[u8],
        row: Result<Option<DBPinnableSlice<'_>>, rocksdb::Error>,
    ) -> Result<Option<Bytes>, DbError> {
        let budget = self.budget.as_ref();
        let row = self.db.checked(row);
        let row = row.map_err(|error| Budget::failed(budget, error))?;
        let Some(stored) = row else {
            return Ok(None);
        };
        spend_octets(budget, stored.len())?;
        let value = opener.copy(key, &stored)?;
        spend_octets(budget, value.len().saturating_sub(stored.len()))?;
        Ok(Some(value))
    }

    fn get_with(
        &self,
        options: fn() -> ReadOptions,
        family: Family,
        key: &[u8],
    ) -> Result<Option<Bytes>, DbError> {
        let value = self.get_row(options(), family, key)?;
        match is_link(family, value.as_deref()) {
            true => self.follow(options, key).map(Some),
            false => Ok(value),
        }
    }

    /// The bytes of a body whose row is empty.
    fn follow(&self, options: fn() -> ReadOptions, key: &[u8]) -> Result<Bytes, DbError> {
        let Some(link) = Link::of(self, key)? else {
            return Ok(Bytes::new());
        };
        let bytes = self.get_row(options(), Family::Bodies, link.id.key().as_slice())?;
        // Taken for a deleted body, the loss would spread to other replicas and to backups.
        bytes.ok_or_else(|| DbError::corrupt("a shared body is missing"))
    }

    fn get_row(
        &self,
        options: ReadOptions,
        family: Family,
        key: &[u8],
    ) -> Result<Option<Bytes>, DbError> {
        self.spend(1)?;
        self.db.count_read(family, 1);
        let handle = self.db.handle(family, key);
        self.take(
            self.db.opener(family),
            key,
            self.rocks
                .get_pinned_cf_opt(handle, key, self.limited(options)),
        )
    }

    /// The rows of a range that nobody will ask for again soon: they are not kept in memory.
    pub fn scan_once(&self, family: Family, range: KeyRange) -> Scan<'_> {
        self.scan_with(once, family, range)
    }

    /// The value of a row that nobody will ask for again soon, as [`Snapshot::scan_once`].
    pub fn get_once(
        &self,
        family: Family,
        key: impl AsRef<[u8]>,
    ) -> Result<Option<Bytes>, DbError> {
        self.get_with(once, family, key.as_ref())
    }

    fn scan_with(&self, options: fn() -> ReadOptions, family: Family, range: KeyRange) -> Scan<'_> {
        let mut scan = Scan::new(self.db, family, range.direction, |handle| {
            let options = bounded(self.limited(options()), &range);
            self.rocks.raw_iterator_cf_opt(handle, options)
        });
        (scan.budget, scan.view) = (self.budget.as_ref(), Some(self));
        scan
    }
}

impl Read for Snapshot<'_> {
    fn get(&self, family: Family, key: impl AsRef<[u8]>) -> Result<Option<Bytes>, DbError> {
        self.get_with(ReadOptions::default, family, key.as_ref())
    }

    fn multi_get(
        &self,
        family: Family,
        keys: &[impl AsRef<[u8]>],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        if self.budget.is_some() {
            // Limited to memory, RocksDB's MultiGet returns an empty value for a row that is on disk.
            return keys.iter().map(|key| self.get(family, key)).collect();
        }
        let options = || {
            let mut options = ReadOptions::default();
            options.set_snapshot(&self.rocks);
            options
        };
        let keys: Vec<&[u8]> = keys.iter().map(AsRef::as_ref).collect();
        self.db.count_read(family, keys.len());
        let mut values = self.db.step_through(options(), family, &keys)?;
        let rest = &keys[values.len()..];
        values.extend(self.db.get_batched(&options(), family, rest)?);
        for (key, value) in keys.iter().zip(&mut values) {
            if is_link(family, value.as_deref()) {
                *value = Some(self.follow(ReadOptions::default, key)?);
            }
        }
        Ok(values)
    }

    fn scan(&self, family: Family, range: KeyRange) -> Scan<'_> {
        self.scan_with(ReadOptions::default, family, range)
    }

    fn contains(&self, family: Family, key: impl AsRef<[u8]>) -> Result<bool, DbError> {
        let handle = self.db.handle(family, key.as_ref());
        self.spend(1)?;
        self.db.count_read(family, 1);
        let options = self.limited(ReadOptions::default());
        let row = self
            .db
            .checked(self.rocks.get_pinned_cf_opt(handle, key, options));
        let row = row.map_err(|error| Budget::failed(self.budget.as_ref(), error))?;
        Ok(row.is_some())
    }
}
