//! The summary of an import: counts per mailbox, what was skipped, and what was changed.

use std::collections::BTreeMap;

use postino_archive::read::Skipped;
use postino_types::MailboxName;
use serde::Serialize;

use crate::archive::sink::{Refused, Report, UNFINISHED, Uids};
use crate::collections::tally::{self, Tally};
use crate::share::copy::Acls;
use crate::spam::imported::{SpamTraining, is_junk};
use crate::{AdminError, output};

/// The most entries in each list. The counts are always complete.
const LISTED: usize = 1_000;
const NEXT: &str = "fix the causes and repeat the command; imported messages are not stored twice";

#[derive(Debug, Default)]
pub(super) struct Summary {
    dry_run: bool,
    folders: BTreeMap<MailboxName, Row>,
    left_behind: List,
    /// Skipped, but not mail.
    ignored: List,
    /// By text, because one cause tends to affect many messages.
    warnings: BTreeMap<String, Warning>,
    /// The names of the imported Sieve scripts.
    pub(super) scripts: Vec<String>,
    pub(super) shares: Acls,
    /// The calendars and address books that Outlook's files filled.
    pub(super) collections: Vec<Tally>,
    pub(super) spam_training: Option<SpamTraining>,
}

#[derive(Debug, Default, Serialize)]
struct Row {
    mailbox: String,
    messages: u64,
    octets: u64,
    /// Messages that an earlier run stored.
    known: u64,
    /// Messages that the store rejected.
    refused: u64,
    /// `kept`, `new`, `unfinished`, or in a dry run `found`.
    uids: &'static str,
}

#[derive(Debug, Default)]
struct List {
    entries: Vec<Skip>,
    count: u64,
}

#[derive(Debug, Serialize)]
struct Skip {
    path: String,
    reason: String,
    left_behind: bool,
}

#[derive(Debug, Serialize)]
struct Warning {
    /// The first place.
    path: String,
    text: String,
    count: u64,
}

#[derive(Serialize)]
struct Totals<'a> {
    mailboxes: usize,
    messages: u64,
    octets: u64,
    known: u64,
    dry_run: bool,
    left_behind: u64,
    folders: Vec<&'a Row>,
    skipped: Vec<&'a Skip>,
    warnings: Vec<&'a Warning>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    scripts: &'a [String],
    #[serde(skip_serializing_if = "Acls::is_empty")]
    shares: &'a Acls,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    collections: &'a [Tally],
    #[serde(skip_serializing_if = "Option::is_none")]
    spam_training: Option<&'a SpamTraining>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

impl Summary {
    pub(super) fn new(dry_run: bool) -> Self {
        Self {
            dry_run,
            ..Self::default()
        }
    }

    /// A dry run found a mailbox.
    pub(super) fn found(&mut self, mailbox: &MailboxName, has_uids: bool) {
        let row = self.row(mailbox);
        if has_uids {
            row.uids = "found";
        }
    }

    /// A dry run read a message.
    pub(super) fn count(&mut self, mailbox: &MailboxName, size: u64) {
        let row = self.row(mailbox);
        row.messages += 1;
        row.octets += size;
    }

    /// A source was stored in a mailbox.
    pub(super) fn stored(&mut self, mailbox: &MailboxName, report: Report) {
        let row = self.row(mailbox);
        row.messages += report.stored;
        row.octets += report.octets;
        row.known += report.known;
        row.refused += report.refused.len() as u64;
        match report.uids {
            Uids::Kept => row.uids = "kept",
            Uids::Absent => {}
            Uids::Unfinished => {
                row.uids = "unfinished";
                self.warn(mailbox.to_string(), UNFINISHED.to_owned());
            }
            Uids::New(why) => self.warn(mailbox.to_string(), format!("UIDs are not kept: {why}")),
        }
        for Refused { label, reason } in report.refused {
            self.skip(Skipped {
                path: label,
                reason,
                is_mail: true,
            });
        }
    }

    pub(super) fn skip(&mut self, skipped: Skipped) {
        let list = match skipped.is_mail {
            true => &mut self.left_behind,
            false => &mut self.ignored,
        };
        list.count += 1;
        if list.entries.len() < LISTED {
            list.entries.push(Skip {
                path: skipped.path,
                reason: skipped.reason,
                left_behind: skipped.is_mail,
            });
        }
    }

    pub(super) fn warn(&mut self, path: String, text: String) {
        if let Some(warning) = self.warnings.get_mut(&text) {
            warning.count += 1;
        } else if self.warnings.len() < LISTED {
            let count = 1;
            self.warnings
                .insert(text.clone(), Warning { path, text, count });
        }
    }

    /// Whether messages were stored in a Junk folder.
    pub(super) fn has_junk(&self) -> bool {
        self.folders
            .iter()
            .any(|(name, row)| row.messages > 0 && is_junk(name))
    }

    fn row(&mut self, mailbox: &MailboxName) -> &mut Row {
        self.folders.entry(mailbox.clone()).or_insert_with(|| Row {
            mailbox: mailbox.to_string(),
            uids: "new",
            ..Row::default()
        })
    }

