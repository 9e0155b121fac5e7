//! Compares an account file's passwords, states and quotas with those of existing accounts.

use std::collections::{BTreeMap, HashMap, HashSet};

use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::credential::GivenPassword;
use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::GetPasswordHashesRequest;
use postino_proto::store::v1::{AccountEntry, AccountState, Credential};
use postino_roster::{Account, Quota};

use super::change::{Change, Login, Origin, Step};
use super::inventory::{Inventory, domain_of};
use super::mappings::{Mappings, SWITCHED};
use super::report::{Outcome, Report};

/// A comparison may take as long as a login.
const ACCOUNTS_PER_CALL: usize = 250;
const CALLS_AT_ONCE: usize = 4;
/// The most accounts without an entry that a report names.
const MISSING: usize = 1000;
/// The most accounts that a report names for one quota.
const SAME_QUOTA: usize = 20;

/// An account's password, compared with the file's.
#[derive(Debug, Clone, Copy)]
pub(super) struct Password {
    pub(super) differs: bool,
    /// `Other` also if the account has none.
    pub(super) origin: Origin,
}

/// Compares the passwords of the accounts that exist. The result is by folded address.
pub(super) async fn passwords(
    admin: &AdminClient,
    accounts: &[Account],
    inventory: &Inventory,
) -> Result<HashMap<String, Password>, CallError> {
    let existing = accounts.iter().filter_map(|account| {
        let key = account.address.folded();
        let old = inventory.accounts.get(&key)?;
        let has_login = !old.shared && old.state() == AccountState::Active;
        Some((key, account.password.clone().filter(|_| has_login)?))
    });
    let calls = futures::stream::iter(existing)
        .chunks(ACCOUNTS_PER_CALL)
        .map(|given| compare(admin, given));
    let (mut results, mut all) = (calls.buffer_unordered(CALLS_AT_ONCE), HashMap::new());
    while let Some(compared) = results.try_next().await? {
        all.extend(compared);
    }
    Ok(all)
}

async fn compare(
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
            let origin = match GivenPassword::is_disabling(&stored) {
                true => Origin::DisablingFile,
                false if stored.import_id.is_empty() => Origin::Other,
                false => Origin::File,
            };
            let differs = !password.matches(&stored);
            (key, Password { differs, origin })
        }))
    });
    compared
        .await
        .map_err(|error| CallError::Unavailable(error.to_string()))
}

/// Why `--mirror` leaves an existing account as it is, if it does.
pub(super) fn protection(
    key: &str,
    stored: &Mappings,
    inventory: &Inventory,
) -> Option<&'static str> {
    match inventory.is_switched(key) {
        true => Some(SWITCHED),
        false => stored
            .managed
            .contains(domain_of(key))
            .then_some("LDAP or SCIM manages its domain"),
    }
}

/// The steps that make an existing account like its entry. `protection` is from [`protection`].
pub(super) fn mirror(
    account: Account,
    old: &AccountEntry,
    password: Option<Password>,
    protection: Option<&str>,
    report: &mut Report,
) -> Vec<Step> {
    let (line, address) = (account.line, account.address.to_string());
    let is_local = password.is_some_and(|it| it.origin == Origin::Other);
    if let Some(why) = protection.or(is_local.then_some("it does not come from an import"))
        && password.is_some_and(|it| it.differs)
        && !account.disabled
    {
        report.warn(
            line,
            format!("the password of {address} differs, and stays: {why}"),
        );
    }
    let step = |change, subject| Step {
        line,
        name: address.clone(),
        change,
        outcome: Outcome::Changed,
        subject,
    };
    let mut steps = Vec::new();
    if protection.is_none() {
        let login = login(&account, old, password);
        if old.disabled && !account.disabled && login.disabled.is_none() && !old.shared {
            let why = "was not disabled by an import, and stays disabled; postino account enable enables it";
            report.warn(line, format!("{address} {why}"));
        }
        let is_new = login.password.is_some() && password.is_some_and(|it| it.differs);
        if login.password.is_some() || login.disabled.is_some() {
            let state = match login.disabled {
                Some(true) => ", disabled",
                Some(false) => ", enabled",
                None => "",
            };
            let new = if is_new && !account.disabled {
                ", new password"
            } else {
                ""
            };
            steps.push(step(
                Change::Login(login),
                format!("account {address}{new}{state}"),
            ));
        }
        let is_other =
            |it: &Quota| (it.bytes, it.messages) != (old.quota_octets, old.quota_messages);
        if let Some(quota) = account.quota.filter(is_other) {
            let change = Change::Update {
                password: None,
                quota: Some(quota),
            };
            steps.push(step(change, format!("account {address}, {quota}")));
        }
        if !account.name.is_empty() && account.name != old.name {
            steps.push(Step::name(line, address.clone(), account.name));
        }
    }
    if steps.is_empty() {
        let why = protection.map(|why| format!(": {why}")).unwrap_or_default();
        report.record(line, Outcome::Unchanged, format!("account {address}{why}"));
    }
    steps
}

/// The accounts with a quota that their entries lack, by bytes and messages. Nothing records whether a quota is the
/// default, an administrator's or an earlier file's, so it stays.
#[derive(Default)]
pub(super) struct KeptQuotas(BTreeMap<(u64, u64), Vec<String>>);

impl KeptQuotas {
    pub(super) fn add(&mut self, account: &Account, old: &AccountEntry) {
        let quota = (old.quota_octets, old.quota_messages);
        if account.quota.is_none() && quota != (0, 0) {
            self.0
                .entry(quota)
                .or_default()
                .push(account.address.to_string());
        }
    }

    pub(super) fn report(self, report: &mut Report) {
        for ((bytes, messages), mut addresses) in self.0 {
            let more = addresses.len().saturating_sub(SAME_QUOTA);
            addresses.truncate(SAME_QUOTA);
            addresses.extend((more > 0).then(|| format!("and {more} more")));
            let (quota, addresses) = (Quota { bytes, messages }, addresses.join(", "));
            report.warn(
                0,
                format!("these accounts have no quota in the file, and keep {quota}: {addresses}"),
            );
        }
    }
}

/// Only an account that a file has disabled is enabled: an operator may have disabled it after a break-in.
fn login(account: &Account, old: &AccountEntry, password: Option<Password>) -> Login {
    let was_disabling = password.is_some_and(|it| it.origin == Origin::DisablingFile);
    let disabled = match (account.disabled, old.disabled) {
        (true, false) if !old.shared => Some(true),
        (false, true) if was_disabling => Some(false),
        _ => None,
    };
    let origin = match account.disabled && (was_disabling || !old.disabled) {
        true => Origin::DisablingFile,
        false => Origin::File,
    };
    let is_due = |it: Password| it.origin != Origin::Other && (it.differs || it.origin != origin);
    Login {
        password: account
            .password
            .clone()
            .filter(|_| password.is_some_and(is_due)),
        origin,
        disabled,
    }
}

/// Names the accounts of the file's domains that it lacks.
pub(super) fn name_missing(named: &HashSet<String>, stored: &Mappings, report: &mut Report) {
    let mut missing = stored
        .all
        .iter()
        .filter(|(key, it)| it.account && !named.contains(*key));
    for (_, old) in missing.by_ref().take(MISSING) {
        report.warn(
            0,
            format!("{} has no valid entry in the file, and stays", old.address),
        );
    }
    if missing.next().is_some() || !stored.partial.is_empty() {
        report.warn(0, "more accounts have no entry in the file, and stay");
    }
}
