//! Drives domain renames. The leader of the control group completes those that it finds.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{DomainRename, DomainRenameStage, RecordKind, RenameDomainCommand};
use postino_store_cluster::shards::broken;
use postino_store_request::lookup::in_force;
use postino_store_state::model::{names, records};
use postino_types::ShardId;
use tonic::Status;

use super::accounts::Accounts;
use super::saga;

/// Rows in one command.
const PAGE: u32 = 250;

pub(crate) async fn advance_all(context: &Accounts) {
    let found = context.shards.look(ShardId::CONTROL, |rows, space| {
        names::renames(rows, space).map_err(broken)
    });
    for rename in found.await.unwrap_or_default() {
        if let Err(status) = advance(context, &rename.from).await {
            tracing::info!(domain = rename.from, %status, "a domain rename is still in progress");
        }
    }
}

/// Proposes the remaining pages of a domain's rename, and carries the new addresses to the accounts'
/// shards. The future may be dropped at any time.
#[postino_boxed::boxed]
pub async fn advance(context: &Accounts, domain: &str) -> Result<(), Status> {
    loop {
        saga::advance_all(context).await;
        let group = context.shards.led(ShardId::CONTROL)?;
        let domain = domain.to_owned();
        let found = context.shards.read(&group, move |rows, space| {
            names::rename(rows, space, &domain).map_err(broken)
        });
        let Some(rename) = found.await? else {
            return Ok(());
        };
        wait_for_scripts(context, &rename).await?;
        let page = Kind::RenameDomain(RenameDomainCommand {
            from: rename.from,
            to: rename.to,
            limit: PAGE,
        });
        context.shards.propose(&group, page, None).await?;
    }
}

/// Before the first account moves, waits until every store knows the scripts that were copied to the new
/// domain. A store with an older answer in its cache would deliver that account's mail without them.
async fn wait_for_scripts(context: &Accounts, rename: &DomainRename) -> Result<(), Status> {
    if rename.stage() != DomainRenameStage::Addresses || !rename.after.is_empty() {
        return Ok(());
    }
    let domain = rename.to.clone();
    let scripts = context.shards.look(ShardId::CONTROL, move |rows, space| {
        records::find(rows, space, (RecordKind::Sieve, &domain), 0).map_err(broken)
    });
    if scripts.await?.is_some() {
        in_force().await;
    }
    Ok(())
}
