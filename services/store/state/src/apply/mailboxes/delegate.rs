//! Commands of delegates, and the rights that each needs (RFC 4314 section 4).
//!
//! The rights are read in the same commit as the change, so no change follows a revocation.

use postino_proto::sharing::{FORBIDDEN, Rights};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{AppendCommand, DelegatedCommand, RefusalKind, TransferMode};
use postino_store_db::DbError;
use postino_store_raft::ApplyHalt;
use postino_types::MailboxName;

use super::mailbox::parsed;
use crate::apply::batch::commit::{Commit, Outcome, Rejection, refuse};
use crate::apply::commands;
use crate::command;
use crate::model::acls::{self, OF_ACCOUNT};
use crate::model::keywords::KeywordSet;
use crate::model::mailbox;
use crate::model::message::{DELETED, MessageRow, SEEN, SYSTEM};

/// The rights to take a message out of a mailbox.
pub(super) const REMOVE: Rights =
    Rights::from_bits(Rights::DELETE_MESSAGES.bits() | Rights::EXPUNGE.bits());

/// Applies the inner command with the rights of the principals.
pub(in crate::apply) fn apply(commit: &mut Commit<'_>, command: DelegatedCommand) -> Outcome {
    let kind =
        command::decode(command.command).map_err(|error| Rejection::Halt(ApplyHalt::new(error)))?;
    if commands::account(&kind) != Some(command.account) {
        return Err(forbidden());
    }
    commit.account(command.account)?;
    commit.delegate = Some(command.principals);
    let outcome = admit(commit, command.account, kind).and_then(|kind| match kind {
        Kind::Append(append) => super::sent_copy::append(commit, append),
        kind => crate::apply::dispatch(commit, kind),
    });
    commit.delegate = None;
    outcome
}

/// Refuses a command that the delegate may not give.
fn admit(commit: &Commit<'_>, owner: u64, mut kind: Kind) -> Outcome<Kind> {
    let on = |id, needed| commit.require(owner, id, needed);
    let named = |name: &str, needed| on(commit.mailbox_named(owner, name)?.0, needed);
    let admit_append = |append: &mut AppendCommand| -> Outcome<()> {
        let flags = Changeable::with(named(&append.mailbox, Rights::INSERT)?);
        append.system_flags &= u32::from(flags.system);
        append.keywords.retain(|_| flags.keywords);
        allow(append.account == owner)
    };
    match &mut kind {
        Kind::Append(append) => admit_append(append)?,
        Kind::AppendAll(all) => {
            all.messages.iter_mut().try_for_each(admit_append)?;
            if all.replaced_uid != 0 {
                on(all.replaced_mailbox, REMOVE)?;
            }
        }
        Kind::CreateMailbox(create) => {
            allow(create.special_use == 0 && commit.may_create(owner, &parsed(&create.name)?)?)?;
        }
        Kind::DeleteMailbox(delete) => {
            named(&delete.name, Rights::DELETE_MAILBOX)?;
        }
        Kind::RenameMailbox(rename) => {
            let rights = named(&rename.from, Rights::DELETE_MAILBOX)?;
            // The messages of INBOX move to a mailbox with another ACL.
            allow(!parsed(&rename.from)?.is_inbox() || rights.contains(Rights::READ | REMOVE))?;
            allow(commit.may_create(owner, &parsed(&rename.to)?)?)?;
        }
        Kind::StoreFlags(store) => {
            let flags = Changeable::with(on(store.mailbox, Rights::READ)?);
            store.keywords.retain(|_| flags.keywords);
        }
        Kind::Transfer(transfer) => {
            let rights = on(transfer.mailbox, Rights::READ)?;
            named(&transfer.target, Rights::INSERT)?;
            allow(transfer.mode() == TransferMode::Copy || rights.contains(REMOVE))?;
        }
        Kind::Expunge(expunge) => {
            let rights = on(expunge.mailbox, Rights::EXPUNGE)?;
            allow(!expunge.ignore_deleted_flag || rights.contains(REMOVE))?;
        }
        Kind::SetMetadata(set) => {
            let writes = Rights::SEEN | Rights::WRITE | Rights::INSERT | Rights::POST;
            allow(named(&set.mailbox, Rights::READER)?.intersects(writes))?;
        }
        // These check each of their parts.
        Kind::UpdateEmails(_) | Kind::EditMailbox(_) | Kind::SetAcl(_) => {}
        _ => return Err(forbidden()),
    }
    Ok(kind)
}

fn forbidden() -> Rejection {
    refuse(RefusalKind::FailedPrecondition, FORBIDDEN)
}

fn allow(is_allowed: bool) -> Outcome<()> {
    is_allowed.then_some(()).ok_or_else(forbidden)
}

impl Commit<'_> {
    /// The rights of the current command on a mailbox. The owner's commands have all, and read no row.
    pub(in crate::apply) fn rights(&self, owner: u64, mailbox: u64) -> Result<Rights, DbError> {
        let Some(principals) = &self.delegate else {
            return Ok(Rights::ALL);
        };
        let acl = |id| acls::find(&self.rows, self.space(), owner, id);
        Ok(acl(OF_ACCOUNT)?.rights(principals) | acl(mailbox)?.rights(principals))
    }

    /// The rights, which must include `needed`. A refusal does not reveal a hidden mailbox (RFC 4314
    /// section 6).
    pub(super) fn require(&self, owner: u64, mailbox: u64, needed: Rights) -> Outcome<Rights> {
        match self.rights(owner, mailbox)? {
            rights if rights.contains(needed) => Ok(rights),
            rights if rights.intersects(Rights::READER) || mailbox == OF_ACCOUNT => {
                Err(forbidden())
            }
            _ => Err(refuse(RefusalKind::NotFound, "there is no such mailbox")),
        }
    }

    /// Whether the nearest existing parent of a name, or else the account, grants `k`.
    pub(super) fn may_create(&self, owner: u64, name: &MailboxName) -> Result<bool, DbError> {
        let mut parents = std::iter::successors(name.parent(), MailboxName::parent);
        let nearest = parents.find_map(|parent| {
            mailbox::find_named(&self.rows, self.space(), owner, parent.as_str()).transpose()
        });
        let rights = self.rights(owner, nearest.transpose()?.unwrap_or(OF_ACCOUNT))?;
        Ok(rights.contains(Rights::CREATE))
    }
}

/// The flags that a set of rights may change.
#[derive(Clone, Copy)]
pub(super) struct Changeable {
    pub(super) system: u8,
    pub(super) keywords: bool,
}

impl Changeable {
    pub(super) fn with(rights: Rights) -> Self {
        let bits = |right, flags| if rights.contains(right) { flags } else { 0 };
        Self {
            system: bits(Rights::SEEN, SEEN)
                | bits(Rights::DELETE_MESSAGES, DELETED)
                | bits(Rights::WRITE, SYSTEM & !(SEEN | DELETED)),
            keywords: rights.contains(Rights::WRITE),
        }
    }

    /// The `wanted` flags where they may change, and otherwise those of `old`.
    pub(super) fn merge(self, old: &MessageRow, wanted: (u8, KeywordSet)) -> (u8, KeywordSet) {
        let system = (wanted.0 & self.system) | (old.system_flags & !self.system);
        (
            system,
            if self.keywords {
                wanted.1
            } else {
                old.keywords
            },
        )
    }
}
