//! Calls with a sequence number: their commands carry it, so that apply refuses a late one.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{Sequence, SequencedCommand};
use postino_store_state::apply::commands;
use postino_store_state::command;

/// The command to propose: `kind` itself without a number.
pub(crate) fn sequenced(kind: Kind, sequence: Option<Sequence>) -> Kind {
    if sequence.is_none() {
        return kind;
    }
    Kind::Sequenced(SequencedCommand {
        account: commands::account(&kind).unwrap_or(0),
        sequence,
        urgent: commands::is_urgent(&kind),
        command: command::encode(kind),
    })
}
