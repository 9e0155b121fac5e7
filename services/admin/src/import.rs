//! `postino account import`: accounts from a CSV file.

use std::path::Path;

use futures::StreamExt;
use postino_client::credential::Params;
use postino_client::{AdminClient, CallError};
use postino_types::Secret;
use serde_json::json;

use super::progress::{Progress, Unit};
use super::{AdminError, account, output, password};

/// Accounts that are being added at once: hashing takes a core each.
const AT_ONCE: usize = 8;
/// What to do if the system has gone.
const AGAIN: &str = "repeat it once postino cluster status says that the nodes are up: accounts that are there \
                     are named, and stay as they are";

/// An account of the file: its line, its address and its password.
type Entry = (u64, String, Secret);

/// What has come of the lines.
#[derive(Debug, Default)]
struct Imported {
    added: usize,
    /// Why the others were not, with their lines.
    refused: Vec<String>,
    /// The system cannot be reached any more: the lines that follow were not tried.
    broke_off: bool,
}

/// Adds each account of the file. What is wrong with a line is told with its number; the other
/// lines are done all the same, and then the command is refused. It can be repeated: an account
/// that exists is one of those errors.
pub(crate) async fn run(admin: &AdminClient, file: &Path, json: bool) -> Result<(), AdminError> {
    let entries = read(file)?;
    let total = entries.len();
    let params = password::params(admin).await?;
    let Imported {
        added,
        refused,
        broke_off,
    } = add_all(admin, entries, &params).await;
    if refused.is_empty() {
        output::done(
            json,
            &format!("added {added} accounts"),
            &json!({ "added": added }),
        );
        return Ok(());
    }
    let lines = refused.join("\n");
    let error = AdminError::Input(format!("added {added} of {total} accounts\n{lines}"));
    match broke_off {
        true => Err(AdminError::Known {
            error: Box::new(error),
            next: AGAIN,
        }),
        false => Err(error),
    }
}

/// Adds the accounts, as long as the system can be reached.
async fn add_all(admin: &AdminClient, entries: Vec<Entry>, params: &Params) -> Imported {
    let total = entries.len();
    let add = |(line, address, password): Entry| async move {
        let added = account::add(admin, &address, password, params).await;
        added.map_err(|error| {
            let has_gone = matches!(error, AdminError::Call(CallError::Unavailable(_)));
            (format!("line {line}: {address}: {error}"), has_gone)
        })
    };
    let progress = Progress::new(Unit::Steps, total as u64);
    let mut results = futures::stream::iter(entries).map(add).buffered(AT_ONCE);
    let mut imported = Imported::default();
    while let Some(result) = results.next().await {
        match result {
            Ok(()) => imported.added += 1,
            Err((why, has_gone)) => {
                imported.refused.push(why);
                imported.broke_off = has_gone;
            }
        }
        if imported.broke_off {
            break;
        }
        progress.add(1);
        progress.now(&format!("{} of {total} accounts are added", imported.added));
    }
    imported
}

/// The lines of address,password with their numbers. A header line is left out.
fn read(file: &Path) -> Result<Vec<Entry>, AdminError> {
    let wrong =
        |error: &dyn std::fmt::Display| AdminError::Input(format!("{}: {error}", file.display()));
    let mut reader = csv::ReaderBuilder::new();
    reader.has_headers(false);
    let mut reader = reader.from_path(file).map_err(|error| wrong(&error))?;
    let mut entries = Vec::new();
    for record in reader.records() {
        let record = record.map_err(|error| wrong(&error))?;
        let line = record.position().map_or(0, csv::Position::line);
        match (record.get(0), record.get(1), record.len()) {
            (Some("address"), Some("password"), 2) if entries.is_empty() => {}
            (Some(address), Some(password), 2) => {
                // Blanks may belong to a password.
                entries.push((line, address.trim().to_owned(), Secret::new(password)));
            }
            _ => return Err(wrong(&format!("line {line} is not address,password"))),
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use postino_client::Channels;
    use postino_config::GrpcConfig;
    use postino_proto::admin::v1::CredentialCost;

    use super::*;

    /// Each line that followed was tried, for half a minute where a shard had no leader, and told.
    #[tokio::test]
    async fn an_import_ends_where_the_system_has_gone() {
        let nowhere = vec!["http://127.0.0.1:1".to_owned()];
        let channels = Channels::new(GrpcConfig::default());
        let admin = AdminClient::new(nowhere, channels, Duration::from_secs(9));
        let cost = CredentialCost {
            argon2_memory: 64 << 10,
            argon2_passes: 1,
            argon2_lanes: 1,
            scram_iterations: 0,
        };
        let entry = |line| (line, "a@a.test".to_owned(), Secret::new("x"));
        let imported = add_all(&admin, (1..100).map(entry).collect(), &cost.into()).await;
        assert!(imported.broke_off);
        assert_eq!((imported.added, imported.refused.len()), (0, 1));
    }
}
