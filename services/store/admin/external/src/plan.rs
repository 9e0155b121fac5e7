//! Finds the principal that each entry of a source stands for, and has the planner compare the two. A dry run
//! ends here.

use std::collections::HashSet;

use postino_planner::{
    Decision, Existing, Found, Inventory, Kind, MAX_ALIASES, Origin, Password, Planner, Reason,
    Refusal, Source, Wanted,
};
use postino_proto::store::v1::{
    ExternalChange as Change, ExternalEntry, ExternalKind, ExternalOutcome, ExternalSource,
    PutExternalRequest,
};
use postino_store_admin_base::inventory;
use postino_store_cluster::shards::broken;
use postino_store_identity::web_login::allowance;
use postino_store_request::convert;
use postino_store_request::names::{self, Folded};
use postino_store_state::model::{self, Rows, leavers};
use tonic::Status;

use super::adoption::{self, Claimant, Ending, Standing};
use super::scope::{Stored, View, folded};

const ID_BYTES: usize = 1024;
const ATTRIBUTE_BYTES: usize = 16 << 10;
const STAMP_BYTES: usize = 256;

/// The changes for one entry.
#[derive(Default)]
pub(super) struct Plan {
    /// Empty for a new principal.
    pub(super) stored: Stored,
    /// The source's entry without its refused parts; `None` if it is refused as a whole.
    pub(super) wanted: Option<ExternalEntry>,
    pub(super) outcome: ExternalOutcome,
    /// What the adoption of an account ends.
    pub(super) ending: Ending,
    /// The source may not adopt the account, and only disables it.
    pub(super) stays_unlinked: bool,
    /// Former addresses of other principals, which the source has given to this one.
    pub(super) reassigned: Vec<String>,
}

impl Plan {
    pub(super) fn has(&self, change: Change) -> bool {
        self.outcome.changes.contains(&change.into())
    }

    pub(super) fn refuse(&mut self, status: &Status) {
        self.outcome.code = status.code().into();
        status.message().clone_into(&mut self.outcome.error);
    }

    /// Takes the planner's decision, and leaves the refused parts out of the entry.
    fn follow(&mut self, decision: Decision, mut entry: ExternalEntry) {
        let (old, is_new) = (&self.stored.entry, self.has(Change::Created));
        let changes = [
            (Change::Password, decision.password.is_some()),
            (Change::Renamed, decision.is_renamed),
            (Change::Name, decision.name.is_some() && !is_new),
            (Change::Aliases, decision.aliases.is_some()),
            (Change::Disabled, decision.disabled == Some(true)),
            (Change::Enabled, decision.disabled == Some(false)),
        ];
        for (change, _) in changes.into_iter().filter(|it| it.1) {
            self.outcome.push_changes(change);
        }
        if !is_new && !decision.is_renamed {
            entry.address.clone_from(&old.address);
        }
        entry.aliases = decision.aliases.unwrap_or_else(|| old.aliases.clone());
        if let Some(refusal) = decision.refusal {
            self.refuse(&status_of(refusal));
        }
        (self.outcome.warnings, self.reassigned) = (decision.warnings, decision.replaced);
        self.wanted = Some(entry);
    }
}

/// Plans a batch.
pub(super) fn all(view: View<'_, impl Rows>, mut request: PutExternalRequest) -> Vec<Plan> {
    let entries = std::mem::take(&mut request.entries);
    let source = match view.scope.source {
        ExternalSource::Oidc => Source::SignOn,
        _ => Source::Directory,
    };
    let mut batch = Batch {
        view,
        request,
        planner: Planner::new(source, Inventory::default()),
        external_ids: HashSet::new(),
    };
    let plan = |entry| {
        batch.plan(entry).unwrap_or_else(|status| {
            let mut plan = Plan::default();
            plan.refuse(&status);
            plan
        })
    };
    entries.into_iter().map(plan).collect()
}

/// The entries of one call.
struct Batch<'a, R> {
    view: View<'a, R>,
    request: PutExternalRequest,
    planner: Planner,
    /// Those of the entries so far.
    external_ids: HashSet<String>,
}

