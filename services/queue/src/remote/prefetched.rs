//! Content that the store sent along with its envelope.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt, stream};

use super::{Parcel, Remote};
use crate::ports::{Body, CallError};

/// After this time the content is read again. That read fails for a message that an operator removed
/// while it waited for a connection, so the message is not sent.
pub(super) const FRESH: Duration = Duration::from_secs(1);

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

    /// Content that another process read `age` ago, unless that is too long.
    pub(super) fn aged(content: Bytes, age: Duration) -> Option<Self> {
        let read = Instant::now().checked_sub(age).filter(|_| age < FRESH)?;
        Some(Self { content, read })
    }

    /// The content and its age, while it may be sent.
    pub(super) fn fresh(&self) -> Option<(Bytes, Duration)> {
        let age = self.read.elapsed();
        (age < FRESH).then(|| (self.content.clone(), age))
    }
}

impl Remote {
    /// The accepted message, from its start.
    pub(super) async fn body(&self, parcel: &Parcel) -> Result<Body, CallError> {
        match parcel.prefetched.as_ref().and_then(Prefetched::fresh) {
            Some((content, _)) => Ok(stream::iter([Ok(content)]).boxed()),
            None => self.store.body(parcel.id, 0, 0).await,
        }
    }
}
