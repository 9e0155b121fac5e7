//! Copies one account, folder by folder.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use postino_types::MailboxName;

use super::folder::FolderRun;
use super::folders::{self, Destination, SourceFolder, Virtual};
use super::logins::Login;
use super::report::{AccountReport, FolderReport};
use super::server::SourceError;
use super::source::{Selected, Source};
use super::state::StateFiles;
use super::{Migration, Mode, Vanished, acls, owner, scripts, views};
use crate::AdminError;
use crate::archive::sink::Sink;

const NOT_COMPARED: &str =
    "not compared with the other folders (--virtual-folders copies it in full)";
const PUBLIC: &str = "public folders have mail, this one among them; import them into a shared \
    account, and pass --no-public-folders";

/// Why a folder or an account was not copied completely.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("{0}")]
    Source(#[from] SourceError),
    #[error("Postino: {0}")]
    Store(#[from] AdminError),
    #[error("state directory: {0}")]
    State(#[from] io::Error),
    #[error(
        "the master user does not act as the account's owner ({0}); with Dovecot's ACL plugin, \
         set `acl_user = %u` in its `plugin` block"
    )]
    NotOwner(String),
}

impl Failure {
    /// Whether the account's other folders would fail too.
    fn ends_account(&self) -> bool {
        matches!(
            self,
            Self::Source(SourceError::NoSession(_) | SourceError::Throttled(_))
        )
    }
}

pub(super) async fn copy(migration: &Migration, login: &Login) -> AccountReport {
    let mut report = AccountReport {
        address: login.address.clone(),
        folders: Vec::new(),
        scripts: Vec::new(),
        paused: false,
        error: None,
    };
    let mut source = Source::new(&migration.server, login, &migration.meter);
    let outcome = copy_folders(migration, login, &mut source, &mut report.folders).await;
    report.paused = matches!(outcome, Err(Failure::Source(SourceError::Throttled(_))));
    report.error = outcome.err().map(|failure| failure.to_string());
    source.log_out().await;
    if let (Some(port), None) = (migration.sieve_port, &report.error) {
        match scripts::copy(migration, port, login).await {
            Ok(scripts) => report.scripts = scripts,
            Err(failure) => report.error = Some(format!("Sieve scripts: {failure}")),
        }
    }
    report
}

