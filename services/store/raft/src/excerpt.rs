//! Copies consecutive entries out of a replica's log, with their bodies, for the log archive. Everything
//! here blocks.

use std::collections::HashMap;

use bytes::Bytes;
use postino_proto::raft::v1::command::Body;
use postino_proto::raft::v1::entry::Payload;
use postino_proto::raft::v1::{Applied, Entry, LogId};
use postino_store_db::{
    Bodies, BodyId, Db, DbError, Family, Key, KeyRange, Read, ShareId, Snapshot, Space,
};
use postino_types::ShardId;
use prost::Message;

use super::rows;
use super::snapshot::applied_index;

/// The fingerprint of a log entry. A cluster that was rolled back uses its terms again, but not its stamps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mark {
    /// The term of the entry.
    pub term: u64,
    /// Its log index.
    pub index: u64,
    /// When it was proposed, in Unix milliseconds; 0 if it has no commands, or is purged.
    pub stamp_ms: u64,
}

impl Mark {
    /// The fingerprint of an entry.
    pub fn of(entry: &Entry) -> Self {
        let stamp_ms = match &entry.payload {
            Some(Payload::Batch(batch)) => batch.time_ms,
            _ => 0,
        };
        Self {
            term: entry.term,
            index: entry.index,
            stamp_ms,
        }
    }

    /// Whether both can be of the same entry.
    pub fn agrees(self, other: Self) -> bool {
        let stamps = [self.stamp_ms, other.stamp_ms];
        (self.term, self.index) == (other.term, other.index)
            && (stamps[0] == stamps[1] || stamps.contains(&0))
    }
}

/// Consecutive entries of one shard.
#[derive(Debug, Clone, PartialEq)]
pub struct Excerpt {
    /// The entry before the first.
    pub before: Mark,
    /// The entries, with inline bodies.
    pub entries: Vec<Entry>,
    /// Their size. A shared body counts once for each reader.
    pub bytes: usize,
    /// The last entry that the replica has applied.
    pub applied: u64,
    /// Why no more entries follow.
    pub end: ExcerptEnd,
}

/// Why an [`Excerpt`] ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExcerptEnd {
    /// There are no more such entries.
    Complete,
    /// It has reached its size limit.
    Full,
    /// This replica lacks a body of the next entry.
    BodyGone,
}

/// Reads excerpts. It keeps each shared body in memory, so use one for each segment.
pub struct ExcerptReader {
    db: Db,
    shared: HashMap<ShareId, Bytes>,
}

#[derive(Clone, Copy)]
enum Part {
    CommittedAfter(u64),
    Tail,
}

impl ExcerptReader {
    /// A reader of all replicas in `db`.
    pub fn new(db: Db) -> Self {
        let shared = HashMap::new();
        Self { db, shared }
    }

    /// The applied entries after `after`, up to the one that reaches `max_bytes`. `None` if the replica has
    /// purged them, or has not applied entry `after`.
    pub fn committed(
        &mut self,
        shard: ShardId,
        after: u64,
        max_bytes: usize,
    ) -> Result<Option<Excerpt>, DbError> {
        self.read(shard, Part::CommittedAfter(after), max_bytes)
    }

    /// The entries that are not applied, and may never be committed.
    pub fn tail(&mut self, shard: ShardId, max_bytes: usize) -> Result<Option<Excerpt>, DbError> {
        self.read(shard, Part::Tail, max_bytes)
    }

