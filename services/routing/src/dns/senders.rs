//! Queries for the names that senders choose: SPF, DMARC, and DKIM keys.

use futures::FutureExt as _;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::NameServerConfig;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use postino_sender_policy::{self as policy, DnsFailure, Lookup, RecordData};
use tokio::time::{Duration, Instant, timeout_at};

use super::servers::Servers;
use super::{CACHED_ANSWERS, DnsSetupError, Resolver, absent, client, found, system};
use crate::config::RoutingConfig;
use crate::records::Answer;

/// A resolver with a cache of its own. It does not limit concurrent queries: a forger could use up
/// the limit with a slow name server, and so hide a DMARC record.
pub(crate) struct SenderDns(Servers<TokioResolver>);

/// A [`SenderDns`] whose queries fail at a deadline.
pub(crate) struct Until<'a>(&'a SenderDns, Instant);

impl SenderDns {
    pub(crate) fn new(config: &RoutingConfig) -> Result<Self, DnsSetupError> {
        Self::asking(system::name_servers(config), config)
    }

    pub(super) fn asking(
        servers: Vec<NameServerConfig>,
        config: &RoutingConfig,
    ) -> Result<Self, DnsSetupError> {
        let clients = servers
            .into_iter()
            .map(|it| client(vec![it], config, CACHED_ANSWERS));
        Ok(Self(Servers::new(clients.collect::<Result<Vec<_>, _>>()?)))
    }

    pub(crate) fn until(&self, deadline: Instant) -> Until<'_> {
        Until(self, deadline)
    }
}

/// mail-auth's verifier, without name servers: its keys come from a [`SenderDns`].
pub(crate) fn offline_verifier(
    config: &RoutingConfig,
) -> Result<mail_auth::MessageAuthenticator, DnsSetupError> {
    client(Vec::new(), config, 0).map(mail_auth::MessageAuthenticator)
}

impl policy::Dns for Until<'_> {
    fn lookup<'a>(&'a self, name: &'a str, kind: policy::RecordType) -> Lookup<'a> {
        let Self(SenderDns(servers), deadline) = self;
        Box::pin(async move {
            // From raw labels: hickory's text syntax refuses characters that SPF macros produce.
            let Ok(name) = Name::from_labels(name.split('.').map(str::as_bytes)) else {
                return Ok(policy::Answer::NoName);
            };
            let lookup = servers.ask(|it| it.lookup(name.clone(), record_type(kind)).boxed());
            convert(match timeout_at(*deadline, lookup).await {
                Ok(Ok(lookup)) => found(&lookup, read).answer,
                Ok(Err(error)) => absent(&error, Duration::ZERO).answer,
                Err(_) => return Err(DnsFailure),
            })
        })
    }
}

/// For DMARC report destinations, whose names are valid domains.
impl policy::Dns for Resolver {
    fn lookup<'a>(&'a self, name: &'a str, kind: policy::RecordType) -> Lookup<'a> {
        Box::pin(async move { convert(self.ask(name, record_type(kind), read).await.answer) })
    }
}

fn record_type(kind: policy::RecordType) -> RecordType {
    match kind {
        policy::RecordType::A => RecordType::A,
        policy::RecordType::Aaaa => RecordType::AAAA,
        policy::RecordType::Mx => RecordType::MX,
        policy::RecordType::Ptr => RecordType::PTR,
        policy::RecordType::Txt => RecordType::TXT,
    }
}

fn convert(answer: Answer<RecordData>) -> Result<policy::Answer, DnsFailure> {
    match answer {
        Answer::Found(records) => Ok(policy::Answer::Records(records)),
        Answer::NoRecords => Ok(policy::Answer::Records(Vec::new())),
        Answer::NoName => Ok(policy::Answer::NoName),
        Answer::Failed(_) => Err(DnsFailure),
    }
}

fn read(data: &RData) -> Option<RecordData> {
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    let host = |name: &Name| RecordData::Host(text(name.iter().collect::<Vec<_>>().join(&b'.')));
    Some(match data {
        RData::A(a) => RecordData::Address(a.0.into()),
        RData::AAAA(aaaa) => RecordData::Address(aaaa.0.into()),
        RData::MX(mx) => host(&mx.exchange),
        RData::PTR(ptr) => host(&ptr.0),
        RData::TXT(txt) => RecordData::Text(text(txt.txt_data.concat())),
        _ => return None,
    })
}
