//! Reading many rows by key: with one iterator where they lie close together, and else in batches.

use bytes::Bytes;
use rocksdb::{ErrorKind, ReadOptions};

use super::columns::Column;
use super::encryption::Opener;
use super::{Db, DbError, Family, Read};

/// Rows that the iterator passes to reach the next key, before it seeks.
const STEPS: usize = 24;
/// Batches take over when more than one in this many keys needs a seek.
const KEYS_PER_SEEK: usize = 8;
/// Deleted rows and old versions that one step may pass.
const SKIPPED: u64 = 256;

impl Db {
    /// The values of `keys`, in their order. Fastest for ascending keys with few other rows between
    /// them, where a row costs a step instead of a search, and a missing row costs nothing.
    pub fn get_near(
        &self,
        family: Family,
        keys: &[impl AsRef<[u8]>],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        let keys: Vec<&[u8]> = keys.iter().map(AsRef::as_ref).collect();
        if family == Family::Bodies {
            return self.snapshot().multi_get(family, &keys);
        }
        self.count_read(family, keys.len());
        let opener = self.opener(family);
        self.look_up(&ReadOptions::default, family.name(), opener, &keys)
    }

    /// The values of `keys` in a column family of small rows, which need not exist.
    pub(super) fn look_up(
        &self,
        options: &dyn Fn() -> ReadOptions,
        column: &str,
        opener: Opener<'_>,
        keys: &[&[u8]],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        let Some(column) = self.find_column(column) else {
            return Ok(vec![None; keys.len()]);
        };
        let mut values = self.step_through(options(), &column, opener, keys)?;
        if let rest @ [_, ..] = &keys[values.len()..] {
            values.extend(self.get_batched(&options(), &column, opener, rest)?);
        }
        Ok(values)
    }

    /// The values of the first keys, as far as stepping from one to the next is cheap.
    fn step_through(
        &self,
        mut options: ReadOptions,
        column: &Column<'_>,
        opener: Opener<'_>,
        keys: &[&[u8]],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        let mut values = Vec::with_capacity(keys.len());
        let [first, _, _, .., last] = keys else {
            return Ok(values);
        };
        if !keys.is_sorted() {
            return Ok(values);
        }
        options.set_iterate_upper_bound([*last, &[0_u8][..]].concat());
        options.set_max_skippable_internal_keys(SKIPPED);
        let mut rows = self.inner.rocks.raw_iterator_cf_opt(column, options);
        rows.seek(first);
        let mut seeks = 0;
        for key in keys {
            let mut steps = 0;
            while rows.key().is_some_and(|found| found < *key) {
                if steps == STEPS {
                    seeks += 1;
                    if seeks * KEYS_PER_SEEK > values.len() + KEYS_PER_SEEK * 2 {
                        return Ok(values);
                    }
                    rows.seek(key);
                    break;
                }
                steps += 1;
                rows.next();
            }
            match rows.item() {
                Some((found, value)) => {
                    let value = (found == *key).then(|| opener.copy(key, value));
                    values.push(value.transpose()?);
                }
                None => {
                    match rows.status() {
                        // It stopped among deleted rows, so the remaining keys may exist.
                        Err(error) if error.kind() == ErrorKind::Incomplete => {}
                        status => {
                            self.checked(status)?;
                            values.resize(keys.len(), None);
                        }
                    }
                    break;
                }
            }
        }
        Ok(values)
    }

    /// The values of `keys`, in one batch.
    pub(super) fn get_batched(
        &self,
        options: &ReadOptions,
        column: &Column<'_>,
        opener: Opener<'_>,
        keys: &[&[u8]],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        let (rocks, mut values) = (&self.inner.rocks, Vec::with_capacity(keys.len()));
        let rows = rocks.batched_multi_get_cf_opt(column, keys, false, options);
        for (key, row) in keys.iter().zip(rows) {
            let value = self.checked(row)?.map(|value| opener.copy(key, &value));
            values.push(value.transpose()?);
        }
        Ok(values)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Db, DbSettings, Family, Read};

    #[test]
    fn many_keys_give_what_each_gives_alone() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let key = |number: u64| u128::from(number).to_be_bytes();
        let mut random = fastrand::Rng::with_seed(1);
        for round in 0..4_u8 {
            let mut batch = db.batch();
            let hole = random.u64(..2_000);
            for family in [Family::Email, Family::Bodies] {
                for _ in 0..1_000 {
                    let number = random.u64(..3_000);
                    batch.put(family, key(number), format!("{number}.{round}"));
                }
                (hole..hole + 400).for_each(|number| batch.delete(family, key(number)));
            }
            db.write(batch).unwrap();
            if round % 2 == 1 {
                db.flush().unwrap();
            }
            for stride in [1, 4, 30, 300].repeat(5) {
                let mut number = random.u64(..3_000);
                let mut next = || {
                    number += random.u64(..=stride);
                    key(number)
                };
                let mut keys: Vec<_> = (0..100).map(|_| next()).collect();
                if random.u8(..5) == 0 {
                    random.shuffle(&mut keys);
                }
                for family in [Family::Email, Family::Bodies] {
                    let each = keys.iter().map(|key| db.get(family, key).unwrap());
                    let each: Vec<_> = each.collect();
                    assert_eq!(db.get_near(family, &keys).unwrap(), each);
                    assert_eq!(db.snapshot().multi_get(family, &keys).unwrap(), each);
                }
            }
        }
    }
}
