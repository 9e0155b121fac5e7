//! Reads bodies from the objects that a backup holds itself.

use bytes::Bytes;
use postino_proto::store::v1::{Pack, PackedBody};
use postino_store_cluster::backup::Copies;
use postino_store_cluster::shards::internal;
use postino_store_db::BodyId;
use postino_store_packs::open_frame;
use tonic::Status;

/// These bodies of a pack; `None` if the backup has no copy of its object. DATA_LOSS if one is damaged.
pub(super) async fn read(
    copies: &Copies,
    pack: &Pack,
    places: &[(BodyId, PackedBody)],
) -> Result<Option<Vec<Bytes>>, Status> {
    if pack.lost {
        return Ok(None);
    }
    let (copies, pack, places) = (copies.clone(), pack.clone(), places.to_vec());
    let read = postino_task::blocking(move || read_frames(&copies, &pack, &places));
    read.await.map_err(internal)?
}

/// Reads adjacent frames at once. Blocks.
fn read_frames(
    copies: &Copies,
    pack: &Pack,
    places: &[(BodyId, PackedBody)],
) -> Result<Option<Vec<Bytes>>, Status> {
    let end = |place: &PackedBody| place.offset.saturating_add(place.size.into());
    let damaged = || Status::data_loss("the backup's copy of its object is damaged");
    let mut bodies = Vec::new();
    for run in places.chunk_by(|one, next| end(&one.1) == next.1.offset) {
        let frames = copies.range(pack, run[0].1.offset..end(&run[run.len() - 1].1));
        let Some(frames) = frames.map_err(|error| Status::unavailable(error.to_string()))? else {
            return Ok(None);
        };
        let mut rest = &frames[..];
        for (id, place) in run {
            let frame;
            (frame, rest) = rest
                .split_at_checked(place.size as usize)
                .ok_or_else(damaged)?;
            bodies.push(open_frame(pack, *id, *place, frame).ok_or_else(damaged)?);
        }
    }
    Ok(Some(bodies))
}
