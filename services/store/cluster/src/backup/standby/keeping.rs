//! Keeps the bodies that the primary moves into a pack, until the standby's own bucket has the pack's object.
//! That bucket may be a replica that lags by minutes.
//!
//! | row of the family Log            | value                                              |
//! |----------------------------------|----------------------------------------------------|
//! | space, 254, pack, index, number  | 0 and the body; or its `PackedBody` in an older pack |
//!
//! These rows are no part of the state, so the shard stays equal to the primary's.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use postino_bucket::Bucket;
use postino_proto::admin::v1::promotion_plan::{Unpacking, unpacking};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{CommitPackCommand, Pack};
use postino_store_db::{Bodies, BodyId, Db, DbError, Family, Key, KeyRange, Read, Space, last_u64};
use postino_store_raft::{ApplyHalt, CommittedEntry, Machine, Progress};
use postino_store_state::apply::Applier;
use postino_store_state::command;
use postino_store_state::levels::Levels;
use postino_store_state::model::{decode, encode, packs};
use postino_types::ShardId;
use tokio::time::{Instant, timeout_at};

use super::broken;
use super::follow::Follower;
use crate::backup::BackupError;
use crate::body_layout::LayoutSwitch;

const KEPT: u8 = 254;
const BODY: u8 = 0;

/// The requests that a survey makes at once, and its time limit. An object without an answer counts as missing.
const AT_ONCE: usize = 16;
const SURVEY: Duration = Duration::from_secs(5);

fn prefix(space: Space, pack: u64) -> Key {
    space.key().u8(KEPT).u64(pack)
}

fn key(space: Space, pack: u64, id: BodyId) -> Key {
    prefix(space, pack).u64(id.index).u32(id.number)
}

/// The state machine of a standby.
pub(super) struct Keeper {
    db: Db,
    applier: LayoutSwitch,
}

impl Keeper {
    pub(super) fn new(db: Db, levels: Levels) -> Self {
        let applier = Applier::new(db.clone(), Default::default(), levels, 0);
        // The primary's comparisons of replicas would each read a whole shard here.
        applier.checksummer().close();
        let applier = LayoutSwitch::new(db.clone(), Arc::new(applier));
        Self { db, applier }
    }

    fn keep(&self, space: Space, command: &CommitPackCommand) -> Result<(), DbError> {
        let (view, mut batch) = (self.db.snapshot(), self.db.batch());
        for body in &command.bodies {
            let id = BodyId::new(body.index, body.number);
            let value = match packs::find_packed(&view, space, id)? {
                // The command was repeated.
                Some(place) if place.pack == command.pack => continue,
                Some(place) => encode(&place).to_vec(),
                None => match Bodies::of(space).get_once(&view, id)? {
                    Some(body) => [&[BODY][..], &body[..]].concat(),
                    None => continue,
                },
            };
            batch.put(Family::Log, key(space, command.pack, id), value);
        }
        self.db.write(batch)
    }
}

impl Machine for Keeper {
    fn apply(
        &self,
        shard: ShardId,
        entries: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        let commands = entries.iter().flat_map(|entry| &entry.commands);
        for one in commands.filter(|one| command::is_commit_pack(&one.command)) {
            if let Ok(Kind::CommitPack(commit)) = command::decode(one.command.clone()) {
                self.keep(self.db.space(shard)?, &commit)?;
            }
        }
        self.applier.apply(shard, entries, progress)
    }

    /// The next pack may take its bodies from this one.
    fn is_last(&self, _: ShardId, entry: &CommittedEntry) -> bool {
        let mut commands = entry.commands.iter();
        commands.any(|one| command::is_commit_pack(&one.command))
    }

    fn accepts(&self, space: Space) -> Result<(), ApplyHalt> {
        self.applier.accepts(space)
    }
}

/// The ids of a shard's packs that have kept bodies, ascending.
pub(super) fn kept_packs(db: &Db, space: Space) -> Result<Vec<u64>, DbError> {
    let (mut ids, all) = (Vec::<u64>::new(), KeyRange::prefix(space.key().u8(KEPT)));
    loop {
        let next = prefix(space, ids.last().map_or(0, |last| last + 1));
        let length = next.as_slice().len();
        match db.first(Family::Log, all.clone().from(next))? {
            Some(row) => ids.push(last_u64(&row.key[..length])?),
            None => return Ok(ids),
        }
    }
}

/// What a plan says of a missing pack.
pub(super) fn unpacking(db: &Db, space: Space, pack: u64) -> Result<Unpacking, DbError> {
    let mut bodies = Vec::new();
    let mut rows = db.scan(Family::Log, KeyRange::prefix(prefix(space, pack)));
    while let Some((key, value)) = rows.advance()? {
        let id = BodyId::of_key(key)?;
        let former = match value.first() {
            Some(&BODY) => None,
            _ => Some(decode(Bytes::copy_from_slice(value))?),
        };
        bodies.push(unpacking::Body {
            index: id.index,
            number: id.number,
            former,
        });
    }
    let shard = space.shard().get();
    Ok(Unpacking {
        shard,
        pack,
        bodies,
    })
}

