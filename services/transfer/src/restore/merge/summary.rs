//! What a merge has added, and what it has left out.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use super::source::Coverage;
use crate::{AdminError, output};

/// Messages of one account, or of the queue.
#[derive(Debug, Default, Serialize)]
pub(super) struct Counts {
    /// Added by this run; in a dry run, to be added.
    pub(super) merged: u64,
    /// The cluster has them, or its users have deleted them.
    pub(super) known: u64,
}

/// Messages that have no place in this cluster.
#[derive(Debug, Serialize)]
struct Omission {
    account: String,
    which: String,
    messages: u64,
    reason: String,
}

/// A queued message that the merge could not settle as on the former primary. It loses no mail.
#[derive(Debug, Serialize)]
struct QueueWarning {
    queue_id: String,
    reason: String,
}

#[derive(Debug, Default)]
pub(super) struct Summary {
    cluster: String,
    taken_ms: u64,
    pub(super) coverage: Coverage,
    /// Mail that is left out does not make the command fail.
    pub(super) accepts_loss: bool,
    dry_run: bool,
    accounts: BTreeMap<String, Counts>,
    pub(super) queue: Counts,
    /// Recipients that got the former primary's outcome.
    pub(super) settled: u64,
    queue_warnings: Vec<QueueWarning>,
    unplaced: Vec<Omission>,
}

impl Summary {
    pub(super) fn new(cluster: String, taken_ms: u64, dry_run: bool) -> Self {
        Self {
            cluster,
            taken_ms,
            dry_run,
            ..Self::default()
        }
    }

    pub(super) fn row(&mut self, address: &str) -> &mut Counts {
        self.accounts.entry(address.to_owned()).or_default()
    }

    pub(super) fn warn(&mut self, queue_id: String, reason: &str) {
        let reason = reason.to_owned();
        self.queue_warnings.push(QueueWarning { queue_id, reason });
    }

    /// Lists messages that are left out, unless there are none.
    pub(super) fn omit(&mut self, account: &str, which: &str, messages: usize, reason: &str) {
        self.unplaced.extend((messages > 0).then(|| Omission {
            account: account.to_owned(),
            which: which.to_owned(),
            messages: messages as u64,
            reason: reason.to_owned(),
        }));
    }

    /// What the merge has left out, in a few words; empty if nothing.
    pub(super) fn left_out(&self) -> String {
        let mut faults = self.coverage.faults();
        if !self.unplaced.is_empty() {
            let messages: u64 = self.unplaced.iter().map(|it| it.messages).sum();
            let messages = output::counted(messages, "message", "messages");
            faults.push(format!("it listed {messages} as not merged"));
        }
        faults.join("; ")
    }

    /// Prints it, also after a failure. Fails if the merge has, or has left out mail that is not accepted as lost.
    pub(super) fn print(
        self,
        outcome: Result<(), AdminError>,
        json: bool,
    ) -> Result<(), AdminError> {
        let has_loss = !self.unplaced.is_empty() || self.coverage.lacks_mail();
        let is_complete = outcome.is_ok() && !has_loss;
        let is_success = outcome.is_ok() && (!has_loss || self.accepts_loss);
        if !is_success {
            output::bad_news();
        }
        let row = |(account, it): (&String, &Counts)| json!({ "account": account, "merged": it.merged, "known": it.known });
        let rows: Vec<Value> = self.accounts.iter().map(row).collect();
        let merged: u64 = self.accounts.values().map(|it| it.merged).sum();
        let known: u64 = self.accounts.values().map(|it| it.known).sum();
        let error = outcome.err().map(|error| error.to_string());
        let result = json!({
            "cluster": self.cluster,
            "taken_ms": self.taken_ms,
            "source": self.coverage,
            "dry_run": self.dry_run,
            "merged": merged,
            "known": known,
            "accounts": rows,
            "queue": self.queue,
            "settled": self.settled,
            "queue_warnings": self.queue_warnings,
            "unplaced": self.unplaced,
            "complete": is_complete,
            "error": error,
        });
        if !json && !rows.is_empty() {
            output::rows(false, &["account", "merged", "known"], &rows);
        }
        output::done(json, &self.sentence(merged, known), &result);
        if !json && !self.queue_warnings.is_empty() {
            output::line(&"\nnot settled:");
            output::rows(false, &["queue_id", "reason"], &self.queue_warnings);
        }
        if !json && !self.unplaced.is_empty() {
            output::line(&"\nnot merged:");
            let columns = ["account", "which", "messages", "reason"];
            output::rows(false, &columns, &self.unplaced);
        }
        output::warnings(&self.coverage.warnings());
        if has_loss && !self.accepts_loss {
            output::aside(&format_args!(
                "postino: the merge leaves mail out: {}\n      -> correct that and repeat the command, or add --accept-loss",
                self.left_out()
            ));
        }
        if let Some(error) = error {
            let error = output::harmless(&error);
            output::aside(&format_args!(
                "postino: the merge is unfinished: {error}\n      -> repeat the command"
            ));
        }
        is_success.then_some(()).ok_or(AdminError::Shown)
    }

    fn sentence(&self, merged: u64, known: u64) -> String {
        let mut sentence = format!(
            "{} {} to mailboxes and {} to the queue; {} already known; the source is of {}",
            if self.dry_run { "would add" } else { "added" },
            output::counted(merged, "message", "messages"),
            self.queue.merged,
            known + self.queue.known,
            output::time(self.taken_ms)
        );
        if self.settled > 0 {
            let verb = if self.dry_run {
                "would settle"
            } else {
                "settled"
            };
            let recipients = output::counted(self.settled, "recipient", "recipients");
            sentence += &format!("\n{verb} {recipients} in the queue and the quarantine");
        }
        if self.queue.merged > 0 && !self.dry_run {
            sentence +=
                "\nthe queued messages do not leave for other servers until: postino queue release";
        }
        sentence
    }
}
