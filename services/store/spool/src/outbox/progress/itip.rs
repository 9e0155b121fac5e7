//! The delivery state of a scheduling message, which the queue submits again under other ids.

use std::collections::HashMap;

use postino_proto::store::v1::{DeliveryState, MessageProgress, MessageStage, RecipientStatus};
use postino_store_db::{DbError, Space};
use postino_store_state::model::Rows;
use postino_types::{EmailAddress, QueueId};

use super::{Known, plain};
use crate::trace;

impl Known {
    /// As [`Self::progress`] for the message `id`, but it follows the recipients of a scheduling message.
    pub(in crate::outbox) fn follow(
        &self,
        (rows, space): (&impl Rows, Space),
        id: &QueueId,
        account: u64,
        recipients: &[String],
    ) -> Result<MessageProgress, DbError> {
        let stage = self.stage(account);
        let envelope = self.envelope.as_ref();
        let envelope =
            envelope.filter(|it| it.is_unresolved_itip() && stage == MessageStage::Released);
        let Some(envelope) = envelope else {
            return Ok(self.progress(account, recipients));
        };
        let address = |index: &u32| envelope.recipient(*index).map(|to| to.address.clone());
        let mut found = HashMap::new();
        for (index, state) in &self.states {
            if state.status() != RecipientStatus::Delivered {
                found.extend(address(index).map(|to| (folded(&to), self.remote(state))));
            }
        }
        for entry in trace::story(rows, space, id)?.story {
            let Some(next) = entry.resubmitted().and_then(|it| it.parse().ok()) else {
                continue;
            };
            let ends = entry
                .ends
                .iter()
                .filter(|end| end.status() == RecipientStatus::Delivered);
            let named: Vec<_> = ends
                .flat_map(|end| &end.recipients)
                .filter_map(address)
                .collect();
            let progress = Self::read(rows, space, &next)?.progress(account, &named);
            found.extend(named.iter().map(|to| folded(to)).zip(progress.recipients));
        }
        let unknown = plain(DeliveryState::Unknown);
        let state = |to: &String| found.get(&folded(to)).unwrap_or(&unknown).clone();
        Ok(MessageProgress {
            stage: stage.into(),
            recipients: recipients.iter().map(state).collect(),
        })
    }
}

fn folded(address: &str) -> Option<String> {
    address.parse::<EmailAddress>().ok().map(|it| it.folded())
}
