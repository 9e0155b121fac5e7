//! Contacts, without I/O: vCard 2.1 to 4 (RFC 2426, RFC 6350), JSContact (RFC 9553) and CSV exports.
//!
//! A [`Card`] keeps its content lines. A conversion or an edit changes only the lines that it concerns.

mod builder;
mod card;
mod csv;
mod error;
mod file;
mod group;
mod jscontact;
mod legacy;
mod media;
mod search;
#[cfg(test)]
mod tests;
mod version;

pub use builder::Builder;
pub use card::{Card, MAX_SIZE};
pub use csv::write_csv;
pub use error::Error;
pub use file::{Entries, read_file};
pub use group::bare_uid;
pub use media::Media;
pub use search::{Search, fold};
pub use version::Version;
