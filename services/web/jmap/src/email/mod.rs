//! Email and SearchSnippet (RFC 8621 sections 4 and 5).

pub(crate) mod changes;
pub(crate) mod copy;
pub(crate) mod create;
mod filing;
pub(crate) mod get;
mod highlight;
mod new_message;
pub(crate) mod query;
pub(crate) mod repeat;
pub(crate) mod set;
pub(crate) mod snippet;
pub(crate) mod snooze;
mod training;
pub(crate) mod unsubscribe;
mod update;
pub(crate) mod view;
