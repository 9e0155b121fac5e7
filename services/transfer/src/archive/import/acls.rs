//! Imports the `dovecot-acl` files of a Maildir.

use postino_archive::read::Plan;
use postino_types::EmailAddress;

use super::summary::Summary;
use crate::AdminError;
use crate::share::copy::{self, Acls};
use crate::share::foreign::{self, Entry};
use crate::target::Target;

/// The ACLs of the plan's folders. What cannot be translated becomes a warning.
pub(super) fn read(plan: &Plan, address: &str, summary: &mut Summary) -> Acls {
    let mut acls = Acls::new();
    let Ok(owner) = address.parse::<EmailAddress>() else {
        return acls;
    };
    for (mailbox, text) in plan.dovecot_acls() {
        let (grants, notes) = match text {
            Ok(text) => {
                foreign::translate(&owner, text.lines().filter_map(Entry::of_line).collect())
            }
            Err(error) => (
                Default::default(),
                vec![format!("dovecot-acl is not imported: {error}")],
            ),
        };
        for note in notes {
            summary.warn(mailbox.to_string(), note);
        }
        acls.insert(mailbox.to_string(), grants);
    }
    acls
}

/// Stores the ACLs. A dry run has no `target`, and only lists them.
pub(super) async fn store(
    acls: Acls,
    target: Option<&Target>,
    owner: &str,
    summary: &mut Summary,
) -> Result<(), AdminError> {
    let mut copied = Acls::new();
    match target {
        None => copied = acls,
        Some(target) => {
            for (mailbox, note) in copy::apply(&target.admin()?, owner, &acls, &mut copied).await? {
                summary.warn(mailbox, note);
            }
        }
    }
    copied.retain(|_, grants| !grants.is_empty());
    summary.shares = copied;
    Ok(())
}