impl<R: Rows> Batch<'_, R> {
    fn plan(&mut self, mut entry: ExternalEntry) -> Result<Plan, Status> {
        self.check(&entry)?;
        let (mut plan, is_ldap) = (
            Plan::default(),
            self.view.scope.source == ExternalSource::Ldap,
        );
        entry.disabled &= self.view.scope.kind == ExternalKind::User;
        self.view.find_former_account(&mut entry)?;
        let found = match self.find(&entry)? {
            // No source changes an account that has become shared, or gives its user a new one.
            Some(stored) if stored.account.iter().any(|it| it.shared) => {
                plan.outcome.principal = stored.entry.principal;
                return Ok(plan);
            }
            None if self.view.is_converted(&entry.external_id)? => {
                return match is_ldap {
                    true => Ok(plan),
                    false => Err(Status::failed_precondition(
                        "the account is a shared mailbox now",
                    )),
                };
            }
            Some(stored) => {
                plan.stored = stored;
                self.link(&mut plan, &mut entry)?;
                repair(&mut plan, &mut entry);
                Found::Existing(self.existing(&plan.stored.entry, &entry)?)
            }
            None if self.request.create => self.begin(&mut plan, &mut entry)?,
            None => return Err(missing()),
        };
        // A leaver's entry often stays in the directory, and is no problem there.
        if matches!(found, Found::Removed) && is_ldap && entry.disabled {
            return Ok(plan);
        }
        let wanted = self.wanted(&entry)?;
        let decision = self.planner.decide(&wanted, &found).map_err(status_of)?;
        plan.follow(decision, entry);
        Ok(plan)
    }

    /// Prepares an entry that has no principal.
    fn begin(&self, plan: &mut Plan, entry: &mut ExternalEntry) -> Result<Found, Status> {
        let address = names::account_address(&entry.address)?;
        if address.domain != self.view.scope.domain {
            return Err(Status::invalid_argument(self.outside()));
        }
        if self.was_removed(&address, entry)? {
            return Ok(Found::Removed);
        }
        entry.display_name = names::display_name(&entry.display_name)?;
        entry.address = address.address;
        entry.principal = self.view.removed_group(&entry.external_id)?;
        plan.outcome.group_restored = entry.principal != 0;
        plan.outcome.push_changes(Change::Created);
        Ok(Found::Nothing)
    }

    fn kind(&self) -> Kind {
        match self.view.scope.kind {
            ExternalKind::User => Kind::User,
            ExternalKind::Group => Kind::Group,
        }
    }

    /// The entry as the planner takes it. Loads its addresses into the inventory.
    fn wanted(&mut self, entry: &ExternalEntry) -> Result<Wanted, Status> {
        let wanted = Wanted {
            name: Some(entry.display_name.clone()),
            disabled: Some(entry.disabled),
            aliases: entry.aliases.iter().map(|it| folded(it)).collect(),
            ..Wanted::new(convert::parsed(&entry.address)?, self.kind())
        };
        // The entry's own address may be among the aliases, and does not count.
        let aliases = wanted.aliases.iter().take(MAX_ALIASES + 1);
        let all = std::iter::once(&entry.address).chain(aliases);
        let (rows, space) = (self.view.rows, self.view.space);
        for name in all.flat_map(|it| names::address(it)) {
            if self.view.scope.reaches(rows, space, &name)? {
                let key = format!("{}@{}", name.local_part, name.domain);
                inventory::load(rows, space, &mut self.planner.inventory, key)?;
            } else {
                let why = self.outside();
                self.planner.inventory.foreign.insert(name.domain, why);
            }
        }
        Ok(wanted)
    }

    /// The stored principal as the planner takes it.
    fn existing(&self, old: &ExternalEntry, entry: &ExternalEntry) -> Result<Existing, Status> {
        Ok(Existing {
            address: old.address.clone(),
            kind: self.kind(),
            name: old.display_name.clone(),
            disabled: old.disabled,
            disabled_by_source: old.disabled && self.may_enable(old)?,
            password: (!old.password_stamp.is_empty()).then(|| Password {
                differs: entry.password_stamp != old.password_stamp,
                origin: Origin::Other,
            }),
            aliases: old.aliases.clone(),
            ..Existing::default()
        })
    }

    /// Whether an operator has removed the account that this user had at the address.
    fn was_removed(&self, address: &Folded, wanted: &ExternalEntry) -> Result<bool, Status> {
        let view = &self.view;
        if view.scope.kind != ExternalKind::User || view.at(address)?.is_some() {
            return Ok(false);
        }
        let name = (address.domain.as_str(), address.local_part.as_str());
        let user = (view.scope.source, wanted.external_id.as_str());
        leavers::is_user_of(view.rows, view.space, name, user).map_err(broken)
    }

    /// No source undoes an operator's `account disable`. LDAP repeats its entries at each sync, so it must
    /// not undo SCIM's either.
    fn may_enable(&self, old: &ExternalEntry) -> Result<bool, Status> {
        let profile = model::names::profile(self.view.rows, self.view.space, old.principal);
        let is_change = old.disabled_at_source || self.view.scope.source != ExternalSource::Ldap;
        Ok(is_change && profile.map_err(broken)?.disabled_by_source)
    }

    fn check(&mut self, wanted: &ExternalEntry) -> Result<(), Status> {
        let id = &wanted.external_id;
        let is_needed = self.view.scope.source != ExternalSource::Scim;
        let why = if id.len() > ID_BYTES || (id.is_empty() && is_needed) {
            format!("an external id has 1 to {ID_BYTES} bytes")
        } else if wanted.attributes.len() > ATTRIBUTE_BYTES {
            format!("the attributes have more than {ATTRIBUTE_BYTES} bytes")
        } else if wanted.password_stamp.len() > STAMP_BYTES {
            format!("the password stamp has more than {STAMP_BYTES} bytes")
        } else if !id.is_empty() && !self.external_ids.insert(id.clone()) {
            "another entry has the same external id".to_owned()
        } else {
            return Ok(());
        };
        Err(Status::invalid_argument(why))
    }

    /// The principal that an entry stands for.
    fn find(&self, wanted: &ExternalEntry) -> Result<Option<Stored>, Status> {
        if wanted.principal != 0 {
            let stored = self.view.principal(wanted.principal)?.ok_or_else(missing)?;
            let is_new_id = stored.entry.external_id != wanted.external_id;
            if is_new_id && self.view.by_external_id(&wanted.external_id)?.is_some() {
                return Err(Status::already_exists("the external id is in use"));
            }
            return Ok(Some(stored));
        }
        let linked = self.view.by_external_id(&wanted.external_id)?;
        if linked.is_some() || !self.request.adopt {
            return Ok(linked);
        }
        match self.view.at(&names::address(&wanted.address)?)? {
            // A new person never gets the mailbox of a former one.
            Some(stored) if stored.entry.linked => Err(Status::already_exists(
                "the address is in use by another entry of the source",
            )),
            found => Ok(found),
        }
    }

    /// Plans the link to an existing principal, and reduces the entry to what the source may set.
    fn link(&self, plan: &mut Plan, wanted: &mut ExternalEntry) -> Result<(), Status> {
        let (old, source) = (plan.stored.entry.clone(), self.view.scope.source);
        plan.outcome.principal = old.principal;
        if !old.linked {
            self.adopt(plan, wanted)?;
        } else if source == ExternalSource::Oidc && wanted.external_id != old.external_id {
            self.check_new_issuer(&old, wanted)?;
        }
        if plan.stays_unlinked {
            *wanted = ExternalEntry {
                disabled: true,
                ..old
            };
            return Ok(());
        }
        if wanted.password_stamp.is_empty() {
            wanted.password_stamp.clone_from(&old.password_stamp);
        }
        if source == ExternalSource::Oidc {
            let external_id = std::mem::take(&mut wanted.external_id);
            // `postino sso allow` also makes a link, but is no login.
            plan.ending.one_time_password = (!old.linked || external_id != old.external_id)
                && external_id != allowance(old.principal);
            *wanted = ExternalEntry { external_id, ..old };
        }
        Ok(())
    }

    /// Plans a principal's first link to the source.
    fn adopt(&self, plan: &mut Plan, wanted: &ExternalEntry) -> Result<(), Status> {
        let (view, old) = (&self.view, &plan.stored.entry);
        if plan.stored.account.is_some() {
            let standing = Standing::read(view.rows, view.space, old.principal).map_err(broken)?;
            let claimant = Claimant {
                source: view.scope.source,
                external_id: &wanted.external_id,
                is_first_sync: view.is_first_sync()?,
            };
            if !self.request.consented && standing.needs_consent(&claimant) {
                // A provider can always end a person's access.
                plan.stays_unlinked = claimant.source == ExternalSource::Scim && wanted.disabled;
                return match plan.stays_unlinked {
                    true => Ok(()),
                    false => Err(adoption::refusal(&old.address)),
                };
            }
            plan.ending = standing.ending(&claimant);
        }
        plan.outcome.push_changes(Change::Adopted);
        Ok(())
    }

    /// A new provider finds accounts by their addresses again. That ends no logins, but may need consent.
    fn check_new_issuer(&self, old: &ExternalEntry, wanted: &ExternalEntry) -> Result<(), Status> {
        let standing = Standing::read(self.view.rows, self.view.space, old.principal);
        let claimant = Claimant {
            source: ExternalSource::Oidc,
            external_id: &wanted.external_id,
            is_first_sync: false,
        };
        match !self.request.consented && standing.map_err(broken)?.needs_consent(&claimant) {
            true => Err(adoption::refusal(&old.address)),
            false => Ok(()),
        }
    }

    fn outside(&self) -> String {
        format!(
            "the address is not in the domain {}",
            self.view.scope.domain
        )
    }
}

/// Refuses an invalid address or display name of an existing principal, and puts the stored one into the entry.
fn repair(plan: &mut Plan, entry: &mut ExternalEntry) {
    let old = plan.stored.entry.clone();
    let mut checked = |result: Result<String, Status>, old: String| {
        result.inspect_err(|it| plan.refuse(it)).unwrap_or(old)
    };
    if folded(&entry.address) != folded(&old.address) {
        let address = names::account_address(&entry.address);
        entry.address = checked(address.map(|it| it.address), old.address);
    }
    if entry.display_name != old.display_name {
        entry.display_name = checked(names::display_name(&entry.display_name), old.display_name);
    }
}

fn status_of(refusal: Refusal) -> Status {
    match refusal.reason {
        Reason::Invalid => Status::invalid_argument(refusal.message),
        Reason::NotHosted | Reason::Limit => Status::failed_precondition(refusal.message),
        Reason::Taken | Reason::Removed => Status::already_exists(refusal.message),
    }
}

fn missing() -> Status {
    Status::not_found("there is no such account or group")
}
