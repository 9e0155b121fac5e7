//! Reads the message that a command is about to deliver.

use bytes::Bytes;
use postino_proto::store::v1::BodySource;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Snapshot, Space};
use postino_store_request::body::{self, Octets};
use postino_store_request::convert;
use postino_store_state::model::email::BodyPart;
use postino_store_state::model::spool::{self, LetterRow};
use postino_store_state::model::{Rows, decode};
use tonic::Status;

/// Bytes of a message that `body` tests see.
const MAX_WHOLE: u64 = 8 << 20;

/// The accepted message: the command's own body, then the upload or the spooled message.
pub(super) struct Content {
    pub(super) inline: Bytes,
    pub(super) source: BodySource,
    pub(super) size: u64,
    pub(super) header_size: u64,
}

impl Content {
    pub(super) fn header(&self, snapshot: &Snapshot<'_>, space: Space) -> Result<Bytes, Status> {
        self.first(snapshot, space, self.header_size)
    }

    pub(super) fn whole(&self, snapshot: &Snapshot<'_>, space: Space) -> Result<Bytes, Status> {
        self.first(snapshot, space, self.size.min(MAX_WHOLE))
    }

    fn first(&self, snapshot: &Snapshot<'_>, space: Space, length: u64) -> Result<Bytes, Status> {
        let wanted = usize::try_from(length).unwrap_or(usize::MAX);
        if wanted <= self.inline.len() {
            return Ok(self.inline.slice(..wanted));
        }
        let parts = self.parts(snapshot, space)?;
        let stored = body::slice(&parts, 0, length - self.inline.len() as u64);
        let mut octets = vec![Octets::Literal(self.inline.clone())];
        octets.extend(stored.into_iter().map(Octets::Stored));
        let found = body::copy(snapshot, space, space.shard(), octets).map_err(broken)?;
        // After a change of leader, this replica may lack the last chunks.
        let found = found.filter(|found| found.len() == wanted);
        found.ok_or_else(|| Status::unavailable("the message cannot be read yet"))
    }

    fn parts(&self, rows: &impl Rows, space: Space) -> Result<Vec<BodyPart>, Status> {
        if !self.source.spooled_queue_id.is_empty() {
            let key = spool::letter(space, &convert::queue_id(&self.source.spooled_queue_id)?);
            let row: Option<LetterRow> = rows.row(Family::Spool, key).map_err(broken)?;
            return Ok(row.map(|row| row.body).unwrap_or_default());
        }
        let range = spool::chunks(space, &self.source.upload_id);
        let chunks = rows
            .page(Family::Spool, &range, usize::MAX)
            .map_err(broken)?;
        let parts: Result<_, DbError> = chunks.into_iter().map(|(_, row)| decode(row)).collect();
        parts.map_err(broken)
    }
}