/// Puts a kept body back among the shard's bodies. Returns false if it was not kept.
pub(super) fn revive(db: &Db, space: Space, pack: u64, id: BodyId) -> Result<bool, DbError> {
    let row = db.get(Family::Log, key(space, pack, id))?;
    let Some((&BODY, body)) = row.as_ref().and_then(|row| row.split_first()) else {
        return Ok(false);
    };
    let mut batch = db.batch();
    Bodies::of(space).put(&mut batch, id, body);
    db.write(batch).map(|()| true)
}

/// Deletes all kept bodies of a shard.
pub(super) fn forget_kept(db: &Db, space: Space) -> Result<(), DbError> {
    let mut batch = db.batch();
    batch.delete_range(Family::Log, &KeyRange::prefix(space.key().u8(KEPT)));
    db.write(batch)
}

async fn is_missing(pack: Option<&Pack>, bucket: Option<&Bucket>, deadline: Instant) -> bool {
    let (Some(pack), Some(bucket)) = (pack, bucket) else {
        // A pack without a row was deleted by the primary.
        return pack.is_some();
    };
    let name = packs::object_name(pack);
    let size = timeout_at(deadline, bucket.size(&name)).await;
    !matches!(size, Ok(Ok(Some(size))) if size == pack.size)
}

impl Follower {
    /// The shards and ids of the packs whose objects are missing. With `frees`, the bodies of the others go.
    fn judge_packs(&self, frees: bool) -> Result<Vec<(Space, u64)>, DbError> {
        let (db, mut kept) = (self.db(), Vec::new());
        for shard in self.saved().shards() {
            let space = db.space(shard)?;
            for id in kept_packs(db, space)? {
                kept.push((space, id, packs::find(db, space, id)?));
            }
        }
        let bucket = self.cluster.standby().bucket.get();
        let are_missing: Vec<bool> = self.runtime.block_on(async {
            let deadline = Instant::now() + SURVEY;
            let looks = kept
                .iter()
                .map(|(_, _, pack)| is_missing(pack.as_ref(), bucket, deadline));
            stream::iter(looks).buffered(AT_ONCE).collect().await
        });
        let (mut missing, mut batch) = (Vec::new(), db.batch());
        for ((space, id, _), is_missing) in kept.into_iter().zip(are_missing) {
            if is_missing {
                missing.push((space, id));
            } else if frees {
                batch.delete_range(Family::Log, &KeyRange::prefix(prefix(space, id)));
            }
        }
        if !batch.is_empty() {
            db.write(batch)?;
        }
        self.cluster.standby().state().missing_packs = missing.len() as u64;
        Ok(missing)
    }

    /// Frees the bodies of the packs that have arrived.
    pub(super) fn survey_packs(&self) -> Result<(), BackupError> {
        self.judge_packs(true).map(drop).map_err(broken)
    }

    /// The packs that the bucket lacks now, by shard and id.
    pub(super) fn unpackings(&self) -> Result<Vec<Unpacking>, BackupError> {
        let missing = self.judge_packs(false).map_err(broken)?.into_iter();
        let all = missing.map(|(space, id)| unpacking(self.db(), space, id));
        all.collect::<Result<_, _>>().map_err(broken)
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::PackedBody;
    use postino_proto::store::v1::commit_pack_command::Body;

    use super::*;

    #[test]
    fn a_packed_body_is_kept_and_can_be_put_back() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &Default::default()).unwrap();
        let (space, id) = (db.space(ShardId::new(1)).unwrap(), BodyId::new(5, 1));
        let mut batch = db.batch();
        Bodies::of(space).put(&mut batch, id, b"mail");
        db.write(batch).unwrap();
        let body = |index| Body {
            index,
            number: 1,
            place: Some(PackedBody::default()),
            source: None,
        };
        let commit = CommitPackCommand {
            pack: 3,
            bodies: vec![body(5), body(6)],
            close: true,
        };
        assert!(command::is_commit_pack(&command::encode(Kind::CommitPack(
            commit.clone()
        ))));
        Keeper::new(db.clone(), Levels::of_this_process())
            .keep(space, &commit)
            .unwrap();
        let mut batch = db.batch();
        Bodies::of(space).delete(&mut batch, id);
        db.write(batch).unwrap();

        assert_eq!(kept_packs(&db, space).unwrap(), [3]);
        let listed = unpacking(&db, space, 3).unwrap().bodies;
        let listed: Vec<_> = listed.iter().map(|it| (it.index, it.former)).collect();
        assert_eq!(listed, [(5, None)]);
        assert!(revive(&db, space, 3, id).unwrap() && !revive(&db, space, 4, id).unwrap());
        let body = Bodies::of(space).get(&db.snapshot(), id).unwrap();
        assert_eq!(body.as_deref(), Some(&b"mail"[..]));
    }
}
