//! Deletes SCIM resources.

use postino_proto::calls::console::SCIM;
use postino_proto::console::v1::find_resources_request::Key;
use postino_proto::console::v1::{Empty, ResourceId};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    DeleteGroupCommand, ExternalEntry, ExternalKind, ExternalSource, LinkExternalCommand,
    RemoveAliasCommand,
};
use postino_store_admin_base::audit::{Arguments as _, How};
use postino_store_admin_base::gate::Entry;
use postino_store_cluster::shards::broken;
use postino_store_request::names::{self, Folded};
use postino_store_state::model::aliases;
use tonic::Status;

use super::write::{lock, missing, put_request};
use crate::Session;

/// The most aliases that are deleted with a group.
const ALIASES: usize = 200;

impl Session {
    pub(crate) async fn delete_resource(&self, request: ResourceId) -> Result<Empty, Status> {
        let _lock = lock(&request.id.to_be_bytes()).await;
        let entry = self
            .find_resource(request.kind(), Key::Id(request.id))
            .await?
            .ok_or_else(missing)?;
        let work = Box::pin(async {
            match request.kind() {
                ExternalKind::User => self.deprovision_user(&entry).await?,
                ExternalKind::Group => self.deprovision_group(&entry).await?,
            }
            Ok(Empty {})
        });
        let action = Entry::described(&SCIM.delete_resource, How::EachTime, entry.arguments());
        self.pass(action, work).await
    }

    async fn deprovision_user(&self, entry: &ExternalEntry) -> Result<(), Status> {
        self.check_account(&entry.address).await?;
        if !self.converted(vec![entry.principal]).await?.is_empty() {
            // The mailbox is a colleague's now, and stays.
            let unlink = Kind::LinkExternal(LinkExternalCommand {
                principal: entry.principal,
                source: ExternalSource::Scim.into(),
                link: None,
            });
            return self
                .context
                .directory
                .control(&self.group, unlink)
                .await
                .map(drop);
        }
        let _demotion = self.check_successor(&entry.address, None).await?;
        // The person loses access even if a legal hold blocks the removal.
        let disabled = ExternalEntry {
            disabled: true,
            ..entry.clone()
        };
        self.put_entry(put_request(ExternalKind::User, &disabled))
            .await?;
        self.context
            .retention
            .remove_restorably(&self.group, &entry.address)
            .await?;
        self.remove_aliases_of(&entry.address, &entry.aliases).await
    }

    /// Frees the group's former addresses too, since providers reuse the names of groups.
    async fn deprovision_group(&self, entry: &ExternalEntry) -> Result<(), Status> {
        let address = entry.address.clone();
        let found = self.context.shards.read(&self.group, move |rows, space| {
            aliases::of(rows, space, &address, ALIASES).map_err(broken)
        });
        self.remove_aliases_of(&entry.address, &found.await?)
            .await?;
        let delete = match entry.linked {
            true => self.context.ldap.external.group_removal(entry.principal),
            false => Kind::DeleteGroup(DeleteGroupCommand {
                group: entry.principal,
            }),
        };
        self.context
            .directory
            .control(&self.group, delete)
            .await
            .map(drop)
    }

    /// Removes those of the aliases that are in the scope, and lead only to `target`.
    async fn remove_aliases_of(&self, target: &str, aliases: &[String]) -> Result<(), Status> {
        let admin = &self.context.people;
        for alias in aliases {
            let alias = names::address(alias)?;
            let row = admin.address_row(&self.group, &alias).await?;
            let Some(row) = row.filter(|row| row.account == 0) else {
                continue;
            };
            // The target of a removed account is gone by now.
            let gone = admin.gone_targets(&self.group, &row).await?;
            if self.person.scope.covers(&alias.domain) && [row.targets, gone].concat() == [target] {
                let Folded {
                    domain, local_part, ..
                } = alias;
                admin
                    .control(
                        &self.group,
                        Kind::RemoveAlias(RemoveAliasCommand {
                            domain,
                            local_part,
                            ..Default::default()
                        }),
                    )
                    .await?;
            }
        }
        Ok(())
    }
}
