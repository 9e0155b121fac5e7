//! The calls about the web listeners, smart hosts and the ACME certificate.

use postino_proto::admin::v1::acme_client::AcmeClient;
use postino_proto::admin::v1::web_client::WebClient;
use postino_proto::admin::v1::{
    GetWebSiteRequest, GetWebSiteResponse, RenewCertificateRequest, WebSite,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// What the web listeners serve; `None` if there are none, also from a release without them.
    pub async fn web_site(&self) -> Result<Option<WebSite>, CallError> {
        Ok(self.dns_inputs().await?.site)
    }

    /// The same, and the smart hosts: what a domain's DNS records depend on.
    pub async fn dns_inputs(&self) -> Result<GetWebSiteResponse, CallError> {
        let found = self.call(Repeat::Always, async |channel| {
            let mut stub = WebClient::new(channel);
            Ok(stub.get_site(GetWebSiteRequest {}).await?.into_inner())
        });
        match found.await {
            Err(error) if error.is_unknown_method() => Ok(GetWebSiteResponse::default()),
            found => found,
        }
    }

    /// Asks for a new ACME certificate, and returns before it is ordered.
    pub async fn renew_certificate(&self) -> Result<(), CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = AcmeClient::new(channel);
            stub.renew_certificate(RenewCertificateRequest {}).await?;
            Ok(())
        })
        .await
    }
}
