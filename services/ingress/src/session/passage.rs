//! What the header and the checks say about passing a message on (decisions/passing-on.md).

use std::collections::BTreeMap;

use postino_message::Structure;
use postino_proto::mail::v1::{Assessment, Passage, SenderVerdict};
use postino_proto::passage::{self, Earlier};
use postino_types::Reply;

use super::Session;
use super::mail::Transaction;
use crate::checks::{Outcome, Verdict};
use crate::inbound::Peer;
use crate::server::Port;

impl Session {
    /// Gives the transaction its passage. Returns whether that may change the targets that `RCPT` has found.
    pub(super) async fn review_passage(
        &self,
        transaction: &mut Transaction,
        structure: &Structure,
        outcome: &Outcome,
        assessment: &Assessment,
    ) -> Result<bool, Reply> {
        let inbound = &self.server.inbound;
        let mut passage = Passage {
            // Delivery must go on while shard 0 has no quorum.
            strict: inbound.forwards_strictly().await.unwrap_or(false),
            ..Passage::default()
        };
        // A user who sends a message again means it.
        if self.user.is_none() {
            let cluster = self
                .server
                .clients
                .store
                .channels()
                .cluster_id()
                .unwrap_or_default();
            passage.marks = passage::marks(structure.fields(), cluster);
        }
        if passage.strict && self.user.is_none() {
            // Spam stops all forwarding, and the quarantine holds the forwarded copies too.
            passage.junk = outcome.is_filtered
                && outcome.verdict != Verdict::Spam
                && outcome.quarantine.is_none();
            passage.author_confirmed = passage.junk && assessment.authenticated;
            if outcome.is_sender_forged && inbound.believes_spf() {
                passage.set_sender(SenderVerdict::Forged);
            } else if outcome.may_be_forged {
                passage.set_sender(SenderVerdict::Doubtful);
            }
            let claims = passage::claims(structure.fields());
            passage.handed_over =
                !claims.is_empty() && Box::pin(self.is_handed_over(transaction)).await?;
            if !passage.handed_over {
                passage.claims = claims;
            }
        }
        let mut via = transaction.targets.iter().flat_map(|it| &it.via);
        let is_suspect = passage.junk || passage.sender() == SenderVerdict::Forged;
        let is_changed = (is_suspect && !transaction.forwarded.is_empty())
            || via.any(|it| passage.earlier(it) != Earlier::Never);
        transaction.options.passage = passage;
        Ok(is_changed)
    }

    /// Whether the message may come from another server of the recipients' own domain.
    async fn is_handed_over(&self, transaction: &Transaction) -> Result<bool, Reply> {
        if matches!(self.port, Port::Lmtp | Port::Relay)
            || self.server.inbound.peer(self.peer.ip(), self.port) != Peer::Other
        {
            return Ok(true);
        }
        let mut by_domain = BTreeMap::new();
        for recipient in &transaction.accepted {
            by_domain.insert(recipient.rsplit('@').next(), recipient);
        }
        for recipient in by_domain.into_values() {
            if self.is_split(recipient).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
