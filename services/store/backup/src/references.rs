//! Whether every body that a row refers to is there.
//!
//! Rows come before bodies, and bodies in order of their place, so what was noted of the rows is
//! sorted once and then compared one by one. A shard may have more references than should be in
//! memory at once; then they are gone through in windows of places, with a pass over the file each.
//!
//! A `PackedBody` row replaces a body that is in the bucket. It comes after the references, and before
//! the `Pack` row that it needs.

use std::collections::BTreeSet;

use bytes::Bytes;
use postino_proto::store::v1::PackedBody;
use postino_store_db::{BodyId, DbError, Family};
use postino_store_state::model::spool::BodyPart;
use postino_store_state::model::{RowType, decode, last_u64};

use super::rows::Page;

/// References held at once: 24 bytes each.
const AT_ONCE: usize = 4 << 20;

/// Where a body lies: log index, number in the entry.
pub(super) type Place = (u64, u32);

/// References of one window of places, and then the bodies that are there.
pub(super) struct References {
    limit: usize,
    /// The window: from here, and below there.
    from: Place,
    below: Option<Place>,
    /// Places, with the length that the body must have at least.
    wanted: Vec<(Place, u64)>,
    next: Option<usize>,
    /// Whether `wanted` is sorted, which the first packed body causes.
    has_packed: bool,
    /// Packs that a body is in, and whose rows have not come.
    packs: BTreeSet<u64>,
}

/// The length in `wanted` of a body that is in a pack. A reference is never empty.
const PACKED: u64 = 0;

impl References {
    /// The first window.
    pub(super) fn new() -> Self {
        Self::window((0, 0), AT_ONCE)
    }

    /// The first window of the bodies after a log entry.
    pub(super) fn after(index: u64) -> Self {
        Self::window((index.saturating_add(1), 0), AT_ONCE)
    }

    /// The first and the last log entry that the window touches.
    pub(super) fn entries(&self) -> (u64, u64) {
        (self.from.0, self.below.map_or(u64::MAX, |below| below.0))
    }

    fn window(from: Place, limit: usize) -> Self {
        Self {
            limit,
            from,
            below: None,
            wanted: Vec::new(),
            next: None,
            has_packed: false,
            packs: BTreeSet::new(),
        }
    }

    /// The next window, if there were more references than fit.
    pub(super) fn following(&self) -> Option<Self> {
        self.below.map(|from| Self::window(from, self.limit))
    }

    /// The window from a place on, for a caller that has no use for the places before it.
    pub(super) fn skipping_to(&self, place: Place) -> Self {
        Self::window(place, self.limit)
    }

    /// Takes the rows of a page.
    pub(super) fn page(&mut self, page: &Page) -> Result<(), String> {
        let mut rows = page.rows.rows.iter();
        rows.try_for_each(|row| self.row(page.family, &row.key, &row.value))
    }

    /// Takes a row, in the order of a shard's file. An error says which body is missing.
    pub(super) fn row(&mut self, family: Family, key: &[u8], value: &Bytes) -> Result<(), String> {
        let broken = |error: DbError| format!("a row of family {}: {error}", family.name());
        if family == Family::Bodies {
            return self.body(place(key).map_err(broken)?, value.len() as u64);
        }
        match RowType::of(family, key) {
            Some(RowType::PackedBody) => {
                let body = decode(value.clone()).map_err(broken)?;
                self.packed(place(key).map_err(broken)?, body)?;
            }
            Some(RowType::Pack) => {
                self.packs.remove(&last_u64(key).map_err(broken)?);
            }
            Some(kind) => {
                for part in kind.body_parts(value).map_err(broken)? {
                    self.note(&part);
                }
            }
            None => {}
        }
        Ok(())
    }

    fn packed(&mut self, place: Place, body: PackedBody) -> Result<(), String> {
        if !std::mem::replace(&mut self.has_packed, true) {
            self.sort();
        }
        self.packs.insert(body.pack);
        if let Ok(at) = self.wanted.binary_search_by_key(&place, |it| it.0) {
            if u64::from(body.length) < self.wanted[at].1 {
                return Err(format!("the packed body at {place:?} is too short"));
            }
            self.wanted[at].1 = PACKED;
        }
        Ok(())
    }

    fn note(&mut self, part: &BodyPart) {
        let place = (part.index, part.number);
        if part.length == 0 || place < self.from || self.below.is_some_and(|below| place >= below) {
            return;
        }
        let end = part.offset.saturating_add(part.length);
        self.wanted.push((place, end));
        if self.wanted.len() < self.limit {
            return;
        }
        self.sort();
        if self.wanted.len() > self.limit / 2 {
            let (below, _) = self.wanted[self.limit / 2];
            self.wanted.truncate(self.limit / 2);
            self.below = Some(below);
        }
    }

    /// In order, one reference per body: the one that reaches furthest.
    fn sort(&mut self) {
        self.wanted.sort_unstable();
        self.wanted.dedup_by(|later, kept| {
            let same = later.0 == kept.0;
            if same {
                kept.1 = later.1;
            }
            same
        });
    }

