//! The `Outbound` gRPC service.

use std::sync::{Arc, Weak};

use futures::future::poll_immediate;
use postino_client::StoreClient;
use postino_config::outbound::{OutboundConfig, SmartHost};
use postino_proto::mail::v1::{Recipient, TlsOption};
use postino_proto::routing::v1::group_expansion_server::GroupExpansionServer;
use postino_proto::routing::v1::outbound_server::{Outbound, OutboundServer};
use postino_proto::routing::v1::routing_server::RoutingServer;
use postino_proto::routing::v1::{
    FindRouteRequest, FindRouteResponse, Refusal, Route, TlsLevel, find_route_response,
};
use postino_telemetry::{Registry, in_current_role};
use postino_types::{Domain, EmailAddress, EnhancedStatus, Flow, Reply};
use tonic::{Request, Response, Status};
use tracing::Instrument as _;

use super::{RoutingService, bad_address};
use crate::config::RoutingConfig;
use crate::directory::Directory;
use crate::dns::Dns;
use crate::outbound::{OutboundError, Policies, Requirement};
use crate::transport::NextHop;

impl<R: Directory, D: Dns> RoutingService<R, D> {
    /// Adds smart hosts and transport security. MTA-STS policies are cached in `store`.
    pub fn with_outbound(
        mut self,
        routing: &RoutingConfig,
        outbound: &OutboundConfig,
        store: StoreClient,
        registry: &Registry,
    ) -> Result<Self, OutboundError> {
        let metrics = self.metrics.clone();
        self.policies = Some(Policies::new(routing, outbound, store, metrics, registry)?);
        Ok(self)
    }

    /// The `Routing`, `Outbound` and `GroupExpansion` servers to mount.
    pub fn servers(
        self,
        max_message: usize,
    ) -> (
        RoutingServer<Self>,
        OutboundServer<Self>,
        GroupExpansionServer<Self>,
    ) {
        let service = Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            ..self
        });
        let groups = GroupExpansionServer::from_arc(Arc::clone(&service));
        let routing = RoutingServer::from_arc(Arc::clone(&service))
            .max_decoding_message_size(max_message)
            .max_encoding_message_size(max_message);
        let outbound = OutboundServer::from_arc(service)
            .max_decoding_message_size(max_message)
            .max_encoding_message_size(max_message);
        (routing, outbound, groups)
    }

    pub(super) async fn route(
        &self,
        domain: &Domain,
        sender: Option<&Domain>,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let mut route = self.route_by_settings(domain, sender, tls).await?;
        if route.smart_host.is_empty() && self.planner.transports().is_lmtp(domain) {
            route.hops.iter_mut().for_each(|hop| hop.lmtp = true);
        }
        Ok(route)
    }

    /// The route of an address's own entry, or else that of its domain.
    pub(super) async fn route_of(
        &self,
        address: &EmailAddress,
        sender: Option<&Domain>,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let Some((hop, is_lmtp)) = self.planner.transports().find_address(address) else {
            return self.route(address.domain(), sender, tls).await;
        };
        let mut route = self.route_to(address.domain(), hop, tls).await?;
        route.hops.iter_mut().for_each(|hop| hop.lmtp = is_lmtp);
        Ok(route)
    }

    /// The route of a recipient that had an entry when it was accepted. Without one, a hosted address waits:
    /// its MX records would lead back here, and this process may only have the older settings.
    async fn own_route(
        &self,
        address: &str,
        sender: Option<&Domain>,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let address = address.parse::<EmailAddress>();
        let address = address.map_err(|error| bad_address(&error.to_string()))?;
        if self.planner.transports().find_address(&address).is_none() {
            let found = self.directory.lookup(&address.folded()).await;
            if !found.is_ok_and(|it| !it.domain_is_local || it.send_only) {
                let text = format!("routing.routes has no entry for {address}");
                return Err(Reply::new(451, EnhancedStatus::temporary(4, 4), text));
            }
        }
        self.route_of(&address, sender, tls).await
    }

    async fn route_by_settings(
        &self,
        domain: &Domain,
        sender: Option<&Domain>,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let Some(policies) = &self.policies else {
            let plan = self.traced_plan(domain, None).await;
            return Requirement::fixed(TlsLevel::May).apply(domain, plan);
        };
        let routes = self.planner.transports();
        let rank = routes.rank(domain);
        let Some(smart) = policies.selection.smart_host(domain, sender, rank) else {
            let plan = self.traced_plan(domain, None);
            return policies
                .secure(domain, routes.find(domain), tls, plan)
                .await;
        };
        self.route_via(domain, smart).await
    }

    async fn route_via(&self, domain: &Domain, smart: &SmartHost) -> Result<Route, Reply> {
        let next_hop = NextHop {
            host: smart.host.clone(),
            port: smart.port,
        };
        let plan = self.traced_plan(domain, Some(&next_hop)).await;
        Ok(Route {
            site: format!("{next_hop}/{}", smart.name),
            smart_host: smart.name.clone(),
            ..Requirement::fixed(TlsLevel::Verify).apply(domain, plan)?
        })
    }

    pub(super) async fn route_to(
        &self,
        domain: &Domain,
        hop: &NextHop,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let plan = self.traced_plan(domain, Some(hop));
        match &self.policies {
            Some(policies) => policies.secure(domain, Some(hop), tls, plan).await,
            None => Requirement::fixed(TlsLevel::May).apply(domain, plan.await),
        }
    }

    /// The route to a next hop that an operator chose. Every failure is temporary, so that a mistyped
    /// name bounces nothing.
    async fn reroute(
        &self,
        domain: &Domain,
        next_hop: &str,
        tls: TlsOption,
    ) -> Result<Route, Reply> {
        let deferred = |why: &str| {
            let text = format!("rerouted to {next_hop}: {why}");
            Reply::new(451, EnhancedStatus::temporary(4, 4), text)
        };
        let policies = self.policies.as_ref();
        let route = match next_hop.parse::<NextHop>() {
            Ok(hop) if next_hop.contains(':') => self.route_to(domain, &hop, tls).await,
            _ => match policies.and_then(|policies| policies.selection.named(next_hop)) {
                Some(smart) => self.route_via(domain, smart).await,
                None => return Err(deferred("there is no such smart host")),
            },
        };
        route.map_err(|reply| deferred(&reply.to_string()))
    }
}

