//! Moves an email whose body cannot be read. Its object may come back, so the old shard never deletes
//! it, and the new shard learns where the body was.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::former_body::Part;
use postino_proto::store::v1::lost_body_command::{Lend, Step};
use postino_proto::store::v1::{FormerBody, ImportEmailCommand, ImportLostEmail, LostBodyCommand};
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{BodyId, DbError, Snapshot, Space};
use postino_store_state::model::email::{self, BodyPart};
use postino_store_state::model::{encode, packs};
use postino_types::ShardId;
use tonic::Status;

/// A shard keeps at most this many packs in use for accounts that have left. More unreadable ones suggest
/// a wrong bucket, and a lent pack keeps its deleted mail.
const LENT: usize = 16;

/// Such an email is sent again, since its old shard may have repaired it.
pub(super) fn has_arrived_lost(
    view: &Snapshot<'_>,
    space: Space,
    id: u64,
) -> Result<bool, DbError> {
    let row = email::find(view, space, id)?;
    row.map_or(Ok(false), |row| packs::is_lost(view, space, &row.body))
}

pub(super) async fn send(
    shards: &Shards,
    (from, to): (ShardId, ShardId),
    email: ImportEmailCommand,
    body: Vec<BodyPart>,
) -> Result<(), Status> {
    let length = body.iter().map(|part| part.length).sum();
    let parts = shards.look(from, move |view, space| {
        locate(view, space, &body).map_err(broken)
    });
    let parts = parts.await?;
    let located = parts.iter().flatten().filter_map(|part| part.pack.as_ref());
    let located: Vec<_> = located.collect();
    let former = match located.iter().find(|pack| pack.lost) {
        // It is empty unless the email has moved before.
        Some(lost) => lost.former.clone(),
        None if parts.iter().any(Option::is_none) => {
            let why = "a message is only partly in the bucket, and that part cannot be read; see \
                postino cluster verify";
            return Err(Status::failed_precondition(why));
        }
        None => {
            let unlent = located.iter().filter(|pack| !pack.lent);
            let packs: Vec<u64> = unlent.map(|pack| pack.id).collect();
            if !packs.is_empty() {
                lend(shards, from, packs).await?;
            }
            let (email, parts) = (email.email, parts.iter().flatten().cloned().collect());
            encode(&FormerBody { email, parts })
        }
    };
    let import = ImportLostEmail {
        email: Some(email),
        length,
        former,
    };
    propose(shards, to, Step::ImportEmail(import)).await
}

async fn lend(shards: &Shards, shard: ShardId, packs: Vec<u64>) -> Result<(), Status> {
    let lent = shards.look(shard, |view, space| {
        let all = packs::page(view, space, 0, usize::MAX).map_err(broken)?;
        Ok(all
            .iter()
            .filter(|it| it.lent && it.dead_index == 0)
            .count())
    });
    if lent.await? >= LENT {
        let why = "too many objects cannot be read; see postino cluster verify";
        return Err(Status::failed_precondition(why));
    }
    propose(shards, shard, Step::Lend(Lend { packs })).await
}

async fn propose(shards: &Shards, shard: ShardId, step: Step) -> Result<(), Status> {
    let kind = Kind::LostBody(LostBodyCommand { step: Some(step) });
    shards.propose_anywhere(shard, kind).await.map(drop)
}

/// `None` for a part that is in no pack.
fn locate(
    view: &Snapshot<'_>,
    space: Space,
    body: &[BodyPart],
) -> Result<Vec<Option<Part>>, DbError> {
    let one = |part: &BodyPart| {
        let id = BodyId::new(part.index, part.number);
        let Some(place) = packs::find_packed(view, space, id)? else {
            return Ok(None);
        };
        Ok(Some(Part {
            pack: packs::find(view, space, place.pack)?,
            place: Some(place),
            index: part.index,
            number: part.number,
            offset: part.offset,
            length: part.length,
        }))
    };
    body.iter().filter(|it| it.length > 0).map(one).collect()
}