    fn body(&mut self, place: Place, length: u64) -> Result<(), String> {
        let mut at = self.sorted();
        if let Some((wanted, end)) = self.wanted.get(at) {
            if *wanted < place {
                return Err(missing(*wanted));
            }
            if *wanted == place {
                if length < *end {
                    return Err(format!("the body at {place:?} is too short"));
                }
                at += 1;
            }
        }
        self.next = Some(at);
        Ok(())
    }

    /// Whether something refers to the body at this place; `None` if that is for the next window to
    /// say. Asked in the order of places, after the last row.
    pub(super) fn wants(&mut self, place: Place) -> Option<bool> {
        if self.below.is_some_and(|below| place >= below) {
            return None;
        }
        self.sorted();
        let found = self
            .wanted
            .binary_search_by_key(&place, |(wanted, _)| *wanted);
        Some(found.is_ok())
    }

    fn sorted(&mut self) -> usize {
        match self.next {
            Some(next) => next,
            None => {
                self.sort();
                self.wanted.retain(|(_, end)| *end != PACKED);
                self.next = Some(0);
                0
            }
        }
    }

    /// After the last row: an error if a body did not come.
    pub(super) fn end(&mut self) -> Result<(), String> {
        if let Some(pack) = self.packs.first() {
            return Err(format!("the row of pack {pack} is missing"));
        }
        let at = self.sorted();
        match self.wanted.get(at) {
            Some((wanted, _)) => Err(missing(*wanted)),
            None => Ok(()),
        }
    }
}

fn missing((index, number): Place) -> String {
    format!("the body of log entry {index}, number {number}, is missing")
}

/// The place in the key of a body.
pub(super) fn place(key: &[u8]) -> Result<Place, DbError> {
    BodyId::of_key(key).map(|id| (id.index, id.number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(index: u64, length: u64) -> BodyPart {
        BodyPart {
            index,
            number: 1,
            offset: 2,
            length,
        }
    }

    /// Goes through all windows; the number of windows.
    fn check(limit: usize, parts: &[BodyPart], bodies: &[(u64, u64)]) -> Result<usize, String> {
        let mut window = References::window((0, 0), limit);
        for count in 1.. {
            parts.iter().for_each(|part| window.note(part));
            for (index, length) in bodies {
                window.body((*index, 1), *length)?;
            }
            window.end()?;
            match window.following() {
                Some(next) => window = next,
                None => return Ok(count),
            }
        }
        unreachable!("windows come to an end")
    }

    #[test]
    fn every_body_must_be_there_and_long_enough() {
        let parts = [part(9, 5), part(3, 5), part(3, 8), part(5, 1)];
        let bodies = [(3, 10), (4, 1), (5, 3), (9, 7)];
        assert_eq!(check(100, &parts, &bodies), Ok(1));
        assert!(check(100, &parts, &bodies[1..]).is_err());
        assert!(check(100, &parts, &bodies[..3]).is_err());
        assert!(check(100, &parts, &[(3, 9), (5, 3), (9, 7)]).is_err());
        assert_eq!(check(100, &[], &bodies), Ok(1));
    }

    #[test]
    fn a_packed_body_needs_its_pack_and_no_row_of_its_own() {
        use postino_store_state::model::packs;
        let references = |length| {
            let mut references = References::new();
            references.note(&part(9, 5));
            references.note(&part(3, 5));
            let body = PackedBody {
                pack: 4,
                length,
                ..PackedBody::default()
            };
            references.packed((3, 1), body).map(|()| references)
        };
        assert!(references(6).is_err());
        let mut without_pack = references(7).unwrap();
        without_pack.body((9, 1), 7).unwrap();
        assert!(without_pack.end().unwrap_err().contains("pack 4"));

        let mut whole = references(7).unwrap();
        let key = [&[packs::PACK][..], &4_u64.to_be_bytes()].concat();
        whole.row(Family::Email, &key, &Bytes::new()).unwrap();
        assert_eq!(whole.wants((3, 1)), Some(false));
        assert_eq!(whole.wants((9, 1)), Some(true));
        assert!(whole.end().is_err());
        whole.body((9, 1), 7).unwrap();
        assert_eq!(whole.end(), Ok(()));
    }

    #[test]
    fn a_window_can_skip_the_places_of_packed_bodies() {
        let parts: Vec<BodyPart> = (0..100).map(|index| part(index, 1)).collect();
        let mut window = References::window((0, 0), 8);
        parts.iter().for_each(|part| window.note(part));
        assert_eq!(window.wants((90, 1)), None);
        window = window.skipping_to((90, 1));
        parts.iter().for_each(|part| window.note(part));
        assert_eq!(window.wants((90, 1)), Some(true));
        assert_eq!(window.wants((90, 2)), Some(false));
    }

    #[test]
    fn more_references_than_fit_take_more_passes() {
        let parts: Vec<BodyPart> = (0..100).rev().map(|index| part(index, 1)).collect();
        let mut bodies: Vec<(u64, u64)> = (0..100).map(|index| (index, 3)).collect();
        assert!(check(8, &parts, &bodies).unwrap() > 10);
        bodies.remove(97);
        let missing = check(8, &parts, &bodies).unwrap_err();
        assert!(missing.contains("entry 97"), "{missing}");
    }
}
