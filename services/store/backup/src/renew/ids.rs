//! Moves the counters of a backup past the ids and states that other histories may have issued.
//!
//! Counters of 64 bits jump by the [`epoch`]. Those of 32 bits cannot: JMAP shows mod-sequences
//! together with the epoch, and IMAP's UIDs and mod-sequences get a new UIDVALIDITY. Without an epoch,
//! which is below feature level 10, all jumps are constants.
//!
//! A promotion keeps the UIDVALIDITYs, so its UIDs and mod-sequences jump.

use bytes::Bytes;
use postino_store_db::DbError;
use postino_store_db::identity::ClusterId;
use postino_store_state::levels::{self, Levels};
use postino_store_state::model::account::{self, AccountRow};
use postino_store_state::model::collections::{self, CollectionRow, Counters};
use postino_store_state::model::directory::ControlRow;
use postino_store_state::model::mailbox::{self, INBOX, MailboxRow};
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::spool::{ShardExtension, ShardRow};
use postino_store_state::model::uidl::Uidl;
use postino_store_state::model::{decode, documents, encode, epoch, last_u32, last_u64};

/// UIDVALIDITYs are times in seconds, and one account that makes many mailboxes at once runs ahead
/// of the clock. The old cluster may have done so since the backup: this far ahead, it has not.
const AHEAD: u32 = 3600;

/// The range of the random part of a UIDVALIDITY. It separates restores whatever their clocks say, and
/// uses up six days of the range on average.
const SPREAD: u64 = 1 << 20;

/// Without an epoch, the jump of email ids. `Home::counters` counts such restores by this value.
const EMAILS: u64 = 1 << 32;

/// The jump of states that are shown without an epoch, as by JMAP of version 0.2.0.
const STATES: u64 = 1 << 24;

/// Some IMAP clients have only 32 bits for a mod-sequence, so the jumps end here.
const LAST_JUMP: u64 = 1 << 31;

/// The least jump of UIDs in a promotion: more than a primary that is cut off gives to one mailbox.
const UIDS: u32 = 1 << 20;

/// No jump of UIDs ends above this; the rest is left for new mail.
const LAST_UID: u32 = u32::MAX - (1 << 24);

/// The epoch of a restore to the cluster with this id; 0 if the build has none. The id is random, and
/// all nodes have it.
pub fn epoch_of(cluster: ClusterId, build: Levels) -> u64 {
    if build.highest < levels::RESTORES {
        return 0;
    }
    let mut random = [0; 8];
    let mut hash = blake3::Hasher::new();
    hash.update(&cluster.to_bytes());
    hash.finalize_xof().fill(&mut random);
    epoch::from_random(u64::from_be_bytes(random))
}

/// Renews the counters of one shard, whose rows come in order.
pub(super) struct Ids {
    pub(super) epoch: u64,
    pub(super) keeps_uid_validities: bool,
    now_s: u32,
    account: Account,
}

/// The account whose rows come.
#[derive(Default)]
struct Account {
    id: u64,
    next_uid_validity: u32,
    highest_mod_seq: u64,
    /// The UIDVALIDITY that its INBOX has in the backup.
    inbox_uid_validity: Option<u32>,
    /// The new version of its collections.
    version: u64,
}

impl Ids {
    pub(super) fn new(now_ms: u64) -> Self {
        Self {
            epoch: 0,
            keeps_uid_validities: false,
            now_s: u32::try_from(now_ms / 1000).unwrap_or(u32::MAX),
            account: Account::default(),
        }
    }

    pub(super) fn shard(&self, row: &mut ShardRow, extension: &mut ShardExtension) {
        if self.epoch == 0 {
            row.last_email = row.last_email.saturating_add(EMAILS);
        } else {
            extension.epoch = self.epoch;
            row.feature_level = row.feature_level.max(levels::RESTORES);
        }
    }

    pub(super) fn control(&self, value: Bytes) -> Result<Bytes, DbError> {
        if self.epoch == 0 {
            return Ok(value);
        }
        let mut row: ControlRow = decode(value)?;
        row.last_account = row.last_account.saturating_add(self.epoch);
        row.last_audit = row.last_audit.saturating_add(self.epoch);
        // Above the restored mailboxes: a new account may take the address of a renamed one.
        let restored = self.first_uid_validity(row.last_uid_validity);
        row.last_uid_validity = restored.saturating_add(AHEAD);
        Ok(encode(&row))
    }

