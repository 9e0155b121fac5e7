//! Stores the ACLs of an import or a migration, after its mailboxes.

use std::collections::BTreeMap;

use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::{AddShareRequest, ListSharesRequest, RemoveShareRequest};

use super::foreign::Grants;

/// Grants by mailbox name.
pub(crate) type Acls = BTreeMap<String, Grants>;
/// Where shares differ from the source: a mailbox and a note for each difference.
pub(crate) type Differences = Vec<(String, String)>;

/// Applies what differs between `source` and `copied`, the result of the last run, and updates `copied`.
/// Other shares stay. Returns the entries that were refused.
pub(crate) async fn apply(
    admin: &AdminClient,
    owner: &str,
    source: &Acls,
    copied: &mut Acls,
) -> Result<Differences, CallError> {
    let mut notes = Vec::new();
    if source.values().chain(copied.values()).all(Grants::is_empty) {
        return Ok(notes);
    }
    let stored = present(admin, owner).await?;
    for (mailbox, wanted) in source {
        let present = stored.get(mailbox).cloned().unwrap_or_default();
        let mut last = copied
            .get(mailbox)
            .cloned()
            .unwrap_or_else(|| inherited(&stored, mailbox));
        for grantee in last.keys().filter(|it| !wanted.contains_key(*it)) {
            let request = RemoveShareRequest {
                owner: owner.to_owned(),
                grantee: grantee.clone(),
                mailbox: mailbox.clone(),
                ..RemoveShareRequest::default()
            };
            if let Err(error) = admin.remove_share(request).await
                && !error.is_not_found()
            {
                return Err(error);
            }
        }
        last.retain(|grantee, _| wanted.contains_key(grantee));
        for (grantee, rights) in wanted {
            let request = AddShareRequest {
                owner: owner.to_owned(),
                grantee: grantee.clone(),
                mailbox: mailbox.clone(),
                rights: rights.clone(),
                within_organisation: true,
                ..AddShareRequest::default()
            };
            let is_done = [last.get(grantee), present.get(grantee)].contains(&Some(rights));
            if !is_done && let Err(error) = admin.add_share(request).await {
                if error.is_temporary() {
                    return Err(error);
                }
                notes.push((
                    mailbox.clone(),
                    format!("not shared with {grantee}: {error}"),
                ));
                continue;
            }
            last.insert(grantee.clone(), rights.clone());
        }
        copied.insert(mailbox.clone(), last);
    }
    Ok(notes)
}

/// The entries that a new mailbox has got from its parent below feature level 14. On the source it may be private.
fn inherited(stored: &Acls, mailbox: &str) -> Grants {
    let parent = mailbox
        .rsplit_once('/')
        .and_then(|(parent, _)| stored.get(parent));
    let mut own = stored.get(mailbox).cloned().unwrap_or_default();
    own.retain(|grantee, rights| parent.and_then(|it| it.get(grantee)) == Some(&*rights));
    own
}

/// The owner's shares in Postino.
pub(crate) async fn present(admin: &AdminClient, owner: &str) -> Result<Acls, CallError> {
    let request = ListSharesRequest {
        owner: owner.to_owned(),
        ..ListSharesRequest::default()
    };
    let shares = admin.list_shares(request).await?.shares;
    let mut acls = Acls::new();
    for share in shares {
        acls.entry(share.mailbox)
            .or_default()
            .insert(share.grantee.to_lowercase(), share.rights);
    }
    Ok(acls)
}
