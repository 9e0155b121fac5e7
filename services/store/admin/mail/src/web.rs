//! `Web` and `Acme`: operators learn what the web listeners serve, and have their certificate renewed.

use std::time::Duration;

use postino_client::Channel;
use postino_proto::admin::v1::acme_client::AcmeClient;
use postino_proto::admin::v1::acme_server::Acme;
use postino_proto::admin::v1::web_client::WebClient;
use postino_proto::admin::v1::web_server::Web;
use postino_proto::admin::v1::{
    GetWebSiteRequest, GetWebSiteResponse, RenewCertificateRequest, RenewCertificateResponse,
    SmartHostList, WebSite,
};
use postino_proto::cluster::v1::ServedCertificate;
use postino_proto::cluster::v1::served_certificate::Source;
use postino_proto::routing::v1::{Deployment, GetDeploymentRequest};
use postino_proto::store::v1::{PutRecordRequest, RecordKind};
use postino_proto::{
    ACME_CERTIFICATE, ACME_RENEWAL, JAEGER_URL, SMART_HOSTS, WEB_CONSOLE, WEB_SITE, acme,
};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::{Shards, internal};
use postino_store_identity::IdentityService;
use postino_store_request::records::SharedRecords;
use prost::Message as _;
use tonic::{Request, Response, Status};

/// Without routing, the rest of the answer is still useful.
const ROUTING_TIMEOUT: Duration = Duration::from_secs(3);

/// The handlers of `Web` and `Acme`.
#[derive(Clone)]
pub struct WebAdmin {
    /// Reads the shards and proposes commands to them.
    pub shards: Shards,
    /// The credentials of accounts.
    pub identity: IdentityService,
}

impl WebAdmin {
    /// Routing has these settings, so that a change restarts no store.
    async fn deployment(&self) -> Result<Deployment, String> {
        let routing = self.identity.routing();
        let routing = routing.map_err(|status| status.message().to_owned())?;
        let call = routing.get_deployment(GetDeploymentRequest {});
        match tokio::time::timeout(ROUTING_TIMEOUT, call).await {
            Ok(Ok(deployment)) => Ok(deployment),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("no routing process answered".to_owned()),
        }
    }

    fn acme_at(&self, endpoint: &str) -> Result<AcmeClient<Channel>, Status> {
        Ok(AcmeClient::new(self.shards.channel_to(endpoint)?))
    }

    fn web_at(&self, endpoint: &str) -> Result<WebClient<Channel>, Status> {
        Ok(WebClient::new(self.shards.channel_to(endpoint)?))
    }
}

/// The public part of a certificate's record.
#[derive(serde::Deserialize)]
struct Certificate {
    names: Vec<String>,
    issued_ms: u64,
    expires_ms: u64,
}

async fn domain_certificates(
    records: &SharedRecords,
    domains: &[String],
) -> Result<Vec<ServedCertificate>, Status> {
    if domains.len() > acme::DESCRIBED {
        let why = format!("certificates_of has at most {} domains", acme::DESCRIBED);
        return Err(Status::invalid_argument(why));
    }
    let mut all = Vec::new();
    for domain in domains {
        for (key, is_rsa) in acme::certificates(domain).into_iter().zip([false, true]) {
            let Some(record) = records.get(RecordKind::Acme, key).await? else {
                continue;
            };
            let found: Certificate = serde_json::from_slice(&record.value).map_err(internal)?;
            let (not_before, not_after) = (found.issued_ms / 1000, found.expires_ms / 1000);
            all.push(ServedCertificate {
                source: Source::Acme.into(),
                names: found.names,
                not_before,
                not_after,
                // Access renews before the last sixth of the lifetime.
                overdue_from: not_after - not_after.saturating_sub(not_before) / 6,
                is_rsa,
                ..ServedCertificate::default()
            });
        }
    }
    Ok(all)
}

#[tonic::async_trait]
impl Web for WebAdmin {
    async fn get_site(
        &self,
        request: Request<GetWebSiteRequest>,
    ) -> Result<Response<GetWebSiteResponse>, Status> {
        let (_, request) = control_or_forward!(self, request, web_at.get_site);
        let records = SharedRecords(self.shards.clone());
        let record = records.get(RecordKind::Web, WEB_SITE.to_owned()).await?;
        let site = record.map(|record| WebSite::decode(record.value));
        let site = site.transpose().map_err(internal)?;
        let record = records.get(RecordKind::Web, SMART_HOSTS.to_owned()).await?;
        let list = SmartHostList::decode(record.unwrap_or_default().value);
        let smart_hosts = list.map_err(internal)?.smart_hosts;
        let console = records.get(RecordKind::Web, WEB_CONSOLE.to_owned()).await?;
        let jaeger = records.get(RecordKind::Web, JAEGER_URL.to_owned()).await?;
        let jaeger_url = String::from_utf8_lossy(&jaeger.unwrap_or_default().value).into_owned();
        let deployment = match request.with_deployment {
            true => self.deployment().await.map(Some),
            false => Ok(None),
        };
        Ok(Response::new(GetWebSiteResponse {
            site,
            smart_hosts,
            domain_certificates: domain_certificates(&records, &request.certificates_of).await?,
            has_console: Some(console.is_some()),
            jaeger_url,
            deployment_error: deployment.as_ref().err().cloned().unwrap_or_default(),
            deployment: deployment.unwrap_or_default(),
        }))
    }
}

#[tonic::async_trait]
impl Acme for WebAdmin {
    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> Result<Response<RenewCertificateResponse>, Status> {
        control_or_forward!(self, request, acme_at.renew_certificate);
        let records = SharedRecords(self.shards.clone());
        let current = records.get(RecordKind::Acme, ACME_CERTIFICATE.to_owned());
        let why = "there is no ACME certificate to renew; acme.enabled orders the first one";
        let current = current.await?;
        let current = current.ok_or_else(|| Status::failed_precondition(why))?;
        let request = PutRecordRequest {
            kind: RecordKind::Acme.into(),
            key: ACME_RENEWAL.to_owned(),
            value: current.version.to_string().into(),
            ..PutRecordRequest::default()
        };
        records.put(request).await?;
        Ok(Response::new(RenewCertificateResponse {}))
    }
}
