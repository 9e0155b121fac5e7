//! Copies scripts from another server into an account. Changes made in Postino are never overwritten.

use std::collections::BTreeMap;

use postino_proto::store::v1::ScriptKey;
use serde::{Deserialize, Serialize};

use super::{AccountScripts, files, remote};
use crate::AdminError;

pub(crate) const TOO_LARGE: &str = "the script is over the size limit";
const NOT_ACTIVATED: &str = "it is active on the source, but the account has chosen otherwise here; \
    postino sieve activate changes that";

/// The scripts of an account on the other server.
#[derive(Debug, Default)]
pub struct Found {
    /// By name: the source, or why it cannot be read.
    pub(crate) scripts: BTreeMap<String, Result<Vec<u8>, String>>,
    pub(crate) active: Option<String>,
}

impl Found {
    /// Whether no script was found.
    pub fn is_empty(&self) -> bool {
        self.scripts.is_empty()
    }
}

/// What both sides had after the last copy. It shows which side has changed since.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Baseline {
    hashes: BTreeMap<String, String>,
    active: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Copied,
    /// An earlier run copied it.
    Known,
    /// Postino has another script with this name.
    Kept,
    Refused,
}

/// The outcome of importing one script.
#[derive(Debug, Serialize)]
pub struct ScriptReport {
    pub(crate) name: String,
    pub(crate) outcome: Outcome,
    pub(crate) activated: bool,
    pub(crate) cause: Option<String>,
}

impl ScriptReport {
    /// Whether the script needs no action by the operator.
    pub fn is_complete(&self) -> bool {
        self.cause.is_none()
    }

    fn refuse(&mut self, cause: String) {
        (self.outcome, self.activated, self.cause) = (Outcome::Refused, false, Some(cause));
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Write,
    DryRun,
}

/// The report of each script in an empty account, without a call to the server.
pub(crate) fn check(found: &Found) -> Vec<ScriptReport> {
    let report = |(name, source): (&String, &Result<Vec<u8>, String>)| {
        let mut report = ScriptReport {
            name: name.clone(),
            outcome: Outcome::Copied,
            activated: false,
            cause: None,
        };
        let source = source.as_ref().map_err(|why| format!("{name}: {why}"));
        if let Err(why) = source.and_then(|source| files::compile(name, source)) {
            report.refuse(why);
        }
        report
    };
    found.scripts.iter().map(report).collect()
}

/// Copies the scripts whose names the account does not have.
pub async fn import(
    account: &AccountScripts<'_>,
    found: Found,
) -> Result<Vec<ScriptReport>, AdminError> {
    copy(account, found, &mut Baseline::default(), Mode::Write).await
}

/// Copies what has changed on the other server since `baseline`, and updates that.
pub(crate) async fn copy(
    account: &AccountScripts<'_>,
    found: Found,
    baseline: &mut Baseline,
    mode: Mode,
) -> Result<Vec<ScriptReport>, AdminError> {
    let set = account.list().await?;
    let active = set.active_script().map(|script| script.name.clone());
    let follows = active == baseline.active && active != found.active;
    let mut reports = check(&found);
    // The active script goes last, after those that it may include.
    reports.sort_by_key(|report| found.active.as_ref() == Some(&report.name));
    for report in reports.iter_mut().filter(|report| report.is_complete()) {
        let name = report.name.clone();
        let Some(Ok(source)) = found.scripts.get(&name) else {
            continue;
        };
        let ours = match set.find(&ScriptKey::named(&name)) {
            Some(_) => Some(hash(&account.source(&name).await?)),
            None => None,
        };
        let (theirs, last) = (hash(source), baseline.hashes.get(&name));
        report.outcome = decide(&theirs, ours.as_ref(), last);
        let mut changes = Vec::new();
        match report.outcome {
            Outcome::Copied => changes.push(remote::put(&name, source.clone())),
            Outcome::Kept => {
                report.cause = Some(format!(
                    "{name}: Postino has a different script with this name"
                ));
                continue;
            }
            Outcome::Known | Outcome::Refused => {}
        }
        // Without a record of the last run, an inactive copy means that the user has deactivated it.
        let may_activate = report.outcome == Outcome::Copied || last.is_some() && ours.is_some();
        report.activated = follows && may_activate && found.active.as_ref() == Some(&name);
        changes.extend(report.activated.then(|| remote::activate(Some(&name))));
        if mode == Mode::Write
            && !changes.is_empty()
            && let Some(refusal) = account.change(changes).await?
        {
            report.refuse(format!("{name}: {}", remote::cause(&refusal)));
            continue;
        }
        let is_first = report.outcome == Outcome::Copied && last.is_none();
        let is_idle = is_first && !report.activated && found.active.as_ref() == Some(&name);
        let warning = match is_idle {
            true => Some(NOT_ACTIVATED.to_owned()),
            false => account.missing_globals(source).await?,
        };
        report.cause = warning.map(|warning| format!("{name}: {warning}"));
        baseline.hashes.insert(name, theirs);
    }
    let mut followed = reports.iter().any(|report| report.activated);
    if follows && found.active.is_none() && mode == Mode::Write {
        followed = account
            .change(vec![remote::activate(None)])
            .await?
            .is_none();
    }
    if followed || active == found.active {
        baseline.active = found.active;
    }
    Ok(reports)
}

fn hash(source: &[u8]) -> String {
    blake3::hash(source).to_hex().to_string()
}

/// Compares the hashes of a script on the other server, in Postino, and at the last copy.
fn decide<T: PartialEq>(theirs: &T, ours: Option<&T>, last: Option<&T>) -> Outcome {
    if ours == Some(theirs) || last == Some(theirs) {
        Outcome::Known
    } else if ours.is_none() || ours == last {
        Outcome::Copied
    } else {
        Outcome::Kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_on_the_other_server_are_copied() {
        for (ours, last, expected) in [
            (None, None, Outcome::Copied),
            (Some("old"), Some("old"), Outcome::Copied),
            (Some("new"), None, Outcome::Known),
            (Some("edited"), Some("new"), Outcome::Known),
            (None, Some("new"), Outcome::Known),
            (Some("edited"), Some("old"), Outcome::Kept),
            (Some("edited"), None, Outcome::Kept),
        ] {
            assert_eq!(
                decide(&"new", ours.as_ref(), last.as_ref()),
                expected,
                "{ours:?} {last:?}"
            );
        }
    }
}
