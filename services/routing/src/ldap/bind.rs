//! Checks a password: finds the account's entry by its external id, and binds as that entry.
//!
//! No DN is stored, so a user who moves to another unit can log in before the next sync.

use std::sync::{Arc, Mutex, PoisonError};

use postino_clock::now_ms;
use postino_proto::admin::v1::LdapSettings;
use postino_proto::routing::v1::{BindRequest, BindResponse, BindResult};
use postino_proto::store::v1::get_external_request::Key;
use postino_proto::store::v1::{ExternalKind, GetExternalRequest, Record, RecordKind};
use postino_types::EmailAddress;

use super::connection::{Connection, Servers, Waiter};
use super::entry::{Entry, id_filter};
use super::settings::NO_ATTRIBUTES;
use super::{Failure, LdapService, decode, lockout, scope, user};

/// The response so far. It outlasts a timeout, since the store also counts unanswered binds.
#[derive(Default)]
pub(super) struct Progress(Mutex<BindResponse>);

impl Progress {
    fn note(&self, change: impl FnOnce(&mut BindResponse)) {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }

    pub(super) fn finish(self, result: BindResult) -> BindResponse {
        self.note(|it| it.set_result(result));
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LdapService {
    pub(super) async fn check_password(
        &self,
        login: &BindRequest,
        progress: &Progress,
    ) -> Result<BindResult, Failure> {
        // Some servers cut a password at NUL, which could leave it empty.
        let is_usable =
            login.password.is_empty() == login.inspect && !login.password.contains('\0');
        let (Ok(address), true) = (login.address.parse::<EmailAddress>(), is_usable) else {
            return Ok(BindResult::Rejected);
        };
        let domain = address.domain().as_str();
        let Some(record) = self.store.cached_record(RecordKind::Ldap, domain).await? else {
            return Ok(BindResult::Rejected);
        };
        let Some(id) = self.external_id(domain, &record, login.account).await? else {
            return Ok(BindResult::Rejected);
        };
        let servers = self.servers(domain, &record)?;
        Ok(
            match accepts(&servers, &id, &login.password, progress).await? {
                true => BindResult::Accepted,
                false => BindResult::Rejected,
            },
        )
    }

    fn servers(&self, domain: &str, record: &Record) -> Result<Arc<Servers>, Failure> {
        let key = (domain.to_owned(), record.version);
        if let Some(servers) = self.servers.get(&key) {
            return Ok(servers);
        }
        let servers = Arc::new(Servers::new(decode(record)?)?);
        Ok(self.servers.get_with(&key, || servers))
    }

    /// An account keeps its link as long as the directory's record exists.
    async fn external_id(
        &self,
        domain: &str,
        record: &Record,
        account: u64,
    ) -> Result<Option<String>, Failure> {
        let key = (account, record.version);
        if let Some(id) = self.ids.get(&key) {
            return Ok(Some(id));
        }
        let request = GetExternalRequest {
            scope: Some(scope(domain, ExternalKind::User)),
            key: Some(Key::Principal(account)),
        };
        let entry = self.store.get_external(request).await?.entry;
        let id = entry.filter(|it| it.linked).map(|it| it.external_id);
        Ok(id.inspect(|id| self.ids.insert(key, id.clone())))
    }
}

async fn accepts(
    servers: &Servers,
    id: &str,
    password: &str,
    progress: &Progress,
) -> Result<bool, Failure> {
    let settings = &servers.settings;
    let Some(by_id) = id_filter(&settings.id_attribute, id) else {
        return Ok(false);
    };
    let _permit = servers.binds.acquire().await;
    let filter = format!("(&{by_id}{})", settings.user_filter);
    let check = |connection| accepts_at(connection, settings, &filter, password, progress);
    servers.run(Waiter::Person, check).await
}

async fn accepts_at(
    mut connection: Connection,
    settings: &LdapSettings,
    filter: &str,
    password: &str,
    progress: &Progress,
) -> Result<bool, Failure> {
    let (mut found, attributes) = (Vec::new(), [user::EXPIRY, &lockout::attributes()].concat());
    let each = &mut |entry: Entry| found.push((user::has_expired(&entry, now_ms()), entry));
    let search = connection.search(&settings.base_dn, filter, &attributes, each);
    search.await?;
    // A server accepts a bind after `shadowExpire`.
    let [(false, entry)] = &found[..] else {
        return Ok(false);
    };
    progress.note(|it| it.entry = Some(lockout::state(entry, settings, now_ms())));
    if password.is_empty() {
        return Ok(false);
    }
    // A search of its own: negated, a filter with an unknown attribute would match nobody.
    let disabled = connection.read(&entry.dn, &settings.disabled_filter, NO_ATTRIBUTES);
    if disabled.await?.is_some() {
        return Ok(false);
    }
    progress.note(|it| it.binds += 1);
    connection.accepts(&entry.dn, password).await
}
