//! `GETQUOTA`, `GETQUOTAROOT` and `SETQUOTA` (RFC 9208). An account has one quota root.
//!
//! The usage counts all mailboxes, so a delegate sees it only with the right to read the whole account.

use postino_imap::request::Quota;
use postino_imap::response::{self, ResponseCode};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::GetUsageResponse;

use crate::account::MailAccount;
use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::Session;
use crate::imap::sharing::{namespace, place};

const ROOT: &str = "";

pub(in crate::imap) async fn run(session: &mut Session, quota: Quota) -> Outcome {
    let user = session.store()?;
    match quota {
        Quota::Set(..) => {
            let why = "only an administrator can change quotas";
            return Err(Failure::no(ResponseCode::NoPerm, why));
        }
        Quota::Get(root) => {
            let Some(usage) = usage(&user, &root).await? else {
                return Err(Failure::no(ResponseCode::NonExistent, "no such quota root"));
            };
            response::put_quota(session.link.out(), &root, &resources(&usage));
        }
        // The mailbox need not exist (section 4.1.2).
        Quota::GetRoot(mailbox) => {
            let name = mailbox.name()?;
            let root = match namespace::split(name.as_str()) {
                Some((root, _)) if !place::exists(&user, name.as_str()).await? => root,
                _ => ROOT,
            };
            let resources = resources(&usage(&user, root).await?.unwrap_or_default());
            let (name, is_limited) = (session.wire_name(name.as_str()), !resources.is_empty());
            response::put_quota_root(session.link.out(), &name, is_limited.then_some(root));
            if is_limited {
                response::put_quota(session.link.out(), root, &resources);
            }
        }
    }
    Ok(Done::new("done"))
}

/// The usage of a quota root, if the user may see it.
async fn usage(user: &MailAccount, root: &str) -> Result<Option<GetUsageResponse>, Failure> {
    if root == ROOT {
        return Ok(Some(user.usage(None).await?));
    }
    let Some(owner) = place::owner_at(user, root).await? else {
        return Ok(None);
    };
    let rights = Rights::from_bits(user.rights_in(&owner, None).await?.account_rights);
    match rights.contains(Rights::READ) {
        true => Ok(Some(owner.usage(None).await?)),
        false => Ok(None),
    }
}

/// The resources that have a limit. STORAGE counts units of 1024 octets (section 5.1).
fn resources(usage: &GetUsageResponse) -> Vec<(&'static str, u64, u64)> {
    let kib = |octets: u64| octets.div_ceil(1024);
    let mut resources = vec![
        ("STORAGE", kib(usage.octets), kib(usage.quota_octets)),
        ("MESSAGE", usage.messages, usage.quota_messages),
    ];
    resources.retain(|(_, _, limit)| *limit > 0);
    resources
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_limited_resources_are_reported() {
        let mut usage = GetUsageResponse {
            octets: 1025,
            messages: 3,
            ..GetUsageResponse::default()
        };
        assert!(resources(&usage).is_empty());
        (usage.quota_octets, usage.quota_messages) = (1 << 20, 7);
        let mut out = Vec::new();
        response::put_quota(&mut out, ROOT, &resources(&usage));
        assert_eq!(out, b"* QUOTA \"\" (STORAGE 2 1024 MESSAGE 3 7)\r\n");
    }
}
