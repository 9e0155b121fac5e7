//! Sharing (RFC 9670): the accounts of others that a user can reach.
//!
//! A call on a shared account reads only through `Call::index`, which has no unshared mailbox. The store
//! checks its writes. `methods::is_shared` lists the methods that are available there.

pub(crate) mod acl;
pub(crate) mod delegation;
mod introduction;
pub(crate) mod principal;
pub(crate) mod rights;

use std::sync::Arc;

use postino_client::StoreClient;
use postino_jmap::{MethodError, SetError, id};
use postino_proto::store::v1::{Account, ShareOwner, SharedWith};
use postino_web_login::{Caller, Problem};

use crate::call::Call;
use crate::failure::failed;
use crate::index::Grants;
use crate::server::Server;

const NOT_FOUND: &str = "accountNotFound";

/// Another's account that a call works on.
pub(crate) struct SharedAccount {
    pub(crate) account: Account,
    /// Names the caller as the actor.
    pub(crate) store: StoreClient,
}

pub(crate) fn forbidden(why: &str) -> SetError {
    SetError::described("forbidden", why)
}

pub(crate) fn no_right() -> SetError {
    forbidden("You do not have the right to make this change.")
}

pub(crate) fn not_found() -> MethodError {
    MethodError::new(NOT_FOUND)
}

/// The owner's account, if it may share mail, calendars or address books with the caller.
pub(crate) fn account_of(owner: &ShareOwner) -> Option<Account> {
    owner.account.or(owner.collections)
}

/// Whether the account does not exist, or shows the caller nothing of the kind that was asked for.
pub(crate) fn is_unreachable(error: &MethodError) -> bool {
    error.kind == NOT_FOUND
}

/// A method's error on a route outside the API.
pub(crate) fn problem(error: MethodError) -> Problem {
    match is_unreachable(&error) {
        true => Problem::not_found("There is no such account."),
        false => Problem::unavailable(error),
    }
}

/// The accounts and groups that may share with the caller, from the directory cache.
pub(crate) async fn owners(
    server: &Server,
    caller: &Caller,
) -> Result<Arc<SharedWith>, MethodError> {
    server
        .store()
        .shared_with(caller.account().account)
        .await
        .map_err(failed)
}

impl Call {
    /// Selects the account with this JMAP id. Rights are checked later, by `grants` or `index`.
    pub(crate) async fn enter(&mut self, account: &str) -> Result<(), MethodError> {
        let number = id::ACCOUNT.parse(account);
        self.shared = None;
        if number != Some(self.caller.account().account) {
            let found = owners(&self.server, &self.caller).await?;
            let owner = found.owners.iter().find(|it| Some(it.id) == number);
            let account = owner.and_then(account_of);
            self.shared =
                Self::on(&self.server, &self.caller, account.ok_or_else(not_found)?).shared;
        }
        Ok(())
    }

    /// A call on another's account.
    pub(crate) fn on(server: &Server, caller: &Caller, account: Account) -> Self {
        let store = server.store().acting_as(caller.account().account);
        Self {
            shared: Some(SharedAccount { account, store }),
            ..Self::new(server.clone(), caller.clone())
        }
    }

    /// A call on the account with this JMAP id, in which the caller can see something.
    pub(crate) async fn open(
        server: &Server,
        caller: &Caller,
        account: &str,
    ) -> Result<Self, MethodError> {
        let mut call = Self::new(server.clone(), caller.clone());
        call.enter(account).await?;
        if call.shared.is_some() {
            call.check_reachable().await?;
        }
        Ok(call)
    }

    /// A call on the `fromAccountId` of a copy (RFC 8620 section 5.4).
    pub(crate) async fn source(&self, account: &str) -> Result<Self, MethodError> {
        if id::ACCOUNT.parse(account) == Some(self.account().account) {
            return Err(MethodError::invalid(
                "fromAccountId must differ from accountId",
            ));
        }
        match Self::open(&self.server, &self.caller, account).await {
            Err(error) if is_unreachable(&error) => Err(MethodError::new("fromAccountNotFound")),
            outcome => outcome,
        }
    }

    /// Fails unless the shared account shows the caller a mailbox, a calendar or an address book.
    pub(crate) async fn check_reachable(&self) -> Result<(), MethodError> {
        match self.grants().await {
            Err(error) if is_unreachable(&error) => self.collections().await.map(drop),
            outcome => outcome.map(drop),
        }
    }

    /// The caller's current rights in the shared account.
    pub(crate) async fn grants(&self) -> Result<Grants, MethodError> {
        let (user, owner) = (self.caller.account().account, self.account().account);
        let rights = self.server.store().rights_in(user, owner, 0).await;
        Grants::new(&rights.map_err(failed)?).ok_or_else(not_found)
    }
}