    /// Prints the summary, also of an import that stopped with an error. Fails if it stopped, or if mail
    /// was left behind.
    pub(super) fn print(
        &self,
        address: &str,
        outcome: Result<(), AdminError>,
        json: bool,
    ) -> Result<(), AdminError> {
        let error = outcome.err().or_else(|| self.incomplete());
        if error.is_some() {
            output::bad_news();
        }
        let totals = self.totals(error.as_ref());
        if !json {
            if !totals.folders.is_empty() {
                let columns: &[&str] = match self.dry_run {
                    true => &["mailbox", "messages", "octets", "uids"],
                    false => &["mailbox", "messages", "known", "refused", "uids"],
                };
                output::rows(false, columns, &totals.folders);
            }
            tally::table(&self.collections);
            self.print_lists();
        }
        output::done(json, &totals.sentence(address), &totals);
        let trained = totals.spam_training.map_or(Ok(()), |it| it.conclude(json));
        let Some(error) = error else {
            return trained;
        };
        output::refused(false, &error, totals.next.as_deref());
        Err(AdminError::Shown)
    }

    fn count_left_behind(&self) -> u64 {
        self.left_behind.count + self.collections.iter().map(Tally::losses).sum::<u64>()
    }

    fn incomplete(&self) -> Option<AdminError> {
        let what = match self.count_left_behind() {
            0 => return None,
            1 => "1 file or message".to_owned(),
            count => format!("{count} files or messages"),
        };
        let verb = if self.dry_run {
            "would be left"
        } else {
            "left"
        };
        Some(AdminError::Known {
            error: Box::new(AdminError::Input(format!("{what} {verb} behind"))),
            next: NEXT,
        })
    }

    fn totals(&self, error: Option<&AdminError>) -> Totals<'_> {
        let mut folders: Vec<&Row> = self.folders.values().collect();
        folders.sort_by_key(|row| row.mailbox != "INBOX");
        let sum = |of: fn(&Row) -> u64| self.folders.values().map(of).sum();
        Totals {
            mailboxes: folders.len(),
            messages: sum(|row| row.messages),
            octets: sum(|row| row.octets),
            known: sum(|row| row.known),
            dry_run: self.dry_run,
            left_behind: self.count_left_behind(),
            folders,
            skipped: self
                .left_behind
                .entries
                .iter()
                .chain(&self.ignored.entries)
                .collect(),
            warnings: self.warnings.values().collect(),
            scripts: &self.scripts,
            shares: &self.shares,
            collections: &self.collections,
            spam_training: self.spam_training.as_ref(),
            error: error.map(AdminError::to_string),
            next: error.and_then(AdminError::next_step),
        }
    }

    fn print_lists(&self) {
        let print = |line: String| output::aside(&output::harmless(&line));
        for Warning { path, text, count } in self.warnings.values() {
            print(match count {
                1 => format!("warning: {path}: {text}"),
                _ => format!("warning: {path}: {text} ({count} times in all)"),
            });
        }
        for (title, list) in [
            ("skipped", &self.ignored),
            ("left behind", &self.left_behind),
        ] {
            // Advice that applies to a run of files is printed once.
            for same in list.entries.chunk_by(|a, b| a.reason == b.reason) {
                for (index, Skip { path, reason, .. }) in same.iter().enumerate() {
                    let reason = if index == 0 || reason.len() < 40 {
                        reason.as_str()
                    } else {
                        "the same"
                    };
                    print(format!("{title}: {path}: {reason}"));
                }
            }
            let more = list.count - list.entries.len() as u64;
            if more > 0 {
                print(format!("{title}: {more} more"));
            }
        }
    }
}

impl Totals<'_> {
    fn sentence(&self, address: &str) -> String {
        let verb = if self.dry_run {
            "would import"
        } else {
            "imported"
        };
        let messages = if self.messages == 1 {
            "message"
        } else {
            "messages"
        };
        let mailboxes = if self.mailboxes == 1 {
            "mailbox"
        } else {
            "mailboxes"
        };
        let known = match self.known {
            0 => String::new(),
            known => format!("; {known} imported earlier"),
        };
        let scripts = match self.scripts {
            [] => String::new(),
            names => format!("; Sieve scripts: {names:?}"),
        };
        let shares = match self.shares.len() {
            0 => String::new(),
            count => format!("; shared mailboxes: {count}"),
        };
        let objects = match self.collections {
            [] => String::new(),
            all => format!(
                "; events, tasks and contacts: {}",
                all.iter().map(|it| it.added).sum::<u64>()
            ),
        };
        let updated = match self.collections.iter().map(|it| it.updated).sum::<u64>() {
            0 => String::new(),
            count => format!(", and {count} updated"),
        };
        format!(
            "{address}: {verb} {} {messages} into {} {mailboxes}{known}{objects}{updated}{scripts}{shares}",
            self.messages, self.mailboxes
        )
    }
}
