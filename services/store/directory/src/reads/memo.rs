//! Reads each row once for all questions of a request. Those of a login or a recipient share their domain's rows.

use std::cell::RefCell;
use std::collections::HashMap;

use bytes::Bytes;
use postino_store_db::{DbError, Family, Key};
use postino_store_state::model::{Range, Rows, Visitor};

type Known = HashMap<(Family, Vec<u8>), Option<Bytes>>;

/// Rows that must not change while it exists, such as a snapshot.
pub(super) struct Memo<'a, R> {
    rows: &'a R,
    known: RefCell<Known>,
}

impl<'a, R> Memo<'a, R> {
    pub(super) fn new(rows: &'a R) -> Self {
        let known = RefCell::default();
        Self { rows, known }
    }
}

impl<R: Rows> Rows for Memo<'_, R> {
    fn get(&self, family: Family, key: Key) -> Result<Option<Bytes>, DbError> {
        let name = (family, key.as_slice().to_vec());
        if let Some(row) = self.known.borrow().get(&name) {
            return Ok(row.clone());
        }
        let row = self.rows.get(family, key)?;
        self.known.borrow_mut().insert(name, row.clone());
        Ok(row)
    }

    fn visit(&self, family: Family, range: &Range, each: &mut Visitor<'_>) -> Result<(), DbError> {
        self.rows.visit(family, range, each)
    }
}
