//! The audit records of a directory sync: one for each account or group that it changes.
//!
//! Many additions in one call share a record. A first sync would otherwise displace all other bulk records,
//! and cost two Raft entries for each account.

use futures::future::try_join_all;
use postino_proto::admin::v1::AuditArgument;
use postino_proto::calls::admin::DIRECTORIES;
use postino_proto::store::v1::{ExternalChange as Change, ExternalSource};
use postino_store_admin_base::audit::{Act, Caller, How, argument};
use tonic::{Code, Status};

use super::ExternalService;
use super::plan::Plan;
use super::scope::Scope;

/// The most additions of one call that get their own records.
const SINGLE_ADDITIONS: usize = 100;

/// The address of a principal that the plan creates, or adopts under the same address.
fn addition(plan: &Plan) -> Option<&str> {
    let adds = plan.has(Change::Created) || plan.has(Change::Adopted);
    let wanted = plan.wanted.as_ref()?;
    (adds && !plan.has(Change::Renamed)).then_some(wanted.address.as_str())
}

/// The one record for these additions; `None` if they are few.
fn summary(domain: &str, added: &[&str]) -> Option<Vec<AuditArgument>> {
    (added.len() > SINGLE_ADDITIONS).then(|| {
        vec![
            argument("domain", domain),
            argument("changes", "create or adopt"),
            argument("count", &added.len().to_string()),
            argument("addresses", &added.join(" ")),
        ]
    })
}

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
    /// Records the plans before they run, and returns an act for each, then one for their summary.
    /// SCIM records its own requests.
    pub(super) async fn begin_records(
        &self,
        scope: &Scope,
        plans: &[Plan],
    ) -> Result<Vec<Act>, Status> {
        if scope.source != ExternalSource::Ldap {
            return Ok(Vec::new());
        }
        let added: Vec<&str> = plans.iter().filter_map(addition).collect();
        let summed = summary(&scope.domain, &added);
        let mut records = Vec::new();
        for plan in plans {
            let is_summed = summed.is_some() && addition(plan).is_some();
            records.push(arguments(&scope.domain, plan).filter(|_| !is_summed));
        }
        records.push(summed);
        let mut acts = Vec::new();
        for record in records {
            let (method, caller) = (
                DIRECTORIES.sync_directory.name,
                Caller::job("directory sync"),
            );
            let act = match record {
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
    for (place, act) in acts.into_iter().enumerate() {
        let refused = plans.get(place).filter(|plan| plan.wanted.is_none());
        drop(act.end(match refused.map(|plan| &plan.outcome) {
            None => Ok(()),
            Some(outcome) => Err(Status::new(Code::from(outcome.code), outcome.error.clone())),
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_additions_share_a_record() {
        let added = ["a@example.org"; 500];
        assert!(summary("example.org", &added[..SINGLE_ADDITIONS]).is_none());
        let record = summary("example.org", &added).unwrap_or_default();
        assert!(record.contains(&argument("count", "500")));
    }
}
