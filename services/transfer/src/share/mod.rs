//! The ACLs of an import or a migration.

pub(crate) mod copy;
pub(crate) mod foreign;
