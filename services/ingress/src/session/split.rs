//! Mail that may come from the old server of a split domain.

use postino_message::Structure;
use postino_proto::mail::v1::Handover;
use postino_proto::split::FIELD;
use postino_types::{EmailAddress, Reply, ReversePath};

use super::Session;
use super::fates::Message;
use super::mail::Transaction;
use crate::inbound::Peer;

/// The newest marks that are read, and the bytes of each.
const MAX_MARKS: usize = 8;
const MAX_MARK_BYTES: usize = 16 << 10;

impl Session {
    /// What is known at `MAIL`.
    pub(super) fn handover(&self, reverse_path: &ReversePath) -> Handover {
        let client = self.peer.ip().to_canonical();
        if self.server.inbound.peer(client, self.port) == Peer::Internal {
            return Handover {
                colleague: reverse_path.to_string(),
                internal_client: client.to_string(),
                may_be_callout: true,
                marks: Vec::new(),
            };
        }
        // Exim calls out with the null sender, and Postfix as double-bounce.
        let sender = reverse_path.address();
        Handover {
            may_be_callout: sender.is_none_or(|it| it.local().as_str() == "double-bounce"),
            ..Handover::default()
        }
    }

    /// Notes the header's marks of the old server. Returns whether groups have taken the sender for a colleague,
    /// whom no internal server turns out to vouch for.
    pub(super) async fn review_handover(
        &self,
        transaction: &mut Transaction,
        message: Message<'_>,
    ) -> Result<bool, Reply> {
        let handover = &mut transaction.options.handover;
        handover.may_be_callout = false;
        // A user who sends a message again means it.
        if self.user.is_none() {
            handover.marks = marks(message.structure);
        }
        let claimed = match message.outcome.is_internal {
            true => String::new(),
            false => std::mem::take(&mut handover.colleague),
        };
        let has_group = transaction.targets.iter().any(|it| it.group().is_some());
        Ok(has_group && Box::pin(self.is_split(&claimed)).await?)
    }

    /// Whether an address, which may be empty, is in a split domain.
    pub(super) async fn is_split(&self, address: &str) -> Result<bool, Reply> {
        let Ok(address) = address.parse::<EmailAddress>() else {
            return Ok(false);
        };
        let domain = format!("@{}", address.domain());
        let found = self.server.clients.store.cached_lookup(domain).await;
        found
            .map(|it| it.split.is_some())
            .map_err(|it| self.fail(it))
    }
}

fn marks(structure: &Structure) -> Vec<String> {
    let fields = structure.fields().filter(|field| field.is(FIELD));
    let values = fields.take(MAX_MARKS).map(|field| {
        let value = field.unfolded();
        String::from_utf8_lossy(&value[..value.len().min(MAX_MARK_BYTES)]).into_owned()
    });
    values.collect()
}
