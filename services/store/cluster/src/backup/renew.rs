//! What changes about the rows of a backup when a new cluster begins with them.
//!
//! | rows                         | in the new cluster                                             |
//! |------------------------------|----------------------------------------------------------------|
//! | nodes, replicas, moves, shard count | left out: the new cluster has its own                          |
//! | leases                       | nobody holds them; the epochs go on                            |
//! | uploads and their chunks     | left out, bodies included: whoever sent them is gone           |
//! | adoptions of packs           | left out: the cluster that adopted them may still run          |
//! | marks of appends             | left out: they name UIDVALIDITYs of before                     |
//! | mailboxes                    | new UIDVALIDITYs, since UIDs were given since that are not here|
//! | accounts, document states    | JMAP states jump ahead, and earlier ones are no longer valid   |
//! | calendars, address books     | the same for their versions, which are also sync tokens        |
//! | the shard                    | no hold; nothing leaves for other servers until released; ids  |
//! |                              | of emails go on far behind those that were given since         |
//!
//! All else stays as it is: marks of accepted and of filed letters above all, so that what comes a
//! second time is known.

use std::collections::HashSet;

use bytes::Bytes;
use postino_proto::store::v1::DocumentState;
use postino_store_db::{DbError, Family};
use postino_store_state::levels;
use postino_store_state::model::account::{self, AccountRow};
use postino_store_state::model::collections::{self, CollectionRow, Counters};
use postino_store_state::model::mailbox::{self, MailboxRow};
use postino_store_state::model::spool::{self, BodyPart, LeaseRow, ShardRow};
use postino_store_state::model::{decode, directory, documents, encode, last_u64, layout, packs};
use postino_types::ShardId;

use super::references::place;

/// UIDVALIDITYs are times in seconds, and one account that makes many mailboxes at once runs ahead
/// of the clock. The old cluster may have done so since the backup: this far ahead, it has not.
const AHEAD: u32 = 3600;

/// Ids of emails that the old cluster may have given since the backup. Mail programs keep what they have
/// read under an id for ever. `Home::counters` counts the restores by this value.
const EMAILS: u64 = 1 << 32;

/// States that the old cluster may have issued to one account since the backup. If one were issued
/// again, a JMAP client that has it would miss changes. Mod-sequences stay below 2^32 for IMAP clients.
const STATES: u64 = 1 << 24;

/// Changes the rows of one shard, as they come in their order.
pub(crate) struct Renewal {
    shard: ShardId,
    now_s: u32,
    /// Bodies of uploads.
    dropped: HashSet<(u64, u32)>,
    /// The account whose rows come, and the next UIDVALIDITY in it.
    account: (u64, u32),
    /// The new version of that account's collections.
    version: u64,
}

impl Renewal {
    /// For a shard that is restored at this time.
    pub(crate) fn new(shard: ShardId, now_ms: u64) -> Self {
        Self {
            shard,
            now_s: u32::try_from(now_ms / 1000).unwrap_or(u32::MAX),
            dropped: HashSet::new(),
            account: (0, 0),
            version: 0,
        }
    }

    /// What becomes of a row; `None` leaves it out.
    pub(crate) fn row(
        &mut self,
        family: Family,
        key: &[u8],
        value: Bytes,
    ) -> Result<Option<Bytes>, DbError> {
        let tag = key.first();
        match (family, tag) {
            (
                Family::Directory,
                Some(&directory::NODE | &directory::REPLICAS | &directory::MOVE),
            )
            | (Family::Dedupe, Some(&spool::APPENDED | &spool::APPENDED_AT))
            | (Family::Email, Some(&packs::ADOPTED))
            | (Family::Spool, Some(&spool::UPLOAD)) => Ok(None),
            (Family::Directory, _) if layout::is_shard_count_row(key) => Ok(None),
            (Family::Spool, Some(&spool::CHUNK)) => {
                let part: BodyPart = decode(value)?;
                self.dropped.insert((part.index, part.number));
                Ok(None)
            }
            (Family::Spool, Some(&spool::LEASE)) => {
                let lease = LeaseRow {
                    holder: String::new(),
                    ..decode(value)?
                };
                Ok(Some(encode(&lease)))
            }
            (Family::Spool, Some(&spool::SHARD)) => {
                let (row, extension) = spool::decode_shard(value)?;
                Ok(Some(spool::encode_shard(&self.renewed(row), &extension)))
            }
            (Family::Mailbox, _) => self.mailbox(key, value).map(Some),
            (Family::Bodies, _) if self.dropped.contains(&place(key)?) => Ok(None),
            _ => Ok(Some(value)),
        }
    }

