//! The calls about the web listeners, smart hosts and ACME certificates.

use postino_proto::admin::v1::{GetWebSiteRequest, GetWebSiteResponse};
use postino_proto::cluster::v1::ServedCertificate;

use super::AdminClient;
use crate::CallError;

impl AdminClient {
    /// The cluster's `web.jaeger_url`. It is empty if it is not set, or if the call fails.
    pub async fn jaeger_url(&self) -> String {
        self.dns_inputs().await.unwrap_or_default().jaeger_url
    }

    /// The web listeners and the smart hosts, on which a domain's DNS records depend.
    pub async fn dns_inputs(&self) -> Result<GetWebSiteResponse, CallError> {
        self.get_site(GetWebSiteRequest::default()).await
    }

    /// The same, and the public names, for which the store calls routing.
    pub async fn deployment(&self) -> Result<GetWebSiteResponse, CallError> {
        let request = GetWebSiteRequest {
            with_deployment: true,
            ..GetWebSiteRequest::default()
        };
        self.get_site(request).await
    }

    /// The ACME certificates that these domains have beside the main one.
    pub async fn domain_certificates(
        &self,
        domains: &[String],
    ) -> Result<Vec<ServedCertificate>, CallError> {
        let mut all = Vec::new();
        for domains in domains.chunks(postino_proto::acme::DESCRIBED) {
            let request = GetWebSiteRequest {
                certificates_of: domains.to_vec(),
                ..GetWebSiteRequest::default()
            };
            all.extend(self.get_site(request).await?.domain_certificates);
        }
        Ok(all)
    }
}
