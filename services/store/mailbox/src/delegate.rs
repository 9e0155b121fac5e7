//! Calls of a delegate: their commands carry the delegate's principals, so that apply checks the rights.

use std::borrow::Cow;

use postino_proto::sharing::ACTOR;
use postino_proto::store::v1::command::Kind;
use postino_store_request::acls;
use postino_store_state::apply::commands;
use tonic::{Request, Status};

use super::MailboxService;

impl MailboxService {
    /// The service that acts for the user whom the call names, if it names one.
    pub(crate) fn serving<T>(&self, request: &Request<T>) -> Result<Cow<'_, Self>, Status> {
        let Some(actor) = request.metadata().get(ACTOR) else {
            return Ok(Cow::Borrowed(self));
        };
        match actor.to_str().ok().and_then(|text| text.parse().ok()) {
            None => Err(Status::invalid_argument("the actor is not an account id")),
            actor => Ok(Cow::Owned(Self {
                actor,
                ..self.clone()
            })),
        }
    }

    /// The command to propose: `kind` itself for the account's owner.
    pub(crate) async fn attributed(&self, kind: Kind) -> Result<Kind, Status> {
        let account = commands::account(&kind).unwrap_or(0);
        Ok(acls::attributed(kind, self.principals_in(account).await?))
    }

    /// The caller's principals in an account; `None` for its owner.
    pub(crate) async fn principals_in(&self, account: u64) -> Result<Option<Vec<u64>>, Status> {
        let Some(actor) = self.actor.filter(|actor| *actor != account) else {
            return Ok(None);
        };
        let shares = self.everywhere.shared_with(actor).await?;
        let owner = shares.owners.iter().find(|owner| owner.id == account);
        Ok(Some(
            owner.map(|it| it.principals.clone()).unwrap_or_default(),
        ))
    }
}
