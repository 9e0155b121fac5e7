//! Content lines and components (RFC 5545 section 3.1, RFC 6350 section 3.3, vCard 2.1).

mod component;
mod encoding;
mod line;
mod principal;
mod property;
mod read;
mod repair;
mod write;

pub use component::Component;
pub use encoding::decode_text;
pub use property::{Parameter, Property, escape, split_raw};
#[cfg(test)]
pub(crate) use read::parse_each;
pub(crate) use read::{Located, parse_children};
pub use read::{parse, parse_with_repairs, skipped_line};
pub use repair::SKIPPED;
