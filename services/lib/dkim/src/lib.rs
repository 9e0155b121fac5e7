//! DKIM (RFC 6376, 8301, 8463) without I/O: body hashes, keys, their DNS records, and signatures.
//!
//! To sign a message, feed its body to [`body_hasher`], then pass the hash and the header to
//! [`SigningKey::sign`].

mod body;
mod key;
mod key_file;
mod published;
mod record;
mod selector;
mod signature;
mod syntax;
mod tags;

pub use body::{BodyHasher, Canonicalization, HashAlgorithm};
pub use key::{Algorithm, KeyError, SigningKey};
pub use published::{KeyUse, PublishedKey, UnusableKey};
pub use record::publishes;
pub use selector::{Selector, SelectorError};
pub use signature::{Signable, body_hasher};
pub use syntax::SignatureField;
