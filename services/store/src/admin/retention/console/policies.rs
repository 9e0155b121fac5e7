//! A domain's retention rules.

use postino_proto::admin::v1::retention_server::Retention;
use postino_proto::admin::v1::{DomainRetention, ListRetentionRequest, SetRetentionRequest};
use postino_proto::console::v1::{Empty, Name};
use postino_store_cluster::shards::broken;
use postino_store_identity::administrators::Scope;
use postino_store_request::lookup::account_entry;
use postino_store_request::names::address;
use postino_store_state::model::grants;
use tonic::Status;

use crate::admin::console::{Session, local};

impl Session {
    /// A rule applies to every account of its domain, including administrators whom the caller may not
    /// change. In a domain that has one, the caller may only expire unwanted mail.
    async fn check_rule(&self, rule: &SetRetentionRequest) -> Result<(), Status> {
        let domain = self.own_domain(&rule.domain)?;
        if self.is_global() || matches!(rule.role.to_lowercase().as_str(), "junk" | "trash") {
            return Ok(());
        }
        let (shards, scope) = (&self.context.shards, self.person.scope.clone());
        let checked = shards.read(&self.group, move |snapshot, space| {
            for (account, grant) in grants::all(snapshot, space).map_err(broken)? {
                if !scope.includes(&Scope::from(grant))
                    && let Some(entry) = account_entry(snapshot, space, account).map_err(broken)?
                    && address(&entry.address)?.domain == domain
                {
                    return Err(Status::permission_denied(
                        "this domain has an administrator with rights that you do not have, so \
                         you can set rules only for junk and trash",
                    ));
                }
            }
            Ok(())
        });
        checked.await
    }

    pub(in crate::admin) async fn get_retention(
        &self,
        request: Name,
    ) -> Result<DomainRetention, Status> {
        let request = ListRetentionRequest {
            domain: self.own_domain(&request.name)?,
            after: String::new(),
        };
        let page = Retention::list_retention(&self.context.directory, local(request)).await?;
        Ok(page.into_inner().domains.pop().unwrap_or_default())
    }

    pub(in crate::admin) async fn set_retention(
        &self,
        request: SetRetentionRequest,
    ) -> Result<Empty, Status> {
        self.check_rule(&request).await?;
        Retention::set_retention(&self.context.directory, local(request)).await?;
        Ok(Empty {})
    }
}
