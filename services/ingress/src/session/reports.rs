//! Bounces and complaints about mail from applications: they are read although the account's mailbox is
//! full, and the account may discard them.

use postino_proto::routing::v1::resolve_response::Verdict as Answer;
use postino_proto::routing::v1::{ResolveRequest, ResolveResponse};
use postino_proto::store::v1::{Account, GetApiUseRequest};
use postino_types::{EnhancedStatus, Reply};

use super::mail::Transaction;
use crate::Clients;
use crate::copies::is_copy_for;

/// A recipient that routing has deferred for its quota.
pub(super) struct Full {
    /// Routing's answer without regard to quotas.
    pub(super) answer: ResolveResponse,
    pub(super) deferral: Reply,
}

/// `None` unless `answer` defers the mailbox of an account with an API key because it is full.
pub(super) async fn full_mailbox(
    clients: &Clients,
    mut request: ResolveRequest,
    answer: &ResolveResponse,
) -> Option<Full> {
    let Some(Answer::Refusal(refusal)) = &answer.verdict else {
        return None;
    };
    let deferral = Reply::try_from(refusal.clone()).ok()?;
    if deferral.status() != Some(EnhancedStatus::temporary(2, 2)) {
        return None;
    }
    request.announced = None;
    let answer = clients.routing.resolve(request).await.ok()?;
    let Some(Answer::Targets(targets)) = &answer.verdict else {
        return None;
    };
    let [only] = &targets.recipients[..] else {
        return None;
    };
    let local = only.local.filter(|_| only.group().is_none())?;
    let account = Some(Account {
        account: local.account,
        shard: local.shard,
    });
    let used = clients
        .store
        .get_api_use(GetApiUseRequest { account })
        .await;
    used.ok()?.has_key.then_some(Full { answer, deferral })
}

impl Transaction {
    /// The deferral that was due at `RCPT`, unless the copy is discarded. SMTP has one reply for all
    /// recipients, so beside others the result is true, and the queue defers that copy.
    pub(super) fn check_quota(&self, discarded_for: Option<u64>) -> Result<bool, Reply> {
        match (&self.quota_deferral, &self.targets[..]) {
            (_, [full, ..]) if discarded_for.is_some_and(|it| is_copy_for(full, it)) => Ok(false),
            (Some(deferral), [_]) => Err(deferral.clone()),
            (deferral, _) => Ok(deferral.is_some()),
        }
    }
}
