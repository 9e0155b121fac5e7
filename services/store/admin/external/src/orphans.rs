//! Finds the accounts that a directory should manage but does not. No sync would ever disable them.

use std::time::Duration;

use futures::future::join_all;
use postino_proto::store::v1::{AccountEntry, ExternalEntry};
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_request::accounts::{Owner, credential_of};
use postino_store_request::lookup::account_entry;
use postino_types::{AccountId, ShardId};
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use super::{ExternalService, Standing};

/// The credentials that are read at once.
const READS: usize = 32;
/// The limit for the credentials of one page. A mail shard that is down must not fail a sync.
const TIMEOUT: Duration = Duration::from_secs(2);

impl ExternalService {
    /// The addresses of the orphans among a page of entries. An account with a local password is none.
    pub(super) async fn orphans(
        &self,
        group: &Group,
        entries: &[ExternalEntry],
        check_passwords: bool,
    ) -> Result<Vec<String>, Status> {
        let unlinked = entries.iter().filter(|it| !it.linked && !it.disabled);
        let ids = Vec::from_iter(unlinked.map(|it| it.principal));
        let found = self.shards.read(group, move |rows, space| {
            let mut unmanaged = Vec::new();
            for id in ids {
                let standing = Standing::read(rows, space, id).map_err(broken)?;
                let had_entry = !standing.former_ldap_id.is_empty();
                // An administrator without a password is a service account.
                let may_need_one = check_passwords && !standing.sso && !standing.is_administrator;
                if !standing.is_managed() && (had_entry || may_need_one) {
                    unmanaged.extend(account_entry(rows, space, id).map_err(broken)?);
                }
            }
            Ok(unmanaged)
        });
        let unmanaged: Vec<AccountEntry> = found.await?;
        let mut orphans = Vec::new();
        let deadline = Instant::now() + TIMEOUT;
        for some in unmanaged.chunks(READS) {
            let checks = Vec::from_iter(some.iter().map(|it| self.lacks_password(it, deadline)));
            let checked = some.iter().zip(join_all(checks).await);
            orphans.extend(checked.filter(|it| it.1).map(|it| it.0.address.clone()));
        }
        Ok(orphans)
    }

    async fn lacks_password(&self, account: &AccountEntry, deadline: Instant) -> bool {
        let owner = Owner {
            account: AccountId::new(account.account),
            shard: ShardId::new(account.shard),
        };
        let found = timeout_at(deadline, credential_of(&self.shards, owner)).await;
        matches!(found, Ok(Ok(Some(credential))) if credential.is_external())
    }
}
