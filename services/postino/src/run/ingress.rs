//! SMTP in this process.

use anyhow::Result;
use postino_ingress::{Clients, Ingress, IngressListeners, Surroundings};
use postino_proto::store::v1::LoginProtocol;

use super::grpc::Grpc;
use super::process::Process;
use super::tiers::Place;
use crate::config::views::IngressSettings;
use crate::listen::ListenConfig;

/// Binds the relay and LMTP listeners unless they are set: at their default ports, or at free ones.
pub(super) fn bind_for_dev(process: &mut Process, listen: &ListenConfig) -> Result<()> {
    process.bind_unless_set("relay", listen.relay, 2526)?;
    process.bind_unless_set("lmtp", listen.lmtp, 2024)
}

pub(crate) fn start(
    process: &mut Process,
    config: &IngressSettings,
    grpc: &mut Grpc,
) -> Result<()> {
    let listeners = IngressListeners::take(&mut process.listeners);
    let clients = Clients {
        store: process.store.clone(),
        routing: process.routing.clone(),
        authenticator: process.authenticator()?.for_protocol(LoginProtocol::Smtp),
    };
    let surroundings = Surroundings {
        hostname: process.hostname.clone(),
        net: config.net.clone(),
        plaintext: config.plaintext,
        tls: Some(process.tls()?),
        registry: process.registry.clone(),
        deliveries: process.deliveries()?,
    };
    let shutdown = process.tiers.shutdown(Place::Front);
    let ingress = Ingress::new(
        config.ingress.clone(),
        config.inbound.clone(),
        &config.reports,
        clients,
        surroundings,
        shutdown,
    );
    process.clients_hidden = Some(ingress.clients_hidden());
    grpc.add(ingress.submission().server(process.channels.max_message()));
    process.tiers.spawn(Place::Front, "ingress", async move {
        ingress.run(listeners).await;
        anyhow::Ok(())
    });
    Ok(())
}
