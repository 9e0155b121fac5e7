//! Content that the store sent along with its envelope.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt, stream};

use super::{Parcel, Remote};
use crate::ports::{Body, CallError};

/// After this time the content is read again. That read fails for a message that an operator removed
/// while it waited for a connection, so the message is not sent.
const FRESH: Duration = Duration::from_secs(1);

/// The whole content of a small message.
#[derive(Debug, Clone)]
pub(crate) struct Prefetched {
    content: Bytes,
    read: Instant,
}

impl Prefetched {
    pub(crate) fn new(content: Bytes) -> Self {
        let read = Instant::now();
        Self { content, read }
    }
}

impl Remote {
    /// The accepted message, from its start.
    pub(super) async fn body(&self, parcel: &Parcel) -> Result<Body, CallError> {
        match &parcel.prefetched {
            Some(Prefetched { content, read }) if read.elapsed() < FRESH => {
                Ok(stream::iter([Ok(content.clone())]).boxed())
            }
            _ => self.store.body(parcel.id, 0, 0).await,
        }
    }
}
