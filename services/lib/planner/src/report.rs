//! What became of the entries of a file, or would in a dry run.

use std::collections::HashSet;
use std::path::PathBuf;

use postino_roster::Notes;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};
use serde_json::json;

/// The next step after the connection was lost.
const REPEAT: &str = "repeat the command once postino cluster status shows that the nodes are up";

/// The effect of an entry on the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It is new.
    Added,
    /// It existed, and differed.
    Changed,
    /// It was in place.
    Unchanged,
    /// The file lacks it.
    Removed,
}

impl Outcome {
    /// Of something that exists.
    pub fn changed_if(differs: bool) -> Self {
        match differs {
            true => Self::Changed,
            false => Self::Unchanged,
        }
    }
}

/// An entry that is in place, or was removed.
#[derive(Debug, Serialize)]
pub struct Item {
    /// 0 if it concerns no line.
    pub line: u64,
    /// The effect.
    pub outcome: Outcome,
    /// Such as `account alice@example.org`.
    pub subject: String,
    /// What a rule does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
}

/// A remark on a line of the file. It never quotes a field that may be a password.
#[derive(Debug, Serialize)]
pub struct Note {
    /// 0 if it concerns no line.
    pub line: u64,
    /// The text.
    pub reason: String,
}

/// Everything that the command tells.
#[derive(Debug)]
pub struct Report {
    /// The plural for the entries of the file.
    noun: &'static str,
    /// Whether nothing is changed.
    pub dry_run: bool,
    /// The entries that are in place, or were removed.
    pub items: Vec<Item>,
    /// What was left behind, which makes the command fail.
    pub skipped: Vec<Note>,
    /// Guesses, and what an operator's decision keeps as it is.
    pub warnings: Vec<Note>,
    /// The entries that stop a manifest before any change.
    pub invalid: Vec<Note>,
    /// Steps without a result, because the system became unreachable.
    pub unfinished: usize,
    /// Where generated passwords were written.
    pub password_file: Option<PathBuf>,
    /// Each of several files, with the number of lines before it. Lines are numbered through all files, and
    /// line 0 is in none.
    pub files: Vec<(String, u64)>,
}

impl Report {
    /// An empty report. `noun` is the plural for the entries of the file.
    pub fn new(noun: &'static str, dry_run: bool) -> Self {
        Self {
            noun,
            dry_run,
            items: Vec::new(),
            skipped: Vec::new(),
            warnings: Vec::new(),
            invalid: Vec::new(),
            unfinished: 0,
            password_file: None,
            files: Vec::new(),
        }
    }

    /// Notes an entry that is in place, or was removed.
    pub fn record(&mut self, line: u64, outcome: Outcome, subject: String) {
        self.items.push(Item {
            line,
            outcome,
            subject,
            effect: None,
        });
    }

    /// Notes a mail flow rule that is in place.
    pub fn record_rule(&mut self, line: u64, outcome: Outcome, label: &str, effect: &str) {
        self.items.push(Item {
            line,
            outcome,
            subject: format!("rule {label}"),
            effect: Some(effect.to_owned()),
        });
    }

    /// Notes something that was left behind, which makes the command fail.
    pub fn skip(&mut self, line: u64, reason: impl Into<String>) {
        let reason = reason.into();
        self.skipped.push(Note { line, reason });
    }

    /// Notes an entry that stops a manifest.
    pub fn reject(&mut self, line: u64, reason: impl Into<String>) {
        let reason = reason.into();
        self.invalid.push(Note { line, reason });
    }

    /// Notes something that does not make the command fail.
    pub fn warn(&mut self, line: u64, reason: impl Into<String>) {
        let reason = reason.into();
        self.warnings.push(Note { line, reason });
    }

    /// Takes in the problems that reading the file has found.
    pub fn add_notes(&mut self, notes: &Notes) {
        for problem in &notes.skipped {
            self.skip(problem.line, problem.for_command_line());
        }
        for problem in &notes.warnings {
            self.warn(problem.line, problem.for_command_line());
        }
    }

    /// The file of a line, if there are several, and the line's number in it.
    fn locate(&self, line: u64) -> (Option<&str>, u64) {
        match self.files.iter().rfind(|(_, before)| *before < line) {
            Some((file, before)) => (Some(file), line - before),
            None => (None, line),
        }
    }

    /// A line as messages name it.
    pub fn place(&self, line: u64) -> String {
        match self.locate(line) {
            (Some(file), line) => format!("line {line} of {file}"),
            (None, line) => format!("line {line}"),
        }
    }

    fn count(&self, outcome: Outcome) -> usize {
        self.items
            .iter()
            .filter(|item| item.outcome == outcome)
            .count()
    }

