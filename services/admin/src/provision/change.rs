//! The calls that carry out planned steps.

mod account;
mod bulk;

use futures::StreamExt as _;
use postino_client::credential::Params;
use postino_client::{AdminClient, CallError};
use postino_planner::{Change, Outcome, Report, Step};
use postino_proto::admin::v1::{
    AddAliasRequest, AddDomainAliasRequest, AddDomainRequest, ChangeAliasRequest,
    ChangeGroupRequest, RemoveAliasRequest, SetAccountNameRequest, SetForwardRequest,
};
use postino_proto::admin::v1::{SetSendOnlyRequest, SetSplitRequest};
use postino_proto::groups::MAX_CHANGES;
use tokio::sync::Semaphore;

use crate::account::{limits, password};
use crate::domain::dkim;
use crate::progress::{Progress, Unit};
use crate::{AdminError, is_new};

/// Steps in flight. Many calls spend a second waiting for caches to expire.
const STEPS_AT_ONCE: usize = 256;
/// Passwords that are hashed and stored at once: a hash takes a core.
const HASHES_AT_ONCE: usize = 8;

/// Steps of a later stage depend on those of an earlier one.
fn stage_of(change: &Change) -> u8 {
    match change {
        // A removal sets aside the targets that lead to the alias, so it comes before they are written.
        Change::Domain | Change::RemoveAlias { .. } => 0,
        Change::Split | Change::SendOnly | Change::ImportKey(_) | Change::GenerateKey => 1,
        Change::Account(_)
        | Change::Update(_)
        | Change::DomainAlias(_)
        | Change::Name(_)
        | Change::Group(_) => 2,
        Change::Alias(_)
        | Change::Members { .. }
        | Change::Forward { .. }
        | Change::Membership(_)
        | Change::Limits(_) => 3,
    }
}

/// Shows a progress bar until it is dropped.
pub(super) struct Writer<'a> {
    admin: &'a AdminClient,
    params: Params,
    hashing: Semaphore,
    pub(super) progress: Progress,
}

impl<'a> Writer<'a> {
    /// For about `total` steps.
    pub(super) async fn new(admin: &'a AdminClient, total: usize) -> Result<Self, AdminError> {
        Ok(Self {
            admin,
            params: password::params(admin).await?,
            hashing: Semaphore::new(HASHES_AT_ONCE),
            progress: Progress::new(Unit::Steps, total as u64),
        })
    }

    /// Carries out the steps, unless it is a dry run, and records their results.
    pub(super) async fn carry_out(&self, mut steps: Vec<Step>, report: &mut Report) {
        let dry_run = report.dry_run;
        for step in steps.extract_if(.., |step| dry_run || step.outcome == Outcome::Unchanged) {
            report.record(step.line, step.outcome, step.subject);
            self.progress.add(1);
        }
        self.all(&steps, report).await;
    }

    /// Stops when the system becomes unreachable: each further step would wait for its timeout.
    async fn all(&self, steps: &[Step], report: &mut Report) {
        report.unfinished += steps.len();
        for stage in 0..=3 {
            let steps = steps
                .iter()
                .filter(|step| stage_of(&step.change) == stage)
                .collect();
            let Some(steps) = self.in_bulk(steps, report).await else {
                return;
            };
            let results = steps
                .into_iter()
                .map(|step| async move { (step, self.one(step).await) });
            let mut results = futures::stream::iter(results).buffer_unordered(STEPS_AT_ONCE);
            while let Some((step, result)) = results.next().await {
                report.unfinished -= 1;
                self.progress.add(1);
                match result {
                    Ok(()) => report.record(step.line, step.outcome, step.subject.clone()),
                    Err(error) => {
                        report.skip(step.line, format!("{}: {error}", step.name));
                        // Without split delivery, new accounts would take the old server's mail. Without
                        // the declared key, they would send unsigned mail.
                        if matches!(
                            step.change,
                            Change::Split | Change::SendOnly | Change::ImportKey(_)
                        ) || matches!(error, AdminError::Call(CallError::Unavailable(_)))
                        {
                            return;
                        }
                    }
                }
            }
        }
    }

