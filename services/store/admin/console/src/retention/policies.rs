//! A domain's retention rules.

use postino_proto::admin::v1::retention_server::Retention;
use postino_proto::admin::v1::{DomainRetention, ListRetentionRequest, SetRetentionRequest};
use postino_proto::console::v1::{Empty, Name};
use postino_store_admin_base::console::local;
use tonic::Status;

use crate::Session;

impl Session {
    /// A rule applies to every account of its domain, including administrators whom the caller may not
    /// change. In a domain that has one, the caller may only expire unwanted mail.
    async fn check_rule(&self, rule: &SetRetentionRequest) -> Result<(), Status> {
        let domain = self.own_domain(&rule.domain)?;
        if self.is_global() || matches!(rule.role.to_lowercase().as_str(), "junk" | "trash") {
            return Ok(());
        }
        if self.has_wider_administrator(&domain).await? {
            return Err(Status::permission_denied(
                "this domain has an administrator with rights that you do not have, so you can \
                 set rules only for junk and trash",
            ));
        }
        Ok(())
    }

    pub(crate) async fn get_retention(&self, request: Name) -> Result<DomainRetention, Status> {
        let request = ListRetentionRequest {
            domain: self.own_domain(&request.name)?,
            after: String::new(),
        };
        let page = Retention::list_retention(&self.context.retention, local(request)).await?;
        Ok(page.into_inner().domains.pop().unwrap_or_default())
    }

    pub(crate) async fn set_retention(
        &self,
        request: SetRetentionRequest,
    ) -> Result<Empty, Status> {
        self.check_rule(&request).await?;
        Retention::set_retention(&self.context.retention, local(request)).await?;
        Ok(Empty {})
    }
}
