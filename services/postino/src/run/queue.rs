//! The queue in this process.

use std::sync::Arc;

use anyhow::Result;
use postino_queue::{Clients, DeliveryQueue, QueueOptions, Reporter, Webhook};

use super::grpc::Grpc;
use super::process::Process;
use super::tiers::Place;
use crate::config::views::QueueSettings;

pub(crate) fn start(process: &mut Process, config: &QueueSettings, grpc: &mut Grpc) -> Result<()> {
    let clients = Clients {
        store: Arc::new(process.store.clone()),
        routing: Arc::new(process.routing.clone()),
        channels: process.channels.clone(),
    };
    let mut options = QueueOptions::new(config.queue.clone(), process.hostname.clone());
    options.helo = config.helo.as_deref().map(str::parse).transpose()?;
    options.outbound = config.outbound.clone();
    options.recipients_limit = config.recipients_limit as usize;
    options.endpoint = process.endpoint.clone().unwrap_or_default();
    options.deliveries = process.deliveries()?;
    options.spam_store = Some(process.store.clone());
    let queue = DeliveryQueue::build(options, clients, &process.registry)?;
    grpc.add(queue.service().server(process.channels.max_message()));
    if !config.outbound.smart_hosts.is_empty() {
        let publishing = postino_queue::publish_smart_hosts(
            config.outbound.clone(),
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
        &config.reports,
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
        &config.queue.webhook,
        &config.outbound,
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
    grpc.add(queue.way_out().server());
    grpc.add(queue.status().server(process.channels.max_message()));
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