async fn copy_folders(
    migration: &Migration,
    login: &Login,
    source: &mut Source<'_>,
    reports: &mut Vec<FolderReport>,
) -> Result<(), Failure> {
    let sink = Sink::connect(&migration.target, &login.address).await?;
    let mut spaces = source.namespaces().await?;
    let listed = source.list("LIST").await?;
    owner::check(source, login, &listed).await?;
    if spaces.resemble_postino() && source.is_postino().await? {
        spaces.narrow_to_addresses(listed.iter().map(|line| line.name.as_str()));
    }
    let views = match migration.views {
        Virtual::Archive if source.has_acls().await? => Virtual::Apart,
        views => views,
    };
    let folders = folders::map(listed, &spaces, views);
    let subscribed = source.list("LSUB").await?.into_iter();
    let subscribed = subscribed.filter(folders::is_selectable);
    let subscribed: BTreeSet<String> = subscribed.map(|line| line.name).collect();
    let mut run = FolderRun {
        sink: &sink,
        files: StateFiles::of(&migration.state, login),
        meter: &migration.meter,
        mode: migration.mode,
        vanished: migration.vanished,
        all_copied: false,
        subscribed,
        remainders: BTreeMap::new(),
        claims: RefCell::default(),
        removed: migration.removed,
    };
    run.check_limit(&folders).await?;
    let notes = run.assign_roles(&folders).await;
    let starts = match migration.vanished {
        Vanished::Keep => views::starts(source, &folders).await,
        // A message that is moved during the run may get a new UID, and must not lose its only copy.
        Vanished::Expunge => BTreeMap::new(),
    };
    let (mut compared, mut checks_public) = (None, migration.misses_public_folders);
    for folder in &folders {
        let mut report = FolderReport::new(&folder.shown);
        if let Some(note) = notes.get(folder.wire.as_str()) {
            report.note(note);
        }
        let outcome = match &folder.destination {
            Destination::Mailbox(name) => {
                copy_folder(&run, source, folder, name, &mut report).await
            }
            Destination::Remainder(name) => {
                if compared.is_none() {
                    compared = Some(match compare(&mut run, source, &folders, &starts).await {
                        Err(failure) if failure.ends_account() => return Err(failure),
                        outcome => outcome,
                    });
                }
                match &compared {
                    Some(Err(failure)) => {
                        report.error = Some(format!("{NOT_COMPARED}: {failure}"));
                        Ok(())
                    }
                    _ => copy_folder(&run, source, folder, name, &mut report).await,
                }
            }
            Destination::Ignored(why) => {
                report.note(&format!("not copied: {why}"));
                // Another user's folder comes with that account. A public one comes with none.
                if checks_public
                    && spaces.is_public(&folder.wire)
                    && may_have_mail(source, folder).await
                {
                    report.omit(PUBLIC);
                    checks_public = false;
                }
                Ok(())
            }
            Destination::Invalid(why) => {
                report.error = Some(why.clone());
                Ok(())
            }
        };
        reports.push(report);
        outcome?;
    }
    // A virtual folder's ACL does not apply to the mailbox that takes its remainder.
    let real = &folders[..folders.partition_point(|folder| !folder.is_view())];
    acls::copy(migration, login, sink.address(), source, real, reports).await?;
    if migration.vanished == Vanished::Expunge {
        let keys = |it: &SourceFolder| [it.wire.clone(), folders::remainder_key(&it.wire)];
        let listed: Vec<String> = folders.iter().flat_map(keys).collect();
        // A message or folder that left the source may have moved. Its old copies stay until all is copied.
        run.all_copied = reports.iter().all(FolderReport::has_all_messages);
        for (folder, report) in folders.iter().zip(reports.iter_mut()) {
            if report.to_expunge > 0 {
                expunge_vanished(&run, source, folder, report).await?;
            }
        }
        for wire in run.files.others(&listed)? {
            let mut report = FolderReport::new(&folders::decoded(folders::of_state_key(&wire)));
            report.note("the folder is no longer on the source");
            if run.all_copied {
                let outcome = run.expunge_folder(&wire, &mut report).await;
                report.error = outcome.err().map(|failure| failure.to_string());
            }
            reports.push(report);
        }
    }
    Ok(())
}

/// Whether the user may be able to read messages in a folder.
async fn may_have_mail(source: &mut Source<'_>, folder: &SourceFolder) -> bool {
    match source.examine(&folder.wire).await {
        Ok(selected) => selected.exists > 0,
        Err(error) => !matches!(error, SourceError::Refused(_)),
    }
}

/// Finds what only the virtual folders have.
async fn compare(
    run: &mut FolderRun<'_>,
    source: &mut Source<'_>,
    folders: &[SourceFolder],
    starts: &BTreeMap<String, Selected>,
) -> Result<(), Failure> {
    let mut known = run.files.load_fingerprints()?;
    let listed = run.claims.get_mut().highest_uids();
    let found = views::remainders(source, folders, listed, &mut known).await;
    if run.mode == Mode::Write {
        run.files.save_fingerprints(&known)?;
    }
    run.remainders = found?;
    for (name, start) in starts {
        if let Some(remainder) = run.remainders.get_mut(name) {
            remainder.end_at(*start);
        }
    }
    Ok(())
}

/// Compares a folder again, now that its vanished messages may be expunged.
async fn expunge_vanished(
    run: &FolderRun<'_>,
    source: &mut Source<'_>,
    folder: &SourceFolder,
    report: &mut FolderReport,
) -> Result<(), Failure> {
    match &folder.destination {
        Destination::Mailbox(name) | Destination::Remainder(name) if run.all_copied => {
            let known = report.known;
            let outcome = copy_folder(run, source, folder, name, report).await;
            report.known = known;
            outcome
        }
        _ => {
            report.note("nothing is expunged until all folders are copied");
            Ok(())
        }
    }
}

/// A failure goes into the report. It is returned only if the other folders would fail too.
async fn copy_folder(
    run: &FolderRun<'_>,
    source: &mut Source<'_>,
    folder: &SourceFolder,
    name: &MailboxName,
    report: &mut FolderReport,
) -> Result<(), Failure> {
    match run.copy(source, folder, name, report).await {
        Err(failure) if failure.ends_account() => Err(failure),
        outcome => {
            report.error = outcome.err().map(|failure| failure.to_string());
            Ok(())
        }
    }
}
