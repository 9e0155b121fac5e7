//! Greylisting (RFC 6647). The store keeps the records, so a retry may reach any ingress process.

use std::net::IpAddr;
use std::time::Duration;

use postino_client::{CallError, StoreClient};
use postino_proto::store::v1::RecordAttemptRequest;
use postino_types::{EnhancedStatus, Reply};
use tracing::Instrument;

use super::{Mail, Verdict};
use crate::spam::config::OnFailure;
use crate::spam::observer::Observer;

/// How long the store may take. After that the recipient passes.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Greylist {
    pub(super) store: StoreClient,
    pub(super) delay: postino_config::Duration,
    pub(super) observer: Observer,
}

impl Greylist {
    /// Records the attempt, and defers it unless it is a retry or its client is known.
    pub(super) async fn verdict(&self, mail: &Mail, recipient: &str) -> Verdict {
        let observation = self.observer.start("greylist");
        let asked = tokio::time::timeout(TIMEOUT, self.is_deferred(mail, recipient));
        match asked.instrument(observation.span.clone()).await {
            Ok(Ok(true)) => {
                let text = "Greylisted, try again later";
                let reply = Reply::new(450, EnhancedStatus::temporary(7, 1), text);
                observation.decided(Verdict::Defer(reply))
            }
            Ok(Ok(false)) => observation.decided(Verdict::Pass),
            Ok(Err(error)) => observation.failed(error, OnFailure::Accept),
            Err(elapsed) => observation.failed(elapsed, OnFailure::Accept),
        }
    }

    async fn is_deferred(&self, mail: &Mail, recipient: &str) -> Result<bool, CallError> {
        let network = network(mail.client.address.ip());
        let sender = mail.reverse_path.address();
        let domain = sender.map_or("", |sender| sender.domain().as_str());
        let sender = sender.map(|sender| sender.folded()).unwrap_or_default();
        let client = hash(&[&network, domain.as_bytes()]);
        let request = RecordAttemptRequest {
            shard: self.store.shard_of_hash(client).await?.get(),
            client,
            triplet: hash(&[
                &network,
                sender.as_bytes(),
                recipient.to_lowercase().as_bytes(),
            ]),
            delay_ms: self.delay.as_millis(),
        };
        Ok(self.store.record_attempt(request).await?.deferred)
    }
}

/// The /24 or /64 of an address: large senders retry from a neighbouring host.
fn network(address: IpAddr) -> Vec<u8> {
    match address.to_canonical() {
        IpAddr::V4(v4) => v4.octets()[..3].to_vec(),
        IpAddr::V6(v6) => v6.octets()[..8].to_vec(),
    }
}

/// A hash that is the same in every process.
fn hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher
            .update(&(part.len() as u64).to_le_bytes())
            .update(part);
    }
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    u64::from_le_bytes(bytes)
}
