//! Pods come and go, and traces tell what became of each message.

mod identity;
mod outcomes;
pub(crate) mod probe;
mod processes;
mod spans;
