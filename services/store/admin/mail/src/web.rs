//! `Web` and `Acme`: operators learn what the web listeners serve, and have their certificate renewed.

use postino_client::Channel;
use postino_proto::admin::v1::acme_client::AcmeClient;
use postino_proto::admin::v1::acme_server::Acme;
use postino_proto::admin::v1::web_client::WebClient;
use postino_proto::admin::v1::web_server::Web;
use postino_proto::admin::v1::{
    GetWebSiteRequest, GetWebSiteResponse, RenewCertificateRequest, RenewCertificateResponse,
    SmartHostList, WebSite,
};
use postino_proto::store::v1::{PutRecordRequest, RecordKind};
use postino_proto::{ACME_CERTIFICATE, ACME_RENEWAL, SMART_HOSTS, WEB_CONSOLE, WEB_SITE};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::{Shards, internal};
use postino_store_request::records::SharedRecords;
use prost::Message as _;
use tonic::{Request, Response, Status};

/// The handlers of `Web` and `Acme`.
#[derive(Clone)]
pub struct WebAdmin {
    pub shards: Shards,
}

impl WebAdmin {
    fn acme_at(&self, endpoint: &str) -> Result<AcmeClient<Channel>, Status> {
        Ok(AcmeClient::new(self.shards.channel_to(endpoint)?))
    }

    fn web_at(&self, endpoint: &str) -> Result<WebClient<Channel>, Status> {
        Ok(WebClient::new(self.shards.channel_to(endpoint)?))
    }
}

#[tonic::async_trait]
impl Web for WebAdmin {
    async fn get_site(
        &self,
        request: Request<GetWebSiteRequest>,
    ) -> Result<Response<GetWebSiteResponse>, Status> {
        control_or_forward!(self, request, web_at.get_site);
        let records = SharedRecords(self.shards.clone());
        let record = records.get(RecordKind::Web, WEB_SITE.to_owned()).await?;
        let site = record.map(|record| WebSite::decode(record.value));
        let site = site.transpose().map_err(internal)?;
        let record = records.get(RecordKind::Web, SMART_HOSTS.to_owned()).await?;
        let list = SmartHostList::decode(record.unwrap_or_default().value);
        let smart_hosts = list.map_err(internal)?.smart_hosts;
        let console = records.get(RecordKind::Web, WEB_CONSOLE.to_owned()).await?;
        Ok(Response::new(GetWebSiteResponse {
            site,
            smart_hosts,
            has_console: Some(console.is_some()),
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
