//! Reads the storage of accounts into the ledger, lowers their quotas, and stores the domains' sums.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use postino_proto::admin::v1::ListUsageRequest;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    AccountState, DomainLimits, RecordDomainUsageCommand, SetQuotaCommand,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::{Flow, Rows, decode, domain_limits};
use postino_types::ShardId;
use tonic::Status;

use super::ledger::Ledger;
use super::{ACCOUNTS, AT_ONCE, PORTION, UsageSource};

/// Work that fails stays here for the next [`Tally::settle`].
pub(super) struct Tally<'a> {
    source: &'a UsageSource,
    control: &'a Group,
    pub(super) ledger: Ledger,
    /// Accounts to read again.
    pub(super) stale: BTreeSet<u64>,
    /// The domains with limits whose accounts have all been listed.
    listed: HashSet<String>,
}

/// An active account of a domain with limits.
struct Member {
    domain: String,
    shard: u32,
    is_moving: bool,
    /// Set if its quota is above the domain's maximum.
    quota: Option<SetQuotaCommand>,
}

impl<'a> Tally<'a> {
    pub(super) fn new(source: &'a UsageSource, control: &'a Group) -> Self {
        Self {
            source,
            control,
            ledger: Ledger::default(),
            stale: BTreeSet::new(),
            listed: HashSet::new(),
        }
    }

    pub(super) fn is_listed(&self, domain: &str) -> bool {
        self.listed.contains(domain)
    }

    /// Makes all accounts of a domain stale, and returns their number.
    pub(super) async fn list(&mut self, domain: &str) -> Result<usize, Status> {
        let name = domain.to_owned();
        let shards = &self.source.shards;
        let read = shards.look_small(ShardId::CONTROL, move |rows, space| {
            let limits = domain_limits::find(rows, space, &name).map_err(broken)?;
            let ids = accounts_of(rows, space, &name).map_err(broken)?;
            Ok((limits.is_some(), ids))
        });
        let (has_limits, ids) = read.await?;
        // A small read does not yield, and a round can list thousands of domains.
        tokio::task::yield_now().await;
        match has_limits {
            true => self.listed.insert(domain.to_owned()),
            false => self.listed.remove(domain),
        };
        self.ledger.touched.insert(domain.to_owned());
        self.stale.extend(&ids);
        Ok(ids.len())
    }

    /// Reads the stale accounts, and commits what has changed. A shard that fails delays only its own
    /// accounts, and the domains that have no earlier value for them.
    pub(super) async fn settle(&mut self) -> Result<(), Status> {
        let (mut outcome, mut quotas) = (Ok(()), Vec::new());
        let mut examined = BTreeSet::new();
        // Placing an account can list its domain, which makes more accounts stale.
        loop {
            let new = self.stale.difference(&examined);
            let ids: Vec<u64> = new.copied().take(PORTION).collect();
            if ids.is_empty() {
                break;
            }
            examined.extend(&ids);
            let members = self.place(ids).await?;
            outcome = outcome.and(self.read(&members).await);
            let lowered = members
                .values()
                .filter_map(|it| Some((it.shard, it.quota?)));
            quotas.extend(lowered);
        }
        outcome = outcome.and(self.record().await);
        outcome.and(self.lower(quotas).await)
    }

    /// Looks accounts up in the directory. Those outside the domains with limits need no more work.
    async fn place(&mut self, ids: Vec<u64>) -> Result<BTreeMap<u64, Member>, Status> {
        let shards = &self.source.shards;
        let read = shards.look(ShardId::CONTROL, move |rows, space| {
            let mut known = HashMap::new();
            let each = ids
                .into_iter()
                .map(|id| Ok((id, member(rows, space, id, &mut known)?)));
            each.collect::<Result<Vec<_>, DbError>>().map_err(broken)
        });
        let mut members = BTreeMap::new();
        for (id, member) in read.await? {
            let Some(member) = member else {
                self.ledger.remove(id);
                self.stale.remove(&id);
                continue;
            };
            if !self.is_listed(&member.domain) {
                self.list(&member.domain).await?;
            }
            self.ledger.place(id, &member.domain, member.shard);
            members.insert(id, member);
        }
        Ok(members)
    }

