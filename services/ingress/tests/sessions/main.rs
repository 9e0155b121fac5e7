//! SMTP sessions over real sockets, with scripted store and routing behind real gRPC.

mod acceptance;
mod checks;
mod history;
mod memory;
mod rates;
mod submission;
mod support;
