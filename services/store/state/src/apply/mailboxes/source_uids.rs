//! Imports that keep the UIDs of another server.
//!
//! A mailbox that has never held a message takes messages under the source's UIDs, in ascending order,
//! until any other message arrives. It keeps its own UIDVALIDITY until the import finishes. So a client
//! never sees half a mailbox under the source's UIDVALIDITY, and what a client cached under the
//! mailbox's own stays true.
//!
//! From feature level 14, any other message gets a UID far above the source's, so that both servers can receive
//! mail. What a later import adds goes above that. If an import shows that both sides gave out the same UID all the
//! same, the mailbox gets a new UIDVALIDITY.
//!
//! Some servers give several folders one UIDVALIDITY, and so may their copies. A name must never come
//! back with the same UIDVALIDITY and other messages (RFC 9051 section 2.3.1.1), so the account remembers
//! the names that such mailboxes have left.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AppendImportedCommand, ImportMailboxCommand, ImportMailboxResponse, MessageOrigin, RefusalKind,
    UidOutcome,
};
use postino_store_db::Family;

use super::append;
use super::filing::Opened;
use super::mailbox::next_uid_validity;
use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::levels;
use crate::model::account::AccountRow;
use crate::model::mailbox::{self, ImportRow, MailboxRow};
use crate::model::message::MessageRow;
use crate::model::{Rows, spool};

/// The highest UIDNEXT that is kept; the rest is left for new mail.
const HIGHEST_UID_NEXT: u32 = u32::MAX - (1 << 28);
/// Seconds ahead of the clock up to which a source's UIDVALIDITY counts as a time. Others must not push
/// the account's own to the end of their range.
const AHEAD: u64 = 86_400;
/// Retired UIDVALIDITYs that an account remembers singly.
const RETIRED: usize = 32;

/// Begins, resumes or finishes an import.
pub(in crate::apply) fn import_mailbox(
    commit: &mut Commit<'_>,
    command: &ImportMailboxCommand,
) -> Outcome {
    let (id, _) = commit.mailbox_named(command.account, &command.name)?;
    let mut opened = commit.open(command.account, id)?;
    let uid_validity = opened.mailbox.uid_validity;
    let outcome = advance(commit, &mut opened, command)?;
    if opened.mailbox.uid_validity != uid_validity {
        commit.catalog_renumber(&mut opened.account);
    }
    commit.close(&opened);
    let import = import_of(&opened.mailbox, command.uid_validity);
    Ok(Answer::ImportedMailbox(ImportMailboxResponse {
        outcome: outcome.into(),
        source_uids_below: import.map_or(0, |import| import.uid_next),
    }))
}

fn import_of(row: &MailboxRow, uid_validity: u32) -> Option<ImportRow> {
    row.import
        .filter(|import| import.uid_validity == uid_validity)
}

fn advance(
    commit: &mut Commit<'_>,
    opened: &mut Opened,
    command: &ImportMailboxCommand,
) -> Outcome<UidOutcome> {
    let validity = command.uid_validity;
    if validity == 0 {
        return Err(refuse(RefusalKind::Invalid, "UIDVALIDITY must not be 0"));
    }
    let mut import = match import_of(&opened.mailbox, validity) {
        Some(import) => import,
        None if opened.mailbox.uid_next > 1 => return Ok(UidOutcome::HadMail),
        None => begin(opened, validity),
    };
    let is_below_own = import.uid_next < command.uid_next && command.uid_next <= import.own_from;
    if is_below_own && opened.mailbox.uid_validity == validity {
        return Ok(UidOutcome::AddedAbove);
    }
    let clash = if command.uid_next <= import.uid_next {
        None
    } else if opened.mailbox.uid_next != import.uid_next {
        Some(UidOutcome::NewMail)
    } else {
        (command.uid_next > HIGHEST_UID_NEXT).then_some(UidOutcome::TooHigh)
    };
    if let Some(clash) = clash {
        if opened.mailbox.uid_validity == validity {
            vacate(
                commit,
                opened.account_id,
                &mut opened.account,
                opened.id,
                &opened.mailbox,
            )?;
            retire(&mut opened.account, &opened.mailbox);
            opened.mailbox.uid_validity = next_uid_validity(commit, &mut opened.account);
        }
        return Ok(clash);
    }
    if command.finish && command.uid_next > import.uid_next {
        commit.skip_to(opened, command.uid_next);
        import.uid_next = command.uid_next;
        opened.mailbox.import = Some(import);
    }
    if opened.mailbox.uid_validity == validity {
        return Ok(UidOutcome::Kept);
    }
    let others = mailbox::all(&commit.rows, commit.space(), opened.account_id)?;
    let may_share = commit.shard.level() >= levels::SHARED_UID_VALIDITIES;
    let holder = others
        .into_iter()
        .find(|(_, row)| row.uid_validity == validity && !(may_share && is_shareable(row)));
    let is_held = holder.as_ref().is_some_and(|(_, row)| row.uid_next > 1);
    let is_vacated =
        may_share && is_retired(&opened.account, name_key(&opened.mailbox.name, validity));
    if import.spent || is_held || is_vacated || is_retired(&opened.account, validity) {
        return Ok(UidOutcome::ValidityUsed);
    }
    if command.finish {
        adopt(commit, opened, import);
        // This holder has never had a message, so it can give the UIDVALIDITY up.
        if let Some((id, mut row)) = holder {
            row.uid_validity = next_uid_validity(commit, &mut opened.account);
            commit.put_mailbox(opened.account_id, id, &row);
        }
    }
    Ok(UidOutcome::Kept)
}

