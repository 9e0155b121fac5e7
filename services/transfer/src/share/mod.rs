//! The ACLs of an import or a migration.

pub(crate) mod copy;
mod directory;
pub(crate) mod entry;
pub(crate) mod foreign;
