//! What an account's counters still owe the shard's [`Floors`]. Feature level 14.
//!
//! A counter rises only when it issues its next value. So a cold start changes nothing that a client has seen, and
//! no read or flag change raises UIDNEXT (RFC 9051 section 2.3.1.1). The debt is in the account's rows, and moves
//! with them.

use postino_proto::gaps;
use postino_proto::store::v1::Gap;

use super::account::AccountRow;
use super::floors::{self, Floors, SKIP_RATE};
use super::mailbox::MailboxRow;
use super::renewal::LAST_UID;
use super::spool::{ShardExtension, ShardRow};

/// Mod-sequences for each UID. They keep to 32 bits, which some IMAP clients have, until 2043.
pub(super) const CHANGES: u64 = 4;

/// Above the mod-sequences of other servers, which CONDSTORE clients have cached with the UIDVALIDITY.
const FOREIGN_MOD_SEQS: u64 = 1 << 40;

/// The UIDs that an imported mailbox leaves to its source, which may go on receiving mail.
const IMPORT_GAP: u32 = 1 << 20;

/// A part of the account's row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Rise {
    /// The highest floors of the shards that the account has been on.
    #[prost(uint32, tag = "1")]
    pub uid: u32,
    #[prost(uint64, tag = "2")]
    pub id: u64,
    #[prost(uint64, tag = "3")]
    pub id_base: u64,
    /// [`Floors::skipped`], summed over those shards. A counter owes what this has gained since it last rose.
    #[prost(uint64, tag = "4")]
    pub skipped: u64,
    /// The present shard's value when it was last added.
    #[prost(uint64, tag = "5")]
    pub shard_skipped: u64,
    /// `skipped` when the mod-sequence last rose.
    #[prost(uint64, tag = "6")]
    pub paid: u64,
    /// The mod-sequence's latest gaps, and the size of all that it has had.
    #[prost(message, repeated, tag = "7")]
    pub gaps: Vec<Gap>,
    #[prost(uint64, tag = "8")]
    pub gap_total: u64,
}

impl Rise {
    fn take(&mut self, floors: Floors, skipped: u64) {
        self.uid = self.uid.max(floors.uid);
        self.id = self.id.max(floors.id);
        self.id_base = self.id_base.max(floors.id_base);
        self.skipped += skipped;
        self.shard_skipped = floors.skipped;
    }
}

/// Where a counter continues.
fn landing(counter: u64, floor: u64, skipped: u64) -> u64 {
    match counter < floor {
        true => floor,
        false => counter.saturating_add(skipped),
    }
}

impl AccountRow {
    /// Takes on the cold starts of its shard that it does not know yet. No counter that a client sees changes.
    pub fn note_floors(&mut self, floors: Option<Floors>) {
        let known = self.rise.as_ref().map_or(0, |rise| rise.shard_skipped);
        if let Some(floors) = floors.filter(|it| it.skipped > known) {
            let skipped = floors.skipped - known;
            self.rise.get_or_insert_default().take(floors, skipped);
            let seconds = floors::seconds_of(skipped);
            self.last_uid_validity = self.last_uid_validity.saturating_add(seconds);
        }
    }

    /// Joins a shard, as a new or a moved account. Each takes on the other's floors.
    pub fn join(&mut self, shard: &mut ShardRow, extension: &mut ShardExtension) {
        if self.rise.is_none() && extension.floors.is_none() {
            return;
        }
        let (rise, floors) = (
            self.rise.get_or_insert_default(),
            floors::open(shard, extension),
        );
        rise.take(*floors, if floors.uid > rise.uid { SKIP_RATE } else { 0 });
        (floors.id, floors.id_base) = (rise.id, rise.id_base);
        shard.last_email = shard.last_email.max(floors::of_emails(rise.uid.into()));
    }

    /// What a mailbox that owes nothing has in [`MailboxRow::paid`].
    pub fn skipped(&self) -> u64 {
        self.rise.as_ref().map_or(0, |rise| rise.skipped)
    }

    /// The gaps of its mod-sequence.
    pub fn gaps(&self) -> &[Gap] {
        self.rise.as_ref().map_or(&[], |rise| &rise.gaps)
    }

    /// Rises by one with each change.
    pub fn changes(&self) -> u64 {
        let gap_total = self.rise.as_ref().map_or(0, |rise| rise.gap_total);
        self.highest_mod_seq.saturating_sub(gap_total)
    }

