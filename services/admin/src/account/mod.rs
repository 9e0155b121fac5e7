//! `postino account`.

pub(crate) mod app_password;
pub(crate) mod command;
mod deleted_mail;
pub(crate) mod forward;
mod forward_outside;
pub(crate) mod limits;
mod moves;
mod names;
mod offboarding;
mod one_time;
pub(crate) mod password;
mod recent_logins;
mod removal;
mod room;
mod secure;
pub(crate) mod show;
mod source;
mod spam;
pub(crate) mod usage;
mod vacation;

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use postino_client::AdminClient;
use postino_client::credential::Params;
use postino_config::{ByteSize, ByteSizeError};
use postino_proto::admin::v1::{
    AccountUsage, AddAccountRequest, ResetTotpRequest, SetDisabledRequest, SetPasswordRequest,
    SetQuotaRequest,
};
use postino_proto::store::v1::{AccountEntry, AccountState};
use postino_types::Secret;
use serde::Serialize;
use serde_json::json;

use crate::next_step::{ACCOUNTS, ADDRESSES, APP_PASSWORDS, DOMAINS};
use crate::provision::{self, AccountImportArgs};
use crate::target::Target;
use crate::{AdminError, confirmation, output, pages};
use app_password::AppPasswordAction;
use forward::ForwardAction;

/// The subcommands of `postino account`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub enum AccountAction {
    /// Add an account. Prompts for its password.
    Add {
        /// The new address, in a hosted domain.
        address: String,
        /// Read the password from the first line of standard input. This is the default if standard
        /// input is not a terminal.
        #[arg(long)]
        password_stdin: bool,
    },
    /// List the accounts, with their quotas and usage.
    List {
        /// List only the accounts of this domain.
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
        domain: Option<String>,
    },
    /// Remove an account with all its mail. It can be restored during the recovery period.
    Remove {
        /// The account's address.
        address: String,
        /// Do not ask for confirmation. The command asks only on a terminal.
        #[arg(long)]
        yes: bool,
    },
    /// Disable logins for an account and end its sessions. It still receives mail.
    Disable {
        /// The account's address.
        address: String,
    },
    /// Let a disabled account log in again.
    Enable {
        /// The account's address.
        address: String,
    },
    /// Set a new password.
    Passwd {
        /// The account's address.
        address: String,
        /// Read the password from the first line of standard input. This is the default if standard
        /// input is not a terminal.
        #[arg(long)]
        password_stdin: bool,
        /// Also revoke all app passwords.
        #[arg(long)]
        revoke_app_passwords: bool,
    },
    /// Turn off an account's TOTP after a device is lost, and end its web sessions.
    ResetTotp {
        /// The account's address.
        address: String,
    },
    /// Set an account's quota. New mail for a full account is deferred.
    Quota {
        /// The account's address.
        address: String,
        /// The storage limit, such as 5GiB.
        #[arg(value_name = "SIZE|none", value_parser = quota)]
        size: ByteSize,
        /// The maximum number of messages [default: no limit].
        #[arg(
            long,
            value_name = "NUMBER",
            default_value_t = 0,
            hide_default_value = true
        )]
        messages: u64,
    },
    /// Manage app passwords: generated passwords, one for each of a user's mail clients.
    AppPassword {
        #[command(subcommand)]
        action: AppPasswordAction,
    },
    /// Forward an account's mail to other addresses.
    Forward {
        #[command(subcommand)]
        action: ForwardAction,
    },
    /// Add accounts from a Dovecot passwd-file, postfix-accounts.cf or a CSV file; password hashes
    /// keep working.
    Import(AccountImportArgs),
    /// Move an account and its mail to another shard while it stays in use.
    Move {
        /// The account's address.
        address: String,
        /// The destination shard.
        #[arg(long, required_unless_present = "call_off")]
        to: Option<u32>,
        /// Wait until the move is complete.
        #[arg(long)]
        wait: bool,
        /// Cancel the move. Fails if the account is already on the new shard.
        #[arg(long, conflicts_with_all = ["to", "wait"])]
        call_off: bool,
    },
    /// List the account moves in progress.
    Moves {
        /// Refresh the list every second.
        #[arg(long)]
        watch: bool,
    },
}

/// A size; 0 is without limit, as in the settings.
fn quota(text: &str) -> Result<ByteSize, ByteSizeError> {
    match text {
        "none" => Ok(ByteSize::default()),
        size => size.parse(),
    }
}

