//! The nouns of Postino: values that every crate speaks, and that cannot be invalid.
//!
//! Each type is checked once, where it is parsed; from then on the type is the proof.
//! This crate is pure: no clock, no socket, no random source of its own.

mod address;
mod backoff;
mod copy_progress;
mod credential;
mod customer;
mod flag;
mod flow;
mod hex;
mod ids;
mod mailbox_name;
mod opaque;
mod queue_id;
mod reply;
mod reply_class;
pub mod sasl;
mod scope;
pub mod shell;

pub use address::{AddressError, Domain, EmailAddress, LocalPart, Recipient, ReversePath};
pub use backoff::Backoff;
pub use copy_progress::CopyProgress;
pub use credential::Secret;
pub use customer::Customer;
pub use flag::{Flag, FlagError, FlagSet, Keyword};
pub use flow::Flow;
pub use hex::hex_escape;
pub use ids::{
    AccountId, EmailId, IdError, LeaseEpoch, MailboxId, ModSeq, NodeId, ShardId, Uid, UidValidity,
};
pub use mailbox_name::{MailboxName, MailboxNameError, SEPARATOR, SpecialUse};
pub use opaque::Opaque;
pub use queue_id::{QueueId, QueueIdError};
pub use reply::{EnhancedStatus, EnhancedStatusError, Permanence, Reply, StatusClass};
pub use reply_class::ReplyClass;
pub use scope::Scope;