    /// Lets the mod-sequence rise by what it owes. A change must follow.
    pub fn raise_mod_seq(&mut self) {
        let Some(rise) = self.rise.as_mut().filter(|it| it.paid < it.skipped) else {
            return;
        };
        let last = self.highest_mod_seq;
        let base = if last < FOREIGN_MOD_SEQS {
            0
        } else {
            FOREIGN_MOD_SEQS
        };
        let floor = base + u64::from(rise.uid) * CHANGES;
        self.highest_mod_seq = landing(last, floor, (rise.skipped - rise.paid) * CHANGES);
        gaps::record(&mut rise.gaps, last, self.highest_mod_seq);
        rise.gap_total += self.highest_mod_seq - last;
        rise.paid = rise.skipped;
    }

    /// The mod-sequence of a new change.
    pub fn next_mod_seq(&mut self) -> u64 {
        self.raise_mod_seq();
        self.highest_mod_seq += 1;
        self.highest_mod_seq
    }

    /// Takes the mod-sequence above those of other servers, for an import. A change must follow.
    pub fn pass_foreign_mod_seqs(&mut self) {
        self.raise_mod_seq();
        if self.highest_mod_seq < FOREIGN_MOD_SEQS {
            self.highest_mod_seq = FOREIGN_MOD_SEQS;
            // A lost time may have begun the same import.
            if let Some(rise) = &mut self.rise {
                rise.paid = 0;
            }
        }
    }

    /// The UID of a mailbox's next message that has none from a source. It may exceed 32 bits.
    pub fn next_uid(&self, mailbox: &MailboxRow) -> u64 {
        let next = u64::from(mailbox.uid_next);
        match self.rise.as_ref().filter(|it| mailbox.paid < it.skipped) {
            Some(rise) => {
                let next = mailbox.above_source().map_or(next, u64::from);
                landing(next, rise.uid.into(), rise.skipped - mailbox.paid)
            }
            None => next,
        }
    }
}

impl MailboxRow {
    /// Where its own UIDs begin, if all so far are those of an import's source and there is room for a gap.
    ///
    /// This does not follow the clock: a mailbox at the floor would have no margin left after a rollback.
    pub fn above_source(&self) -> Option<u32> {
        self.import
            .filter(|import| import.uid_next == self.uid_next)?;
        self.uid_next
            .checked_add(IMPORT_GAP)
            .filter(|uid| *uid <= LAST_UID)
    }

    /// Records a change of its messages under the latest mod-sequence of its account.
    pub fn follow(&mut self, account: &AccountRow) {
        let last = std::mem::replace(&mut self.highest_mod_seq, account.highest_mod_seq);
        if last < gaps::resumed(account.gaps()) {
            gaps::record(&mut self.gaps, last, self.highest_mod_seq);
        }
    }

    /// Whether this has been its highest mod-sequence, or can have been. Otherwise it is from a lost time.
    pub fn has_had(&self, mod_seq: u64) -> bool {
        gaps::has_had(&self.gaps, self.highest_mod_seq, mod_seq)
    }
}

#[cfg(test)]
mod tests {
    use super::super::encode;
    use super::*;

    #[test]
    fn the_rise_is_golden() {
        let gaps = vec![Gap {
            last: 1,
            resumed: 2,
        }];
        let account = AccountRow {
            rise: Some(Rise {
                uid: 1,
                id: 2,
                id_base: 3,
                skipped: 4,
                shard_skipped: 5,
                paid: 6,
                gaps: gaps.clone(),
                gap_total: 8,
            }),
            ..AccountRow::default()
        };
        let golden = b"\x01\xe2\x2b\x14\x08\x01\x10\x02\x18\x03\x20\x04\x28\x05\x30\x06\x3a\x04\x08\x01\x10\x02\x40\x08";
        assert_eq!(&encode(&account)[..], golden);
        let mailbox = MailboxRow {
            paid: 3,
            gaps,
            skipped_uids: 4,
            ..MailboxRow::default()
        };
        assert_eq!(
            &encode(&mailbox)[..],
            b"\x01\xe0\x2b\x03\xea\x2b\x04\x08\x01\x10\x02\xf0\x2b\x04"
        );
    }
}