#[derive(Serialize)]
pub(crate) struct Row {
    address: String,
    account: u64,
    shard: u32,
    state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota_size: Option<ByteSize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota_messages: Option<u64>,
    /// Rounded. This and the next fields are `None` if the account's shard did not answer.
    used_size: Option<String>,
    used_bytes: Option<u64>,
    used_messages: Option<u64>,
    used_percent: Option<u64>,
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    shared: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    room: bool,
    /// Where its mail goes at the old server, while it waits.
    #[serde(skip_serializing_if = "String::is_empty")]
    old_address: String,
}

/// Runs `postino account`.
#[postino_boxed::boxed(local)]
pub async fn run(action: AccountAction, target: Target) -> Result<(), AdminError> {
    let (missing, existing) = lists(&action);
    let done = act(action, &target).await;
    done.map_err(|error| error.or_see(missing, existing))
}

/// What to do where an action misses something, and where something is in its way.
fn lists(action: &AccountAction) -> (&'static str, &'static str) {
    match action {
        // Its domain, and an account or an alias.
        AccountAction::Add { .. } => (DOMAINS, ADDRESSES),
        AccountAction::AppPassword { action } => match action {
            AppPasswordAction::Revoke { .. } => (APP_PASSWORDS, APP_PASSWORDS),
            _ => (ACCOUNTS, APP_PASSWORDS),
        },
        _ => (ACCOUNTS, ACCOUNTS),
    }
}

async fn act(action: AccountAction, target: &Target) -> Result<(), AdminError> {
    let (admin, json) = (&target.admin()?, target.json);
    match action {
        // A password never stands on a command line.
        AccountAction::Add {
            address,
            password_stdin,
        } => {
            let password = password::read(password_stdin)?;
            let weakness = password::weakness(&password, &address);
            add(admin, &address, password, &password::params(admin).await?).await?;
            output::warnings(weakness.as_slice());
            told(json, &format!("added {address}"), &address);
        }
        AccountAction::List { domain } => show(admin, domain.unwrap_or_default(), json).await?,
        AccountAction::Remove { address, yes } => {
            if !yes && confirmation::is_interactive(target) {
                let period = removal::period(admin).await?;
                confirmation::account(target, &address, period).await?;
            }
            removal::remove(admin, &address, json).await?;
        }
        AccountAction::Disable { address } => {
            admin.set_disabled(set_disabled(&address, true)).await?;
            told(json, &format!("disabled {address}"), &address);
        }
        AccountAction::Enable { address } => {
            admin.set_disabled(set_disabled(&address, false)).await?;
            told(json, &format!("enabled {address}"), &address);
        }
        AccountAction::Passwd {
            address,
            password_stdin,
            revoke_app_passwords,
        } => {
            let password = password::read(password_stdin)?;
            let weakness = password::weakness(&password, &address);
            set_password(admin, &address, password, revoke_app_passwords).await?;
            source::warn_of_local_password(admin, &address).await;
            output::warnings(weakness.as_slice());
            told(json, &format!("{address} has a new password"), &address);
        }
        AccountAction::ResetTotp { address } => {
            let request = ResetTotpRequest {
                address: address.clone(),
            };
            admin.reset_totp(request).await?;
            told(json, &format!("TOTP is off for {address}"), &address);
        }
        AccountAction::Quota {
            address,
            size,
            messages,
        } => set_quota(admin, address, size, messages, json).await?,
        AccountAction::Forward { action } => forward::run(admin, action, json).await?,
        AccountAction::AppPassword { action } => app_password::run(admin, action, json).await?,
        AccountAction::Move {
            address,
            to: Some(shard),
            wait,
            ..
        } => moves::begin(admin, address, shard, wait, json).await?,
        AccountAction::Move { address, .. } => moves::call_off(admin, address, json).await?,
        AccountAction::Moves { watch: false } => moves::show(admin, json).await?,
        AccountAction::Moves { watch: true } => moves::watch(admin, json).await?,
        AccountAction::Import(arguments) => provision::import_accounts(target, arguments).await?,
    }
    Ok(())
}

fn set_disabled(address: &str, disabled: bool) -> SetDisabledRequest {
    let address = address.to_owned();
    SetDisabledRequest { address, disabled }
}

/// Tells what was done with an account.
fn told(json: bool, sentence: &str, address: &str) {
    output::done(json, sentence, &json!({ "address": address }));
}

