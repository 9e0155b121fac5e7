//! DKIM (RFC 6376) without I/O.

mod body;

pub use body::{BodyHasher, Canonicalization, HashAlgorithm};
