//! Reads the users or groups of one domain, with their links to one source.

use postino_proto::store::v1::{
    AccountEntry, AccountState, ExternalEntry, ExternalKind, ExternalLink, ExternalScope,
    ExternalSource, ListExternalResponse,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{Family, Space};
use postino_store_raft::Group;
use postino_store_request::lookup::account_entry;
use postino_store_request::names::{self, Folded};
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::{Rows, decode, external, groups, organisations};
use postino_types::EmailAddress;
use prost::Message;
use tonic::Status;

use super::{ExternalService, PAGE};
use crate::is_provisioned;
use crate::scim_addresses;

/// A page ends after this many bytes.
const PAGE_BYTES: usize = 512 << 10;

#[derive(Clone)]
pub(super) struct Scope {
    pub(super) domain: String,
    pub(super) source: ExternalSource,
    pub(super) kind: ExternalKind,
}

impl Scope {
    pub(super) fn new(scope: &ExternalScope) -> Result<Self, Status> {
        if scope.source() == ExternalSource::Unspecified {
            return Err(Status::invalid_argument("the source is missing"));
        }
        Ok(Self {
            domain: names::domain(&scope.domain)?,
            source: scope.source(),
            kind: scope.kind(),
        })
    }

    /// Whether the source may use an address. One LDAP server can serve several domains, which
    /// routing checks. None reaches another organisation.
    pub(super) fn reaches(
        &self,
        rows: &impl Rows,
        space: Space,
        address: &Folded,
    ) -> Result<bool, Status> {
        if self.source != ExternalSource::Ldap {
            return Ok(address.domain == self.domain);
        }
        organisations::may_share(rows, space, &self.domain, &address.domain).map_err(broken)
    }

    pub(super) fn view<R>(self, rows: &R, space: Space) -> View<'_, R> {
        View {
            scope: self,
            rows,
            space,
        }
    }
}

/// A principal as it is stored.
#[derive(Default)]
pub(super) struct Stored {
    pub(super) entry: ExternalEntry,
    pub(super) link: Option<ExternalLink>,
    /// `None` for a group.
    pub(super) account: Option<AccountEntry>,
}

/// A scope in one snapshot.
pub(super) struct View<'a, R> {
    pub(super) scope: Scope,
    pub(super) rows: &'a R,
    pub(super) space: Space,
}

/// The form in which addresses are compared. Text that is no address stays as it is.
pub(super) fn folded(address: &str) -> String {
    let parsed = address.parse::<EmailAddress>();
    parsed.map_or_else(|_| address.to_owned(), |address| address.folded())
}

/// Whether a row is an alias of `owner` alone.
pub(super) fn is_alias_of(row: &AddressRow, owner: &str) -> bool {
    matches!(&row.targets[..], [target] if folded(target) == folded(owner))
}

