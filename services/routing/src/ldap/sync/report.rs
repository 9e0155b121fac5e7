//! The report of a sync: exact counts, and a bounded number of examples.

use postino_proto::admin::v1::{SyncChange, SyncReport};
use postino_proto::store::v1::{ExternalChange, ExternalEntry, ExternalKind, ExternalOutcome};

/// The changes of each action, and the problems, that are listed.
const LISTED: u64 = 200;
/// The characters of one text that are kept.
const TEXT_LIMIT: usize = 300;

#[derive(Default)]
pub(super) struct Report(pub(super) SyncReport);

fn cut(text: &str) -> String {
    text.chars().take(TEXT_LIMIT).collect()
}

impl Report {
    pub(super) fn problem(&mut self, subject: &str, why: &str) {
        self.0.problem_count += 1;
        if self.0.problem_count <= LISTED {
            let problem = format!("{}: {}", cut(subject), cut(why));
            self.0.problems.push(problem);
        }
    }

    pub(super) fn change(&mut self, action: &str, address: &str, detail: &str) {
        let count = self.0.counts.entry(action.to_owned()).or_default();
        *count += 1;
        if *count <= LISTED {
            self.0.changes.push(SyncChange {
                action: action.to_owned(),
                address: address.to_owned(),
                detail: cut(detail),
            });
        }
    }

    /// Adds the store's changes for one entry.
    pub(super) fn outcome(
        &mut self,
        kind: ExternalKind,
        entry: &ExternalEntry,
        old_address: &str,
        outcome: &ExternalOutcome,
    ) {
        let is_new = outcome.changes().any(|it| it == ExternalChange::Created);
        for change in outcome.changes() {
            let (action, detail) = match change {
                ExternalChange::Created if outcome.group_restored => ("restore", String::new()),
                ExternalChange::Created if entry.disabled => ("create", "disabled".to_owned()),
                ExternalChange::Created => ("create", entry.display_name.clone()),
                _ if is_new => continue,
                ExternalChange::Adopted => ("adopt", String::new()),
                ExternalChange::Renamed => ("rename", format!("was {old_address}")),
                ExternalChange::Name => ("update", format!("name: {}", entry.display_name)),
                ExternalChange::Aliases if entry.aliases.is_empty() => {
                    ("update", "no aliases".to_owned())
                }
                ExternalChange::Aliases => {
                    ("update", format!("aliases: {}", entry.aliases.join(" ")))
                }
                ExternalChange::Password => ("password", "changed in the directory".to_owned()),
                ExternalChange::Disabled => ("disable", String::new()),
                ExternalChange::Enabled => ("enable", String::new()),
                ExternalChange::Unspecified => continue,
            };
            let action = match kind {
                ExternalKind::User => action.to_owned(),
                ExternalKind::Group => format!("{action}-group"),
            };
            self.change(&action, &entry.address, &detail);
        }
    }
}