#[tonic::async_trait]
impl<R: Directory, D: Dns> Outbound for RoutingService<R, D> {
    async fn find_route(
        &self,
        request: Request<FindRouteRequest>,
    ) -> Result<Response<FindRouteResponse>, Status> {
        let request = request.into_inner();
        let flow = Flow {
            customer: request.flow_customer,
            sender: request.flow_sender,
            bulk: request.flow_bulk,
        };
        let asker = self.askers.join(&request.domain, flow);
        let Some(this) = self.this.upgrade().filter(|_| asker.is_first()) else {
            return asker.run(Box::pin(self.respond(request))).await;
        };
        let mut response =
            Box::pin(async move { asker.run(Box::pin(this.respond(request))).await });
        if let Some(cached) = poll_immediate(&mut response).await {
            return cached;
        }
        // The caller may time out, which costs no attempt. In a task, the lookups keep their place in
        // line, and the repeated call joins them.
        let response = postino_task::spawn(in_current_role(response.in_current_span())).await;
        response.map_err(|_| Status::unavailable("the route lookup was aborted"))?
    }
}

impl<R: Directory, D: Dns> RoutingService<R, D> {
    async fn respond(
        &self,
        request: FindRouteRequest,
    ) -> Result<Response<FindRouteResponse>, Status> {
        let sender = match request.sender_domain.as_str() {
            "" => None,
            name => Some(name.parse::<Domain>()),
        };
        let sender = sender
            .transpose()
            .map_err(|error| Status::invalid_argument(format!("sender_domain: {error}")))?;
        let route = match request.domain.parse::<Domain>() {
            Ok(domain) if request.next_hop == postino_proto::split::OLD_SERVER => {
                Box::pin(self.old_route(&domain, request.tls())).await
            }
            Ok(_) if request.next_hop.starts_with(Recipient::OWN_ROUTE) => {
                let address = &request.next_hop[Recipient::OWN_ROUTE.len()..];
                Box::pin(self.own_route(address, sender.as_ref(), request.tls())).await
            }
            Ok(domain) if !request.next_hop.is_empty() => {
                Box::pin(self.reroute(&domain, &request.next_hop, request.tls())).await
            }
            Ok(domain) => self.route(&domain, sender.as_ref(), request.tls()).await,
            Err(error) => Err(bad_address(&error.to_string())),
        };
        let result = match route {
            Ok(route) => find_route_response::Result::Route(route),
            Err(reply) => find_route_response::Result::Failure(Refusal::from(&reply)),
        };
        Ok(Response::new(FindRouteResponse {
            result: Some(result),
        }))
    }
}
