//! A client of rspamd's HTTP protocol: [`Scan`] checks a message, and [`Lesson`] trains the classifier.
//!
//! Both stream the message in chunks, on a connection of their own. Dropping one cancels its request.

mod endpoint;
mod learn;
mod request;
mod scan;

pub use endpoint::{Endpoint, EndpointError};
pub use learn::{Class, Learned, Lesson};
pub use request::Error;
pub use scan::{Action, Envelope, Report, Scan};
