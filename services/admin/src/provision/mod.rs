//! Domains, accounts and aliases from files: `account import`, `alias import` and `apply`.
//!
//! Each command loads the names in its file, and has `postino_planner` turn the entries into steps. The steps are
//! then carried out, unless it is a dry run, and one report is printed.

mod account_import;
mod alias_import;
mod apply;
mod change;
mod load;
mod manifest;
mod mirror;
mod passwords;
mod rules;

use std::io::Read as _;
use std::path::Path;

use postino_command::input::EncodingArg;
use postino_planner::{Note, Report};
use postino_roster::Problem;

use crate::{AdminError, output};
pub use account_import::AccountImportArgs;
pub(crate) use account_import::import_accounts;
pub use alias_import::AliasImportArgs;
pub(crate) use alias_import::import_aliases;
pub use apply::{ApplyArgs, apply};

fn read(file: &Path) -> Result<Vec<u8>, AdminError> {
    let mut bytes = Vec::new();
    let read = postino_command::input::open(file).and_then(|mut it| it.read_to_end(&mut bytes));
    match read.map_err(|error| AdminError::Input(format!("{}: {error}", file.display())))? {
        0 if file == Path::new("-") => Err(AdminError::Input(
            "standard input is empty; kubectl exec and docker exec need -i".to_owned(),
        )),
        _ => Ok(bytes),
    }
}

/// The content of an imported file, converted to UTF-8.
fn read_as(file: &Path, encoding: EncodingArg) -> Result<Vec<u8>, AdminError> {
    let text = encoding.decode(&read(file)?).map(String::into_bytes);
    text.map_err(|error| AdminError::Input(format!("{}: {error}", file.display())))
}

/// The error for a problem of the whole file.
fn unreadable(file: &Path, problem: &Problem) -> AdminError {
    let (file, why) = (file.display(), problem.for_command_line());
    AdminError::Input(match problem.line {
        0 => format!("{file}: {why}"),
        line => format!("{file}: line {line}: {why}"),
    })
}

/// Prints the report. Fails if anything was left behind.
fn print(mut report: Report, json: bool) -> Result<(), AdminError> {
    report.sort();
    if report.has_failed() {
        output::bad_news();
    }
    for item in report.items.iter().filter(|_| !json) {
        let subject = output::harmless(&item.subject);
        let effect = item.effect.as_ref().map(|it| format!(": {it}"));
        let (verb, effect) = (report.verb(item.outcome), effect.unwrap_or_default());
        output::line(&format_args!("{verb} {subject}{effect}"));
    }
    for (kind, notes) in [("warning", &report.warnings), ("skipped", &report.skipped)] {
        for Note { line, reason } in notes {
            let text = match line {
                0 => reason.clone(),
                _ => format!("{}: {reason}", report.place(*line)),
            };
            let text = output::harmless(&text);
            output::aside(&format_args!("postino: {kind}: {text}"));
        }
    }
    match json {
        true => output::streamed(&report),
        false => output::line(&report.summary()),
    }
    if let Some(file) = report.password_file.as_ref().filter(|_| !json) {
        let file = file.display();
        output::line(&format_args!(
            "the generated passwords are in {file}; hand them out, then delete the file"
        ));
    }
    if let Some(next) = report.next() {
        output::aside(&format_args!("      -> {next}"));
    }
    match report.has_failed() {
        true => Err(AdminError::Shown),
        false => Ok(()),
    }
}
