//! The leader's work on bodies that were unreadable, or lie in a damaged object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use postino_proto::admin::v1::RepairLostRequest;
use postino_proto::store::v1::commit_pack_command::body::Source;
use postino_proto::store::v1::{FormerBody, LostEmail, Pack, PackedBody};
use postino_store_cluster::shards::{broken, internal};
use postino_store_db::{BodyId, DbError, Family, Snapshot, Space};
use postino_store_state::model::{Flow, Range, Rows, decode, email, packs};
use tonic::Status;

use crate::frame;
use crate::job::Job;
use crate::reader::Run;
use crate::survey::Survey;
use crate::writer::Draft;

type Places = Vec<(BodyId, PackedBody)>;

impl Job<'_> {
    /// Repairs the emails that moved here while their objects were unreadable, and can be read now.
    pub(crate) async fn repair_moved(&self, survey: &Survey) -> Result<(), Status> {
        let mut absent = BTreeSet::new();
        for pack in survey.packs.iter().filter(|pack| !pack.former.is_empty()) {
            let former: FormerBody = decode(pack.former.clone()).map_err(broken)?;
            let id = former.email;
            let Some(chunks) = self.read_former(former, &mut absent).await? else {
                continue;
            };
            let lost = pack.id;
            let email = self.shards().look(self.group.shard(), move |view, space| {
                lost_in(view, space, id, lost).map_err(broken)
            });
            let Some(email) = email.await? else { continue };
            let (count, length) = (chunks.len(), chunks.iter().map(|it| it.len() as u64).sum());
            for (number, chunk) in (0_u32..).zip(chunks) {
                let request = RepairLostRequest {
                    shard: pack.shard,
                    email: Some(email),
                    upload_id: format!("{}.{}", pack.id, survey.index),
                    number,
                    chunk,
                    length: if number as usize + 1 == count {
                        length
                    } else {
                        0
                    },
                };
                self.packs.repair_chunk(request).await?;
            }
        }
        Ok(())
    }

    /// `None` if it is still unreadable. `absent` has the objects that need no further request.
    async fn read_former(
        &self,
        former: FormerBody,
        absent: &mut BTreeSet<u64>,
    ) -> Result<Option<Vec<Bytes>>, Status> {
        let mut chunks = Vec::new();
        for part in former.parts {
            let pack = part.pack.unwrap_or_default();
            let object = frame::fingerprint(&pack);
            if absent.contains(&object) {
                return Ok(None);
            }
            let id = BodyId::new(part.index, part.number);
            let body = match self
                .read(&pack, vec![(id, part.place.unwrap_or_default())])
                .await
            {
                Ok(mut read) => read.pop().unwrap_or((id, Bytes::new())).1,
                Err(error) => {
                    match error.as_lost() {
                        None => return Err(broken(error)),
                        Some("damaged") => {}
                        Some(_) => absent.extend([object]),
                    }
                    return Ok(None);
                }
            };
            let range = part.offset as usize..part.offset.saturating_add(part.length) as usize;
            let octets = body
                .get(range)
                .ok_or_else(|| internal("a body is too short"))?;
            chunks.push(body.slice_ref(octets));
        }
        Ok(Some(chunks))
    }

    /// Rewrites the bad packs that have lost their unreadable bodies to a repair or a deletion. The
    /// ordinary rewrite needs an intact object.
    pub(crate) async fn rewrite_damaged(&mut self, survey: &Survey) -> Result<(), Status> {
        let bad = self.link.bad(self.group.shard().get());
        let bad = bad.into_iter().filter_map(|id| survey.find(id));
        let is_due = |pack: &&Pack| {
            pack.live_bodies > 0 && pack.garbage_since_ms > 0 && survey.claims.owns(pack)
        };
        let ids: Vec<u64> = bad.filter(is_due).map(|pack| pack.id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        let places = self.shards().look(self.group.shard(), move |view, space| {
            bodies_in(view, space, &ids).map_err(broken)
        });
        for (id, mut places) in places.await? {
            let Some(pack) = survey.find(id) else {
                continue;
            };
            places.sort_by_key(|(_, place)| place.offset);
            let _turn = self.packs.inner.writing.acquire().await.map_err(internal)?;
            let bodies = match self.read(pack, places).await {
                Err(error) if error.as_lost().is_some() => continue,
                bodies => bodies.map_err(broken)?,
            };
            if !self.renew(survey).await? {
                return Ok(());
            }
            let draft = postino_task::blocking(move || {
                let mut draft = Draft::new();
                for (body, content) in bodies {
                    draft.add(body, &content, Source::Pack(id));
                }
                draft
            });
            self.store(draft.await.map_err(internal)?).await?;
        }
        Ok(())
    }

    /// Reads bodies that ascend in a pack.
    async fn read(&self, pack: &Pack, bodies: Places) -> Result<Vec<(BodyId, Bytes)>, DbError> {
        let pack = Arc::new(pack.clone());
        let bodies = self.packs.inner.reader.read(Run { pack, bodies })?;
        bodies.try_collect().await
    }
}

/// The email, if its body is still in this pack.
fn lost_in(
    view: &Snapshot<'_>,
    space: Space,
    email: u64,
    pack: u64,
) -> Result<Option<LostEmail>, DbError> {
    let row = email::find(view, space, email)?;
    let Some(first) = row.and_then(|row| row.body.first().copied()) else {
        return Ok(None);
    };
    let (index, number) = (first.index, first.number);
    let place = packs::find_packed(view, space, BodyId::new(index, number))?;
    Ok(place.filter(|place| place.pack == pack).map(|_| LostEmail {
        email,
        index,
        number,
    }))
}

/// Scans the shard, since the frame headers of a damaged object cannot be trusted.
fn bodies_in(
    view: &Snapshot<'_>,
    space: Space,
    ids: &[u64],
) -> Result<BTreeMap<u64, Places>, DbError> {
    let mut found = BTreeMap::<u64, Places>::new();
    let all = Range::prefix(space.key().u8(packs::PACKED));
    view.visit(Family::Email, &all, &mut |key, row| {
        let place: PackedBody = decode(Bytes::copy_from_slice(row))?;
        if ids.binary_search(&place.pack).is_ok() {
            let body = (BodyId::of_key(key)?, place);
            found.entry(place.pack).or_default().push(body);
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(found)
}