fn begin(opened: &mut Opened, uid_validity: u32) -> ImportRow {
    opened.account.pass_foreign_mod_seqs();
    // A lost time may have issued UIDs under the source's UIDVALIDITY.
    opened.mailbox.paid = 0;
    // There are no tombstones of what was expunged at the source.
    opened.mailbox.tombstone_floor = opened.next_mod_seq();
    *opened.mailbox.import.insert(ImportRow {
        uid_validity,
        uid_next: 1,
        spent: false,
        own_from: 0,
    })
}

/// Gives the mailbox the source's UIDVALIDITY.
fn adopt(commit: &Commit<'_>, opened: &mut Opened, import: ImportRow) {
    let validity = import.uid_validity;
    opened.mailbox.uid_validity = validity;
    opened.mailbox.import = Some(ImportRow {
        spent: true,
        ..import
    });
    if u64::from(validity) <= commit.now_ms() / 1000 + AHEAD {
        let last = &mut opened.account.last_uid_validity;
        *last = validity.max(*last);
    }
}

/// Remembers the imported UIDVALIDITY that a mailbox is about to lose, so that no import uses it again.
pub(super) fn retire(account: &mut AccountRow, row: &MailboxRow) {
    let Some(import) = row.import else { return };
    let was_used = import.spent || import.uid_validity == row.uid_validity;
    if was_used && row.uid_next > 1 {
        remember(account, import.uid_validity);
    }
}

/// Whether another import may use this mailbox's UIDVALIDITY. A mailbox with UIDs of its own may have
/// given them out under the name that the import wants; INBOX never had another name.
fn is_shareable(row: &MailboxRow) -> bool {
    let import = import_of(row, row.uid_validity);
    import.is_some_and(|import| import.uid_next == row.uid_next || row.name == "INBOX")
}

/// Remembers the name that a mailbox is about to leave, if another mailbox has or had its UIDVALIDITY.
/// Returns whether one has or had.
pub(super) fn vacate(
    commit: &Commit<'_>,
    account_id: u64,
    account: &mut AccountRow,
    id: u64,
    row: &MailboxRow,
) -> Outcome<bool> {
    let validity = row.uid_validity;
    if commit.shard.level() < levels::SHARED_UID_VALIDITIES || import_of(row, validity).is_none() {
        return Ok(false);
    }
    let all = mailbox::all(&commit.rows, commit.space(), account_id)?;
    let mut others = all.iter().filter(|(other, _)| *other != id);
    let is_shared =
        is_retired(account, validity) || others.any(|(_, other)| other.uid_validity == validity);
    if is_shared && row.uid_next > 1 {
        remember(account, name_key(&row.name, validity));
    }
    Ok(is_shared)
}

/// Renames a row. It gets a new UIDVALIDITY if the new name has had the present one.
pub(super) fn rename(
    commit: &Commit<'_>,
    account_id: u64,
    account: &mut AccountRow,
    id: u64,
    row: &mut MailboxRow,
    name: &str,
) -> Outcome<()> {
    if vacate(commit, account_id, account, id, row)?
        && is_retired(account, name_key(name, row.uid_validity))
    {
        row.uid_validity = next_uid_validity(commit, account);
        commit.catalog_renumber(account);
    }
    name.clone_into(&mut row.name);
    Ok(())
}

/// Stands for a name with a UIDVALIDITY among the retired UIDVALIDITYs. A collision only costs clients
/// their cache.
fn name_key(name: &str, validity: u32) -> u32 {
    let [a, b, c, d, ..] = *blake3::hash(name.as_bytes()).as_bytes();
    u32::from_be_bytes([a, b, c, d]) ^ validity
}

fn remember(account: &mut AccountRow, key: u32) {
    let retired = &mut account.retired_uid_validities;
    if let Err(place) = retired.binary_search(&key) {
        retired.insert(place, key);
        if retired.len() > RETIRED {
            retired.remove(0);
        }
    }
}

/// In a full list, the lowest stands for all below it.
fn is_retired(account: &AccountRow, validity: u32) -> bool {
    let retired = &account.retired_uid_validities;
    retired.contains(&validity) || (retired.len() >= RETIRED && validity < retired[0])
}

/// Appends an imported message, unless it has overtaken the one before it.
pub(in crate::apply) fn append_imported(
    commit: &mut Commit<'_>,
    command: AppendImportedCommand,
) -> Outcome {
    let message = command.append.unwrap_or_default();
    if !command.after_upload_id.is_empty() {
        let key = spool::appended(commit.space(), message.account, &command.after_upload_id);
        if commit.rows.get(Family::Dedupe, key)?.is_none() {
            let why = "the previous message has not been appended";
            return Err(refuse(RefusalKind::FailedPrecondition, why));
        }
    }
    let mut origin = command.origin.unwrap_or_default();
    match origin.kept.take() {
        Some(kept) => append::append_kept(commit, message, kept),
        None => append::append_from(commit, message, &origin),
    }
}

/// Inserts a message under its UID at the source if that is possible, and else under the next one.
pub(super) fn insert(
    commit: &mut Commit<'_>,
    opened: &mut Opened,
    row: &MessageRow,
    origin: &MessageOrigin,
) -> Outcome<u32> {
    if let Some(import) = import_of(&opened.mailbox, origin.uid_validity)
        && import.uid_next == opened.mailbox.uid_next
        && (import.uid_next..HIGHEST_UID_NEXT).contains(&origin.uid)
    {
        commit.skip_to(opened, origin.uid);
        opened.mailbox.import = Some(ImportRow {
            uid_next: origin.uid + 1,
            ..import
        });
        return commit.insert_at_uid_next(opened, row);
    }
    commit.insert(opened, row)
}