    async fn one(&self, step: &Step) -> Result<(), AdminError> {
        let (admin, address) = (self.admin, step.name.clone());
        match &step.change {
            Change::Domain => {
                is_new(admin.add_domain(AddDomainRequest { domain: address }).await)?;
            }
            Change::Split => {
                let (domain, on) = (address, true);
                admin.set_split(SetSplitRequest { domain, on }).await?;
            }
            Change::SendOnly => {
                let (domain, on) = (address, true);
                admin
                    .set_send_only(SetSendOnlyRequest { domain, on })
                    .await?;
            }
            Change::ImportKey(request) => {
                admin.import_key(request.clone()).await?;
            }
            Change::GenerateKey => {
                // An RSA key takes a core of the store.
                let _turn = self.hashing.acquire_many(HASHES_AT_ONCE as u32).await;
                if dkim::provide(admin, &address).await.is_empty() {
                    return Err(AdminError::Input("it has no DKIM key".to_owned()));
                }
            }
            Change::Name(name) => {
                let name = name.clone();
                admin
                    .set_account_name(SetAccountNameRequest { address, name })
                    .await?;
            }
            Change::Group(name) => {
                let request = ChangeGroupRequest {
                    address,
                    name: name.clone(),
                    ..ChangeGroupRequest::default()
                };
                match step.outcome {
                    Outcome::Added => admin.add_group(request).await?,
                    _ => admin.change_group(request).await?,
                };
            }
            Change::Membership(request) => self.change_group(request.clone()).await?,
            Change::DomainAlias(target) => {
                let request = AddDomainAliasRequest {
                    domain: address,
                    target: target.clone(),
                };
                admin.add_domain_alias(request).await?;
            }
            Change::Account(new) => self.add_account(&address, new).await?,
            Change::Update(update) => self.update_account(&address, update).await?,
            Change::RemoveAlias { defer } => {
                let request = RemoveAliasRequest {
                    address,
                    defer: *defer,
                    // An operator may have set the alias since the plan.
                    only_imported: true,
                };
                match admin.remove_alias(request).await {
                    Err(error) if error.code() != Some(tonic::Code::NotFound) => {
                        return Err(error.into());
                    }
                    _ => {}
                }
            }
            Change::Limits(limit) => limits::set(admin, address, *limit).await?,
            Change::Alias(targets) => {
                let targets = targets.clone();
                admin
                    .add_alias(AddAliasRequest { address, targets })
                    .await?;
            }
            Change::Members { add, remove } => {
                let request = ChangeAliasRequest {
                    address,
                    add: add.clone(),
                    remove: remove.clone(),
                };
                admin.change_alias(request).await?;
            }
            Change::Forward { targets, no_copy } => {
                let request = SetForwardRequest {
                    address,
                    targets: targets.clone(),
                    no_copy: *no_copy,
                };
                admin.set_forward(request).await?;
            }
        }
        Ok(())
    }

    /// Many members take several calls.
    async fn change_group(&self, mut request: ChangeGroupRequest) -> Result<(), CallError> {
        loop {
            let remove = request
                .remove
                .split_off(request.remove.len().min(MAX_CHANGES));
            let space = MAX_CHANGES - request.remove.len();
            let add = request.add.split_off(request.add.len().min(space));
            self.admin.change_group(request.clone()).await?;
            if add.is_empty() && remove.is_empty() {
                return Ok(());
            }
            (request.add, request.remove) = (add, remove);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use postino_client::Channels;
    use postino_config::{AuthConfig, GrpcConfig};
    use postino_planner::{Inventory, Planner, Source};

    use super::*;

    #[tokio::test]
    async fn an_import_stops_when_the_system_is_unreachable() {
        // Bound but not listening: connections are refused, and no other test gets the port.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed = socket.local_addr().unwrap();
        let channels = Channels::new(GrpcConfig::default());
        let admin = AdminClient::new(
            vec![format!("http://{closed}")],
            channels,
            Duration::from_secs(9),
        );
        let writer = Writer {
            admin: &admin,
            params: Params::new(&AuthConfig::default()),
            hashing: Semaphore::new(1),
            progress: Progress::new(Unit::Steps, 0),
        };
        let mut planner = Planner::new(Source::Import, Inventory::default());
        let step = |line| planner.domain(line, "a.test".to_owned());
        let steps: Vec<Step> = (1..100).map(step).collect();
        let mut report = Report::new("entries", false);
        writer.all(&steps, &mut report).await;
        assert_eq!(
            (report.items.len(), report.skipped.len(), report.unfinished),
            (0, 1, 98)
        );
    }
}