    /// The row of the shard as a whole, which every mail shard has: the hold for the cut is in it.
    fn renewed(&self, row: ShardRow) -> ShardRow {
        ShardRow {
            hold: None,
            last_email: row.last_email.saturating_add(EMAILS),
            // What the row says is not to be read by an older build.
            feature_level: row.feature_level.max(levels::BACKUPS),
            remote_held: !self.shard.is_control(),
            ..row
        }
    }

    /// An account's own row comes before those of its mailboxes.
    fn mailbox(&mut self, key: &[u8], value: Bytes) -> Result<Bytes, DbError> {
        let (id, tag) = key
            .split_at_checked(8)
            .ok_or_else(|| DbError::corrupt("the key of an account"))?;
        let id = last_u64(id)?;
        match tag.first() {
            Some(&account::ACCOUNT) => {
                let mut row: AccountRow = decode(value)?;
                let first = self.now_s.saturating_add(AHEAD);
                let first = first.max(row.last_uid_validity.saturating_add(1));
                self.account = (id, first);
                row.last_uid_validity = first.saturating_add(row.mailboxes);
                if let Some(catalog) = &mut row.catalog {
                    row.highest_mod_seq = row.highest_mod_seq.saturating_add(STATES);
                    catalog.history_floor = row.highest_mod_seq;
                }
                Ok(encode(&row))
            }
            Some(&documents::STATE) => {
                let mut row: DocumentState = decode(value)?;
                row.state = row.state.saturating_add(STATES);
                row.floor = row.state;
                Ok(encode(&row))
            }
            Some(&collections::COUNTERS) => {
                let row = decode::<Counters>(value)?.restored(1);
                self.version = row.version;
                Ok(encode(&row))
            }
            Some(&collections::COLLECTION) => {
                let mut row: CollectionRow = decode(value)?;
                (row.version, row.floor) = (self.version, self.version);
                Ok(encode(&row))
            }
            Some(&mailbox::MAILBOX) => {
                let mut row: MailboxRow = decode(value)?;
                if self.account.0 != id {
                    return Err(DbError::corrupt("a mailbox without an account"));
                }
                row.uid_validity = self.account.1;
                if let Some(import) = &mut row.import {
                    import.spent = true;
                }
                self.account.1 = self.account.1.saturating_add(1);
                Ok(encode(&row))
            }
            _ => Ok(value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_cluster_keeps_the_packs_but_does_not_own_them() {
        let mut renewal = Renewal::new(ShardId::new(1), 0);
        let mut is_kept = |tag| {
            let row = renewal.row(Family::Email, &[tag, b'c'], Bytes::from_static(b"\x01"));
            row.unwrap().is_some()
        };
        assert!(is_kept(packs::PACK) && is_kept(packs::PACKED));
        assert!(!is_kept(packs::ADOPTED));
    }

    #[test]
    fn a_restored_shard_reuses_no_pack_id() {
        let mut extension = spool::ShardExtension::default();
        (extension.last_pack, extension.packed_upto) = (9, 10);
        let row = spool::encode_shard(&ShardRow::default(), &extension);
        let row = Renewal::new(ShardId::new(1), 0).row(Family::Spool, &[spool::SHARD], row);
        assert_eq!(
            spool::decode_shard(row.unwrap().unwrap()).unwrap().1,
            extension
        );
    }
}
