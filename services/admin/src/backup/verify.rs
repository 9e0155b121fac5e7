//! `postino backup verify`.

use std::path::Path;

use postino_store::backup::{Location, ObjectCheck, Opened, check_objects};
use serde_json::json;

use super::{KeyArgs, PROGRESS, TELL, report};
use crate::target::Target;
use crate::{AdminError, output};

/// What is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    All,
    /// Only the backup's own files.
    Files,
}

pub(super) async fn verify(
    backup: &Path,
    keys: &KeyArgs,
    scope: Scope,
    target: &Target,
) -> Result<(), AdminError> {
    let location = Location::parse(backup)?;
    let source = match Opened::at(&location, keys.keyring()?).await? {
        Opened::Backup(source) => source,
        Opened::Archive(_) => {
            return Err(AdminError::Input(format!(
                "{location} is a log archive; check it with postino archive verify {location}"
            )));
        }
        Opened::Neither(refusal) => return Err(refusal.into()),
    };
    source.verify(TELL).await?;
    let summary = source.summary();
    let check = match scope == Scope::All && summary.bucket_bytes > 0 {
        true => check_objects(&source, &target.channels()?, &named_store(target), TELL).await?,
        false => ObjectCheck::skipped(&source),
    };
    PROGRESS.end();
    let loss = check.loss();
    let is_complete = loss.is_none() && check.unchecked.is_none() && summary.lost_bodies == 0;
    let what = match is_complete {
        true => "holds a complete backup",
        false => "holds the intact files of a backup",
    };
    let (mut sentence, mut result) = report::describe(what, &summary);
    result["complete"] = json!(is_complete);
    result["objects_checked"] = json!(check.unchecked.is_none());
    result["missing_objects"] = json!(check.bad);
    if let Some(loss) = &loss {
        sentence += &format!("; {loss}");
        output::bad_news();
    }
    output::done(target.json, &sentence, &result);
    output::warnings(check.warning().as_slice());
    match loss {
        Some(_) => Err(AdminError::Shown),
        None => Ok(()),
    }
}

/// The store that a flag or a variable names. The default one may be of another system.
pub(crate) fn named_store(target: &Target) -> Vec<String> {
    match target.is_named().then(|| target.endpoint()) {
        Some(Ok(endpoint)) => vec![endpoint],
        Some(Err(error)) => {
            output::warnings(&[error.to_string()]);
            Vec::new()
        }
        None => Vec::new(),
    }
}
