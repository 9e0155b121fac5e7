//! Mail that may come from the old server of a split domain.

use postino_message::Structure;
use postino_proto::mail::v1::{Handover, Recipient as Target};
use postino_proto::split::{FIELD, LOOP};
use postino_types::{EnhancedStatus, Reply, ReversePath};

use super::Session;
use super::mail::Transaction;
use crate::checks::Outcome;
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

    /// Resolves the recipients again if the header shows that the message has been at the old server, or
    /// that its sender is no colleague.
    pub(super) async fn review_handover(
        &self,
        transaction: &mut Transaction,
        structure: &Structure,
        outcome: &Outcome,
        author: &str,
    ) -> Result<(), Reply> {
        let (handover, targets) = (&mut transaction.options.handover, &transaction.targets);
        handover.may_be_callout = false;
        // A user who sends a message again means it.
        if self.user.is_none() {
            handover.marks = marks(structure);
        }
        let is_returned = !handover.marks.is_empty() && targets.iter().any(|it| it.split.is_some());
        let is_outsider =
            !outcome.is_internal && !std::mem::take(&mut handover.colleague).is_empty();
        if is_returned || (is_outsider && targets.iter().any(|it| it.group().is_some())) {
            let recipients = transaction.accepted.clone();
            Box::pin(self.resolve_again(transaction, recipients, author)).await?;
            let has_looped = |target: &Target| target.split.is_some_and(|leg| leg.looped);
            if transaction.targets.iter().all(has_looped) {
                return Err(Reply::new(554, EnhancedStatus::permanent(4, 6), LOOP));
            }
        }
        Ok(())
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
