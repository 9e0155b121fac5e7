//! Routing in this process.

use anyhow::Result;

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
    grpc.add(routing.server(process.channels.max_message()));
    let authentication =
        postino_routing::AuthenticationService::new(&process.config.routing, &process.hostname)?;
    grpc.add(authentication.server(process.channels.max_message()));
    Ok(())
}
