//! The rows of packs whose copies a restore has uploaded under the new cluster's id.

use std::collections::HashSet;

use postino_proto::store::v1::Pack;
use postino_store_db::{DbError, Family};
use postino_store_state::model::{RowType, decode, encode};

use crate::Page;

/// How the rows of packs change in a restored cluster.
pub struct Rehoming {
    /// The new cluster's id, in hexadecimal digits.
    pub cluster: String,
    /// The shards and ids of the packs that the backup has copied.
    pub copied: HashSet<(u32, u64)>,
    /// Whether the new cluster reads any object of the original, which the pins protect.
    pub shares_objects: bool,
}

impl Rehoming {
    /// Changes the rows of a page, which may leave none.
    pub(crate) fn page(&self, page: &mut Page) -> Result<(), DbError> {
        if page.family != Family::Email {
            return Ok(());
        }
        for mut row in std::mem::take(&mut page.rows.rows) {
            match RowType::of(Family::Email, &row.key) {
                Some(RowType::PackPin) if !self.shares_objects => continue,
                Some(RowType::Pack) => {
                    let mut pack: Pack = decode(row.value.clone())?;
                    // The new cluster could never forget a dead pack of another one.
                    let is_dead = pack.live_bodies == 0 && !pack.lost && !pack.lent;
                    if is_dead || self.copied.contains(&(pack.shard, pack.id)) {
                        pack.cluster.clone_from(&self.cluster);
                        row.value = encode(&pack);
                    }
                }
                _ => {}
            }
            page.rows.rows.push(row);
        }
        Ok(())
    }
}
