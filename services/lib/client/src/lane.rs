//! Which connection to an endpoint a call uses.
//!
//! The streams of an HTTP/2 connection share its flow-control window, and data that the receiver has not read
//! counts against it. Streams that may wait therefore stay off the connection of leases and logins.

/// The size in bytes from which an upload is large. By default, a store reads a smaller one without waiting.
const LARGE_UPLOAD: u64 = 256 << 10;

/// A kind of traffic, and the connection that carries it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Lane {
    /// Small calls, and streams that both sides read at once.
    Calls,
    /// Large uploads, which wait for the store's upload memory.
    Uploads,
    /// Long reads whose caller ends the call when its client is slow.
    Pages,
    /// A new connection for each call, whose reader may stop for any length of time.
    Dedicated,
}

impl Lane {
    /// The lane for an upload of `size` bytes.
    pub(crate) fn of_upload(size: u64) -> Self {
        match size >= LARGE_UPLOAD {
            true => Self::Uploads,
            false => Self::Calls,
        }
    }
}
