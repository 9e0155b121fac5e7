//! `postino account`.

mod adding;
pub(crate) mod api_key;
pub(crate) mod app_password;
mod application;
mod archive;
mod command;
mod deleted_mail;
mod disabling;
pub(crate) mod forward;
mod forward_outside;
pub(crate) mod limits;
mod list;
mod moves;
pub(crate) mod names;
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
mod suppression_import;
pub(crate) mod usage;
mod vacation;
mod webhook;

use postino_client::AdminClient;
use postino_client::credential::Params;
use postino_config::ByteSize;
use postino_proto::admin::v1::{
    AccountUsage, AddAccountRequest, ResetTotpRequest, SetPasswordRequest, SetQuotaRequest,
};
use postino_proto::store::v1::{AccountEntry, AccountState};
use postino_types::Secret;
use serde::Serialize;
use serde_json::json;

use crate::target::Target;
use crate::{AdminError, output};

pub use command::Action;

/// A size; 0 is without limit, as in the settings.
pub(crate) fn quota(text: &str) -> Result<ByteSize, String> {
    match text {
        "none" | "unlimited" => Ok(ByteSize::default()),
        size => crate::size::parse_quota(size),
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
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    suspended: bool,
    /// Where its mail goes at the old server, while it waits.
    #[serde(skip_serializing_if = "String::is_empty")]
    old_address: String,
}

async fn passwd(
    target: &Target,
    address: &str,
    password_stdin: bool,
    revoke_app_passwords: bool,
) -> Result<(), AdminError> {
    let admin = &target.admin()?;
    let password = password::read(password_stdin)?;
    let weakness = password::weakness(&password, address);
    let params = password::params(admin).await?;
    let request = SetPasswordRequest {
        address: address.to_owned(),
        credential: Some(password::credential(password, &params).await?),
        revoke_app_passwords,
    };
    let ended = api_key::set_password(admin, request).await?;
    source::warn_of_local_password(admin, address).await;
    output::warnings(weakness.as_slice());
    let sentence = format!("{address} has a new password");
    let result = json!({ "address": address, "ended_api_keys": ended });
    output::done(target.json, &sentence, &result);
    Ok(())
}

async fn reset_totp(target: &Target, address: &str) -> Result<(), AdminError> {
    let request = ResetTotpRequest {
        address: address.to_owned(),
    };
    target.admin()?.reset_totp(request).await?;
    told(target.json, &format!("TOTP is off for {address}"), address);
    Ok(())
}

/// Tells what was done with an account.
fn told(json: bool, sentence: &str, address: &str) {
    output::done(json, sentence, &json!({ "address": address }));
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
    let sentence = format!("{address}: {}", postino_roster::Quota { bytes, messages });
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

/// Whether a user's account is disabled, singly or with its domain.
fn is_disabled(entry: &AccountEntry) -> bool {
    entry.disabled || (entry.suspended && !entry.shared)
}

pub(crate) fn row(usage: Option<AccountUsage>, entry: AccountEntry) -> Row {
    let state = match entry.state() {
        _ if entry.moving.is_some() => "moving",
        AccountState::Active if is_disabled(&entry) => "disabled",
        AccountState::Active if crate::split::waits(&entry) => "waiting",
        AccountState::Active if entry.room => "room",
        AccountState::Active if entry.shared => "shared",
        AccountState::Unspecified | AccountState::Active => "active",
        AccountState::Creating => "creating",
        AccountState::Removing => "removing",
    };
    Row {
        used_size: usage.map(|it| postino_config::ByteSize::bytes(it.octets).rounded()),
        used_bytes: usage.map(|it| it.octets),
        used_messages: usage.map(|it| it.messages),
        used_percent: usage.and_then(|it| usage::percent(&it, &entry)),
        address: entry.address,
        name: entry.name,
        shared: entry.shared,
        room: entry.room,
        suspended: entry.suspended,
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
    fn a_quota_is_a_size_or_none() {
        assert_eq!(quota("5GiB"), Ok(ByteSize::gib(5)));
        assert_eq!(quota("none"), Ok(ByteSize::bytes(0)));
        assert!(quota("much").is_err());
    }
}