    fn read(
        &mut self,
        shard: ShardId,
        part: Part,
        max_bytes: usize,
    ) -> Result<Option<Excerpt>, DbError> {
        // One view for rows and bodies: a truncation in between must not show.
        let db = self.db.clone();
        let (view, space) = db.view(shard)?;
        let applied = applied_index(&view, space)?;
        let (after, upto) = match part {
            Part::CommittedAfter(after) if after > applied => return Ok(None),
            Part::CommittedAfter(after) => (after, applied),
            Part::Tail => (applied, u64::MAX),
        };
        let Some(before) = find_mark(&view, space, after)? else {
            return Ok(None);
        };
        let mut excerpt = Excerpt {
            before,
            entries: Vec::new(),
            bytes: 0,
            applied,
            end: ExcerptEnd::Complete,
        };
        let keys = KeyRange::prefix(space.key()).from(rows::log_key(space, after + 1));
        let (mut log, mut last) = (view.scan_once(Family::Log, keys), before);
        while last.index < upto
            && let Some((_, row)) = log.advance()?
        {
            let mut entry: Entry = rows::decode(row).map_err(DbError::corrupt)?;
            // After a snapshot, the rest of another leader's log may follow.
            if entry.index != last.index + 1 || entry.term < last.term {
                break;
            }
            if excerpt.bytes >= max_bytes && !excerpt.entries.is_empty() {
                excerpt.end = ExcerptEnd::Full;
                break;
            }
            let Some(bytes) = self.join(&view, space, &mut entry)? else {
                excerpt.end = ExcerptEnd::BodyGone;
                break;
            };
            excerpt.bytes += row.len() + bytes;
            last = Mark::of(&entry);
            excerpt.entries.push(entry);
        }
        let has_hole = excerpt.end == ExcerptEnd::Complete && last.index < applied;
        Ok((!has_hole).then_some(excerpt))
    }

    /// Puts the bodies into an entry. Returns the bytes that were read; `None` if a body is gone.
    fn join(
        &mut self,
        view: &Snapshot<'_>,
        space: Space,
        entry: &mut Entry,
    ) -> Result<Option<usize>, DbError> {
        let (index, bodies, mut bytes) = (entry.index, Bodies::of(space), 0);
        let Some(Payload::Batch(batch)) = &mut entry.payload else {
            return Ok(Some(0));
        };
        for (number, command) in (0_u32..).zip(&mut batch.commands) {
            let length = match command.body {
                Some(Body::Stored(length)) if length > 0 => length,
                Some(Body::Gone(_)) => return Ok(None),
                _ => continue,
            };
            let id = BodyId::new(index, number);
            let share = bodies.share_id(view, id, length)?;
            command.share_id = share.map(ShareId::to_bytes).unwrap_or_default();
            if let Some(body) = share.and_then(|share| self.shared.get(&share)) {
                command.body = Some(Body::Inline(body.clone()));
                continue;
            }
            let body = match share.and_then(|share| self.db.recent(share)) {
                None => bodies.get_once(view, id)?,
                recent => recent,
            };
            let Some(body) = body.filter(|body| body.len() as u64 == length) else {
                return Ok(None);
            };
            bytes += body.len();
            self.shared.extend(share.map(|share| (share, body.clone())));
            command.body = Some(Body::Inline(body));
        }
        Ok(Some(bytes))
    }
}

/// The fingerprint of a replica's entry; `None` if its log does not reach that far, or that far back.
pub fn mark_at(db: &Db, shard: ShardId, index: u64) -> Result<Option<Mark>, DbError> {
    let (view, space) = db.view(shard)?;
    find_mark(&view, space, index)
}

fn find_mark(view: &Snapshot<'_>, space: Space, index: u64) -> Result<Option<Mark>, DbError> {
    // Entry 0 has only the first members.
    if index == 0 {
        return Ok(Some(Mark::default()));
    }
    if let Some(entry) = row::<Entry>(view, Family::Log, rows::log_key(space, index))? {
        return Ok(Some(Mark::of(&entry)));
    }
    let purged = row::<LogId>(view, Family::Raft, rows::purged_key(space))?;
    let applied = row::<Applied>(view, Family::Raft, rows::applied_key(space))?;
    let mut known = purged.into_iter().chain(applied.and_then(|it| it.last));
    Ok(known.find(|id| id.index == index).map(|id| Mark {
        term: id.term,
        index,
        stamp_ms: 0,
    }))
}

fn row<M: Message + Default>(
    view: &Snapshot<'_>,
    family: Family,
    key: Key,
) -> Result<Option<M>, DbError> {
    let row = view.get(family, key)?;
    let message = row.map(|row| rows::decode::<M>(&row)).transpose();
    message.map_err(DbError::corrupt)
}
