//! A cold start raises the shard's floors (`model::floors`), in constant time. Each counter follows when it is next used.

use postino_proto::store::v1::ColdStart;
use postino_store_db::{DbError, Family};

use crate::apply::batch::commit::{Commit, Outcome};
use crate::apply::mailboxes::filing::Opened;
use crate::apply::mailboxes::mailbox::next_uid_validity;
use crate::levels;
use crate::model::mailbox::INBOX;
use crate::model::message::{self, MessageRow};
use crate::model::renewal::LAST_UID;
use crate::model::uidl::Uidl;
use crate::model::{Rows, directory, floors, last_u32};

pub(in crate::apply) fn begin(commit: &mut Commit<'_>, start: ColdStart) -> Outcome<()> {
    let seconds = floors::raise(&mut commit.shard, &mut commit.extension, start);
    if commit.space().shard().is_control() {
        let mut control = commit.control()?;
        control.last_uid_validity = control.last_uid_validity.saturating_add(seconds);
        commit.put(
            Family::Directory,
            directory::control(commit.space()),
            &control,
        );
    }
    Ok(())
}

impl Commit<'_> {
    /// Lets a mailbox's UIDs rise above an import's source, and then by what they owe, for a message with this
    /// mod-sequence.
    pub(in crate::apply) fn raise_uids(
        &mut self,
        opened: &mut Opened,
        mod_seq: u64,
    ) -> Result<(), DbError> {
        if self.shard.level() >= levels::IMPORT_GAPS
            && let Some(own_from) = opened.mailbox.above_source()
            && let Some(import) = &mut opened.mailbox.import
        {
            import.own_from = own_from;
            opened.mailbox.skipped_uids += own_from - opened.mailbox.uid_next;
            self.skip_to(opened, own_from);
        }
        if opened.mailbox.paid < opened.account.skipped() {
            let next = u32::try_from(opened.account.next_uid(&opened.mailbox));
            match next.ok().filter(|next| *next <= LAST_UID) {
                Some(next) => {
                    opened.mailbox.skipped_uids += next - opened.mailbox.uid_next;
                    self.skip_to(opened, next);
                }
                None => self.change_uid_validity(opened, mod_seq)?,
            }
            opened.mailbox.paid = opened.account.skipped();
        }
        Ok(())
    }

    /// For a mailbox that has too few UIDs left. POP3 clients must still know its messages (RFC 1939 section 7).
    fn change_uid_validity(&mut self, opened: &mut Opened, mod_seq: u64) -> Result<(), DbError> {
        let old = opened.mailbox.uid_validity;
        opened.mailbox.uid_validity = next_uid_validity(self, &mut opened.account);
        if let Some(import) = &mut opened.mailbox.import {
            import.spent = true;
        }
        if let Some(catalog) = &mut opened.account.catalog {
            catalog.history_floor = mod_seq;
        }
        if opened.id == INBOX {
            let (space, account) = (self.space(), opened.account_id);
            let all = message::all(space, account, INBOX);
            for (key, value) in self.rows.page(Family::Mailbox, &all, usize::MAX)? {
                let (uid, mut row) = (last_u32(&key)?, MessageRow::decode(&value)?);
                row.pop3_uidl = row.pop3_uidl.or_else(|| Uidl::derived(old, uid));
                let key = message::message(space, account, INBOX, uid);
                self.rows.put(Family::Mailbox, key, row.encode());
            }
        }
        Ok(())
    }
}
