//! Reads rows of [`Family::Bodies`] in either layout. That needs a view: only a view keeps a link's content
//! from being reclaimed, and an eighth from being dropped.

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rocksdb::ReadOptions;

use super::format::{Content, Target};
use super::{CONTENTS, LINKS};
use crate::encryption::Opener;
use crate::read::bounded;
use crate::{Db, DbError, Direction, Family, KeyRange, Snapshot};

/// The limits of what a scan reads ahead.
const AHEAD_BODIES: usize = 256;
const AHEAD_BYTES: u64 = 4 << 20;
/// The links of a batch that are followed first. If that takes longer than [`SLOW`], they came from the disk.
const SAMPLE: usize = 4;
const SLOW: Duration = Duration::from_micros(250);
/// The threads that then read the others, with at least two links each.
const READERS: usize = 4;

impl Db {
    /// The body in the content that the link of `key` leads to.
    pub(crate) fn decode_content(
        &self,
        opener: Opener<'_>,
        key: &[u8],
        row: Option<&[u8]>,
    ) -> Result<Bytes, DbError> {
        // Taken for a deleted body, the loss would spread to other replicas and to backups.
        let damage = |what| self.report_damage(DbError::corrupt(what));
        let row = row.ok_or_else(|| damage("the content of a body is missing"))?;
        let content = Content::decode(row).ok().filter(|it| it.key == key);
        let content = content.ok_or_else(|| damage("a link leads to another body"))?;
        let mut buffer = Vec::new();
        let body = postino_store_packing::unpack(opener.lend(key, content.body, &mut buffer)?);
        body.map(Bytes::from)
            .map_err(|_| damage("a body fails its checksum"))
    }
}

impl Snapshot<'_> {
    /// The value of a row, which is empty for a shared body.
    pub(crate) fn body_row(
        &self,
        options: &ReadOptions,
        key: &[u8],
    ) -> Result<Option<Bytes>, DbError> {
        let opener = self.db.opener(Family::Bodies);
        let Some(link) = self.stored(options, LINKS, key)? else {
            return self.opened(options, Family::Bodies, key);
        };
        let Some(target) = Target::decode(&link)? else {
            return Ok(Some(Bytes::new()));
        };
        let size = target.size as usize;
        self.spend_octets(size)?;
        let row = self.stored(options, CONTENTS, &target.number.0)?;
        let body = self.db.decode_content(opener, key, row.as_deref())?;
        self.spend_octets(body.len().saturating_sub(size))?;
        Ok(Some(body))
    }

    /// As [`Self::body_row`] for many keys, in a view that may block.
    pub(crate) fn body_rows(&self, keys: &[&[u8]]) -> Result<Vec<Option<Bytes>>, DbError> {
        let (db, options) = (self.db, || self.options(ReadOptions::default()));
        let mut values = db.look_up(&options, LINKS, db.opener(Family::Meta), keys)?;
        let (mut places, mut targets, mut unlinked) = (Vec::new(), Vec::new(), Vec::new());
        for (place, link) in values.iter().enumerate() {
            match link.as_deref().map(Target::decode).transpose()? {
                Some(Some(target)) => {
                    places.push(place);
                    targets.push((keys[place], target));
                }
                Some(None) => {}
                None => unlinked.push(place),
            }
        }
        for (place, body) in places.into_iter().zip(self.contents(&options(), &targets)) {
            values[place] = Some(body?);
        }
        let eighth = |place: &usize| Family::Bodies.column(keys[*place]);
        for same in unlinked.chunk_by(|one, other| eighth(one) == eighth(other)) {
            if let Some(column) = db.find_column(eighth(&same[0])) {
                let keys: Vec<&[u8]> = same.iter().map(|place| keys[*place]).collect();
                let rows = db.get_batched(&options(), &column, db.opener(Family::Bodies), &keys)?;
                for (place, row) in same.iter().zip(rows) {
                    values[*place] = row;
                }
            }
        }
        Ok(values)
    }

    /// Follows links. A shard's contents are scattered, so a disk is asked for several at once.
    fn contents(
        &self,
        options: &ReadOptions,
        links: &[(impl AsRef<[u8]> + Sync, Target)],
    ) -> Vec<Result<Bytes, DbError>> {
        let read = |links| self.contents_in_batch(options, links);
        let (sample, rest) = links.split_at(SAMPLE.min(links.len().div_ceil(8)));
        let began = Instant::now();
        let mut bodies = read(sample);
        let readers = if began.elapsed() > SLOW { READERS } else { 1 };
        let mut parts = rest.chunks(rest.len().div_ceil(readers).max(2));
        let own = parts.next().unwrap_or_default();
        thread::scope(|scope| {
            let spawn = |part| thread::Builder::new().spawn_scoped(scope, move || read(part));
            let others: Vec<_> = parts.map(|part| (part, spawn(part))).collect();
            bodies.extend(read(own));
            for (part, reader) in others {
                bodies.extend(match reader {
                    Ok(reader) => reader.join().unwrap_or_else(|it| resume_unwind(it)),
                    Err(_) => read(part),
                });
            }
        });
        bodies
    }

    /// RocksDB reads adjacent contents together.
    fn contents_in_batch(
        &self,
        options: &ReadOptions,
        links: &[(impl AsRef<[u8]>, Target)],
    ) -> Vec<Result<Bytes, DbError>> {
        if links.is_empty() {
            return Vec::new();
        }
        let (db, rocks) = (self.db, &self.db.inner.rocks);
        let (contents, opener) = (db.column(CONTENTS), db.opener(Family::Bodies));
        let numbers = links.iter().map(|(_, target)| &target.number.0);
        let rows = rocks.batched_multi_get_cf_opt(&contents, numbers, false, options);
        let bodies = links.iter().zip(rows).map(|((key, _), row)| {
            db.decode_content(opener, key.as_ref(), db.checked(row)?.as_deref())
        });
        bodies.collect()
    }
}

