//! The rules of the `relay` and `lmtp` listeners: who may connect, and as whom applications may send.

use postino_message::Structure;
use postino_net::{Connection, Wire, is_within};
use postino_proto::store::v1::{TrackingEvent, TrackingKind};
use postino_types::{Domain, EmailAddress, EnhancedStatus, Reply, ReversePath};

use super::from::{from_addresses, is_cut};
use super::{Session, in_time};
use crate::checks::is_from_outsider;
use crate::server::{Port, Server};

/// Routing lets any account send to other domains. No account has this number.
pub(super) const APPLICATION: u64 = u64::MAX;

impl Server {
    /// Whether a client may use a listener.
    pub(super) fn admits(&self, connection: &Connection, port: Port) -> bool {
        let networks = match port {
            Port::Relay => &self.config.relay.networks,
            Port::Lmtp => &self.config.lmtp.networks,
            Port::Exchange | Port::Submission | Port::Submissions => return true,
        };
        is_within(networks, connection.peer_address().ip())
    }

    /// Refuses a client in place of the greeting (RFC 5321 section 3.1).
    pub(super) async fn turn_away(&self, connection: Connection, port: Port) {
        let client = connection.peer_address().ip().to_canonical();
        self.tracker.record(TrackingEvent {
            kind: TrackingKind::Refused.into(),
            client: client.to_string(),
            stage: "connect".to_owned(),
            reason: format!("554 5.7.1 not in ingress.{}.networks", port.as_str()),
            ..TrackingEvent::default()
        });
        let hostname = &self.surroundings.hostname;
        let line = format!("554 5.7.1 {hostname} Your address may not use this port\r\n");
        let mut wire = Wire::new(connection);
        let sending = async move {
            wire.send(line.as_bytes()).await?;
            wire.close().await
        };
        // The connection ends either way.
        let _ = in_time(self.config.write_timeout.get(), sending).await;
    }
}

impl Session {
    /// The account in whose name recipients are resolved; 0 may not send to other domains.
    pub(super) fn relaying_account(&self) -> u64 {
        match (&self.user, self.port) {
            (Some(user), _) => user.account.get(),
            (None, Port::Relay) => APPLICATION,
            (None, _) => 0,
        }
    }

    /// Whether the client is a mail server in `ingress.relay.any_sender`.
    pub(super) fn may_use_any_sender(&self) -> bool {
        let networks = &self.server.config.relay.any_sender;
        self.port == Port::Relay && is_within(networks, self.peer.ip())
    }

    /// Whether such a server only passes a message on. It may have accepted any sender and From from outside, so
    /// the header counts too.
    pub(super) async fn is_passed_on(
        &self,
        reverse_path: &ReversePath,
        structure: &Structure,
    ) -> Result<bool, Reply> {
        if is_from_outsider(&structure.header, &self.server.inbound.config) {
            return Ok(true);
        }
        if let Some(sender) = reverse_path.address()
            && (sender.is_srs() || !self.is_sender_domain(sender.domain()).await?)
        {
            return Ok(true);
        }
        match self.check_relay_from(reverse_path, structure).await {
            Err(reply) if reply.code() < 500 => Err(reply),
            checked => Ok(checked.is_err()),
        }
    }

    /// Refuses an application's envelope sender outside the listed domains.
    pub(super) async fn check_relay_sender(&self, sender: &EmailAddress) -> Result<(), Reply> {
        if self.may_use_any_sender() || self.is_sender_domain(sender.domain()).await? {
            return Ok(());
        }
        let text = "The sender's domain may not use this relay";
        Err(Reply::new(553, EnhancedStatus::permanent(7, 1), text))
    }

    /// Refuses an application's message whose From has an address outside the listed domains.
    pub(super) async fn check_relay_from(
        &self,
        reverse_path: &ReversePath,
        structure: &Structure,
    ) -> Result<(), Reply> {
        let refusal = || {
            let text = "The domain in From: may not use this relay";
            Reply::new(550, EnhancedStatus::permanent(7, 1), text)
        };
        let fields = structure.fields().filter(|field| field.is("From"));
        let authors = fields.flat_map(|field| from_addresses(&field.unfolded()));
        let authors: Vec<String> = authors.collect();
        // A missing From is made from the sender, which was checked unless it is null.
        if is_cut(structure) || (authors.is_empty() && reverse_path.is_null()) {
            return Err(refusal());
        }
        let mut checked = reverse_path.address().map(|sender| sender.domain().clone());
        for author in authors {
            let author: EmailAddress = author.parse().map_err(|_| refusal())?;
            let domain = author.domain();
            if checked.as_ref() != Some(domain) && !self.is_sender_domain(domain).await? {
                return Err(refusal());
            }
            checked = Some(domain.clone());
        }
        Ok(())
    }

    async fn is_sender_domain(&self, domain: &Domain) -> Result<bool, Reply> {
        let config = &self.server.config.relay;
        let is_listed = config.lists(domain) || self.server.inbound.config.is_list_domain(domain);
        if is_listed || !config.lists_hosted() {
            return Ok(is_listed);
        }
        self.is_hosted_domain(domain.as_str()).await
    }

    pub(super) async fn is_hosted_domain(&self, domain: &str) -> Result<bool, Reply> {
        let address = format!("@{domain}");
        let store = &self.server.clients.store;
        match store.cached_lookup(address).await {
            Ok(found) if found.stale && !found.domain_is_local => {
                Err(self.fail("the directory cannot be read"))
            }
            Ok(found) => Ok(found.domain_is_local),
            Err(error) => Err(self.sender_unchecked(error)),
        }
    }
}

/// The `lmtp` listener delivers to hosted domains only.
pub(super) fn not_hosted() -> Reply {
    let text = "This port accepts recipients in hosted domains only";
    Reply::new(550, EnhancedStatus::permanent(7, 1), text)
}