    /// The word before an item.
    pub fn verb(&self, outcome: Outcome) -> &'static str {
        match (outcome, self.dry_run) {
            (Outcome::Added, false) => "added",
            (Outcome::Added, true) => "would add",
            (Outcome::Changed, false) => "changed",
            (Outcome::Changed, true) => "would change",
            (Outcome::Removed, false) => "removed",
            (Outcome::Removed, true) => "would remove",
            (Outcome::Unchanged, _) => "unchanged",
        }
    }

    /// The number of lines that were left out, and of those that were left out in part.
    fn left_out(&self) -> (usize, usize) {
        let lines = self.skipped.iter().map(|it| it.line);
        let mut whole: HashSet<u64> = lines.clone().filter(|it| *it != 0).collect();
        let partial = self
            .items
            .iter()
            .filter(|it| whole.remove(&it.line))
            .count();
        (whole.len() + lines.filter(|it| *it == 0).count(), partial)
    }

    /// The numbers, on one line.
    pub fn summary(&self) -> String {
        let (verb, added) = (self.verb(Outcome::Added), self.count(Outcome::Added));
        let noun = match (added, self.noun) {
            (1, "accounts") => "account",
            (1, "entries") => "entry",
            (_, plural) => plural,
        };
        let mut summary = format!("{verb} {added} {noun}");
        let (skipped, partial) = self.left_out();
        for (word, count) in [
            (self.verb(Outcome::Changed), self.count(Outcome::Changed)),
            (self.verb(Outcome::Removed), self.count(Outcome::Removed)),
            ("unchanged", self.count(Outcome::Unchanged)),
            ("skipped", skipped),
            ("unfinished", self.unfinished),
        ] {
            if count > 0 {
                summary += &format!(", {word} {count}");
            }
        }
        match partial {
            0 => summary,
            1 => format!("{summary}; 1 line is incomplete"),
            _ => format!("{summary}; {partial} lines are incomplete"),
        }
    }

    /// Whether anything was left behind.
    pub fn has_failed(&self) -> bool {
        !self.skipped.is_empty() || self.unfinished > 0
    }

    /// What the operator should do now, if anything.
    pub fn next(&self) -> Option<&'static str> {
        (self.unfinished > 0).then_some(REPEAT)
    }

    /// Puts each list in the order of the file.
    pub fn sort(&mut self) {
        self.items.sort_by_key(|item| item.line);
        for notes in [&mut self.skipped, &mut self.warnings, &mut self.invalid] {
            notes.sort_by_key(|note| note.line);
        }
    }
}

/// Lists up to four names in order, or else three and the number of the rest.
pub fn first_few(names: &[String]) -> String {
    let mut names = names.to_vec();
    names.sort();
    names.dedup();
    let shown = if names.len() > 4 { 3 } else { names.len() };
    some_of(&names[..shown], names.len())
}

/// Lists `names`, and counts the rest of `total`.
pub fn some_of(names: &[String], total: usize) -> String {
    match total.saturating_sub(names.len()) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// The keys are sorted, as in the JSON of all commands.
impl Serialize for Report {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("added", &self.count(Outcome::Added))?;
        map.serialize_entry("changed", &self.count(Outcome::Changed))?;
        map.serialize_entry("dry_run", &self.dry_run)?;
        if self.has_failed() {
            map.serialize_entry("error", &self.summary())?;
        }
        map.serialize_entry("items", &Located(self, &self.items))?;
        if self.has_failed() {
            map.serialize_entry("next", &self.next())?;
        }
        if let Some(file) = &self.password_file {
            map.serialize_entry("password_file", &file.to_string_lossy())?;
        }
        map.serialize_entry("removed", &self.count(Outcome::Removed))?;
        map.serialize_entry("skipped", &Located(self, &self.skipped))?;
        map.serialize_entry("unchanged", &self.count(Outcome::Unchanged))?;
        map.serialize_entry("unfinished", &self.unfinished)?;
        map.serialize_entry("warnings", &Located(self, &self.warnings))?;
        map.end()
    }
}

/// Items or notes, with each line's number in its own file. Only one of them is a JSON value at a time.
struct Located<'a, T>(&'a Report, &'a [T]);

impl<T: Serialize> Serialize for Located<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(report, list) = self;
        serializer.collect_seq(list.iter().map(|one| {
            let mut one = json!(one);
            if let (Some(file), line) = report.locate(one["line"].as_u64().unwrap_or(0)) {
                (one["file"], one["line"]) = (json!(file), json!(line));
            }
            one
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_entry_is_singular() {
        for (noun, summary) in [
            ("accounts", "added 1 account"),
            ("entries", "added 1 entry"),
        ] {
            let mut report = Report::new(noun, false);
            report.record(1, Outcome::Added, String::new());
            assert_eq!(report.summary(), summary);
        }
    }

    #[test]
    fn a_line_is_counted_once() {
        let mut report = Report::new("accounts", false);
        for line in 1..=3 {
            report.record(line, Outcome::Added, String::new());
        }
        for line in [1, 1, 2, 4, 4] {
            report.skip(line, "");
        }
        let summary = "added 3 accounts, skipped 1; 2 lines are incomplete";
        assert_eq!(report.summary(), summary);
    }

    #[test]
    fn the_json_has_the_released_keys_in_their_order() {
        let assert_prints = |report: &Report, expected: &serde_json::Value| {
            let printed = serde_json::to_string_pretty(report).unwrap();
            assert_eq!(printed, format!("{expected:#}"));
        };
        let mut report = Report::new("entries", false);
        report.files = vec![("virtual".to_owned(), 0), ("aliases".to_owned(), 10)];
        report.record(12, Outcome::Added, "alias a@example.org".to_owned());
        report.warn(0, "in no file");
        let mut expected = json!({
            "dry_run": false, "added": 1, "changed": 0, "unchanged": 0, "unfinished": 0, "removed": 0,
            "items": [{"file": "aliases", "line": 2, "outcome": "added", "subject": "alias a@example.org"}],
            "skipped": [],
            "warnings": [{"line": 0, "reason": "in no file"}],
        });
        assert_prints(&report, &expected);

        report.skip(3, "no target");
        report.password_file = Some("new.csv".into());
        expected["skipped"] = json!([{"file": "virtual", "line": 3, "reason": "no target"}]);
        expected["password_file"] = json!("new.csv");
        (expected["error"], expected["next"]) = (json!("added 1 entry, skipped 1"), json!(null));
        assert_prints(&report, &expected);
    }
}
