//! What is wrong with a file or a row, and which option helps.

use std::path::Path;

/// A problem of a row, or of the whole file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Problem {
    /// The line of the file, from 1; 0 if no line is at fault.
    pub line: u64,
    /// The cause. It names no flag, so a web page can show it too.
    pub reason: String,
    /// The option or action that solves the problem, if there is one.
    pub remedy: Option<Remedy>,
}

/// What the operator can do about a problem, other than edit the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// Set [`AccountOptions::domain`](crate::AccountOptions::domain).
    Domain,
    /// Set [`AccountOptions::scheme`](crate::AccountOptions::scheme).
    Scheme,
    /// Set [`AccountOptions::generate_passwords`](crate::AccountOptions::generate_passwords).
    GeneratePasswords,
    /// Give a [`Mapping`](crate::Mapping) for the column.
    MapColumn,
    /// Add the domain first.
    AddDomain,
}

impl Problem {
    pub(crate) fn new(line: u64, reason: impl Into<String>) -> Self {
        Self {
            line,
            reason: reason.into(),
            remedy: None,
        }
    }

    pub(crate) fn with(mut self, remedy: Remedy) -> Self {
        self.remedy = Some(remedy);
        self
    }

    /// The reason after the name of the file and the line.
    pub fn in_file(&self, path: &Path) -> String {
        match self.line {
            0 => format!("{}: {self}", path.display()),
            line => format!("{}: line {line}: {self}", path.display()),
        }
    }

    /// The reason, followed by the flag or command of the remedy.
    pub fn for_command_line(&self) -> String {
        let advice = match self.remedy {
            None => return self.reason.clone(),
            Some(Remedy::Domain) => "pass --domain",
            Some(Remedy::Scheme) => "pass --default-scheme",
            Some(Remedy::GeneratePasswords) => {
                "--generate-passwords FILE writes new ones to a private file"
            }
            Some(Remedy::MapColumn) => {
                "--column HEADING=FIELD or --column NUMBER=FIELD says what a column holds"
            }
            Some(Remedy::AddDomain) => "postino domain add adds it",
        };
        format!("{}; {advice}", self.reason)
    }
}

/// The problems of single rows.
#[derive(Debug, Clone, Default)]
pub struct Notes {
    /// Rows, or parts of rows, that were left out. The import is incomplete.
    pub skipped: Vec<Problem>,
    /// Guesses, and data that is ignored.
    pub warnings: Vec<Problem>,
}

impl Notes {
    pub(crate) fn append(&mut self, other: Self) {
        self.skipped.extend(other.skipped);
        self.warnings.extend(other.warnings);
    }

    pub(crate) fn skip(&mut self, line: u64, reason: impl Into<String>) {
        self.skipped.push(Problem::new(line, reason));
    }

    pub(crate) fn warn(&mut self, line: u64, reason: impl Into<String>) {
        self.warnings.push(Problem::new(line, reason));
    }
}
