//! Removes deleted mail from the bucket: rewrites packs with garbage, and deletes dead and unknown objects.

use std::collections::HashMap;

use bytes::Bytes;
use postino_bucket::BucketError;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::commit_pack_command::body::Source;
use postino_proto::store::v1::{CommitPackCommand, ForgetPacksCommand, Pack};
use postino_store_cluster::shards::{broken, internal};
use postino_store_db::{DbError, Snapshot, Space};
use postino_store_state::model::packs;
use tonic::Status;

use crate::frame;
use crate::job::{Job, refused};
use crate::link::Defect;
use crate::survey::Survey;
use crate::writer::{self, Draft};

/// Packs per `ForgetPacks`.
const FORGOTTEN: usize = 64;

impl Job<'_> {
    /// Closes the packs of interrupted uploads. Only this job writes packs, so none is under way.
    pub(crate) async fn close(&self, open: &[&Pack]) -> Result<(), Status> {
        for pack in open {
            let close = CommitPackCommand {
                pack: pack.id,
                bodies: Vec::new(),
                close: true,
            };
            self.propose(Kind::CommitPack(close)).await?;
        }
        Ok(())
    }

    /// Deletes objects first and their tombstones then, so that a crash only repeats a deletion.
    pub(crate) async fn delete(&self, dead: &[&Pack]) -> Result<(), Status> {
        for dead in dead.chunks(FORGOTTEN) {
            for pack in dead {
                let deleted = self.link.delete(&frame::name(pack)).await;
                deleted.map_err(refused)?;
            }
            let packs = dead.iter().map(|pack| pack.id).collect();
            self.propose(Kind::ForgetPacks(ForgetPacksCommand { packs }))
                .await?;
        }
        Ok(())
    }

    /// Copies the bodies that are still in use to new packs, which leaves the old ones dead.
    pub(crate) async fn rewrite(&self, mut old: &[&Pack]) -> Result<(), Status> {
        while !old.is_empty() {
            let _turn = self.packs.inner.writing.acquire().await.map_err(internal)?;
            let (mut draft, mut bytes, mut bodies) = (Draft::new(), 0, 0);
            while let Some((pack, rest)) = old.split_first() {
                (bytes, bodies) = (bytes + pack.live_bytes, bodies + pack.live_bodies);
                let is_full = bytes > writer::BYTES || bodies > writer::BODIES as u64;
                if is_full && bytes > pack.live_bytes {
                    break;
                }
                draft = self.copy((*pack).clone(), draft).await?;
                old = rest;
            }
            self.store(draft).await?;
        }
        Ok(())
    }

    /// Adds a pack's live bodies to a draft. A bad pack is reported, and stays as it is.
    async fn copy(&self, pack: Pack, mut draft: Draft) -> Result<Draft, Status> {
        let content = match self.link.get(&pack, 0..pack.size).await {
            Ok(content) => content,
            Err(error) if self.is_defect(&pack, &error) => return Ok(draft),
            Err(error) => return Err(refused(error)),
        };
        let of = pack.clone();
        let copied = self.shards().look(self.group.shard(), move |view, space| {
            let copied = copy_live(view, space, &of, &content, &mut draft);
            Ok((copied.map_err(broken)?, draft))
        });
        let (copied, draft) = copied.await?;
        if copied.is_err() {
            self.link.report(&pack, Defect::Damaged);
        }
        Ok(draft)
    }

    fn is_defect(&self, pack: &Pack, error: &BucketError) -> bool {
        matches!(error, BucketError::NotFound(_)) || self.link.bad(pack.shard).contains(&pack.id)
    }

    /// Compares a listing with the packs: reports missing objects, and deletes those without a row. A former
    /// leader can finish an upload after its pack is forgotten.
    pub(crate) async fn sweep(&mut self, before: &Survey) -> Result<(), Status> {
        let directory = frame::directory(&before.claims.cluster, self.group.shard().get());
        let listed = self.link.list(&directory).await.map_err(refused)?;
        // A pack's row precedes its object, so this has every listed pack that is not forgotten.
        let after = self.packs.survey(self.group).await?;
        let is_forgotten = |id| id <= after.last_pack && after.find(id).is_none();
        for entry in &listed {
            if frame::id_in(&entry.name).is_some_and(is_forgotten) && self.renew(&after).await? {
                self.link.delete(&entry.name).await.map_err(refused)?;
            }
        }
        let sizes: HashMap<&str, u64> = listed.iter().map(|it| (&*it.name, it.size)).collect();
        for pack in &before.packs {
            let is_expected = pack.cluster == before.claims.cluster
                && before.claims.needs(pack)
                && after
                    .find(pack.id)
                    .is_some_and(|now| after.claims.needs(now));
            // Some servers list an object only after a while.
            if is_expected
                && sizes.get(&*frame::name(pack)) != Some(&pack.size)
                && let Some(defect) = self.link.check_size(pack).await.map_err(refused)?
            {
                self.link.report(pack, defect);
            }
        }
        Ok(())
    }
}

fn copy_live(
    view: &Snapshot<'_>,
    space: Space,
    pack: &Pack,
    content: &Bytes,
    draft: &mut Draft,
) -> Result<Result<(), frame::Damaged>, DbError> {
    let is_intact = blake3::hash(content).as_bytes()[..] == pack.checksum;
    let (true, Ok(cipher), Ok(ids)) = (is_intact, frame::cipher(pack), frame::ids(content)) else {
        return Ok(Err(frame::Damaged));
    };
    for id in ids {
        let place = packs::find_packed(view, space, id)?;
        let Some(place) = place.filter(|place| place.pack == pack.id) else {
            continue;
        };
        let sealed = content.get(place.offset as usize..);
        let sealed = sealed.and_then(|rest| rest.get(..place.size as usize));
        match frame::open(&cipher, id, place, sealed.unwrap_or_default().to_vec()) {
            Ok(body) => draft.add(id, &body, Source::Pack(pack.id)),
            Err(damaged) => return Ok(Err(damaged)),
        }
    }
    Ok(Ok(()))
}
