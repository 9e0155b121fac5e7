//! Encrypts the bodies that are in arrival order: a slice's plain contents are written again, under new
//! numbers, and then the slice is reclaimed. The place to resume at is the slice's id.

use super::{Conversion, Halt, Job, PAGE_BYTES, PAGE_ROWS};
use crate::arrival::{Content, Number, Origin};
use crate::pace::Pace;
use crate::upkeep::Outcome;
use crate::{DbError, Family, last_u32};

impl Job<'_> {
    pub(super) fn convert_slices(&mut self) -> Result<(), Halt> {
        let db = self.db;
        if !db.has_arrival_order() {
            return Ok(());
        }
        // Their conversion seals what it copies.
        while db.eighths().next().is_some() {
            self.report(Conversion::NeedsLayout)?;
        }
        let last = db.body_turn()?.head();
        loop {
            let from = last_u32(&self.place.from).unwrap_or(0);
            let Some(slice) = db.body_turn()?.first_from(from).filter(|it| *it <= last) else {
                return Ok(());
            };
            while let lacking @ 1.. = self.lacking(db.slice_size())? {
                self.report(Conversion::NeedsSpace(lacking))?;
            }
            db.close_slice(&mut db.body_turn()?, slice)?;
            if self.rewrite_slice(slice)? {
                self.erase_plaintext(slice)?;
            }
            self.place.from = (slice + 1).to_be_bytes().to_vec();
            self.save_place()?;
        }
    }

    /// Returns whether the slice has plaintext, all of which is garbage then.
    fn rewrite_slice(&mut self, slice: u32) -> Result<bool, Halt> {
        let (db, codec) = (self.db, &self.encryption.codec);
        let (mut rest, mut has_plaintext, mut pace) = (Number::range(slice), false, Pace::new(0));
        loop {
            let (mut page, mut bytes, mut last) = (Vec::new(), 0, None);
            db.visit_contents(&rest, &mut |number, row| {
                let Content { key, body } = Content::decode(row)?;
                if !codec.is_marked(body) {
                    let body = db.decode_content(db.opener(Family::Bodies), key, Some(row))?;
                    let sealed = db.encode_body(key, &body);
                    page.push((key.to_vec(), Origin::Content(number), sealed));
                }
                (bytes, last) = (bytes + row.len(), Some(number));
                Ok(page.len() < PAGE_ROWS && bytes < PAGE_BYTES)
            })?;
            let Some(last) = last else {
                return Ok(has_plaintext);
            };
            rest = rest.after(last.0);
            if !page.is_empty() {
                has_plaintext = true;
                db.rewrite_bodies(db.batch(), page)?;
                pace.wrote(db, bytes as u64)?;
            }
            self.report(Conversion::Read(bytes as u64))?;
        }
    }

    fn erase_plaintext(&mut self, slice: u32) -> Result<(), Halt> {
        let (db, codec) = (self.db, &self.encryption.codec);
        let replaced_at = db.inner.rocks.latest_sequence_number();
        while db.horizon()? < replaced_at {
            self.report(Conversion::NeedsReadersToEnd)?;
        }
        // Otherwise a damaged log would cost a salvage this old mail.
        db.flush()?;
        loop {
            let turn = db.await_merge_turn();
            let outcome = db.reclaim(&db.list_garbage(slice, db.horizon()?)?, 0)?;
            drop(turn);
            match outcome {
                Outcome::Done(_) => break,
                Outcome::Lacks(bytes) => self.report(Conversion::NeedsSpace(bytes))?,
                Outcome::Idle => return Err(Halt::Stopped),
            }
        }
        let mut check = |_, row: &[u8]| match codec.is_marked(Content::decode(row)?.body) {
            true => Ok(true),
            false => Err(DbError::corrupt("a body is neither linked nor deleted")),
        };
        Ok(db.visit_contents(&Number::range(slice), &mut check)?)
    }
}
