//! The replicated state of a shard: its rows (`model`), the commands of its log (`command`) and what
//! each one changes (`apply`). Apply is deterministic and never parses mail.

pub mod apply;
pub mod checksum;
pub mod command;
pub mod directory_changes;
pub mod levels;
#[expect(
    missing_docs,
    reason = "the table at the top of each module documents its rows and keys"
)]
pub mod model;
pub mod notify;
