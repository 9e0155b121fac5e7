//! `SETACL`, `DELETEACL`, `GETACL`, `LISTRIGHTS` and `MYRIGHTS` (RFC 4314 section 3).
//!
//! These change the ACL of one mailbox. The owner's rights and the grants on the whole account are what
//! LISTRIGHTS calls required rights.

use std::collections::BTreeMap;

use postino_imap::request::{Acl, AclAction, RightsChange};
use postino_imap::response::{self, ResponseCode};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{AclChange, AclMode, MailboxAcl};

use crate::account::MailAccount;
use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::Session;
use crate::imap::sharing::place::Place;
use crate::store_error::StoreError;

pub(in crate::imap) async fn run(session: &mut Session, acl: Acl) -> Outcome {
    let place = Place::find(&session.store()?, &acl.mailbox, Rights::NONE).await?;
    place.require_any(match acl.action {
        AclAction::MyRights => {
            let changes = Rights::INSERT | Rights::CREATE | Rights::DELETE_MAILBOX;
            Rights::READER | changes | Rights::ADMINISTER
        }
        _ => Rights::ADMINISTER,
    })?;
    let (account, mailbox) = (&place.account, place.state().await?.mailbox);
    let name = session.wire_name(&place.shown());
    match acl.action {
        AclAction::Set(grantee, change) => set(account, mailbox, &grantee, change).await?,
        AclAction::Delete(grantee) => {
            let change = RightsChange::Replace(String::new());
            set(account, mailbox, &grantee, change).await?;
        }
        AclAction::Get => {
            let entries = entries(account.address().await?, account.acls(mailbox).await?);
            response::put_acl(session.link.out(), &name, &entries);
        }
        AclAction::ListRights(grantee) => {
            let mut acls = account.acls(mailbox).await?;
            acls.retain(|acl| acl.mailbox == 0);
            let entries = entries(account.address().await?, acls);
            let entry = entries
                .iter()
                .find(|it| it.0.eq_ignore_ascii_case(&grantee));
            let required = entry.map_or("", |(_, rights)| rights.as_str());
            response::put_list_rights(session.link.out(), &name, &grantee, required);
        }
        AclAction::MyRights => {
            response::put_my_rights(session.link.out(), &name, &place.rights.to_string());
        }
    }
    Ok(Done::new("done"))
}

/// The owner, then each grantee with the union of their entries.
fn entries(owner: Option<String>, acls: Vec<MailboxAcl>) -> Vec<(String, String)> {
    let mut granted = BTreeMap::<String, Rights>::new();
    for entry in acls.into_iter().flat_map(|acl| acl.entries) {
        *granted.entry(entry.grantee).or_default() |= Rights::from_bits(entry.rights);
    }
    let owner = (owner.unwrap_or_else(|| "owner".to_owned()), Rights::ALL);
    let all = [owner].into_iter().chain(granted);
    all.map(|(name, rights)| (name, rights.to_string()))
        .collect()
}

async fn set(
    account: &MailAccount,
    mailbox: u64,
    grantee: &str,
    change: RightsChange,
) -> Result<(), Failure> {
    let cannot = |text| Err(Failure::no(ResponseCode::Cannot, text));
    if grantee.starts_with('-') {
        return cannot("negative rights are not supported");
    }
    let (mode, letters) = match change {
        RightsChange::Replace(letters) => (AclMode::Replace, letters),
        RightsChange::Add(letters) => (AclMode::Add, letters),
        RightsChange::Remove(letters) => (AclMode::Remove, letters),
    };
    let rights = Rights::from_letters(&letters).map_err(|_| Failure::bad("unknown right"))?;
    let owner = account.address().await?;
    if owner.is_some_and(|owner| owner.eq_ignore_ascii_case(grantee)) {
        // Synchronisation tools write back every entry that they read.
        return match (mode, rights) {
            (AclMode::Add, _) | (AclMode::Replace, Rights::ALL) => Ok(()),
            _ => cannot("the owner always has all rights"),
        };
    }
    let change = AclChange {
        principal: 0,
        grantee: grantee.to_owned(),
        mode: mode.into(),
        rights: rights.bits(),
        across: false,
    };
    match account.set_acl(mailbox, change).await {
        Err(StoreError::Refused(_)) => {
            cannot("the identifier must be the address of another account, of a group, or anyone")
        }
        changed => Ok(changed?),
    }
}
