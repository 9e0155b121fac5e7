//! Builds the spam checks from the settings.

use std::sync::Arc;

use postino_learning::LiveModel;
use postino_net::LetterMemory;
use postino_proto::store::v1::SpamProtection;

use super::Check;
use super::builtin::Builtin;
use super::greylist::Greylist;
use super::milter::Milter;
use super::reputation::Reputation;
use super::rspamd::Rspamd;
use super::sender_domain::SenderDomain;
use crate::inbound::Inbound;
use crate::spam::client_dns::ClientDns;
use crate::spam::observer::Observer;
use crate::{Clients, IngressConfig, Surroundings};

/// The spam checks that are turned on, cheapest first, and then the built-in filter.
pub(super) fn filters(
    config: &IngressConfig,
    inbound: &Arc<Inbound>,
    clients: &Clients,
    surroundings: &Surroundings,
    live: LiveModel,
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
    let mut checks = Vec::<Box<dyn Check>>::new();
    if inbound.config.reject_unknown_sender_domain {
        checks.push(Box::new(SenderDomain {
            allow_networks: config.spam.allow_networks.clone(),
            dns: dns.clone(),
            store: clients.store.clone(),
        }));
    }
    checks.extend(reputation.if_configured());
    for (index, milter) in config.milters.iter().enumerate() {
        checks.push(Box::new(Arc::new(Milter {
            name: format!("milter {}", index + 1),
            config: milter.clone(),
            inbound: Arc::clone(inbound),
            hostname: hostname.clone(),
            max_body: config.max_size.as_usize(),
            memory: LetterMemory::new(config.message_memory, &config.rates.exempt),
            dns: dns.clone(),
            observer: observer.clone(),
        })));
    }
    if let Some(endpoint) = &config.rspamd.url {
        checks.push(Box::new(Arc::new(Rspamd {
            endpoint: endpoint.clone(),
            config: config.rspamd.clone(),
            inbound: Arc::clone(inbound),
            hostname: hostname.clone(),
            dns: dns.clone(),
            observer: observer.clone(),
        })));
    }
    checks.push(Box::new(Arc::new(Builtin {
        live,
        config: config.spam.clone(),
        hostname: hostname.clone(),
        dns,
        observer,
    })));
    checks
}

/// The checks that the settings turn on, for `postino spam status` and the console.
pub(crate) fn protection(config: &IngressConfig) -> SpamProtection {
    let blocking = config.spam.dns_lists.iter().filter(|list| list.weight > 0);
    let mut block_lists: Vec<String> = blocking.map(|list| list.name().to_owned()).collect();
    block_lists.sort();
    block_lists.dedup();
    SpamProtection {
        block_lists,
        greylisting: config.spam.greylist,
        rspamd: config.rspamd.url.is_some(),
        milters: u32::try_from(config.milters.len()).unwrap_or(u32::MAX),
    }
}