impl<R: Rows> View<'_, R> {
    pub(super) fn address(&self, address: &Folded) -> Result<Option<AddressRow>, Status> {
        let (domain, local_part) = (&address.domain, &address.local_part);
        directory::find_address(self.rows, self.space, domain, local_part).map_err(broken)
    }

    pub(super) fn at(&self, address: &Folded) -> Result<Option<Stored>, Status> {
        self.principal(self.address(address)?.map_or(0, |row| row.account))
    }

    pub(super) fn by_external_id(&self, id: &str) -> Result<Option<Stored>, Status> {
        let linked = external::principals(self.rows, self.space, self.scope.source, id);
        let mut linked = linked.map_err(broken)?.into_iter();
        let found = linked.find_map(|principal| self.principal(principal).transpose());
        found.transpose()
    }

    /// Whether the source's user with this id has become a shared mailbox or a room.
    pub(super) fn is_converted(&self, external_id: &str) -> Result<bool, Status> {
        if self.scope.kind != ExternalKind::User {
            return Ok(false);
        }
        let linked = external::principals(self.rows, self.space, self.scope.source, external_id);
        for id in linked.map_err(broken)? {
            let found = account_entry(self.rows, self.space, id).map_err(broken)?;
            if let Some(account) = found.filter(|it| it.shared)
                && self
                    .scope
                    .reaches(self.rows, self.space, &names::address(&account.address)?)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn principal(&self, id: u64) -> Result<Option<Stored>, Status> {
        let mut stored = Stored::default();
        let entry = &mut stored.entry;
        match self.scope.kind {
            _ if id == 0 => return Ok(None),
            ExternalKind::User => {
                let found = account_entry(self.rows, self.space, id).map_err(broken)?;
                let found = found.filter(|it| it.state() != AccountState::Removing);
                let Some(account) = found else {
                    return Ok(None);
                };
                // A SCIM provider goes on asking for a user who has become a shared mailbox.
                if account.shared
                    && (self.scope.source != ExternalSource::Scim
                        || !is_provisioned(self.rows, self.space, id).map_err(broken)?)
                {
                    return Ok(None);
                }
                entry.address.clone_from(&account.address);
                entry.display_name.clone_from(&account.name);
                entry.disabled = account.disabled || account.shared;
                stored.account = Some(account);
            }
            ExternalKind::Group => {
                let Some(group) = groups::find(self.rows, self.space, id).map_err(broken)? else {
                    return Ok(None);
                };
                (entry.address, entry.display_name) = (group.address, group.name);
            }
        }
        if names::address(&entry.address)?.domain != self.scope.domain {
            return Ok(None);
        }
        entry.principal = id;
        let link = external::find(self.rows, self.space, id, self.scope.source);
        stored.link = link.map_err(broken)?;
        if let Some(link) = stored.link.clone() {
            self.show_link(entry, link)?;
        }
        Ok(Some(stored))
    }

    fn show_link(&self, entry: &mut ExternalEntry, link: ExternalLink) -> Result<(), Status> {
        entry.linked = true;
        entry.external_id = link.external_id;
        entry.attributes = link.attributes;
        entry.password_stamp = link.password_stamp;
        entry.disabled_at_source = link.disabled;
        (entry.created_ms, entry.modified_ms) = (link.created_ms, link.modified_ms);
        for alias in link.aliases {
            // An operator may have changed or removed the alias since, or renamed its domain.
            let name = scim_addresses::current(self.rows, self.space, names::address(&alias)?)?;
            let row = self.address(&name)?;
            if row.is_some_and(|row| is_alias_of(&row, &entry.address)) {
                entry.aliases.push(folded(&name.address));
            }
        }
        Ok(())
    }

    /// The principals after the local part `after`.
    fn page(&self, after: &str) -> Result<ListExternalResponse, Status> {
        let (space, domain) = (self.space, &self.scope.domain);
        let range = directory::addresses_of(space, domain);
        let range = range.after(directory::address(space, domain, after));
        let rows = self.rows.page(Family::Directory, &range, PAGE);
        let (mut page, mut size) = (ListExternalResponse::default(), 0);
        if after.is_empty() {
            let name = organisations::of_domain(self.rows, space, domain).map_err(broken)?;
            page.organisation_domains =
                organisations::domains(self.rows, space, &name).map_err(broken)?;
        }
        for (count, (_, value)) in (1..).zip(rows.map_err(broken)?) {
            let row: AddressRow = decode(value).map_err(broken)?;
            if let Some(stored) = self.principal(row.account)? {
                size += stored.entry.encoded_len();
                page.entries.push(stored.entry);
            }
            if count == PAGE || size >= PAGE_BYTES {
                page.next = names::address(&row.address)?.local_part;
                break;
            }
        }
        Ok(page)
    }
}

impl ExternalService {
    /// A page of a scope's principals, linked or not.
    pub(super) async fn page(
        &self,
        group: &Group,
        scope: Scope,
        after: String,
    ) -> Result<ListExternalResponse, Status> {
        if after.contains('\0') {
            return Err(Status::invalid_argument("the cursor is invalid"));
        }
        let page = self.shards.read(group, move |rows, space| {
            scope.view(rows, space).page(&after)
        });
        page.await
    }
}
