//! Pods come and go, and traces tell what became of each message.

mod identity;
mod outcomes;
mod probe;
mod processes;
mod spans;
