//! The audit log. The node that receives an admin call records it before it runs, and again with its
//! outcome. The gate decides what is recorded.
//!
//! Records are always lines of the log target `audit`, and rows of the control group from feature level 4.

mod act;
mod arguments;
mod bulk;
mod caller;
mod collections;
mod records;

pub(super) use act::{Act, AuditLog, How};
pub(super) use arguments::{
    Arguments, LIMIT as ARGUMENT_LIMIT, Shown, account_arguments, argument,
};
pub(super) use caller::{Caller, is_handed_on};

#[cfg(test)]
mod tests;
