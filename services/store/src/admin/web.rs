//! `Domains` and `Web`: the web listeners learn the hosted domains, and operators learn what the
//! listeners serve.

use postino_client::Channel;
use postino_proto::WEB_SITE;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::web_client::WebClient;
use postino_proto::admin::v1::web_server::Web;
use postino_proto::admin::v1::{
    GetWebSiteRequest, GetWebSiteResponse, ListDomainsRequest, WebSite,
};
use postino_proto::store::v1::domains_server::Domains;
use postino_proto::store::v1::{ListHostedRequest, ListHostedResponse, RecordKind};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::internal;
use postino_store_request::records::SharedRecords;
use prost::Message as _;
use tonic::{Request, Response, Status};

use super::service::DirectoryAdmin;

impl DirectoryAdmin {
    fn web_at(&self, endpoint: &str) -> Result<WebClient<Channel>, Status> {
        Ok(WebClient::new(self.shards.channel_to(endpoint)?))
    }
}

#[tonic::async_trait]
impl Domains for DirectoryAdmin {
    async fn list_hosted(
        &self,
        request: Request<ListHostedRequest>,
    ) -> Result<Response<ListHostedResponse>, Status> {
        let request = Request::new(ListDomainsRequest {
            after_domain: request.into_inner().after,
            limit: 0,
        });
        let page = Admin::list_domains(self, request).await?.into_inner();
        Ok(Response::new(ListHostedResponse {
            domains: page.domains,
            more: page.more,
        }))
    }
}

#[tonic::async_trait]
impl Web for DirectoryAdmin {
    async fn get_site(
        &self,
        request: Request<GetWebSiteRequest>,
    ) -> Result<Response<GetWebSiteResponse>, Status> {
        control_or_forward!(self, request, web_at.get_site);
        let records = SharedRecords(self.shards.clone());
        let record = records.get(RecordKind::Web, WEB_SITE.to_owned()).await?;
        let site = record.map(|record| WebSite::decode(record.value));
        let site = site.transpose().map_err(internal)?;
        Ok(Response::new(GetWebSiteResponse { site }))
    }
}
