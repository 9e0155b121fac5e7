//! The export queue of one role.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, SpanData, SpanExporter, SpanProcessor,
};

use super::health::Health;
use crate::{Role, TelemetryConfig};

/// Exports the spans of a role in batches, under the role's `service.name`.
#[derive(Debug)]
pub(crate) struct Exit {
    pub(crate) role: Role,
    pub(super) batches: BatchSpanProcessor,
    /// Spans in the queue. The processor does not tell when it drops one, so the limit is checked here.
    queued: Arc<AtomicUsize>,
    capacity: usize,
    health: Arc<Health>,
}

impl Exit {
    pub(super) fn new(
        mut exporter: impl SpanExporter + 'static,
        role: Role,
        config: &TelemetryConfig,
        health: &Arc<Health>,
    ) -> Self {
        let resource = Resource::builder()
            .with_service_name(role.service_name())
            .with_attribute(KeyValue::new("service.instance.id", instance(role)))
            .build();
        exporter.set_resource(&resource);
        let batch = BatchConfigBuilder::default()
            .with_max_queue_size(config.export_queue)
            .with_max_export_batch_size(config.export_queue.min(512))
            .with_scheduled_delay(config.export_interval.get())
            .build();
        let queued = Arc::new(AtomicUsize::new(0));
        let counted = Counted {
            exporter,
            queued: Arc::clone(&queued),
            health: Arc::clone(health),
        };
        Self {
            role,
            batches: BatchSpanProcessor::builder(counted)
                .with_batch_config(batch)
                .build(),
            queued,
            capacity: config.export_queue,
            health: Arc::clone(health),
        }
    }

    /// Queues a span, or drops it if the queue is full.
    pub(crate) fn send(&self, span: SpanData) {
        if self.queued.fetch_add(1, Ordering::Relaxed) < self.capacity {
            self.batches.on_end(span);
        } else {
            self.queued.fetch_sub(1, Ordering::Relaxed);
            self.health.count_dropped();
        }
    }
}

/// A name of this process's role that no other has: in a cluster the host is the pod.
fn instance(role: Role) -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{role}-{}@{}", std::process::id(), host.trim_end())
}

/// An exporter whose results are counted.
#[derive(Debug)]
struct Counted<E> {
    exporter: E,
    queued: Arc<AtomicUsize>,
    health: Arc<Health>,
}

impl<E: SpanExporter> SpanExporter for Counted<E> {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let spans = batch.len();
        self.queued.fetch_sub(spans, Ordering::Relaxed);
        let result = self.exporter.export(batch).await;
        self.health.count_export(spans, &result);
        result
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }
}
