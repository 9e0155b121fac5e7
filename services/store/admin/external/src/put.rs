//! Carries out plans. The entries of a batch run side by side, so their commands share log entries.

use futures::future::join_all;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    Account, AccountEntry, AccountProfile, AccountState, CreateAccountCommand, Credential,
    ExternalChange as Change, ExternalEntry, ExternalKind, ExternalLink, ExternalOutcome,
    LinkExternalCommand, PutExternalRequest, PutGroupCommand, RemoveAliasCommand,
    RenameAccountCommand, RevokeAppPasswordCommand, SetAccountNameCommand, SetAliasCommand,
    SetDisabledCommand,
};
use postino_store_cluster::shards::{broken, is_passing};
use postino_store_directory::{bulk, saga};
use postino_store_raft::Group;
use postino_store_request::accounts::{Owner, credential_of};
use postino_store_request::names;
use postino_store_state::model::targets::count_gone_through;
use postino_types::{AccountId, ShardId};
use tonic::{Code, Status};

use super::ExternalService;
use super::plan::{self, Plan};
use super::scope::{Scope, folded};

impl ExternalService {
    pub(super) async fn put(
        &self,
        group: &Group,
        scope: &Scope,
        request: PutExternalRequest,
    ) -> Result<Vec<ExternalOutcome>, Status> {
        let _writing = self.writing.lock().await;
        let (dry_run, planned) = (request.dry_run, scope.clone());
        let plans = self.shards.read(group, move |rows, space| {
            Ok(plan::all(planned.view(rows, space), request))
        });
        let mut plans = plans.await?;
        if !dry_run {
            let writer = Writer {
                service: self,
                group,
                scope,
            };
            let acts = self.begin_records(scope, &plans).await?;
            for alias in plans.iter().flat_map(|plan| &plan.reassigned) {
                writer.remove_alias(alias).await?;
            }
            if plans.iter().any(|plan| !plan.reassigned.is_empty()) {
                // No cached alias may still lead to an address when its new holder appears.
                postino_store_request::lookup::in_force().await;
            }
            writer.create(&mut plans).await?;
            let results = join_all(plans.iter().map(|plan| writer.update(plan))).await;
            for (plan, result) in plans.iter_mut().zip(results) {
                settle(plan, result)?;
            }
            super::record::end(acts, &plans);
            for plan in &mut plans {
                writer.warn_of_gone_targets(plan).await?;
            }
        }
        Ok(plans.into_iter().map(|plan| plan.outcome).collect())
    }
}

/// Notes a refusal in the plan. A temporary failure fails the call, which the client repeats.
fn settle(plan: &mut Plan, result: Result<(), Status>) -> Result<(), Status> {
    match result {
        Err(status) if !is_passing(&status) => {
            plan.refuse(&status);
            plan.outcome.changes.clear();
            plan.wanted = None;
            Ok(())
        }
        result => result,
    }
}

/// Proposes the commands of one call.
pub(super) struct Writer<'a> {
    pub(super) service: &'a ExternalService,
    pub(super) group: &'a Group,
    pub(super) scope: &'a Scope,
}

