//! The rights on the selected mailbox. Those on a shared one are read again before each command that uses
//! it, and before the client is told of a change in it.

use postino_imap::Request;
use postino_imap::command::FlagOperation;
use postino_imap::response::{self, Condition, ResponseCode};
use postino_imap::state::Access;
use postino_proto::sharing::Rights;
use postino_types::Flag;
use tokio::time::timeout;

use super::RECHECK;
use super::place::require;
use crate::imap::failure::Failure;
use crate::imap::session::{Selected, Session, Stage};
use crate::store_error::StoreError;

/// A user's access to a selected mailbox of another account.
#[derive(Debug, Clone, Copy)]
pub(in crate::imap) struct Share {
    /// As last read.
    pub(in crate::imap) rights: Rights,
    /// By SELECT or EXAMINE.
    pub(in crate::imap) requested: Access,
}

impl Share {
    /// RFC 4314 section 5.2. All flags are shared.
    pub(in crate::imap) fn access(self) -> Access {
        match self
            .rights
            .intersects(flag_rights() | Rights::INSERT | Rights::EXPUNGE)
        {
            true => self.requested,
            false => Access::ReadOnly,
        }
    }
}

impl Selected {
    /// Whether the session may make a change that needs these rights.
    pub(in crate::imap) fn may(&self, needed: Rights) -> bool {
        self.access == Access::ReadWrite && self.share.is_none_or(|it| it.rights.contains(needed))
    }

    /// The flags that the session may change (RFC 4314 section 5.1.1).
    pub(in crate::imap) fn permanent_flags(&self) -> ResponseCode {
        let flags = self.flags.iter().filter(|flag| self.may(right_for(flag)));
        ResponseCode::PermanentFlags {
            flags: flags.cloned().collect(),
            new_keywords: self.may(Rights::WRITE) && !self.keywords_full,
        }
    }

    /// Waits until the owner's account has changed, or the rights are to be read again. Can be dropped and
    /// called again.
    pub(in crate::imap) async fn changed(&mut self) {
        match self.share {
            Some(_) => Box::pin(timeout(RECHECK, self.watch.beyond(self.heard)))
                .await
                .unwrap_or(()),
            None => self.watch.beyond(self.heard).await,
        }
    }

    /// `READ-WRITE` or `READ-ONLY`.
    pub(in crate::imap) fn access_code(&self) -> ResponseCode {
        match self.access {
            Access::ReadWrite => ResponseCode::ReadWrite,
            Access::ReadOnly => ResponseCode::ReadOnly,
        }
    }
}

impl Stage {
    /// Whether a mailbox of another account is selected.
    pub(in crate::imap) fn is_shared(&self) -> bool {
        matches!(self, Self::Selected(_, selected) if selected.share.is_some())
    }
}

fn flag_rights() -> Rights {
    Rights::SEEN | Rights::WRITE | Rights::DELETE_MESSAGES
}

fn right_for(flag: &Flag) -> Rights {
    match flag {
        Flag::Seen => Rights::SEEN,
        Flag::Deleted => Rights::DELETE_MESSAGES,
        _ => Rights::WRITE,
    }
}

/// Checks a command against the current rights on the selected mailbox (RFC 4314 section 4).
pub(in crate::imap) async fn admit(
    session: &mut Session,
    request: &Request,
) -> Result<(), Failure> {
    let removal = Rights::DELETE_MESSAGES | Rights::EXPUNGE;
    let needed = match request {
        Request::Fetch(..) | Request::Search(..) | Request::Copy(..) | Request::Store(..) => {
            Rights::READ
        }
        Request::Expunge(_) => Rights::EXPUNGE,
        Request::Move(..) => removal,
        Request::Append(append) if append.replaces.is_some() => removal,
        Request::Noop | Request::Check | Request::Idle => {
            return match refresh(session).await {
                // These succeed without the store, and then report nothing.
                Ok(_) | Err(Failure::Store(_)) => Ok(()),
                Err(failure) => Err(failure),
            };
        }
        _ => return Ok(()),
    };
    let rights = refresh(session).await?;
    if let Request::Store(_, store) = request {
        // One permitted flag is enough. The store leaves the others as they are.
        let is_permitted = match store.operation == FlagOperation::Replace || store.flags.is_empty()
        {
            true => rights.intersects(flag_rights()),
            false => store.flags.iter().any(|it| rights.contains(right_for(it))),
        };
        if !is_permitted {
            return Err(StoreError::Forbidden.into());
        }
    }
    Ok(require(rights, needed)?)
}

/// Reads the rights on the selected mailbox, and tells the client what they change. The session ends if
/// the user may no longer read it. A personal mailbox needs no call.
pub(in crate::imap) async fn refresh(session: &mut Session) -> Result<Rights, Failure> {
    let Stage::Selected(user, selected) = &mut session.stage else {
        return Ok(Rights::ALL);
    };
    let Some(share) = selected.share else {
        return Ok(Rights::ALL);
    };
    let (owner, mailbox) = (selected.cache.account(), selected.mailbox);
    let rights = Box::pin(user.store.rights_in(owner, Some(mailbox)))
        .await?
        .of(mailbox);
    if !rights.contains(Rights::READ) {
        session.unselect().await;
        return Err(Failure::Bye(
            None,
            "the selected mailbox is no longer shared",
        ));
    }
    if rights != share.rights {
        let codes = |selected: &Selected| [selected.access_code(), selected.permanent_flags()];
        let (before, share) = (codes(selected), Share { rights, ..share });
        (selected.share, selected.access) = (Some(share), share.access());
        for code in codes(selected).iter().filter(|code| !before.contains(code)) {
            response::put_untagged(
                session.link.out(),
                Condition::Ok,
                Some(code),
                "rights changed",
            );
        }
    }
    Ok(rights)
}