    /// A row of the family Mailbox. An account's own row comes first, and mailboxes before messages.
    pub(super) fn of_account(&mut self, key: &[u8], value: Bytes) -> Result<Bytes, DbError> {
        let (id, rest) = key
            .split_at_checked(8)
            .ok_or_else(|| DbError::corrupt("the key of an account"))?;
        let id = last_u64(id)?;
        match rest {
            [account::ACCOUNT, ..] => Ok(self.account(id, decode(value)?)),
            [mailbox::MAILBOX, ..] if self.account.id != id => {
                Err(DbError::corrupt("a mailbox without an account"))
            }
            [mailbox::MAILBOX, number @ ..] => Ok(self.mailbox(last_u64(number)?, decode(value)?)),
            [message::MESSAGE, place @ ..] if place.starts_with(&INBOX.to_be_bytes()) => {
                self.inbox_message(id, last_u32(place)?, value)
            }
            [collections::COUNTERS, ..] => {
                let row = match self.epoch {
                    0 => decode::<Counters>(value)?.restored(1),
                    epoch => decode::<Counters>(value)?.in_epoch(epoch),
                };
                self.account.version = row.version;
                Ok(encode(&row))
            }
            [collections::COLLECTION, ..] => {
                let mut row: CollectionRow = decode(value)?;
                (row.version, row.floor) = (self.account.version, self.account.version);
                Ok(encode(&row))
            }
            [documents::STATE, ..] if self.epoch == 0 => epoch::skip_states(value, STATES),
            _ if self.epoch == 0 => Ok(value),
            _ => epoch::renew(rest, value, self.epoch),
        }
    }

    /// A UIDVALIDITY above `last`, and above those that the old cluster has issued since.
    fn first_uid_validity(&self, last: u32) -> u32 {
        if self.epoch == 0 {
            return self.now_s.saturating_add(AHEAD).max(last.saturating_add(1));
        }
        let random = u32::try_from(self.epoch % SPREAD).expect("the spread has 20 bits");
        self.now_s.max(last).saturating_add(AHEAD + random)
    }

    fn account(&mut self, id: u64, mut row: AccountRow) -> Bytes {
        let first = self.first_uid_validity(row.last_uid_validity);
        self.account = Account {
            id,
            next_uid_validity: first,
            ..Account::default()
        };
        row.last_uid_validity = first.saturating_add(row.mailboxes);
        let may_jump = self.epoch == 0 || !(LAST_JUMP..1 << 32).contains(&row.highest_mod_seq);
        let jump = match row.catalog {
            _ if self.keeps_uid_validities => STATES,
            Some(_) if may_jump => STATES,
            Some(_) => 1,
            None => 0,
        };
        row.highest_mod_seq = row.highest_mod_seq.saturating_add(jump);
        self.account.highest_mod_seq = row.highest_mod_seq;
        if let Some(catalog) = &mut row.catalog {
            catalog.history_floor = row.highest_mod_seq;
        }
        encode(&row)
    }

    fn mailbox(&mut self, id: u64, mut row: MailboxRow) -> Bytes {
        if self.keeps_uid_validities && self.skip_uids(&mut row) {
            return encode(&row);
        }
        if id == INBOX {
            self.account.inbox_uid_validity = Some(row.uid_validity);
        }
        row.uid_validity = self.account.next_uid_validity;
        self.account.next_uid_validity = row.uid_validity.saturating_add(1);
        if let Some(import) = &mut row.import {
            import.spent = true;
        }
        encode(&row)
    }

    /// Moves a mailbox past the UIDs and mod-sequences that the primary may have issued. The caller has closed
    /// its open run. Returns false if too few UIDs are left, so that it needs a new UIDVALIDITY.
    fn skip_uids(&self, row: &mut MailboxRow) -> bool {
        // QRESYNC then reports all UIDs that are not there, including the lost ones.
        row.highest_mod_seq = self.account.highest_mod_seq;
        row.tombstone_floor = row.highest_mod_seq;
        // Separates a drill from the promotion that follows it.
        let random = u32::try_from(self.epoch % SPREAD).expect("the spread has 20 bits");
        let next = row.uid_next.saturating_add(UIDS + random);
        let fits = next <= LAST_UID;
        if fits {
            row.uid_next = next;
        }
        row.run_first = row.uid_next;
        fits
    }

