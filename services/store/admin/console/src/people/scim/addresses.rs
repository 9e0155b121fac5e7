//! The address and the aliases that a SCIM resource gets.

use postino_proto::store::v1::{ExternalEntry, ExternalSource};
use postino_store_admin_base::console::view::domain_of;
use postino_store_admin_external::scim_addresses::{self, current, is_same};
use postino_store_cluster::shards::broken;
use postino_store_db::Space;
use postino_store_request::names::{self, Folded};
use postino_store_request::principals;
use postino_store_state::model::{Rows, directory, external};
use tonic::Status;

use crate::Session;

/// The user other than `own` who has this alias from SCIM.
fn other_holder(
    rows: &impl Rows,
    space: Space,
    alias: &Folded,
    own: u64,
) -> Result<Option<String>, Status> {
    let Some(holder) = principals::at(rows, space, &alias.address)?.filter(|it| it.id != own)
    else {
        return Ok(None);
    };
    let link = external::find(rows, space, holder.id, ExternalSource::Scim).map_err(broken)?;
    for own in link.unwrap_or_default().aliases {
        if is_same(&current(rows, space, names::address(&own)?)?, alias) {
            return Ok(Some(holder.address));
        }
    }
    Ok(None)
}

impl Session {
    /// After a domain's rename, a provider goes on sending the old domain. That moves no account back, and
    /// creates none there.
    pub(super) async fn current_address(
        &self,
        text: &str,
        old: Option<&ExternalEntry>,
    ) -> Result<String, Status> {
        let name = names::address(text).ok();
        let name = name.filter(|name| old.is_none_or(|old| domain_of(&old.address) != name.domain));
        let Some(name) = name else {
            return Ok(text.to_owned());
        };
        let read = self
            .context
            .shards
            .read(&self.group, move |rows, space| current(rows, space, name));
        Ok(read.await?.address)
    }

    /// The wanted aliases that are free or already SCIM's. So SCIM never removes a former address, or an
    /// operator's alias.
    ///
    /// Refuses to add an email that SCIM has given to another user: once that user loses it, nobody would
    /// receive its mail.
    pub(super) async fn managed_aliases(
        &self,
        entry: &ExternalEntry,
        old: &ExternalEntry,
    ) -> Result<Vec<String>, Status> {
        let (entry, old) = (entry.clone(), old.clone());
        let read = self.context.shards.read(&self.group, move |rows, space| {
            let (mut kept, known) = (Vec::new(), scim_addresses::emails(&old.attributes));
            for given in entry
                .aliases
                .iter()
                .filter_map(|it| names::address(it).ok())
            {
                let is_new = !known.iter().any(|it| is_same(it, &given));
                let alias = match given.domain == domain_of(&entry.address) {
                    true => given,
                    false => current(rows, space, given)?,
                };
                let row = directory::find_address(rows, space, &alias.domain, &alias.local_part);
                if row.map_err(broken)?.is_none()
                    || old.aliases.contains(&alias.address.to_ascii_lowercase())
                {
                    kept.push(alias.address);
                } else if is_new
                    && alias.domain == domain_of(&entry.address)
                    && let Some(holder) = other_holder(rows, space, &alias, old.principal)?
                    && domain_of(&holder) == alias.domain
                {
                    let why = format!(
                        "{} is in the emails of {holder}; remove it there first",
                        alias.address
                    );
                    return Err(Status::already_exists(why));
                }
            }
            Ok(kept)
        });
        read.await
    }
}
