//! `postino export` and `postino import`: an account's mail as files that other programs read.

mod account;
mod export;
mod held;
mod import;

pub(crate) use export::export;
pub(crate) use import::import;

/// How mail is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// A directory per mailbox, a file per message.
    Maildir,
    /// A file per mailbox.
    Mbox,
}