    /// Stores the UIDL that POP3 has derived from the UIDVALIDITY so far (RFC 1939 section 7).
    fn inbox_message(&self, account: u64, uid: u32, value: Bytes) -> Result<Bytes, DbError> {
        // The messages of an erased account outlive its mailboxes.
        let uid_validity = self.account.inbox_uid_validity;
        let uid_validity = uid_validity.filter(|_| self.epoch != 0 && self.account.id == account);
        let Some(uid_validity) = uid_validity else {
            return Ok(value);
        };
        let mut row = MessageRow::decode(&value)?;
        row.pop3_uidl = row.pop3_uidl.or_else(|| Uidl::derived(uid_validity, uid));
        Ok(row.encode())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use postino_store_state::model::catalog::CatalogState;

    use super::*;

    const NOW_S: u32 = 1_800_000_000;

    /// The renewal of the restore with this number.
    fn ids(restore: u64, now_s: u32) -> Ids {
        let cluster = ClusterId::from_bytes(&u128::from(restore).to_be_bytes()).unwrap();
        Ids {
            epoch: epoch_of(cluster, Levels::up_to(u32::MAX)),
            ..Ids::new(u64::from(now_s) * 1000)
        }
    }

    fn key(parts: &[&[u8]]) -> Vec<u8> {
        [&7_u64.to_be_bytes()[..], &parts.concat()].concat()
    }

    /// An account with one message in INBOX.
    #[derive(Clone)]
    struct Saved(AccountRow, MailboxRow, MessageRow);

    impl Saved {
        fn new() -> Self {
            let account = AccountRow {
                last_uid_validity: NOW_S,
                mailboxes: 1,
                catalog: Some(CatalogState::default()),
                ..AccountRow::default()
            };
            let inbox = MailboxRow::new("INBOX", NOW_S, 0);
            Self(account, inbox, MessageRow::default())
        }

        fn restored(&self, mut ids: Ids) -> Self {
            let (inbox, uid) = (INBOX.to_be_bytes(), 3_u32.to_be_bytes());
            let mut renew = |parts: &[&[u8]], value| ids.of_account(&key(parts), value).unwrap();
            Self(
                decode(renew(&[&[account::ACCOUNT]], encode(&self.0))).unwrap(),
                decode(renew(&[&[mailbox::MAILBOX], &inbox], encode(&self.1))).unwrap(),
                MessageRow::decode(&renew(
                    &[&[message::MESSAGE], &inbox, &uid],
                    self.2.encode(),
                ))
                .unwrap(),
            )
        }
    }

    #[test]
    fn restores_in_one_second_or_with_a_clock_behind_get_different_uid_validities() {
        for now_s in [NOW_S, 0] {
            let restored = (0..50).map(|restore| Saved::new().restored(ids(restore, now_s)));
            let validities: BTreeSet<_> = restored.map(|saved| saved.1.uid_validity).collect();
            assert_eq!(validities.len(), 50);
            assert!(validities.iter().all(|it| *it >= NOW_S + AHEAD));
        }
    }

    #[test]
    fn a_long_chain_of_restores_keeps_uidls_and_the_widths_of_counters() {
        let (mut saved, mut control) = (Saved::new(), encode(&ControlRow::default()));
        for restore in 0..1000 {
            let next = saved.restored(ids(restore, NOW_S));
            assert!(next.1.uid_validity > saved.1.uid_validity);
            assert!(next.0.highest_mod_seq > saved.0.highest_mod_seq);
            assert_eq!(next.2.pop3_uidl.unwrap().as_str(), "1800000000.3");
            (saved, control) = (next, ids(restore, NOW_S).control(control).unwrap());
        }
        assert!(saved.0.highest_mod_seq < 1 << 32);
        assert!(decode::<ControlRow>(control).unwrap().last_account < 1 << 53);
    }

    #[test]
    fn a_build_below_the_level_writes_no_epoch_and_no_uidl() {
        let cluster = ClusterId::from_bytes(&[1; 16]).unwrap();
        assert_eq!(epoch_of(cluster, Levels::up_to(levels::RESTORES - 1)), 0);
        let saved = Saved::new().restored(Ids::new(u64::from(NOW_S) * 1000));
        assert_eq!(saved.1.uid_validity, NOW_S + AHEAD);
        assert_eq!((saved.0.highest_mod_seq, saved.2.pop3_uidl), (STATES, None));
    }
}
