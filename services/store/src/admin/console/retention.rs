//! A domain's retention rules.

use postino_proto::admin::v1::retention_server::Retention;
use postino_proto::admin::v1::{
    DomainRetention, ListRetentionRequest, PreviewRetentionRequest, PreviewRetentionResponse,
    RemoveRetentionRequest, SetRetentionRequest,
};
use postino_proto::console::v1::{Empty, Name};
use postino_store_cluster::shards::broken;
use postino_store_identity::administrators::Scope;
use postino_store_request::lookup::account_entry;
use postino_store_request::names::address;
use postino_store_state::model::grants;
use tonic::Status;

use super::{Session, local};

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

    pub(super) async fn get_retention(&self, request: Name) -> Result<DomainRetention, Status> {
        let request = ListRetentionRequest {
            domain: self.own_domain(&request.name)?,
            after: String::new(),
        };
        let page = Retention::list_retention(&self.context.directory, local(request)).await?;
        Ok(page.into_inner().domains.pop().unwrap_or_default())
    }

    pub(super) async fn preview_retention(
        &self,
        request: PreviewRetentionRequest,
    ) -> Result<PreviewRetentionResponse, Status> {
        self.own_domain(&request.domain)?;
        let page = Retention::preview_retention(&self.context.directory, local(request)).await?;
        Ok(page.into_inner())
    }

    pub(super) async fn set_retention(
        &self,
        request: SetRetentionRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_rule(&request).await?;
            Retention::set_retention(&self.context.directory, local(request.clone())).await
        };
        self.audited("Retention/SetRetention", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_retention(
        &self,
        request: RemoveRetentionRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&request.domain)?;
            Retention::remove_retention(&self.context.directory, local(request.clone())).await
        };
        self.audited("Retention/RemoveRetention", &request, work)
            .await?;
        Ok(Empty {})
    }
}
