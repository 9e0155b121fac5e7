//! `inbound.reject_unknown_sender_domain`: defers mail whose sender could get no reply and no DSN.
//!
//! The verdict is reached at `MAIL` and given at `RCPT`, so that the sender can still write to the postmaster.

use ipnet::IpNet;
use postino_client::{CallError, StoreClient};
use postino_net::is_within;
use postino_proto::routing::v1::LookUpClientRequest;
use postino_types::{EnhancedStatus, Reply};

use super::reputation::is_postmaster;
use super::{Check, Client, Mail, Outcome, Pending, Stages, Verdict, pass};
use crate::spam::client_dns::ClientDns;

#[derive(Clone)]
pub(super) struct SenderDomain {
    pub(super) allow_networks: Vec<IpNet>,
    pub(super) dns: ClientDns,
    pub(super) store: StoreClient,
}

impl SenderDomain {
    async fn is_unknown(&self, mail: &Mail) -> Result<bool, CallError> {
        let domain = mail.reverse_path.address().map(|it| it.domain());
        let Some(domain) = domain.filter(|it| !it.is_literal()) else {
            return Ok(false);
        };
        let request = LookUpClientRequest {
            address: mail.client.address.ip().to_string(),
            sender_domain: domain.to_string(),
            ..LookUpClientRequest::default()
        };
        if !self.dns.look_up(request).await?.is_sender_unknown {
            return Ok(false);
        }
        Ok(!self
            .store
            .cached_lookup(format!("@{domain}"))
            .await?
            .domain_is_local)
    }
}

impl Check for SenderDomain {
    fn open(&self, client: &Client) -> Option<Box<dyn Stages>> {
        let address = client.address.ip().to_canonical();
        if client.is_trusted() || is_within(&self.allow_networks, address) {
            return None;
        }
        Some(Box::new(Session {
            check: self.clone(),
            is_unknown: false,
        }))
    }
}

struct Session {
    check: SenderDomain,
    is_unknown: bool,
}

impl Stages for Session {
    fn mail<'a>(&'a mut self, mail: &'a Mail) -> Pending<'a> {
        Box::pin(async move {
            self.is_unknown = self.check.is_unknown(mail).await.unwrap_or_else(|error| {
                tracing::info!(%error, "a sender's domain cannot be checked");
                false
            });
            Outcome::default()
        })
    }

    fn rcpt<'a>(&'a mut self, _mail: &'a Mail, recipient: &'a str) -> Pending<'a> {
        if !self.is_unknown || is_postmaster(recipient) {
            return pass();
        }
        let text = "Sender address rejected: Domain not found";
        let reply = Reply::new(450, EnhancedStatus::temporary(1, 8), text);
        Box::pin(std::future::ready(Outcome::from(Verdict::Defer(reply))))
    }
}
