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
use crate::share::copy::{self, Acls};
use crate::share::foreign::{self, Entry};

/// Applies the changes since the last run. `reports` has one report for each folder.
pub(super) async fn copy(
    migration: &Migration,
    login: &Login,
    owner: &EmailAddress,
    source: &mut Source<'_>,
    folders: &[SourceFolder],
    reports: &mut [FolderReport],
) -> Result<(), Failure> {
    if !source.has_acls().await? {
        return Ok(());
    }
    let mut acls = Acls::new();
    for (folder, report) in folders.iter().zip(reports.iter_mut()) {
        let Some(mailbox) = report.mailbox.clone() else {
            continue;
        };
        let entries = match source.acl(&folder.wire).await {
            Err(SourceError::Refused(why) | SourceError::Broken(why)) => {
                report.note(&format!("the ACL is not copied: {why}"));
                continue;
            }
            entries => entries?,
        };
        let others = entries
            .iter()
            .filter(|(name, _)| !name.eq_ignore_ascii_case(&login.user));
        let entries = others.filter_map(|(name, letters)| Entry::new(name, letters));
        let (grants, notes) = foreign::translate(owner, entries.collect());
        notes.iter().for_each(|note| report.note(note));
        report.shares.clone_from(&grants);
        acls.insert(mailbox, grants);
    }
    if migration.mode == Mode::DryRun {
        return Ok(());
    }
    let files = StateFiles::of(&migration.state, login);
    let mut copied = files.load_acls()?;
    let outcome = copy::apply(
        &migration.target.admin()?,
        &login.address,
        &acls,
        &mut copied,
    )
    .await;
    if !copied.is_empty() {
        files.save_acls(&copied)?;
    }
    for (mailbox, note) in outcome.map_err(AdminError::from)? {
        if let Some(report) = reports
            .iter_mut()
            .find(|it| it.mailbox.as_ref() == Some(&mailbox))
        {
            report.note(&note);
            report.shares = copied.get(&mailbox).cloned().unwrap_or_default();
        }
    }
    Ok(())
}
