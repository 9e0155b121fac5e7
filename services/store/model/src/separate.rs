//! Separate bodies: messages that travel inside a command, because its one body belongs to another message.
//!
//! Apply stores each as a body of its own, so purging one message erases it whatever becomes of the others.

use bytes::Bytes;
use postino_proto::store::v1::DeliverTarget;
use postino_proto::store::v1::command::Kind;

use crate::command::{self, CommandError};

/// Set in the number of each separate body. The command's number and the body's position follow.
const SEPARATE: u32 = 1 << 31;

/// The separate bodies of an encoded command, each with its number within the log entry. `number` is that of
/// the command.
pub fn bodies(command: Bytes, number: u32) -> Result<Vec<(u32, Bytes)>, CommandError> {
    let kinds = std::iter::successors(Some(command::decode(command)?), command::wrapped);
    let texts = kinds.flat_map(|kind| of(&kind));
    let positions = (0..=u32::from(u16::MAX)).filter(|_| number < SEPARATE >> 16);
    let numbers = positions.map(|position| SEPARATE | (number << 16) | position);
    Ok(numbers.zip(texts).collect())
}

/// The separate bodies of a command, without those of a wrapped one. The order must never change.
pub fn of(kind: &Kind) -> Vec<Bytes> {
    match kind {
        Kind::Accept(it) => planned(&it.local),
        Kind::Deliver(it) => planned(&it.targets),
        Kind::Settle(it) => {
            let derived = it.letters.iter().flat_map(|it| &it.notifications);
            present(derived.flat_map(|it| &it.body).map(|it| &it.separate))
        }
        Kind::ChangeCollections(it) => {
            let messages = it.scheduling.iter().flat_map(|plan| &plan.messages);
            present(messages.map(|it| &it.separate))
        }
        _ => Vec::new(),
    }
}

fn planned(targets: &[DeliverTarget]) -> Vec<Bytes> {
    let destinations = targets.iter().flat_map(|target| &target.destination);
    let plans = destinations.flat_map(|destination| &destination.plan);
    present(plans.flat_map(|it| &it.messages).map(|it| &it.separate))
}

fn present<'a>(texts: impl Iterator<Item = &'a Bytes>) -> Vec<Bytes> {
    texts.filter(|it| !it.is_empty()).cloned().collect()
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::{
        BodySource, ChangeCollectionsCommand, DelegatedCommand, PlannedItip, PlannedMessage,
        SchedulingPlan,
    };
    use prost::Message;

    use super::*;

    #[test]
    fn numbers_and_fields_are_golden() {
        let itip = |text: &'static str| PlannedItip {
            separate: text.into(),
            ..PlannedItip::default()
        };
        let plan = SchedulingPlan {
            messages: ["", "a", "b"].map(itip).into(),
            ..SchedulingPlan::default()
        };
        let change = Kind::ChangeCollections(ChangeCollectionsCommand {
            scheduling: Some(plan),
            ..ChangeCollectionsCommand::default()
        });
        let delegated = Kind::Delegated(DelegatedCommand {
            command: command::encode(change),
            ..DelegatedCommand::default()
        });
        let expected = [(0x8003_0000, Bytes::from("a")), (0x8003_0001, "b".into())];
        assert_eq!(bodies(command::encode(delegated), 3).unwrap(), expected);

        assert_eq!(itip("a").encode_to_vec(), b"\x3a\x01a");
        let message = PlannedMessage {
            separate: "a".into(),
            ..PlannedMessage::default()
        };
        assert_eq!(message.encode_to_vec(), b"\x3a\x01a");
        let source = BodySource {
            separate: "a".into(),
            ..BodySource::default()
        };
        assert_eq!(source.encode_to_vec(), b"\x8a\x2d\x01a");
    }
}
