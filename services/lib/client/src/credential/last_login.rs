//! Reports logins to the store, at most once an hour for each account.

use postino_cache::Cache;
use postino_clock::now_ms;
use postino_proto::login::LAST_LOGIN_PRECISION_MS;
use postino_proto::store::v1::{Account, LastLoginRequest};
use postino_types::{AccountId, ShardId};

use crate::StoreClient;

/// Accounts whose next report is remembered.
const ACCOUNTS: u64 = 1_000_000;
/// After a report that failed, the time until a login is reported again.
const RETRY_MS: u64 = 60_000;

/// The time of each account's next report, in Unix milliseconds.
pub(super) struct LoginReports(Cache<AccountId, u64>);

impl LoginReports {
    pub(super) fn new() -> Self {
        Self(Cache::new(ACCOUNTS))
    }

    /// Reports a login in the background, if a report is due.
    pub(super) fn report(&self, store: &StoreClient, account: AccountId, shard: ShardId) {
        let now_ms = now_ms();
        if self.0.get(&account).is_some_and(|due_ms| now_ms < due_ms) {
            return;
        }
        self.0.insert(account, now_ms + RETRY_MS);
        let (store, due) = (store.clone(), self.0.clone());
        postino_task::spawn(async move {
            let request = LastLoginRequest {
                account: Some(Account::on(account, shard)),
            };
            match store.record_login(request).await {
                Ok(last) => due.insert(account, last.at_ms.saturating_add(LAST_LOGIN_PRECISION_MS)),
                Err(error) => tracing::debug!(%account, %error, "the login was not recorded"),
            }
        });
    }
}
