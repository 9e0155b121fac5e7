//! The closing report: counts per folder, and what was skipped and why.

use serde::Serialize;

use super::Mode;
use crate::AdminError;
use crate::output::{self, harmless};
use crate::share::foreign::Grants;
use crate::sieve::copy::{Outcome, ScriptReport};
use crate::spam::imported::SpamTraining;

/// How many skipped messages and notes are listed per folder. All skipped messages are counted.
const LISTED: usize = 100;
const RESUME: &str =
    "repeat the command later, or raise --max-pause; the copy resumes in UID order";

#[derive(Debug, Default, Serialize)]
pub(super) struct FolderReport {
    /// The name on the source.
    pub(super) folder: String,
    /// The name in Postino.
    pub(super) mailbox: Option<String>,
    /// Messages on the source.
    pub(super) messages: u64,
    pub(super) copied: u64,
    pub(super) octets: u64,
    /// Messages that did not have to be copied.
    pub(super) known: u64,
    pub(super) flags_changed: u64,
    pub(super) expunged: u64,
    /// Copies that wait for the other folders before they are expunged.
    #[serde(skip)]
    pub(super) to_expunge: usize,
    skipped: u64,
    skipped_messages: Vec<Skipped>,
    /// Unknown in a dry run, after an error and after a stop at the quota.
    pub(super) uids_kept: Option<bool>,
    #[serde(skip_serializing_if = "Grants::is_empty")]
    pub(super) shares: Grants,
    /// Whether someone has other rights than on the source. `notes` says who.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    shares_differ: bool,
    notes: Vec<String>,
    pub(super) error: Option<String>,
}

#[derive(Debug, Serialize)]
struct Skipped {
    message: String,
    reason: String,
}

impl FolderReport {
    pub(super) fn new(folder: &str) -> Self {
        Self {
            folder: folder.to_owned(),
            ..Self::default()
        }
    }

    /// Records a message that was left behind.
    pub(super) fn skip(&mut self, message: String, reason: String) {
        self.skipped += 1;
        if self.skipped_messages.len() < LISTED {
            self.skipped_messages.push(Skipped { message, reason });
        }
    }

    /// Records a difference from the source's ACL, which makes the account incomplete.
    pub(super) fn note_shares(&mut self, note: &str) {
        self.shares_differ = true;
        self.note(note);
    }

    /// Records something that the operator should know, but that is no failure.
    pub(super) fn note(&mut self, note: &str) {
        if self.notes.len() < LISTED && !self.notes.iter().any(|known| known == note) {
            self.notes.push(note.to_owned());
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.skipped == 0 && self.error.is_none()
    }
}

#[derive(Debug, Serialize)]
pub(super) struct AccountReport {
    pub(super) address: String,
    pub(super) folders: Vec<FolderReport>,
    pub(super) scripts: Vec<ScriptReport>,
    /// Whether the source's limit stopped the copy. `error` has the source's text.
    pub(super) paused: bool,
    pub(super) error: Option<String>,
}

impl AccountReport {
    pub(super) fn is_complete(&self) -> bool {
        self.error.is_none()
            && self.folders.iter().all(FolderReport::is_complete)
            && self.folders.iter().all(|it| !it.shares_differ)
            && self.scripts.iter().all(ScriptReport::is_complete)
    }
}

#[derive(Serialize)]
struct Report {
    dry_run: bool,
    complete: bool,
    copied: u64,
    skipped: u64,
    accounts: Vec<AccountReport>,
    /// Accounts that were named but cannot be migrated, and why.
    rejected: Vec<String>,
    /// What was left out for all accounts.
    notes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    spam_training: Option<SpamTraining>,
}

#[derive(Serialize)]
struct Row<'a> {
    account: &'a str,
    #[serde(flatten)]
    folder: &'a FolderReport,
}

/// Prints the report. Fails if mail was left behind.
pub(super) fn print(
    json: bool,
    mode: Mode,
    accounts: Vec<AccountReport>,
    rejected: Vec<String>,
    notes: Vec<String>,
    spam_training: Option<SpamTraining>,
) -> Result<(), AdminError> {
    let folders = || accounts.iter().flat_map(|account| &account.folders);
    let copied = folders().map(|folder| folder.copied).sum();
    let skipped = folders().map(|folder| folder.skipped).sum();
    let complete = accounts.iter().filter(|one| one.is_complete()).count();
    let total = accounts.len() + rejected.len();
    let report = Report {
        dry_run: mode == Mode::DryRun,
        complete: complete == total && notes.is_empty(),
        copied,
        skipped,
        accounts,
        rejected,
        notes,
        spam_training,
    };
    if !report.complete {
        output::bad_news();
    }
    if !json {
        details(&report);
    }
    let verb = match mode {
        Mode::DryRun => "dry run, nothing was changed; messages to copy",
        Mode::Write => "messages copied",
    };
    let summary =
        format!("{verb}: {copied}, skipped: {skipped}; accounts complete: {complete} of {total}");
    output::done(json, &summary, &report);
    let trained = report.spam_training.map_or(Ok(()), |it| it.conclude(json));
    if report.complete {
        return trained;
    }
    output::aside(
        &"postino: mail, shares or scripts were left behind; fix the causes and repeat the command",
    );
    Err(AdminError::Shown)
}

fn details(report: &Report) {
    const COLUMNS: [&str; 9] = [
        "account",
        "folder",
        "mailbox",
        "messages",
        "copied",
        "known",
        "flags_changed",
        "expunged",
        "skipped",
    ];
    let mut rows = Vec::new();
    let mut lines: Vec<String> = Vec::new();
    for account in &report.accounts {
        let address = account.address.as_str();
        for folder in &account.folders {
            rows.push(Row {
                account: address,
                folder,
            });
            let place = format!("{address} {}", folder.folder);
            for (grantee, rights) in &folder.shares {
                lines.push(format!("share: {place}: {grantee} {rights}"));
            }
            for note in &folder.notes {
                lines.push(format!("note: {place}: {note}"));
            }
            for Skipped { message, reason } in &folder.skipped_messages {
                lines.push(format!("skipped: {place}, {message}: {reason}"));
            }
            lines.extend(
                folder
                    .error
                    .iter()
                    .map(|why| format!("failed: {place}: {why}")),
            );
        }
        for script in &account.scripts {
            let (name, cause) = (&script.name, script.cause.as_deref().unwrap_or_default());
            lines.extend(match script.outcome {
                Outcome::Refused | Outcome::Kept => None,
                _ if script.activated => Some(format!("active script: {address}: {name}")),
                Outcome::Copied => Some(format!("script: {address}: {name}")),
                Outcome::Known => None,
            });
            if !script.is_complete() {
                lines.push(format!("failed: {address}: Sieve script {cause}"));
            }
        }
        lines.extend(account.error.iter().map(|why| match account.paused {
            true => format!("paused: {address}: {why}; {RESUME}"),
            false => format!("failed: {address}: {why}"),
        }));
    }
    lines.extend(report.rejected.iter().map(|why| format!("failed: {why}")));
    lines.extend(report.notes.iter().map(|note| format!("note: {note}")));
    if !rows.is_empty() {
        output::rows(false, &COLUMNS, &rows);
    }
    for line in lines {
        output::line(&harmless(&line));
    }
}
