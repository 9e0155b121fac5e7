//! Keeps the last administrator from losing access. The command line has no such limit.

use postino_proto::calls::Role;
use postino_proto::store::v1::AccountState;
use postino_store_cluster::shards::broken;
use postino_store_identity::administrators::Scope;
use postino_store_request::lookup::{self, account_entry};
use postino_store_state::model::grants;
use tokio::sync::MutexGuard;
use tonic::Status;

use crate::Session;

impl Session {
    /// Refuses to take an account's access to the console, or to narrow its grant to `kept`, unless
    /// another full administrator who can log in has at least its scope. A limited role needs no successor.
    ///
    /// The caller holds the guard during the change, so two administrators cannot remove each other.
    pub(crate) async fn check_successor(
        &self,
        address: &str,
        kept: Option<Scope>,
    ) -> Result<Option<MutexGuard<'_, ()>>, Status> {
        let shards = &self.context.shards;
        let entry = lookup::find_account(shards, &self.group, address).await?;
        let grant = self.context.identity.grant_of(entry.account).await?;
        let grant = grant.filter(|grant| Role::of(grant.role) == Role::Full);
        let scope = grant.map(Scope::from);
        let is_kept = |scope: &Scope| kept.as_ref().is_some_and(|kept| kept.includes(scope));
        let Some(scope) = scope.filter(|scope| !is_kept(scope)) else {
            return Ok(None);
        };
        let guard = self.context.demotions.lock().await;
        let has_successor = shards.read(&self.group, move |snapshot, space| {
            // A successor is global, or has all of the scope's domains.
            let mut wanted = vec![String::new()];
            if let Scope::Domains(domains) = &scope {
                wanted.extend(domains.first().cloned());
            }
            for (account, grant) in grants::of_domains(snapshot, space, &wanted).map_err(broken)? {
                let other = account_entry(snapshot, space, account).map_err(broken)?;
                let can_log_in = other.is_some_and(|it| {
                    it.state() == AccountState::Active
                        && !it.disabled
                        && !it.suspended
                        && !it.shared
                });
                let is_other = account != entry.account && Role::of(grant.role) == Role::Full;
                if is_other && can_log_in && Scope::from(grant).includes(&scope) {
                    return Ok(true);
                }
            }
            Ok(false)
        });
        match has_successor.await? {
            true => Ok(Some(guard)),
            false => Err(Status::failed_precondition(format!(
                "{address} is the only administrator with these rights who can log in; \
                 grant them to another account first"
            ))),
        }
    }
}
