//! The queue in this process.

use std::sync::Arc;

use anyhow::Result;
use postino_queue::{Clients, DeliveryQueue, Reporter, Webhook};

use super::grpc::Grpc;
use super::process::Process;
use super::tiers::Place;

pub(crate) fn start(process: &mut Process, grpc: &mut Grpc) -> Result<()> {
    let clients = Clients {
        store: Arc::new(process.store.clone()),
        routing: Arc::new(process.routing.clone()),
        channels: process.channels.clone(),
    };
    let queue = DeliveryQueue::with_sections(
        &process.config.queue,
        &process.config.outbound,
        process.config.store.recipients_limit as usize,
        process.hostname.clone(),
        process.endpoint.clone().unwrap_or_default(),
        clients,
        &process.registry,
    )?;
    grpc.add(queue.service().server(process.channels.max_message()));
    let queue = queue.with_spam_trainer(process.store.clone());
    grpc.add(
        queue
            .service()
            .secured_server(process.channels.max_message()),
    );
    if !process.config.outbound.smart_hosts.is_empty() {
        let publishing = postino_queue::publish_smart_hosts(
            process.config.outbound.clone(),
            process.store.clone(),
            process.tiers.shutdown(Place::Queue),
        );
        process
            .tiers
            .spawn(Place::Queue, "smart hosts", async move {
                publishing.await;
                anyhow::Ok(())
            });
    }
    let reporter = Reporter::new(
        &process.config.reports,
        process.store.clone(),
        process.routing.clone(),
        &process.registry,
    );
    if let Some(reporter) = reporter {
        queue.report_to(&reporter);
        let shutdown = process.tiers.shutdown(Place::Queue);
        process.tiers.spawn(Place::Queue, "reports", async move {
            reporter.run(shutdown).await;
            anyhow::Ok(())
        });
    }
    let webhook = Webhook::new(
        &process.config.queue.webhook,
        &process.config.outbound,
        process.store.clone(),
        &process.registry,
    )?;
    if let Some(webhook) = webhook {
        let shutdown = process.tiers.shutdown(Place::Queue);
        process.tiers.spawn(Place::Queue, "webhook", async move {
            webhook.run(shutdown).await;
            anyhow::Ok(())
        });
    }
    let shutdown = process.tiers.shutdown(Place::Queue);
    let (tracker, store) = (queue.tracker(), process.store.clone());
    process.tiers.spawn(Place::Queue, "queue", async move {
        tracker.save_during(&store, queue.run(shutdown)).await;
        anyhow::Ok(())
    });
    let rotation = postino_queue::rotate_dkim_keys(
        process.store.clone(),
        process.routing.clone(),
        process.tiers.shutdown(Place::Queue),
    );
    process
        .tiers
        .spawn(Place::Queue, "DKIM rotation", async move {
            rotation.await;
            anyhow::Ok(())
        });
    Ok(())
}