impl Writer<'_> {
    pub(super) async fn propose(&self, command: Kind) -> Result<(), Status> {
        let shards = &self.service.shards;
        shards.propose(self.group, command, None).await.map(drop)
    }

    /// Creates the new principals, and puts them into their plans.
    async fn create(&self, plans: &mut [Plan]) -> Result<(), Status> {
        let new = Vec::from_iter(plans.iter_mut().filter(|plan| plan.has(Change::Created)));
        let entries = Vec::from_iter(new.iter().filter_map(|plan| plan.wanted.clone()));
        let results = match self.scope.kind {
            _ if new.is_empty() => return Ok(()),
            ExternalKind::User => {
                let commands = entries.iter().map(|entry| self.creation(entry));
                let commands = commands.collect::<Result<Vec<_>, _>>()?;
                bulk::create(&self.service.admin.accounts, self.group, &commands).await?
            }
            ExternalKind::Group => join_all(entries.iter().map(|it| self.create_group(it))).await,
        };
        let scope = self.scope.clone();
        let created = self.service.shards.read(self.group, move |rows, space| {
            let view = scope.view(rows, space);
            let at = |entry: &ExternalEntry| view.at(&names::address(&entry.address)?);
            entries.iter().map(at).collect::<Result<Vec<_>, _>>()
        });
        let created = created.await?;
        for ((plan, result), stored) in new.into_iter().zip(results).zip(created) {
            let removed = || Status::not_found("it was removed at the same time");
            let result = result.and(stored.ok_or_else(removed)).map(|stored| {
                plan.outcome.principal = stored.entry.principal;
                plan.stored = stored;
            });
            settle(plan, result)?;
        }
        Ok(())
    }

    fn creation(&self, entry: &ExternalEntry) -> Result<CreateAccountCommand, Status> {
        let (address, config) = (names::address(&entry.address)?, &self.service.admin.config);
        Ok(CreateAccountCommand {
            domain: address.domain,
            local_part: address.local_part,
            address: address.address,
            credential: Some(Credential {
                disabled: entry.disabled,
                ..Credential::external()
            }),
            mail_shards: self.service.shards.mail_shards()?,
            quota_octets: config.quota_size.get(),
            quota_messages: config.quota_messages,
            profile: (!entry.display_name.is_empty()).then(|| AccountProfile {
                name: entry.display_name.clone(),
                ..AccountProfile::default()
            }),
        })
    }

    /// The link comes last: until then, the next plan finds the remaining difference.
    async fn update(&self, plan: &Plan) -> Result<(), Status> {
        let (old, Some(wanted)) = (&plan.stored.entry, &plan.wanted) else {
            return Ok(());
        };
        let is_renamed = plan.has(Change::Renamed);
        if let Some(account) = &plan.stored.account {
            self.update_logins(plan, account).await?;
            self.update_names(plan, wanted).await?;
        } else if is_renamed {
            self.remove_alias(&wanted.address).await?;
            self.put_group(old.principal, wanted).await?;
        } else if plan.has(Change::Name) {
            self.put_group(old.principal, wanted).await?;
        }
        for alias in &old.aliases {
            if !wanted.aliases.contains(alias) && *alias != folded(&wanted.address) {
                self.remove_alias(alias).await?;
            }
        }
        for alias in &wanted.aliases {
            if is_renamed || !old.aliases.contains(alias) {
                self.set_alias(alias, &wanted.address).await?;
            }
        }
        let link = Some(ExternalLink {
            external_id: wanted.external_id.clone(),
            disabled: wanted.disabled,
            aliases: wanted.aliases.clone(),
            attributes: wanted.attributes.clone(),
            password_stamp: wanted.password_stamp.clone(),
            created_ms: old.created_ms,
            modified_ms: old.modified_ms,
        });
        let is_changed = link != plan.stored.link || !plan.outcome.changes.is_empty();
        if is_changed && !plan.stays_unlinked {
            self.link(old.principal, link).await?;
        }
        Ok(())
    }

    /// Reports the new aliases that other aliases or forwarding led to, and no longer do.
    async fn warn_of_gone_targets(&self, plan: &mut Plan) -> Result<(), Status> {
        let mut new = Vec::from_iter(plan.wanted.iter().flat_map(|it| it.aliases.clone()));
        new.retain(|alias| !plan.stored.entry.aliases.contains(alias));
        if new.is_empty() {
            return Ok(());
        }
        let warnings = self.service.shards.read(self.group, move |rows, space| {
            let mut warnings = Vec::new();
            for alias in &new {
                let count = count_gone_through(rows, space, alias).map_err(broken)?;
                if count > 0 {
                    warnings.push(format!(
                        "alias {alias}: it has a new holder, so it stays a gone target of {count} \
                         aliases or forwardings"
                    ));
                }
            }
            Ok(warnings)
        });
        let warnings: Vec<String> = warnings.await?;
        for warning in &warnings {
            plan.outcome.warn_of_gone_targets(warning);
        }
        Ok(())
    }

    async fn update_logins(&self, plan: &Plan, entry: &AccountEntry) -> Result<(), Status> {
        let (account, shard) = (entry.account, ShardId::new(entry.shard));
        let shards = &self.service.shards;
        if entry.state() == AccountState::Creating {
            saga::advance(&self.service.admin.accounts, account).await?;
        }
        let owner = Owner {
            account: AccountId::new(account),
            shard,
        };
        // The account may now be another person's.
        if plan.ending.app_passwords {
            let account = Account::on(owner.account, shard);
            let identity = &self.service.admin.identity;
            identity.revoke_lasting_keys(account).await?;
        }
        super::logins::end(shards, owner, plan).await?;
        let disabled = plan.has(Change::Disabled);
        if !disabled && !plan.has(Change::Enabled) {
            return Ok(());
        }
        let command = Kind::SetDisabled(SetDisabledCommand {
            account,
            disabled,
            by_source: true,
            ..SetDisabledCommand::default()
        });
        shards.propose_anywhere(shard, command.clone()).await?;
        if disabled {
            // `SetDisabled` only suspends the app passwords of an account with a local password.
            let credential = credential_of(shards, owner).await?.unwrap_or_default();
            for password in credential.app_passwords {
                let name = password.name;
                let revoke = Kind::RevokeAppPassword(RevokeAppPasswordCommand { account, name });
                shards.propose_anywhere(shard, revoke).await?;
            }
        }
        self.propose(command).await
    }

    async fn update_names(&self, plan: &Plan, wanted: &ExternalEntry) -> Result<(), Status> {
        let account = plan.outcome.principal;
        if plan.has(Change::Name) {
            let name = wanted.display_name.clone();
            let command = SetAccountNameCommand { account, name };
            self.propose(Kind::SetAccountName(command)).await?;
        }
        if plan.has(Change::Renamed) {
            let address = names::address(&wanted.address)?;
            let command = RenameAccountCommand {
                account,
                domain: address.domain,
                local_part: address.local_part,
                address: address.address,
            };
            let (admin, old) = (&self.service.admin, &plan.stored.entry.address);
            admin.change_address(self.group, old, command).await?;
        }
        Ok(())
    }

    pub(super) async fn put_group(&self, group: u64, wanted: &ExternalEntry) -> Result<(), Status> {
        let address = names::address(&wanted.address)?;
        let command = PutGroupCommand {
            group,
            address: address.address,
            domain: address.domain,
            local_part: address.local_part,
            name: Some(wanted.display_name.clone()),
            ..PutGroupCommand::default()
        };
        self.propose(Kind::PutGroup(command)).await
    }

    async fn set_alias(&self, alias: &str, target: &str) -> Result<(), Status> {
        let alias = names::address(alias)?;
        let command = SetAliasCommand {
            domain: alias.domain,
            local_part: alias.local_part,
            address: alias.address,
            targets: vec![target.to_owned()],
            ..SetAliasCommand::default()
        };
        self.propose(Kind::SetAlias(command)).await
    }

    pub(super) async fn remove_alias(&self, alias: &str) -> Result<(), Status> {
        let alias = names::address(alias)?;
        let command = RemoveAliasCommand {
            domain: alias.domain,
            local_part: alias.local_part,
            ..Default::default()
        };
        match self.propose(Kind::RemoveAlias(command)).await {
            Err(status) if status.code() == Code::NotFound => Ok(()),
            result => result,
        }
    }

    pub(super) async fn link(&self, id: u64, link: Option<ExternalLink>) -> Result<(), Status> {
        let command = LinkExternalCommand {
            principal: id,
            source: self.scope.source.into(),
            link,
        };
        self.propose(Kind::LinkExternal(command)).await
    }
}
