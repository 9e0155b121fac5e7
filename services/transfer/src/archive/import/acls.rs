//! Imports the `dovecot-acl` files of a Maildir.

use std::collections::BTreeSet;

use postino_archive::read::{Plan, Skipped};
use postino_types::EmailAddress;

use super::summary::Summary;
use crate::AdminError;
use crate::share::copy::{self, Acls};
use crate::share::entry::Entry;
use crate::share::foreign;
use crate::target::Target;

/// The ACLs of a plan's folders.
pub(super) struct Files {
    owner: EmailAddress,
    /// A folder without a file is private.
    folders: Vec<(String, Vec<Entry>)>,
    /// The mailboxes whose folders have a file.
    with_file: BTreeSet<String>,
}

/// `None` if the address is invalid. A file that cannot be read shares nothing, and goes into the summary.
pub(super) fn read(plan: &Plan, address: &str, summary: &mut Summary) -> Option<Files> {
    let owner = address.parse::<EmailAddress>().ok()?;
    let (mut folders, mut with_file) = (Vec::new(), BTreeSet::new());
    for (mailbox, text) in plan.dovecot_acls() {
        let mailbox = mailbox.to_string();
        let mut entries = Vec::new();
        if let Some(text) = text {
            with_file.insert(mailbox.clone());
            let text = text.map_err(|error| error.to_string());
            match text.and_then(|text| Entry::of_file(&text, &owner)) {
                Ok(read) => entries = read,
                Err(why) => differs(summary, &mailbox, format!("nothing is shared: {why}")),
            }
        }
        folders.push((mailbox, entries));
    }
    Some(Files {
        owner,
        folders,
        with_file,
    })
}

/// Stores the ACLs. A dry run has no `target`, and only lists them.
pub(super) async fn store(
    files: Option<Files>,
    target: Option<&Target>,
    owner: &str,
    summary: &mut Summary,
) -> Result<(), AdminError> {
    let Some(files) = files.filter(|it| !it.with_file.is_empty()) else {
        return Ok(());
    };
    let admin = target.map(Target::admin).transpose()?;
    let translated = foreign::translate(admin.as_ref(), &files.owner, files.folders);
    let (mut acls, mut differences) = translated.await?;
    if let Some(admin) = &admin {
        let mut copied = Acls::new();
        differences.extend(copy::apply(admin, owner, &acls, &mut copied).await?);
        // An import keeps no record of its shares, so it cannot tell one of an earlier run from the user's own.
        let present = copy::present(admin, owner).await?;
        for (mailbox, grants) in present.iter().filter(|it| files.with_file.contains(it.0)) {
            let is_wanted = |to: &String| acls.get(mailbox).is_some_and(|it| it.contains_key(to));
            for (grantee, rights) in grants.iter().filter(|it| !is_wanted(it.0)) {
                let why = format!(
                    "{grantee} keeps the rights {rights}, which the file does not give; postino share \
                     remove ends them"
                );
                differences.push((mailbox.clone(), why));
            }
        }
        acls = copied;
    }
    for (mailbox, why) in differences {
        differs(summary, &mailbox, why);
    }
    acls.retain(|_, grants| !grants.is_empty());
    summary.shares = acls;
    Ok(())
}

/// Makes the import incomplete.
fn differs(summary: &mut Summary, mailbox: &str, reason: String) {
    summary.skip(Skipped {
        path: format!("dovecot-acl of {mailbox}"),
        reason,
        is_mail: true,
    });
}
