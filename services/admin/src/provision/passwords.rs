//! Compares a file's passwords with the stored ones, and keeps generated passwords.

use std::collections::HashMap;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::credential::GivenPassword;
use postino_client::{AdminClient, CallError};
use postino_planner::{Inventory, Password};
use postino_proto::admin::v1::GetPasswordHashesRequest;
use postino_proto::store::v1::{AccountState, Credential};
use postino_roster::{Account, password_list};
use postino_types::Secret;

use crate::AdminError;

/// A comparison may take as long as a login.
const ACCOUNTS_PER_CALL: usize = 250;
const CALLS_AT_ONCE: usize = 4;

/// Compares the passwords of the accounts that exist. The result is by folded address.
pub(super) async fn compare(
    admin: &AdminClient,
    accounts: &[Account],
    inventory: &Inventory,
) -> Result<HashMap<String, Password>, CallError> {
    let existing = accounts.iter().filter_map(|account| {
        let key = account.address.folded();
        let old = inventory.entries.get(&key)?;
        let has_login = !old.shared && old.state() == AccountState::Active;
        Some((key, account.password.clone().filter(|_| has_login)?))
    });
    let calls = futures::stream::iter(existing)
        .chunks(ACCOUNTS_PER_CALL)
        .map(|given| compare_some(admin, given));
    let (mut results, mut all) = (calls.buffer_unordered(CALLS_AT_ONCE), HashMap::new());
    while let Some(compared) = results.try_next().await? {
        all.extend(compared);
    }
    Ok(all)
}

async fn compare_some(
    admin: &AdminClient,
    given: Vec<(String, GivenPassword)>,
) -> Result<Vec<(String, Password)>, CallError> {
    let addresses = given.iter().map(|(key, _)| key.clone()).collect();
    let stored = admin
        .get_password_hashes(GetPasswordHashesRequest { addresses })
        .await?;
    let compared = postino_task::blocking(move || {
        let pairs = given.into_iter().zip(stored.hashes);
        Vec::from_iter(pairs.map(|((key, password), stored)| {
            let stored = Credential {
                password_hash: stored.password_hash,
                import_id: stored.import_id,
                ..Credential::default()
            };
            (key, Password::compare(&password, &stored))
        }))
    });
    compared
        .await
        .map_err(|error| CallError::Unavailable(error.to_string()))
}

/// Writes the passwords to a new file that only its owner can read, and syncs it. An existing file may
/// hold the only copy of earlier ones, so it is never replaced.
pub(super) fn save(file: &Path, all: &[(String, Secret)]) -> Result<(), AdminError> {
    let list = password_list(all.iter().map(|(address, it)| (address.as_str(), it)));
    let mut options = OpenOptions::new();
    let created = options.write(true).create_new(true).mode(0o600).open(file);
    let written = created.and_then(|mut created| {
        created.write_all(list.expose().as_bytes())?;
        created.sync_all()
    });
    written.map_err(|error| {
        let why = match error.kind() {
            ErrorKind::AlreadyExists => "the file exists; name a new one".to_owned(),
            _ => error.to_string(),
        };
        AdminError::Input(format!("{}: {why}; no account was added", file.display()))
    })
}