/// The contents that a scan needs next. An iterator over them would keep reclaimed files on the disk.
pub(crate) struct Ahead {
    range: KeyRange,
    bodies: VecDeque<Result<Bytes, DbError>>,
    /// Grows with each batch: many scans end after a row.
    count: usize,
}

impl Ahead {
    /// `None` if the scan has to read its bodies one by one.
    pub(crate) fn new(view: &Snapshot<'_>, range: KeyRange) -> Option<Self> {
        (range.direction == Direction::Forward && !view.is_non_blocking()).then_some(Self {
            range,
            bodies: VecDeque::new(),
            count: 1,
        })
    }

    /// The body of `key`. Must be called for each link of the range that is not empty, in order.
    pub(crate) fn next(
        &mut self,
        view: &Snapshot<'_>,
        options: fn() -> ReadOptions,
        key: &[u8],
    ) -> Result<Bytes, DbError> {
        if self.bodies.is_empty() {
            let links = self.links(view, key)?;
            self.bodies = view.contents(&view.options(options()), &links).into();
            self.count = AHEAD_BODIES.min(self.count * 4);
        }
        let body = self.bodies.pop_front();
        body.unwrap_or_else(|| Err(DbError::corrupt("the link of a body")))
    }

    /// Ends before a link that is unreadable, so that the scan fails there and no earlier.
    fn links(&self, view: &Snapshot<'_>, from: &[u8]) -> Result<Vec<(Vec<u8>, Target)>, DbError> {
        let (db, mut links, mut bytes) = (view.db, Vec::new(), 0);
        let options = bounded(view.options(ReadOptions::default()), &self.range);
        let column = db.column(LINKS);
        let mut rows = db.inner.rocks.raw_iterator_cf_opt(&column, options);
        rows.seek(from);
        db.checked(rows.status())?;
        while links.len() < self.count
            && bytes < AHEAD_BYTES
            && let Some((key, link)) = rows.item()
            && let Ok(target) = Target::decode(link)
        {
            if let Some(target) = target {
                bytes += u64::from(target.size);
                links.push((key.to_vec(), target));
            }
            rows.next();
        }
        Ok(links)
    }
}
