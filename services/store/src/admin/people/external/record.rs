//! The audit records of a directory sync: one for each account or group that it changes.

use futures::future::try_join_all;
use postino_proto::admin::v1::AuditArgument;
use postino_proto::calls::admin::DIRECTORIES;
use postino_proto::store::v1::{ExternalChange as Change, ExternalSource};
use tonic::{Code, Status};

use super::ExternalService;
use super::plan::Plan;
use super::scope::Scope;
use crate::admin::audit::{Act, Caller, How, argument};

/// `None` if the plan changes nothing that an operator sees.
fn arguments(domain: &str, plan: &Plan) -> Option<Vec<AuditArgument>> {
    let wanted = plan.wanted.as_ref()?;
    let word = |change: Change| match change {
        Change::Created => "create",
        Change::Adopted => "adopt",
        Change::Renamed => "rename",
        Change::Name => "name",
        Change::Aliases => "aliases",
        Change::Password => "password",
        Change::Disabled => "disable",
        Change::Enabled => "enable",
        other => other.as_str_name(),
    };
    let changes = Vec::from_iter(plan.outcome.changes().map(word));
    let mut all = vec![
        argument("domain", domain),
        argument("address", &wanted.address),
        argument("changes", &changes.join(" ")),
    ];
    if plan.has(Change::Renamed) {
        all.push(argument("was", &plan.stored.entry.address));
    }
    (!changes.is_empty()).then_some(all)
}

impl ExternalService {
    /// Records the plans before they run, and returns an act for each. SCIM records its own requests.
    pub(super) async fn begin_records(
        &self,
        scope: &Scope,
        plans: &[Plan],
    ) -> Result<Vec<Act>, Status> {
        if scope.source != ExternalSource::Ldap {
            return Ok(Vec::new());
        }
        let mut acts = Vec::new();
        for plan in plans {
            let (method, caller) = (
                DIRECTORIES.sync_directory.name,
                Caller::job("directory sync"),
            );
            let act = match arguments(&scope.domain, plan) {
                Some(arguments) => Act::by(&self.audit, method, arguments, caller, How::EachTime),
                None => Act::unrecorded(),
            };
            acts.push(act.begin());
        }
        try_join_all(acts).await
    }
}

/// Records how each plan has ended.
pub(super) fn end(acts: Vec<Act>, plans: &[Plan]) {
    for (act, plan) in acts.into_iter().zip(plans) {
        let outcome = &plan.outcome;
        drop(act.end(match plan.wanted {
            Some(_) => Ok(()),
            None => Err(Status::new(Code::from(outcome.code), outcome.error.clone())),
        }));
    }
}
