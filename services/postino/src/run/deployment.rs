//! The public names and sending addresses that routing tells the commands and the console.

use postino_proto::routing::v1::{Deployment, SendingAddress, SendingPool};
use postino_queue::SourceConfig;
use postino_telemetry::Role;

use super::process::Process;
use crate::config::views::RoutingSettings;

pub(super) fn describe(process: &Process, config: &RoutingSettings) -> Deployment {
    let lower = |name: Option<&String>| name.map(|it| it.to_ascii_lowercase()).unwrap_or_default();
    let (public, own) = (&config.public, process.hostname.to_string());
    let mx = public.mx_hosts();
    // A role on another machine may have another `hostname`. The system's name is rarely the public one.
    let is_set = process.config.hostname.contains('.') && !process.hostname.is_literal();
    let hostname_of = |role| (is_set && (process.has(role) || mx.contains(&own))).then_some(&own);
    let source = |source: &SourceConfig| SendingAddress {
        address: source.address.to_canonical().to_string(),
        helo: lower(source.helo.as_ref()),
    };
    let pools = config.source_pools.values().map(|pool| SendingPool {
        senders: pool.senders.clone(),
        recipients: pool.recipients.clone(),
        sources: pool.sources.iter().map(source).collect(),
    });
    Deployment {
        hostname: lower(hostname_of(Role::Ingress)),
        listeners: public.listeners(&process.roles, process.listeners.addresses()),
        outgoing: lower(public.outgoing.as_ref().or(public.helo.as_ref())),
        helo: lower(public.helo.as_ref().or(hostname_of(Role::Queue))),
        pools: pools.collect(),
        has_no_mx: public.ports.smtp == Some(0),
        mx: mx.first().cloned().unwrap_or_default(),
        other_mx: mx.iter().skip(1).cloned().collect(),
    }
}
