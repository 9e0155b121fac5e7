//! What became of the items of an import, a migration or a restore.

use serde::Serialize;
use serde_json::{Value, json};

use super::kind::Kind;
use crate::{AdminError, output};

const AGAIN: &str = "remove the cause and repeat the command: it stores nothing twice";

#[derive(Debug, Serialize)]
struct Failure {
    item: String,
    reason: String,
}

/// The counts of one collection.
#[derive(Debug, Serialize)]
pub(crate) struct Tally {
    address: String,
    kind: Kind,
    pub(crate) name: String,
    pub(crate) added: u64,
    pub(crate) updated: u64,
    pub(crate) unchanged: u64,
    pub(crate) deleted: u64,
    pub(crate) failed: u64,
    /// Items that were read without one of their parts. `warnings` names those.
    pub(super) partial: u64,
    failures: Vec<Failure>,
    /// About items that were stored.
    warnings: Vec<String>,
}

impl Tally {
    pub(crate) fn new(address: &str, kind: Kind, name: &str) -> Self {
        Self {
            address: address.to_owned(),
            kind,
            name: name.to_owned(),
            added: 0,
            updated: 0,
            unchanged: 0,
            deleted: 0,
            failed: 0,
            partial: 0,
            failures: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// The items that were left out, wholly or in part.
    pub(crate) fn losses(&self) -> u64 {
        self.failed + self.partial
    }

    pub(super) fn warn(&mut self, item: &str, warning: &str) {
        self.warnings.push(format!("{item}: {warning}"));
    }

    pub(crate) fn fail(&mut self, item: &str, reason: &dyn std::fmt::Display) {
        self.failed += 1;
        self.failures.push(Failure {
            item: item.to_owned(),
            reason: reason.to_string(),
        });
    }
}

/// Prints the counts as a table, then the warnings and the failures.
pub(crate) fn table(tallies: &[Tally]) {
    if !tallies.is_empty() {
        let mut columns = vec![
            "address",
            "kind",
            "name",
            "added",
            "updated",
            "unchanged",
            "failed",
        ];
        columns.extend(tallies.iter().any(|it| it.deleted > 0).then_some("deleted"));
        output::rows(false, &columns, tallies);
    }
    for tally in tallies {
        output::warnings(&tally.warnings);
    }
    let failures = tallies.iter().flat_map(|it| &it.failures);
    output::warnings(&Vec::from_iter(
        failures.map(|it| format!("{}: {}", it.item, it.reason)),
    ));
}

/// An error if items were left out.
pub(crate) fn incomplete(tallies: &[Tally]) -> Option<AdminError> {
    let losses: u64 = tallies.iter().map(Tally::losses).sum();
    let extent = match tallies.iter().any(|it| it.partial > 0) {
        true => ", wholly or in part",
        false => "",
    };
    let items = output::counted(losses, "item was", "items were");
    (losses > 0).then(|| AdminError::Input(format!("{items} left out{extent}")))
}

/// The result of a command.
#[derive(Default, Serialize)]
pub(crate) struct Report {
    pub(crate) dry_run: bool,
    pub(crate) collections: Vec<Tally>,
    pub(crate) warnings: Vec<String>,
}

impl Report {
    /// Prints it, also after an error. Fails then, or if an item was left out.
    pub(crate) fn print(
        self,
        outcome: Result<(), AdminError>,
        json: bool,
    ) -> Result<(), AdminError> {
        let error = outcome.err().or_else(|| incomplete(&self.collections));
        let next = error
            .as_ref()
            .map(|it| it.next_step().unwrap_or_else(|| AGAIN.to_owned()));
        if error.is_some() {
            output::bad_news();
        }
        if json {
            let mut result = json!(self);
            result["error"] = Value::from(error.as_ref().map(AdminError::to_string));
            result["next"] = json!(next);
            output::done(true, "", &result);
        } else {
            table(&self.collections);
            output::warnings(&self.warnings);
        }
        if self.dry_run {
            output::aside(&"dry run: nothing was changed");
        }
        error.map_or(Ok(()), |error| {
            output::refused(false, &error, next.as_deref());
            Err(AdminError::Shown)
        })
    }
}
