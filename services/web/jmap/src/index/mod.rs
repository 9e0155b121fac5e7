//! The account index: the emails, threads and mailboxes of an account, in memory.
//!
//! Each use asks the store for the changes since the cached index, so every process sees every
//! acknowledged write. The state of all three types is the account's mod-sequence, with the epoch of
//! the cluster's last restore.

mod cache;
mod counts;
mod email;
mod grants;
mod history;
pub(crate) mod keywords;
mod mailbox;
mod snapshot;
mod sorted;
mod transition;

use std::sync::Arc;

use postino_jmap::MethodError;

use crate::call::Call;

pub(crate) use cache::Indexes;
pub(crate) use email::{Email, Location};
pub(crate) use grants::Grants;
pub(crate) use history::Life;
pub(crate) use keywords::Keyword;
pub(crate) use mailbox::{Mailbox, Role};
pub(crate) use snapshot::Index;
pub(crate) use transition::Transition;

/// What the allocator adds to a small allocation, on average.
pub(crate) const ALLOCATION: usize = 16;

/// Work on more items than this runs on a blocking thread.
const INLINE: usize = 2000;
/// Bytes that cost about as much work as one item of [`compute`].
pub(crate) const ITEM: usize = 128;

/// The state of Email, Thread and Mailbox at a mod-sequence of the account.
pub(crate) fn state(mod_seq: u64, epoch: u64) -> String {
    format!("{mod_seq}{}", epoch_suffix(epoch))
}

/// The mod-sequence of a [`state`] of this epoch.
pub(crate) fn mod_seq_of(state: &str, epoch: u64) -> Option<u64> {
    state.strip_suffix(&epoch_suffix(epoch))?.parse().ok()
}

/// Each restore of a backup issues the same mod-sequences again, in its own epoch.
fn epoch_suffix(epoch: u64) -> String {
    match epoch {
        0 => String::new(),
        _ => format!("r{epoch:x}"),
    }
}

impl Call {
    /// What the caller may see of the account, with every write so far. Takes one store call for the
    /// caller's own account.
    pub(crate) async fn index(&self) -> Result<Arc<Index>, MethodError> {
        match self.shared {
            None => self.scoped_index(None).await,
            Some(_) => Box::pin(self.shared_index()).await,
        }
    }

    async fn scoped_index(&self, scope: cache::Scope) -> Result<Arc<Index>, MethodError> {
        self.server
            .indexes
            .get(self.server.store(), self.account(), scope)
            .await
    }
}

/// Runs work on this many items, without holding up other requests.
pub(crate) async fn compute<T: Send + 'static>(
    items: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, MethodError> {
    if items <= INLINE {
        return Ok(work());
    }
    postino_task::blocking(work).await.map_err(|error| {
        tracing::warn!(%error, "a JMAP method failed");
        MethodError::new("serverFail")
    })
}
