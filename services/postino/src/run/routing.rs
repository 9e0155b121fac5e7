//! Routing in this process.

use anyhow::Result;
use postino_routing::Forwarding;

use super::grpc::Grpc;
use super::process::Process;

pub(crate) fn start(process: &mut Process, grpc: &mut Grpc) -> Result<()> {
    let routing = postino_routing::routing(
        &process.config.routing,
        &process.hostname,
        process.directory.clone(),
        &process.registry,
    )?;
    let reputation =
        postino_routing::ReputationService::new(&process.config.routing, routing.metrics())?;
    grpc.add(reputation.server());
    let selectors =
        postino_routing::SelectorService::new(&process.config.routing, routing.metrics())?;
    grpc.add(selectors.server());
    grpc.add(postino_routing::LdapService::new(process.store.clone(), &process.registry).server());
    let store = process.store.clone();
    let zones =
        postino_routing::setup::ZoneService::new(&process.config.routing, routing.metrics(), store);
    grpc.add(zones.server());
    grpc.add(postino_routing::OidcService::new(process.store.clone()).server());
    let reporting =
        postino_routing::ReportingService::new(&process.config.routing, routing.metrics())?;
    grpc.add(reporting.server());
    let forwarding = Forwarding::new(&process.config.routing, process.directory.clone());
    let routing = routing.with_forwarding(forwarding.clone());
    grpc.add(forwarding.server());
    let routing = routing.with_outbound(
        &process.config.routing,
        &process.config.outbound,
        process.store.clone(),
        &process.registry,
    )?;
    let routing = routing.with_relay_domains(
        &process.config.routing,
        &process.config.outbound,
        &process.registry,
    )?;
    let inbound = process.config.inbound.clone();
    let routing = routing.with_old_servers(
        &process.config.outbound,
        Box::new(move |address| inbound.is_internal(address)),
        &process.registry,
    )?;
    let (routing, outbound, groups) = routing.all_servers(process.channels.max_message());
    grpc.add(groups);
    grpc.add(routing);
    grpc.add(outbound);
    let authentication =
        postino_routing::AuthenticationService::new(&process.config.routing, &process.hostname)?;
    grpc.add(authentication.server(process.channels.max_message()));
    Ok(())
}
