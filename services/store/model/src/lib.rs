//! The persisted formats of a shard: its rows (`model`), the commands of its log (`command`), and the
//! feature levels (`levels`). `postino-store-state` applies the commands, and re-exports
//! these modules.

pub mod command;
pub mod levels;
#[expect(
    missing_docs,
    reason = "the table at the top of each module documents its rows and keys"
)]
pub mod model;
pub mod separate;
