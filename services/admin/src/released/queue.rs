//! The released API of `postino queue`.

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;

use crate::AdminError;
use crate::queue::control::{Scope, Selection};
use crate::queue::survey::Conditions;
use crate::queue::{Action, LetterFilter};
use crate::target::Target;

/// The subcommands of `postino queue`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub enum QueueAction {
    /// List the queued messages.
    List(Conditions),
    /// Count the waiting recipients by domain and by age in minutes, and list the suspensions.
    Stats(Conditions),
    /// Show one message with the state of each recipient.
    Show { queue_id: String },
    /// Retry one message, or all messages, now.
    Retry {
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        queue_id: Option<String>,
    },
    /// Remove messages from the queue without notifying anyone: by queue id, sender or domain. A
    /// message that is being sent may still arrive.
    Remove {
        #[arg(
            value_name = "QUEUE_ID",
            value_parser = NonEmptyStringValueParser::new(),
            required_unless_present_any = ["sender", "domain"],
            conflicts_with_all = ["sender", "domain"]
        )]
        queue_ids: Vec<String>,
        #[command(flatten)]
        filter: LetterFilter,
        /// Bounce the messages to their senders. Messages with a null sender are only removed.
        #[arg(long)]
        bounce: bool,
        /// Confirm a removal by --sender or --domain. Without this flag, the messages are only
        /// counted.
        #[arg(long)]
        yes: bool,
    },
    /// Keep messages in the queue, without attempts and without expiry, until they are released.
    #[command(arg_required_else_help = true)]
    Hold(Selection),
    /// End the hold of the selected messages. Without a selection: release the messages that are held
    /// since a restore.
    Release(Selection),
    /// Deliver queued messages to another next hop, and try them now.
    Reroute {
        #[command(flatten)]
        selection: Selection,
        /// HOST:PORT, or the name of a smart host in outbound.smart_hosts.
        #[arg(
            long,
            value_name = "NEXT_HOP",
            value_parser = NonEmptyStringValueParser::new(),
            required_unless_present = "undo"
        )]
        to: Option<String>,
        /// Use the normal route again.
        #[arg(long, conflicts_with = "to")]
        undo: bool,
    },
    /// Stop delivery to other servers for a domain or a sender, also of new messages.
    Suspend(Scope),
    /// End a suspension. Give the same --sender and --domain as for suspend.
    Resume(Scope),
}

impl From<QueueAction> for Action {
    fn from(released: QueueAction) -> Self {
        match released {
            QueueAction::List(arguments) => Self::List(arguments),
            QueueAction::Stats(arguments) => Self::Stats(arguments),
            QueueAction::Show { queue_id } => Self::Show {
                queue_id,
                save: None,
            },
            QueueAction::Retry { queue_id } => Self::Retry(Selection::of(queue_id)),
            QueueAction::Remove {
                queue_ids,
                filter,
                bounce,
                yes,
            } => Self::Remove {
                queue_ids,
                filter,
                bounce,
                yes,
            },
            QueueAction::Hold(arguments) => Self::Hold(arguments),
            QueueAction::Release(arguments) => Self::Release(arguments),
            QueueAction::Reroute {
                selection,
                to,
                undo,
            } => Self::Reroute {
                selection,
                to,
                undo,
            },
            QueueAction::Suspend(arguments) => Self::Suspend(arguments),
            QueueAction::Resume(arguments) => Self::Resume(arguments),
        }
    }
}

/// Runs `postino queue`.
#[postino_boxed::boxed(local)]
pub async fn run(action: QueueAction, target: Target) -> Result<(), AdminError> {
    Action::from(action).run(target).await
}
