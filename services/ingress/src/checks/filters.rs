//! Builds the spam checks from the settings.

use std::sync::Arc;

use postino_net::LetterMemory;

use super::Check;
use super::greylist::Greylist;
use super::milter::Milter;
use super::reputation::Reputation;
use super::rspamd::Rspamd;
use crate::spam::client_dns::ClientDns;
use crate::spam::observer::Observer;
use crate::{Clients, IngressConfig, Surroundings};

/// The spam checks that are turned on, cheapest first.
pub(super) fn filters(
    config: &IngressConfig,
    clients: &Clients,
    surroundings: &Surroundings,
) -> Vec<Box<dyn Check>> {
    let observer = Observer::new(&surroundings.registry);
    let hostname = &surroundings.hostname;
    let dns = ClientDns {
        routing: clients.routing.clone(),
        timeout: config.spam.dns_timeout.get(),
    };
    let reputation = Reputation {
        config: config.spam.clone(),
        hostname: hostname.clone(),
        dns: dns.clone(),
        greylist: config.spam.greylist.then(|| Greylist {
            store: clients.store.clone(),
            delay: config.spam.greylist_delay,
            observer: observer.clone(),
        }),
        observer: observer.clone(),
    };
    let mut checks = Vec::from_iter(reputation.if_configured());
    for milter in &config.milters {
        checks.push(Box::new(Arc::new(Milter {
            config: milter.clone(),
            hostname: hostname.clone(),
            max_body: config.max_size.as_usize(),
            memory: LetterMemory::new(config.letter_memory, &config.rates.exempt),
            dns: dns.clone(),
            observer: observer.clone(),
        })));
    }
    if let Some(endpoint) = &config.rspamd.url {
        checks.push(Box::new(Arc::new(Rspamd {
            endpoint: endpoint.clone(),
            config: config.rspamd.clone(),
            hostname: hostname.clone(),
            dns,
            observer,
        })));
    }
    checks
}