    /// Asks each shard for the storage of its members.
    async fn read(&mut self, members: &BTreeMap<u64, Member>) -> Result<(), Status> {
        let mut by_shard: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
        for (id, member) in members {
            by_shard.entry(member.shard).or_default().push(*id);
        }
        let (source, mut calls) = (self.source, Vec::new());
        for (shard, ids) in &by_shard {
            for ids in ids.chunks(ACCOUNTS) {
                let request = ListUsageRequest {
                    shard: *shard,
                    accounts: ids.to_vec(),
                    changed_since: None,
                    last_logins: false,
                };
                calls.push(async move { (ids, source.ask(request).await) });
            }
        }
        let (mut answers, mut outcome) = (stream::iter(calls).buffer_unordered(AT_ONCE), Ok(()));
        while let Some((ids, answer)) = answers.next().await {
            let found: HashMap<u64, u64> = match answer {
                Ok(it) => it
                    .accounts
                    .iter()
                    .map(|it| (it.account, it.octets))
                    .collect(),
                Err(status) => {
                    outcome = Err(status);
                    continue;
                }
            };
            for id in ids {
                match found.get(id) {
                    Some(octets) => self.ledger.set(*id, *octets),
                    // It is between two shards, and keeps its last value.
                    None if members[id].is_moving => continue,
                    None => self.ledger.set(*id, 0),
                }
                self.stale.remove(id);
            }
        }
        outcome
    }

    /// Stores the sums that differ from the stored ones.
    async fn record(&mut self) -> Result<(), Status> {
        let touched = self.ledger.touched.iter();
        let sums = touched
            .filter(|domain| self.is_listed(domain))
            .filter_map(|domain| Some((domain.clone(), self.ledger.sum(domain)?)));
        let sums: Vec<(String, u64)> = sums.collect();
        let (shards, control) = (&self.source.shards, self.control);
        let read = shards.look(ShardId::CONTROL, move |rows, space| {
            let mut commands = Vec::new();
            for (domain, octets) in sums {
                let stored = domain_limits::find(rows, space, &domain).map_err(broken)?;
                if stored.is_some_and(|(_, usage)| usage.octets != octets) {
                    commands.push(RecordDomainUsageCommand { domain, octets });
                }
            }
            Ok(commands)
        });
        let mut proposals = Vec::new();
        for command in read.await? {
            proposals.push(async move {
                let (domain, record) = (command.domain.clone(), Kind::RecordDomainUsage(command));
                (domain, shards.propose(control, record, None).await.err())
            });
        }
        self.ledger.touched.clear();
        let (mut done, mut outcome) = (stream::iter(proposals).buffer_unordered(AT_ONCE), Ok(()));
        while let Some((domain, failure)) = done.next().await {
            if let Some(status) = failure {
                self.ledger.touched.insert(domain);
                outcome = Err(status);
            }
        }
        outcome
    }

    /// Sets quotas, each with its shard. An account that is still stale has a shard that did not answer.
    async fn lower(&mut self, quotas: Vec<(u32, SetQuotaCommand)>) -> Result<(), Status> {
        let (shards, control, mut changes) = (&self.source.shards, self.control, Vec::new());
        for (shard, quota) in quotas {
            if self.stale.insert(quota.account) {
                changes.push(async move {
                    let set = shards.propose_anywhere(ShardId::new(shard), Kind::SetQuota(quota));
                    set.await?;
                    let record = shards.propose(control, Kind::RecordQuota(quota), None);
                    record.await.map(|_| quota.account)
                });
            }
        }
        let (mut done, mut outcome) = (stream::iter(changes).buffer_unordered(AT_ONCE), Ok(()));
        while let Some(result) = done.next().await {
            match result {
                Ok(account) => {
                    self.stale.remove(&account);
                }
                Err(status) => outcome = Err(status),
            }
        }
        outcome
    }
}

/// The ids of a domain's accounts and groups.
fn accounts_of(rows: &impl Rows, space: Space, domain: &str) -> Result<Vec<u64>, DbError> {
    let (mut ids, range) = (Vec::new(), directory::addresses_of(space, domain));
    rows.visit(Family::Directory, &range, &mut |_, value| {
        let id = decode::<AddressRow>(Bytes::copy_from_slice(value))?.account;
        ids.extend((id != 0).then_some(id));
        Ok(Flow::Continue(()))
    })?;
    Ok(ids)
}

/// `known` keeps the limits by domain, so that its other accounts need no read for them.
fn member(
    rows: &impl Rows,
    space: Space,
    account: u64,
    known: &mut HashMap<String, Option<DomainLimits>>,
) -> Result<Option<Member>, DbError> {
    let row = directory::find_account(rows, space, account)?;
    let Some(row) = row.filter(|row| row.state == i32::from(AccountState::Active)) else {
        return Ok(None);
    };
    if !known.contains_key(&row.domain) {
        let found = domain_limits::find(rows, space, &row.domain)?;
        known.insert(row.domain.clone(), found.map(|(limits, _)| limits));
    }
    let Some(limits) = &known[&row.domain] else {
        return Ok(None);
    };
    let quota = SetQuotaCommand {
        account,
        octets: limits.quota_octets,
        messages: row.quota_messages,
    };
    Ok(Some(Member {
        quota: (!domain_limits::allows_quota(limits, row.quota_octets)).then_some(quota),
        is_moving: row.moving.is_some(),
        shard: row.shard,
        domain: row.domain,
    }))
}
