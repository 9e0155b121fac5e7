//! The client of the administration service, which every store node serves.

mod administrators;
mod aliases;
mod bulk;
mod call;
mod collections;
mod directories;
mod dkim;
mod forwards;
mod groups;
mod names;
mod queue_control;
mod recovery;
mod reports;
mod shares;
mod sieve;
mod spam;
mod sso;
mod tracking;
mod usage;
mod web;

use std::time::Duration;

use postino_proto::admin::v1::accounts_client::AccountsClient;
use postino_proto::admin::v1::admin_client::AdminClient as Stub;
use postino_proto::admin::v1::{
    AddAccountRequest, AddAccountResponse, AddAliasRequest, AddAliasResponse,
    AddAppPasswordRequest, AddAppPasswordResponse, AddDomainRequest, AddDomainResponse,
    CallOffAccountMoveRequest, CallOffAccountMoveResponse, CredentialCost,
    GetCredentialCostRequest, ListAccountMovesRequest, ListAccountMovesResponse,
    ListAccountsRequest, ListAccountsResponse, ListAliasesRequest, ListAliasesResponse,
    ListAppPasswordsRequest, ListAppPasswordsResponse, ListDomainsRequest, ListDomainsResponse,
    ListQueueRequest, ListQueueResponse, MoveAccountRequest, MoveAccountResponse,
    ReleaseQueueRequest, ReleaseQueueResponse, RemoveAccountRequest, RemoveAccountResponse,
    RemoveAliasRequest, RemoveAliasResponse, RemoveDomainRequest, RemoveDomainResponse,
    RemoveLettersRequest, RemoveLettersResponse, RetryQueueRequest, RetryQueueResponse,
    RevokeAppPasswordRequest, RevokeAppPasswordResponse, SetPasswordRequest, SetPasswordResponse,
    SetQuotaRequest, SetQuotaResponse, ShowLetterRequest, ShowLetterResponse, TraceLetterRequest,
    TraceLetterResponse,
};
use postino_proto::admin::v1::{GetPasswordHashRequest, SetDisabledRequest};
use postino_proto::store::v1::Credential;
use tokio::time::timeout_at;
use tonic::Response;

use self::call::Call;
use crate::retry::Repeat;
use crate::{CallError, Channel, Channels, Items};

/// Letters that one [`AdminClient::remove_letters`] can name: a record of the audit log has no room for more
/// ids.
pub const NAMED_LETTERS: usize = 20;

/// Administration through any of some endpoints. Cheap to clone.
///
/// A call goes to the next endpoint, and is made again while a shard has no leader, only if it
/// certainly did nothing so far or does the same twice as once.
#[derive(Clone)]
pub struct AdminClient {
    channels: Channels,
    endpoints: Vec<String>,
    limit: Duration,
}

