//! Copies the ACLs (RFC 4314) of an account's folders.

use postino_types::EmailAddress;

use super::account::Failure;
use super::folders::SourceFolder;
use super::logins::Login;
use super::report::FolderReport;
use super::server::SourceError;
use super::source::Source;
use super::state::StateFiles;
use super::{Migration, Mode};
use crate::AdminError;
use crate::share::entry::Entry;
use crate::share::{copy, foreign};

/// Applies the changes since the last run. `reports` has one report for each folder.
pub(super) async fn copy(
    migration: &Migration,
    login: &Login,
    owner: &EmailAddress,
    source: &mut Source<'_>,
    folders: &[SourceFolder],
    reports: &mut [FolderReport],
) -> Result<(), Failure> {
    if !migration.has_shares || !source.has_acls().await? {
        return Ok(());
    }
    let is_additive = source.is_postino().await?;
    let mut read = Vec::new();
    for (folder, report) in folders.iter().zip(reports.iter_mut()) {
        let Some(mailbox) = report.mailbox.clone() else {
            continue;
        };
        let entries = match source.acl(&folder.wire).await {
            Err(SourceError::Refused(why) | SourceError::Broken(why)) => {
                report.note_shares(&format!("the ACL is not copied: {why}"));
                continue;
            }
            entries => entries?,
        };
        let entries = entries.iter().map(|(name, letters)| {
            let entry = Entry::of_imap(name, letters, owner, &login.user);
            if is_additive { entry.additive() } else { entry }
        });
        read.push((mailbox, Vec::from_iter(entries)));
    }
    let admin = migration.target.admin()?;
    let translated = foreign::translate(Some(&admin), owner, read).await;
    let (mut acls, mut differences) = translated.map_err(AdminError::from)?;
    if migration.mode == Mode::Write {
        let files = StateFiles::of(&migration.state, login);
        let mut copied = files.load_acls()?;
        let outcome = copy::apply(&admin, &login.address, &acls, &mut copied).await;
        if !copied.is_empty() {
            files.save_acls(&copied)?;
        }
        differences.extend(outcome.map_err(AdminError::from)?);
        acls = copied;
    }
    for report in reports {
        let Some(mailbox) = report.mailbox.clone() else {
            continue;
        };
        report.shares = acls.get(&mailbox).cloned().unwrap_or_default();
        for (_, note) in differences.iter().filter(|it| it.0 == mailbox) {
            report.note_shares(note);
        }
    }
    Ok(())
}
