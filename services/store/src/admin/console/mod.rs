//! The admin calls that the web process makes with an administrator's token.
//!
//! Every call first becomes a [`Session`], which needs a valid token, and then passes the gate. Most run
//! the handler of a `postino` command. The others are methods of the session, in the `console` folder of
//! their subject. Only the leader of the control group serves these calls, and it never forwards them, so
//! no other node acts without the token.

mod actions;
mod scope;
mod served;
pub(super) mod view;

use std::net::IpAddr;

use postino_client::AdminToken;
use postino_client::credential::Authenticator;
use postino_config::AuthConfig;
use postino_proto::calls::Role;
use postino_store_cluster::shards::FORWARDED;
use postino_store_identity::account::OwnAccounts;
use postino_store_identity::administrators::Scope;
use postino_store_raft::Group;
use postino_store_state::model::Flow as Step;
use postino_types::ShardId;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status};

use super::AdminServices;
use super::audit::{Act, Caller};
use super::gate::{self, Entry, Principal};
pub(super) use actions::visit as visit_actions;
pub(super) use view::View;

pub(super) const DEFAULT_PAGE: usize = 50;
pub(super) const PAGE: usize = 200;
/// Pages of an admin service that one page of the console searches.
pub(super) const SEARCHED_PAGES: usize = 20;

/// The service.
#[derive(Clone)]
pub struct AdminConsole {
    context: AdminServices,
    /// Checks and hashes new passwords.
    passwords: OwnAccounts,
}

/// The administrator who makes a call.
pub(super) struct Person {
    pub(super) address: String,
    pub(super) scope: Scope,
    pub(super) role: Role,
    /// As the web process reports it.
    pub(super) client: IpAddr,
    /// The web process.
    pub(super) process: Caller,
}

/// One authenticated call, on the leader of the control group.
pub(super) struct Session {
    pub(super) context: AdminServices,
    pub(super) passwords: OwnAccounts,
    pub(super) group: Group,
    pub(super) person: Person,
}

impl AdminConsole {
    pub(crate) fn new(
        context: AdminServices,
        authenticator: Authenticator,
        auth: &AuthConfig,
    ) -> Self {
        Self {
            passwords: OwnAccounts::new(context.identity.clone(), authenticator, auth),
            context,
        }
    }

    async fn session(&self, token: AdminToken, process: Caller) -> Result<Session, Status> {
        let group = self.context.shards.led(ShardId::CONTROL)?;
        let (administrator, role) = self
            .context
            .identity
            .administrator_with_role(token.secret.expose())
            .await?;
        Ok(Session {
            context: self.context.clone(),
            passwords: self.passwords.clone(),
            group,
            person: Person {
                address: administrator.address,
                scope: administrator.scope,
                role,
                client: token.client,
                process,
            },
        })
    }
}

impl Session {
    /// Does `work` behind the gate.
    pub(super) async fn pass<T>(
        &self,
        entry: Entry,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let act = self.enter(entry).await?;
        act.end(work.await)
    }

    async fn enter(&self, entry: Entry) -> Result<Act, Status> {
        gate::enter(&self.context.audit, Principal::Administrator(self), entry).await
    }
}

/// A request for another service of this node. If leadership has moved, that service redirects the caller
/// instead of forwarding the request.
pub(super) fn local<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let mark = MetadataValue::from_static("1");
    request.metadata_mut().insert(FORWARDED, mark);
    request
}

pub(super) fn page_size(limit: u32) -> usize {
    match limit as usize {
        0 => DEFAULT_PAGE,
        limit => limit.min(PAGE),
    }
}

/// Cuts a list that was read up to one entry past `limit`. Returns `after` for the next page, if any.
pub(super) fn cut<T>(entries: &mut Vec<T>, limit: usize, key: impl Fn(&T) -> String) -> String {
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let last = entries.last().filter(|_| has_more);
    last.map(key).unwrap_or_default()
}

/// [`cut`] for a list in order of ids. `searched` is the id where the search stopped; 0 at the list's end.
pub(super) fn cut_by_id<T>(
    entries: &mut Vec<T>,
    limit: usize,
    searched: u64,
    id: fn(&T) -> u64,
) -> String {
    match entries.len() <= limit && searched != 0 {
        true => searched.to_string(),
        false => cut(entries, limit, |entry| id(entry).to_string()),
    }
}

/// The id in a cursor of [`cut_by_id`].
pub(super) fn id_cursor(after: &str) -> Result<u64, Status> {
    match after {
        "" => Ok(0),
        id => id.parse().map_err(|_| bad_cursor()),
    }
}

/// Whether a scan that has found `count` entries goes on.
pub(super) fn until_past(count: usize, limit: usize) -> Step {
    match count > limit {
        true => Step::Break(()),
        false => Step::Continue(()),
    }
}

pub(super) fn bad_cursor() -> Status {
    Status::invalid_argument("\"after\" must be the \"next\" of the previous page")
}
