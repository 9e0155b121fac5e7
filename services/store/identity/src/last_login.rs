//! `LastLogins`: when an account last logged in. It costs at most one commit per account and hour, on
//! the account's shard.

use postino_clock::now_ms;
use postino_proto::admin::v1::AppPasswordEntry;
use postino_proto::console::v1::AccountLogins;
use postino_proto::login::LAST_LOGIN_PRECISION_MS;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::last_logins_server::LastLogins;
use postino_proto::store::v1::{
    Account, DocumentKind, DocumentWrite, GetCredentialRequest, LastLogin, LastLoginRequest,
    WriteDocumentsCommand,
};
use postino_store_cluster::shards::{broken, internal};
use postino_store_request::accounts::{self, read_account};
use postino_store_state::model::documents;
use prost::Message as _;
use tonic::{Request, Response, Status};

use super::IdentityService;

/// The id of the only document of its kind.
const ID: &str = "last";

/// In both directions: a clock that was far ahead must not freeze the record.
fn is_due(last: LastLogin, now_ms: u64) -> bool {
    now_ms.abs_diff(last.at_ms) >= LAST_LOGIN_PRECISION_MS
}

impl IdentityService {
    /// The stored time, and the version of its document.
    async fn last_login(&self, account: Option<Account>) -> Result<(LastLogin, u64), Status> {
        let (group, account) = accounts::readable(&self.shards, account)?;
        let read = read_account(&self.shards, &group, account, move |snapshot, space| {
            documents::find(snapshot, space, account, DocumentKind::Login, ID).map_err(broken)
        });
        let document = read.await?.unwrap_or_default();
        let last = LastLogin::decode(document.value).map_err(internal)?;
        Ok((last, document.version))
    }

    /// Records a web login or the use of a token, in the background.
    pub(crate) fn report_login(&self, account: u64, shard: u32) {
        let (store, account) = (self.everywhere.clone(), Some(Account { account, shard }));
        postino_task::spawn(async move {
            if let Err(error) = store.record_login(LastLoginRequest { account }).await {
                tracing::debug!(%error, "the login was not recorded");
            }
        });
    }

    /// What an administrator sees of an account's logins; on any node.
    #[postino_boxed::boxed]
    pub async fn logins_of(&self, account: Account) -> Result<AccountLogins, Status> {
        let (store, account) = (&self.everywhere, Some(account));
        let last = store.get_last_login(LastLoginRequest { account }).await?;
        let stored = store.get_stored_credential(GetCredentialRequest { account });
        let credential = stored.await?.credential.unwrap_or_default();
        let (one_time_password, external) = (credential.is_one_time(), credential.is_external());
        let app_passwords = credential.app_passwords.into_iter();
        let app_passwords = app_passwords.map(|known| AppPasswordEntry {
            name: known.name,
            created_ms: known.created_ms,
        });
        Ok(AccountLogins {
            last_login_ms: last.at_ms,
            totp: credential.web.is_some_and(|logins| logins.totp.is_some()),
            app_passwords: app_passwords.collect(),
            one_time_password,
            external,
        })
    }
}

#[tonic::async_trait]
impl LastLogins for IdentityService {
    async fn record_login(
        &self,
        request: Request<LastLoginRequest>,
    ) -> Result<Response<LastLogin>, Status> {
        let named = request.into_inner().account;
        let (group, account) = accounts::of(&self.shards, named)?;
        let (mut last, version) = self.last_login(named).await?;
        if is_due(last, now_ms()) {
            last.at_ms = now_ms();
            let writes = vec![DocumentWrite {
                kind: DocumentKind::Login.into(),
                id: ID.to_owned(),
                value: last.encode_to_vec().into(),
                if_version: Some(version),
                ..DocumentWrite::default()
            }];
            let command = Kind::WriteDocuments(WriteDocumentsCommand { account, writes });
            self.shards.propose(&group, command, None).await?;
        }
        Ok(Response::new(last))
    }

    async fn get_last_login(
        &self,
        request: Request<LastLoginRequest>,
    ) -> Result<Response<LastLogin>, Status> {
        let (last, _) = self.last_login(request.into_inner().account).await?;
        Ok(Response::new(last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_stored_once_an_hour_and_after_a_clock_jump() {
        let at_ms = 1_800_000_000_000;
        assert!(is_due(LastLogin::default(), at_ms));
        for (now_ms, expected) in [
            (at_ms + 3_599_999, false),
            (at_ms + 3_600_000, true),
            (at_ms - 1000, false),
            (at_ms - 86_400_000, true),
        ] {
            assert_eq!(is_due(LastLogin { at_ms }, now_ms), expected, "{now_ms}");
        }
    }

    #[test]
    fn the_stored_value_is_golden() {
        assert_eq!(LastLogin { at_ms: 300 }.encode_to_vec(), [0x08, 0xac, 0x02]);
    }
}