async fn show(admin: &AdminClient, domain: String, json: bool) -> Result<(), AdminError> {
    let columns = [
        "address",
        "account",
        "shard",
        "state",
        "quota_size",
        "quota_messages",
        "used_size",
        "used_messages",
        "used_percent",
        "name",
    ];
    let mut printed = output::Pages::new(json, &columns);
    let mut after = String::new();
    loop {
        let (entries, more) = pages::accounts_after(admin, &domain, after).await?;
        let next = entries.last().filter(|_| more).map(|it| it.address.clone());
        let mut rows = with_usage(admin, entries).await;
        if !json {
            for row in &mut rows {
                row.state = table_state(row);
            }
        }
        printed.add(&rows);
        let Some(next) = next else {
            printed.end();
            return Ok(());
        };
        after = next;
    }
}

/// The table lacks the fields that tell a waiting account from others.
fn table_state(row: &Row) -> &'static str {
    match row.state {
        "disabled" if !row.old_address.is_empty() => "disabled,waiting",
        "waiting" if row.room => "room,waiting",
        "waiting" if row.shared => "shared,waiting",
        state => state,
    }
}

async fn set_password(
    admin: &AdminClient,
    address: &str,
    password: Secret,
    revoke_app_passwords: bool,
) -> Result<(), AdminError> {
    let params = password::params(admin).await?;
    let request = SetPasswordRequest {
        address: address.to_owned(),
        credential: Some(password::credential(password, &params).await?),
        revoke_app_passwords,
    };
    admin.set_password(request).await?;
    Ok(())
}

async fn set_quota(
    admin: &AdminClient,
    address: String,
    size: ByteSize,
    messages: u64,
    json: bool,
) -> Result<(), AdminError> {
    let request = SetQuotaRequest {
        address: address.clone(),
        octets: size.get(),
        messages,
    };
    admin.set_quota(request).await?;
    let bytes = size.get();
    let sentence = format!("{address}: {}", provision::Quota { bytes, messages });
    let result = json!({ "address": address, "quota_size": size, "quota_messages": messages });
    output::done(json, &sentence, &result);
    Ok(())
}

/// Adds one account with a password.
#[postino_boxed::boxed(local)]
pub async fn add(
    admin: &AdminClient,
    address: &str,
    password: Secret,
    params: &Params,
) -> Result<(), AdminError> {
    let credential = Some(password::credential(password, params).await?);
    admin
        .add_account(AddAccountRequest {
            address: address.into(),
            credential,
        })
        .await?;
    Ok(())
}

async fn with_usage(admin: &AdminClient, entries: Vec<AccountEntry>) -> Vec<Row> {
    let mut usage = usage::of(admin, &entries).await;
    let rows = entries
        .into_iter()
        .map(|it| row(usage.remove(&it.account), it));
    rows.collect()
}

pub(crate) fn row(usage: Option<AccountUsage>, entry: AccountEntry) -> Row {
    let state = match entry.state() {
        _ if entry.moving.is_some() => "moving",
        AccountState::Active if entry.disabled => "disabled",
        AccountState::Active if crate::split::waits(&entry) => "waiting",
        AccountState::Active if entry.room => "room",
        AccountState::Active if entry.shared => "shared",
        AccountState::Unspecified | AccountState::Active => "active",
        AccountState::Creating => "creating",
        AccountState::Removing => "removing",
    };
    Row {
        used_size: usage.map(|it| usage::rounded(it.octets)),
        used_bytes: usage.map(|it| it.octets),
        used_messages: usage.map(|it| it.messages),
        used_percent: usage.and_then(|it| usage::percent(&it, &entry)),
        address: entry.address,
        name: entry.name,
        shared: entry.shared,
        room: entry.room,
        old_address: entry.old_address,
        account: entry.account,
        shard: entry.shard,
        state,
        quota_size: Some(ByteSize::bytes(entry.quota_octets)).filter(|size| size.get() > 0),
        quota_messages: Some(entry.quota_messages).filter(|messages| *messages > 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_takes_the_address_of_an_alias_is_told_where_that_stands() {
        let add = AccountAction::Add {
            address: "sales@a.test".to_owned(),
            password_stdin: true,
        };
        assert!(lists(&add).1.contains("postino alias list"));
    }

    #[test]
    fn a_quota_is_a_size_or_none() {
        assert_eq!(quota("5GiB"), Ok(ByteSize::gib(5)));
        assert_eq!(quota("none"), Ok(ByteSize::bytes(0)));
        assert!(quota("much").is_err());
    }
}
