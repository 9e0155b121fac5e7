//! Messages as JMAP Email objects and back (RFC 8621 section 4), without I/O.
//!
//! A [`Selection`] names the byte ranges that its properties need. The caller reads them into
//! [`Octets`], so a large attachment is never read to describe it. [`Draft`] is the reverse direction.

mod body;
mod compose;
pub mod display;
pub mod header;
mod octets;
mod part;
mod selection;
mod sender_check;
mod signed;
#[cfg(test)]
mod tests;
mod text;
pub mod tnef;
mod unsubscribe;

pub use compose::{Defaults, Draft, Gap, GapEncoder};
pub use octets::Octets;
pub use part::{find_part, is_raster_image, with_fallback_text};
pub use selection::{
    CONTENT_PROPERTIES, Footprint, METADATA_PROPERTIES, Message, SAFE_HTML_WITH_IMAGES, Selection,
    WEBMAIL_PROPERTIES,
};
pub use text::with_crlf;
pub use unsubscribe::one_click_url;
