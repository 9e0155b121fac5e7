//! Mutants of the store itself: what such a fault would do to its rows.

use postino_store_db::{Db, Family};
use postino_store_state::model::account::{self, AccountRow};
use postino_store_state::model::mailbox::{self, INBOX, MailboxRow};
use postino_store_state::model::{encode, spool};

use super::world::{Mutant, SHARD};

/// Does it, between one apply and the next.
pub(super) fn spoil(db: &Db, mutant: Option<Mutant>) {
    let space = db.space(SHARD).unwrap();
    let mut batch = db.batch();
    match mutant {
        Some(Mutant::LostLetters) => {
            batch.delete_range(Family::Spool, &spool::letters(space).key_range());
        }
        Some(Mutant::ForgottenFilings) => {
            batch.delete_range(Family::Dedupe, &spool::filed_all(space).key_range());
        }
        Some(Mutant::ReusedUids) => {
            if let Some(row) = mailbox::find(db, space, 1, INBOX).unwrap() {
                let row = MailboxRow { uid_next: 1, ..row };
                let key = mailbox::mailbox(space, 1, INBOX);
                batch.put(Family::Mailbox, key, encode(&row));
            }
        }
        Some(Mutant::ReusedModSeqs) => {
            if let Some(row) = account::row(db, space, 1).unwrap() {
                let row = AccountRow {
                    highest_mod_seq: 0,
                    ..row
                };
                let key = account::account(space, 1);
                batch.put(Family::Mailbox, key, encode(&row));
            }
        }
        _ => return,
    }
    db.write(batch).unwrap();
}
