//! The calls about the web listeners, smart hosts and the ACME certificate.

use postino_proto::admin::v1::{
    GetWebSiteRequest, GetWebSiteResponse, RenewCertificateRequest, WebSite,
};

use super::AdminClient;
use crate::CallError;

impl AdminClient {
    /// What the web listeners serve; `None` if there are none, also from a release without them.
    pub async fn web_site(&self) -> Result<Option<WebSite>, CallError> {
        Ok(self.dns_inputs().await?.site)
    }

    /// The same, and the smart hosts: what a domain's DNS records depend on.
    pub async fn dns_inputs(&self) -> Result<GetWebSiteResponse, CallError> {
        self.site_or_default(GetWebSiteRequest::default()).await
    }

    /// The same, and the public names, for which the store calls routing.
    #[doc(hidden)]
    pub async fn deployment(&self) -> Result<GetWebSiteResponse, CallError> {
        let request = GetWebSiteRequest {
            with_deployment: true,
        };
        self.site_or_default(request).await
    }

    async fn site_or_default(
        &self,
        request: GetWebSiteRequest,
    ) -> Result<GetWebSiteResponse, CallError> {
        match self.call_get_site(request).await {
            Err(error) if error.is_unknown_method() => Ok(GetWebSiteResponse::default()),
            found => found,
        }
    }

    /// Asks for a new ACME certificate, and returns before it is ordered.
    pub async fn renew_certificate(&self) -> Result<(), CallError> {
        let request = RenewCertificateRequest {};
        self.call_renew_certificate(request).await.map(drop)
    }
}
