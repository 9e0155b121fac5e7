//! Mail that may come from the old server of a split domain.

use postino_message::Structure;
use postino_proto::mail::v1::{Handover, Recipient as Target, Treatment, TreatmentKind};
use postino_proto::split::{FIELD, LOOP};
use postino_types::{EmailAddress, EnhancedStatus, Reply, ReversePath};

use super::mail::Transaction;
use super::readdress::Refused;
use super::{Session, unavailable};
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
    /// that its sender is no colleague. Returns the recipients that are refused while others are not.
    pub(super) async fn review_handover(
        &self,
        transaction: &mut Transaction,
        structure: &Structure,
        outcome: &Outcome,
        author: &str,
    ) -> Result<Vec<Refused>, Reply> {
        let (handover, targets) = (&mut transaction.options.handover, &transaction.targets);
        let has_leg = targets.iter().any(|it| it.split.is_some());
        // The members of a group are not known yet, and may be at an old server.
        let has_group = targets.iter().any(|it| it.group().is_some());
        handover.may_be_callout = false;
        // A user who sends a message again means it.
        if self.user.is_none() && (has_leg || has_group) {
            handover.marks = marks(structure);
        }
        let is_returned = has_leg && !handover.marks.is_empty();
        let claimed = match outcome.is_internal {
            true => String::new(),
            false => std::mem::take(&mut handover.colleague),
        };
        let is_changed = is_returned || (has_group && Box::pin(self.is_split(&claimed)).await?);
        if !is_changed {
            return Ok(Vec::new());
        }
        let recipients = transaction.accepted.clone();
        let mut refused = Box::pin(self.resolve_again(transaction, recipients, author)).await?;
        let has_looped = |target: &Target| target.split.is_some_and(|leg| leg.looped);
        if transaction.targets.iter().all(has_looped) {
            let looped = || Reply::new(554, EnhancedStatus::permanent(4, 6), LOOP);
            return Err(refused.pop().map_or_else(looped, |it| it.reply));
        }
        Ok(refused)
    }

    /// Whether a sender, which may be empty, is in a split domain.
    async fn is_split(&self, sender: &str) -> Result<bool, Reply> {
        let Ok(sender) = sender.parse::<EmailAddress>() else {
            return Ok(false);
        };
        let domain = format!("@{}", sender.domain());
        let found = self.server.clients.store.cached_lookup(domain).await;
        found
            .map(|it| it.split.is_some())
            .map_err(|_| unavailable())
    }
}

impl Transaction {
    /// Adds recipients that the queue bounces, because SMTP has one reply for all.
    pub(super) fn bounce(&mut self, refused: Vec<Refused>) {
        for Refused { mut target, reply } in refused {
            let flow = self.ruling.flow.get_or_insert_default();
            target.treatment = flow.add_treatment(Treatment {
                kind: TreatmentKind::Bounce.into(),
                reason: reply.lines().join(" "),
                ..Treatment::default()
            });
            self.targets.push(target);
        }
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
