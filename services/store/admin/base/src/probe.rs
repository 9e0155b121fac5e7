//! The store's part of `postino probe`: its account, and one app password for each run.
//!
//! The app passwords are also the list of runs in progress, so a run needs no row of its own.

use std::sync::atomic::Ordering;

use postino_client::credential::{Params, make, make_app_password};
use postino_proto::admin::v1::{BeginProbeResponse, CredentialCost, EndProbeRequest};
use postino_proto::probe::{ADDRESS, DOMAIN, LONGEST_RUN_MS};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    AccountState, AddAppPasswordCommand, AddDomainCommand, PurgeKeptRequest,
    RevokeAppPasswordCommand,
};
use postino_store_directory::saga;
use postino_store_identity::app_passwords;
use postino_store_raft::Group;
use postino_store_request::accounts::Owner;
use postino_store_request::lookup::{self, in_force};
use tonic::{Code, Status};

use crate::directory::{DirectoryAdmin, place};

fn internal(error: impl std::fmt::Display) -> Status {
    Status::internal(error.to_string())
}

/// Another probe may have created the same thing a moment ago.
fn unless_exists<T>(created: Result<T, Status>) -> Result<(), Status> {
    match created {
        Err(status) if status.code() != Code::AlreadyExists => Err(status),
        _ => Ok(()),
    }
}

/// Creates the domain and the account. Nobody learns the account's main password.
async fn create(admin: &DirectoryAdmin, group: &Group, cost: CredentialCost) -> Result<(), Status> {
    let domain = DOMAIN.to_owned();
    let add = Kind::AddDomain(AddDomainCommand { domain });
    unless_exists(admin.control(group, add).await)?;
    let (password, _) = make_app_password("unused").map_err(internal)?;
    let params = Params::from(cost);
    let made = tokio::task::spawn_blocking(move || make(&password, &params)).await;
    let credential = made.map_err(internal)?.map_err(internal)?;
    unless_exists(admin.create_account(group, ADDRESS, credential, None).await)
}

async fn account(
    admin: &DirectoryAdmin,
    group: &Group,
    cost: CredentialCost,
) -> Result<Owner, Status> {
    let entry = match lookup::find_account(&admin.shards, group, ADDRESS).await {
        Err(status) if status.code() == Code::NotFound => {
            create(admin, group, cost).await?;
            lookup::find_account(&admin.shards, group, ADDRESS).await?
        }
        found => found?,
    };
    if entry.state() == AccountState::Creating {
        saga::advance(&admin.accounts, entry.account).await?;
    }
    lookup::login_owner(&admin.shards, group, ADDRESS).await
}

async fn revoke(admin: &DirectoryAdmin, owner: Owner, name: String) -> Result<(), Status> {
    let account = owner.account.get();
    let revoke = Kind::RevokeAppPassword(RevokeAppPasswordCommand { account, name });
    admin.shards.propose_anywhere(owner.shard, revoke).await?;
    Ok(())
}

/// Begins a run, and revokes the passwords of interrupted ones. `group` is the control group.
#[postino_boxed::boxed]
pub async fn begin(
    admin: &DirectoryAdmin,
    group: &Group,
    cost: CredentialCost,
) -> Result<BeginProbeResponse, Status> {
    let owner = account(admin, group, cost).await?;
    let run = format!("{:016x}", fastrand::u64(..));
    let (password, kept) = make_app_password(&run).map_err(internal)?;
    let add = Kind::AddAppPassword(AddAppPasswordCommand {
        account: owner.account.get(),
        password: Some(kept),
        // `store.app_password_limit` is for users. These passwords expire below.
        limit: u32::MAX,
    });
    admin.shards.propose_anywhere(owner.shard, add).await?;
    // Other processes may have cached the credential, and would count the new password as wrong.
    in_force().await;
    let runs = app_passwords::list(&admin.identity, owner).await?;
    let began_ms = runs
        .iter()
        .find(|it| it.name == run)
        .map(|it| it.created_ms);
    let began_ms = began_ms.ok_or_else(|| Status::aborted("the probe's password was revoked"))?;
    let mut running = Vec::new();
    for other in runs {
        match began_ms.saturating_sub(other.created_ms) > LONGEST_RUN_MS {
            true => revoke(admin, owner, other.name).await?,
            false => running.push(other.name),
        }
    }
    Ok(BeginProbeResponse {
        run,
        password: password.expose().to_owned(),
        began_ms,
        running,
    })
}

/// Ends a run: revokes its password, and erases the account's deleted mail.
#[postino_boxed::boxed]
pub async fn end(
    admin: &DirectoryAdmin,
    group: &Group,
    request: EndProbeRequest,
) -> Result<(), Status> {
    let owner = lookup::owner(&admin.shards, group, ADDRESS).await?;
    revoke(admin, owner, request.run).await?;
    let entry = lookup::find_account(&admin.shards, group, ADDRESS).await?;
    loop {
        let account = Some(place(&entry));
        let purged = admin.everywhere.purge_kept(PurgeKeptRequest { account });
        if !purged.await?.more {
            break;
        }
    }
    if request.passed {
        admin.accounts.probes_passed.fetch_add(1, Ordering::Relaxed);
    }
    Ok(())
}
