//! What a node keeps of its peers across restarts: their names, and how far their volumes have come.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::acquaintances::Peer;
use postino_store_db::{Db, DbError, Family, Read};

use crate::rows;

const KEY: &[u8] = b"acquaintances";

/// The peers that a node has heard.
#[derive(Default)]
pub(crate) struct Acquaintances(Mutex<BTreeMap<u64, Peer>>);

impl Acquaintances {
    /// Reads the row. One that cannot be read is heard again.
    pub(crate) fn load(db: &Db) -> Self {
        let row = db.get(Family::Meta, KEY).ok().flatten();
        let row = row.and_then(|row| rows::decode::<proto::Acquaintances>(&row).ok());
        let peers = row.unwrap_or_default().peers.into_iter();
        Self(Mutex::new(peers.map(|peer| (peer.node, peer)).collect()))
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<u64, Peer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn hear(&self, node: u64, vitals: &proto::Vitals) {
        let mut peers = self.peers();
        let peer = peers.entry(node).or_default();
        peer.node = node;
        peer.host.clone_from(&vitals.host);
        peer.directory.clone_from(&vitals.directory);
        peer.syncs = peer.syncs.max(vitals.syncs);
    }

    pub(crate) fn get(&self, node: u64) -> Peer {
        self.peers().get(&node).cloned().unwrap_or_default()
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.peers().keys().copied().collect()
    }

    pub(crate) fn retain(&self, keep: impl Fn(u64) -> bool) {
        self.peers().retain(|id, _| keep(*id));
    }

    /// Writes the row, which the next sync makes durable.
    pub(crate) fn save(&self, db: &Db) -> Result<(), DbError> {
        let peers = self.peers().values().cloned().collect();
        let mut batch = db.batch();
        batch.put(
            Family::Meta,
            KEY,
            rows::encode(&proto::Acquaintances { peers }),
        );
        db.write(batch)
    }
}

#[cfg(test)]
mod tests {
    use postino_store_db::DbSettings;

    use super::*;

    #[test]
    fn the_highest_sync_survives_a_restart_in_a_golden_row() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let known = Acquaintances::load(&db);
        for syncs in [9, 5] {
            let vitals = proto::Vitals {
                host: "h".to_owned(),
                directory: "d".to_owned(),
                syncs,
                ..proto::Vitals::default()
            };
            known.hear(2, &vitals);
        }
        known.save(&db).unwrap();
        let golden = b"\x01\x0a\x0a\x08\x02\x12\x01h\x1a\x01d\x20\x09";
        assert_eq!(db.get(Family::Meta, KEY).unwrap().unwrap(), &golden[..]);
        assert_eq!(Acquaintances::load(&db).get(2).syncs, 9);
    }
}
