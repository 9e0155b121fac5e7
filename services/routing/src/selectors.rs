//! The `Selectors` gRPC service: what DNS says about a DKIM selector.

use postino_dkim::Selector;
use postino_proto::routing::v1::selectors_server::{Selectors, SelectorsServer};
use postino_proto::routing::v1::{LookUpSelectorRequest, LookUpSelectorResponse};
use postino_types::Domain;
use tonic::{Request, Response, Status};

use crate::config::RoutingConfig;
use crate::dns::{DnsSetupError, Resolver};
use crate::metrics::Metrics;
use crate::zone::{Data, Kind};

/// Looks up DKIM selectors for the queue.
pub struct SelectorService(Resolver);

impl SelectorService {
    /// A service that asks the name server of `config`.
    pub fn new(config: &RoutingConfig, metrics: Metrics) -> Result<Self, DnsSetupError> {
        Resolver::new(config, metrics).map(Self)
    }

    /// The server to mount.
    pub fn server(self) -> SelectorsServer<Self> {
        SelectorsServer::new(self)
    }
}

#[tonic::async_trait]
impl Selectors for SelectorService {
    async fn look_up_selector(
        &self,
        request: Request<LookUpSelectorRequest>,
    ) -> Result<Response<LookUpSelectorResponse>, Status> {
        let LookUpSelectorRequest { domain, selector } = request.into_inner();
        let (Ok(domain), Ok(selector)) = (domain.parse::<Domain>(), selector.parse::<Selector>())
        else {
            return Err(Status::invalid_argument("invalid domain or selector"));
        };
        let name = selector.record_name(domain.as_str());
        let answer = self.0.look_up(&name, Kind::Txt).await;
        let texts = answer.records().iter().filter_map(|data| match data {
            Data::Text(text) => Some(text.clone()),
            _ => None,
        });
        let records = texts.collect();
        Ok(Response::new(LookUpSelectorResponse { records }))
    }
}