macro_rules! calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                let max = self.channels.max_message();
                self.call(Repeat::$repeat, async |channel| {
                    let mut stub = Stub::new(channel).max_decoding_message_size(max);
                    stub.$name(request.clone()).await.map(Response::into_inner)
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    /// Administration through these endpoints; `limit` is for each call.
    pub fn new(endpoints: Vec<String>, channels: Channels, limit: Duration) -> Self {
        Self {
            channels,
            endpoints,
            limit,
        }
    }

    /// Disables or enables an account's logins.
    pub async fn set_disabled(&self, request: SetDisabledRequest) -> Result<(), CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = AccountsClient::new(channel);
            stub.set_disabled(request.clone()).await.map(drop)
        })
        .await
    }

    /// The credential of an account, with `password_hash` and `import_id` only.
    pub async fn password_hash(&self, address: &str) -> Result<Credential, CallError> {
        let address = address.to_owned();
        let request = GetPasswordHashRequest { address };
        let found = self.call(Repeat::Always, async |channel| {
            let mut stub = AccountsClient::new(channel);
            stub.get_password_hash(request.clone())
                .await
                .map(Response::into_inner)
        });
        let found = found.await?;
        Ok(Credential {
            password_hash: found.password_hash,
            import_id: found.import_id,
            ..Credential::default()
        })
    }

    calls! {
        /// Adds a domain.
        add_domain(AddDomainRequest) -> AddDomainResponse, Unsubmitted;
        /// A page of domains.
        list_domains(ListDomainsRequest) -> ListDomainsResponse, Always;
        /// Removes a domain without accounts and aliases.
        remove_domain(RemoveDomainRequest) -> RemoveDomainResponse, Unsubmitted;
        /// Adds an account.
        add_account(AddAccountRequest) -> AddAccountResponse, Always;
        /// What a credential shall cost.
        get_credential_cost(GetCredentialCostRequest) -> CredentialCost, Always;
        /// A page of accounts.
        list_accounts(ListAccountsRequest) -> ListAccountsResponse, Always;
        /// Removes an account. From feature level 9, it can be restored within the recovery period.
        remove_account(RemoveAccountRequest) -> RemoveAccountResponse, Unsubmitted;
        /// Sets an account's credential.
        set_password(SetPasswordRequest) -> SetPasswordResponse, Always;
        /// Sets what an account may store.
        set_quota(SetQuotaRequest) -> SetQuotaResponse, Always;
        /// Makes an app password. Nobody can tell it again.
        add_app_password(AddAppPasswordRequest) -> AddAppPasswordResponse, Unsubmitted;
        /// An account's app passwords.
        list_app_passwords(ListAppPasswordsRequest) -> ListAppPasswordsResponse, Always;
        /// Takes an app password back.
        revoke_app_password(RevokeAppPasswordRequest) -> RevokeAppPasswordResponse, Unsubmitted;
        /// Begins to move an account to another shard.
        move_account(MoveAccountRequest) -> MoveAccountResponse, Always;
        /// Calls a move off.
        call_off_account_move(CallOffAccountMoveRequest) -> CallOffAccountMoveResponse, Always;
        /// Accounts that move.
        list_account_moves(ListAccountMovesRequest) -> ListAccountMovesResponse, Always;
        /// Adds an alias, or sets the targets of one.
        add_alias(AddAliasRequest) -> AddAliasResponse, Always;
        /// A page of aliases.
        list_aliases(ListAliasesRequest) -> ListAliasesResponse, Always;
        /// Removes an alias.
        remove_alias(RemoveAliasRequest) -> RemoveAliasResponse, Unsubmitted;
        /// One letter.
        show_letter(ShowLetterRequest) -> ShowLetterResponse, Always;
        /// All that is known of a letter, also once it has left the queue.
        trace_letter(TraceLetterRequest) -> TraceLetterResponse, Always;
        /// Makes deferred letters due now.
        retry_queue(RetryQueueRequest) -> RetryQueueResponse, Always;
        /// Takes letters out of the queue, a page at a time. If an answer gets lost, the repeated call does
        /// not find, or count, what the first one removed.
        remove_letters(RemoveLettersRequest) -> RemoveLettersResponse, Always;
        /// Lets letters leave that are held since a restore.
        release_queue(ReleaseQueueRequest) -> ReleaseQueueResponse, Always;
    }

    /// Letters that are not settled, in pages.
    pub async fn list_queue(
        &self,
        request: ListQueueRequest,
    ) -> Result<Items<ListQueueResponse>, CallError> {
        let (max, limit) = (self.channels.max_message(), self.limit);
        self.call(Repeat::Always, async |channel| {
            let mut stub = Stub::new(channel).max_decoding_message_size(max);
            let stream = stub.list_queue(request.clone()).await?.into_inner();
            Ok(Items::new(stream, limit))
        })
        .await
    }

    /// Makes a call until it is answered or the limit is over.
    async fn call<R>(
        &self,
        repeat: Repeat,
        attempt: impl AsyncFn(Channel) -> Result<R, tonic::Status>,
    ) -> Result<R, CallError> {
        let mut call = Call::new(self, repeat);
        loop {
            let channel = call.next_channel().await?;
            match timeout_at(call.deadline, attempt(channel)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(status)) => call.failed(Some(status))?,
                Err(_) => call.failed(None)?,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use postino_config::GrpcConfig;
    use postino_proto::{Fault, FaultKind};
    use tonic::Status;

    use super::*;

    /// Makes a call whose attempts end like this, one after another; the last one again and again.
    async fn called(
        repeat: Repeat,
        attempts: &[Result<u8, Status>],
    ) -> (Result<u8, CallError>, usize) {
        let channels = Channels::new(GrpcConfig::default());
        let endpoints = vec!["http://127.0.0.1:1".to_owned()];
        let client = AdminClient::new(endpoints, channels, Duration::from_secs(3));
        let made = Mutex::new(0);
        let attempt = async |_: Channel| {
            let mut made = made.lock().expect("no panic");
            *made += 1;
            attempts[(*made - 1).min(attempts.len() - 1)].clone()
        };
        let outcome = client.call(repeat, attempt).await;
        (outcome, made.into_inner().expect("no panic"))
    }

    fn unknown() -> Status {
        Fault::new(FaultKind::Unknown, "under way").into()
    }

    fn no_leader() -> Status {
        Fault::not_leader(None).into()
    }

    #[tokio::test]
    async fn a_call_waits_for_a_leader() {
        let attempts = [Err(no_leader()), Err(no_leader()), Ok(7)];
        assert_eq!(called(Repeat::Unsubmitted, &attempts).await, (Ok(7), 3));
        let (outcome, made) = called(Repeat::Unsubmitted, &[Err(no_leader())]).await;
        assert!(
            matches!(outcome, Err(CallError::Unavailable(_))) && made > 2,
            "{outcome:?}"
        );
    }

    #[tokio::test]
    async fn only_what_may_be_repeated_is_repeated_after_an_unknown_outcome() {
        let attempts = [Err(unknown()), Err(no_leader()), Ok(7)];
        assert_eq!(called(Repeat::Always, &attempts).await, (Ok(7), 3));
        let (outcome, made) = called(Repeat::Unsubmitted, &attempts).await;
        assert!(
            matches!(outcome, Err(CallError::Unknown(_))) && made == 1,
            "{outcome:?}"
        );
    }

    #[tokio::test]
    async fn what_was_perhaps_done_is_not_called_undone() {
        let (outcome, _) = called(Repeat::Always, &[Err(unknown()), Err(no_leader())]).await;
        assert!(matches!(outcome, Err(CallError::Unknown(text)) if text == "under way"));
    }
}
