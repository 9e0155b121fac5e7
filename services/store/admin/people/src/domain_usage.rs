//! The periodic check of domains with limits, on the control group's leader. It sums their storage, and lowers
//! the quotas above their maximum, which a new limit, a rename or a restore leaves.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::future::try_join_all;
use postino_proto::admin::v1::usage_client::UsageClient;
use postino_proto::admin::v1::{AccountUsage, ListUsageRequest, ListUsageResponse};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{AccountState, RecordDomainUsageCommand, SetQuotaCommand};
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::{Flow, Rows, account, decode, domain_limits};
use postino_types::ShardId;
use tokio::time::{Duration, Instant, sleep};
use tonic::Status;

/// Accounts of one `ListUsage` request.
pub(crate) const ACCOUNTS: usize = 10_000;
/// Quotas that are lowered together.
const AT_ONCE: usize = 100;
/// The pause after a round is at least this many times the round's length.
const REST: u32 = 20;

/// Checks all domains with limits until it is dropped. This node must lead `control`.
#[postino_boxed::boxed]
pub async fn keep(shards: &Shards, control: &Group, interval: Duration) {
    loop {
        let began = Instant::now();
        let domains = shards.look(ShardId::CONTROL, |rows, space| {
            domain_limits::domains(rows, space).map_err(broken)
        });
        for domain in domains.await.unwrap_or_default() {
            if let Err(status) = check(shards, control, &domain).await {
                tracing::info!(domain, %status, "the domain's usage and quotas are checked later");
            }
        }
        // A round that waited for an outage must not delay the next one for hours.
        sleep(interval.max((began.elapsed() * REST).min(interval * REST))).await;
    }
}

/// What a check has to do.
#[derive(Default)]
struct Work {
    /// The ids of all accounts, by shard.
    accounts: BTreeMap<u32, Vec<u64>>,
    /// The quotas to set, each with its shard.
    quotas: Vec<(u32, SetQuotaCommand)>,
    recorded_octets: u64,
}

fn plan(rows: &impl Rows, space: Space, domain: &str) -> Result<Option<Work>, DbError> {
    let Some((limits, usage)) = domain_limits::find(rows, space, domain)? else {
        return Ok(None);
    };
    let mut work = Work {
        recorded_octets: usage.octets,
        ..Work::default()
    };
    let range = directory::addresses_of(space, domain);
    rows.visit(Family::Directory, &range, &mut |_, value| {
        let account = decode::<AddressRow>(Bytes::copy_from_slice(value))?.account;
        let row = directory::find_account(rows, space, account)?;
        if let Some(row) = row.filter(|row| row.state == i32::from(AccountState::Active)) {
            work.accounts.entry(row.shard).or_default().push(account);
            if !domain_limits::allows_quota(&limits, row.quota_octets) {
                let quota = SetQuotaCommand {
                    account,
                    octets: limits.quota_octets,
                    messages: row.quota_messages,
                };
                work.quotas.push((row.shard, quota));
            }
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(Some(work))
}

/// Checks one domain. It commits only what has changed.
pub(crate) async fn check(shards: &Shards, control: &Group, domain: &str) -> Result<(), Status> {
    let name = domain.to_owned();
    let work = shards.look(ShardId::CONTROL, move |rows, space| {
        plan(rows, space, &name).map_err(broken)
    });
    let Some(work) = work.await? else {
        return Ok(());
    };
    let mut octets = 0_u64;
    for (shard, ids) in &work.accounts {
        for ids in ids.chunks(ACCOUNTS) {
            for usage in ask(shards, *shard, ids.to_vec()).await?.accounts {
                octets = octets.saturating_add(usage.octets);
            }
        }
    }
    if octets != work.recorded_octets {
        let domain = domain.to_owned();
        let record = Kind::RecordDomainUsage(RecordDomainUsageCommand { domain, octets });
        shards.propose(control, record, None).await?;
    }
    for quotas in work.quotas.chunks(AT_ONCE) {
        let mut changes = Vec::with_capacity(quotas.len());
        for (shard, quota) in quotas {
            changes.push(set_quota(shards, control, ShardId::new(*shard), *quota));
        }
        try_join_all(changes).await?;
    }
    Ok(())
}

async fn set_quota(
    shards: &Shards,
    control: &Group,
    shard: ShardId,
    quota: SetQuotaCommand,
) -> Result<(), Status> {
    shards
        .propose_anywhere(shard, Kind::SetQuota(quota))
        .await?;
    let record = shards.propose(control, Kind::RecordQuota(quota), None);
    record.await.map(drop)
}

async fn ask(shards: &Shards, shard: u32, accounts: Vec<u64>) -> Result<ListUsageResponse, Status> {
    let group = shards.group(ShardId::new(shard))?;
    if group.is_leader() {
        return read(shards, &group, accounts).await;
    }
    let request = shards.onward(ListUsageRequest { shard, accounts });
    let mut leader = UsageClient::new(shards.leader_channel(&group)?);
    Ok(leader.list_usage(request).await?.into_inner())
}

/// The usage of those accounts that are on the shard of `group`.
pub(crate) async fn read(
    shards: &Shards,
    group: &Group,
    ids: Vec<u64>,
) -> Result<ListUsageResponse, Status> {
    let read = shards.read(group, move |snapshot, space| {
        let mut accounts = Vec::with_capacity(ids.len());
        for id in ids {
            let row = account::row(snapshot, space, id).map_err(broken)?;
            let row = row.filter(|row| !row.gone && row.coming == 0);
            accounts.extend(row.map(|row| AccountUsage {
                account: id,
                octets: row.octets,
                messages: row.messages,
            }));
        }
        Ok(ListUsageResponse { accounts })
    });
    read.await
}
