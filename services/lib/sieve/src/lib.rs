//! The Sieve mail filtering language (RFC 5228) with the [`EXTENSIONS`].
//!
//! [`Script::compile`] checks a script. [`run`] evaluates scripts against a message and returns
//! an [`Outcome`], which the caller carries out. The crate does no I/O and reads no clock.

mod budget;
mod compile;
mod date;
mod error;
mod input;
mod limits;
mod matching;
mod outcome;
mod program;
mod redirects;
mod reply;
mod run;
mod script;
mod syntax;
mod template;
#[cfg(test)]
mod tests;
mod vacation;
mod value;

pub use error::{CompileError, RuntimeError};
pub use input::{Account, Environment, Message, NoAccount, Source};
pub use limits::Limits;
pub use outcome::{Action, Duplicate, Effect, Key, Origin, Outcome, Store};
pub use redirects::redirects;
pub use reply::Reply;
pub use run::run;
pub use script::{EXTENSIONS, Include, Location, Needs, Script};
pub use syntax::quote;
pub use vacation::{ReplyBody, Suppressed, Vacation};
