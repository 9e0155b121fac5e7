//! Follows the accounts that share mailboxes with a NOTIFY session.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use postino_imap::request::{MailboxFilter, Notify};
use postino_proto::store::v1::{ListMailboxesResponse, ShareOwner};
use tokio::time::{Instant, sleep_until};

use super::metadata::{self, Digests};
use crate::account::MailAccount;
use crate::imap::command::metadata::{is_shared_entry, may_read};
use crate::imap::sharing::place::Place;
use crate::imap::sharing::{RECHECK, listing};
use crate::store_error::StoreError;
use crate::watch::{AccountWatch, Heard, Watches};

/// A read from a shard without quorum blocks the session until its timeout, so it is repeated rarely.
const RETRY: Duration = Duration::from_secs(30);

/// The shared mailboxes as last read. The default follows nothing.
#[derive(Default)]
pub(super) struct Owners {
    followed: BTreeMap<u64, Followed>,
    /// When to try again each owner whose shard did not answer, and under 0 the directory.
    unavailable: HashMap<u64, Instant>,
    /// When to ask the directory for the owners again.
    recheck: Option<Instant>,
    /// Whether anything was read since [`Self::merge`].
    is_changed: bool,
}

struct Followed {
    owner: ShareOwner,
    watch: AccountWatch,
    /// The position in the change stream at which the rest was read.
    heard: Heard,
    places: Vec<Place>,
    digests: Digests,
}

impl Owners {
    /// Waits until [`Self::update`] has work. Can be dropped and called again.
    pub(super) async fn due(&self) {
        let Some(recheck) = self.recheck else {
            return std::future::pending().await;
        };
        let mut changes = FuturesUnordered::new();
        for (_, followed) in self
            .followed
            .iter()
            .filter(|(id, _)| self.is_available(**id))
        {
            let (mut watch, heard) = (followed.watch.clone(), followed.heard);
            changes.push(async move { watch.beyond(heard).await });
        }
        tokio::select! {
            Some(()) = changes.next() => {}
            () = sleep_until(recheck) => {}
        }
    }

    fn is_available(&self, owner: u64) -> bool {
        !self.unavailable.contains_key(&0) && !self.unavailable.contains_key(&owner)
    }

    /// An outage elsewhere must not end the notifications about the user's own mailboxes.
    async fn if_available<T>(
        &mut self,
        owner: u64,
        read: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<Option<T>, StoreError> {
        if !self.is_available(owner) {
            return Ok(None);
        }
        match read.await {
            Err(StoreError::Unavailable(error)) => {
                tracing::debug!(%error, "notifications about shared mailboxes are delayed");
                self.unavailable.insert(owner, Instant::now() + RETRY);
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    /// Reads the owners that are new or have changed. Returns whether there is anything to merge.
    pub(super) async fn update(
        &mut self,
        user: &MailAccount,
        watches: &Watches,
        request: &Notify,
    ) -> Result<bool, StoreError> {
        let is_personal = request
            .groups
            .iter()
            .all(|it| it.0 == MailboxFilter::Personal);
        let is_early = self.recheck.is_some_and(|at| Instant::now() < at);
        if is_personal || (is_early && self.followed.is_empty()) {
            return Ok(self.is_changed);
        }
        self.unavailable.retain(|_, retry| Instant::now() < *retry);
        let Some(owners) = self.if_available(0, user.owners(|_| true)).await? else {
            self.recheck = Some(Instant::now() + RECHECK);
            return Ok(self.is_changed);
        };
        let before = self.followed.len();
        self.followed
            .retain(|id, _| owners.binary_search_by_key(id, |it| it.id).is_ok());
        self.is_changed |= self.followed.len() < before;
        for owner in owners {
            let known = self.followed.get(&owner.id);
            if !known.is_some_and(|it| it.owner == owner && it.heard == it.watch.heard()) {
                let (id, read) = (owner.id, Followed::read(user, watches, request, owner));
                if let Some(followed) = self.if_available(id, read).await? {
                    self.followed.insert(id, followed);
                    self.is_changed = true;
                }
            }
        }
        self.recheck = Some(Instant::now() + RECHECK);
        Ok(self.is_changed)
    }

    /// Adds the shared mailboxes and their metadata to the user's own.
    pub(super) fn merge(&mut self, listed: &mut ListMailboxesResponse, digests: &mut Digests) {
        listing::merge(listed, self.followed.values().flat_map(|it| &it.places));
        digests.extend(self.followed.values().flat_map(|it| it.digests.clone()));
        self.is_changed = false;
    }
}

impl Followed {
    async fn read(
        user: &MailAccount,
        watches: &Watches,
        request: &Notify,
        owner: ShareOwner,
    ) -> Result<Self, StoreError> {
        let account = user.unrestricted(&user.delegated_by(&owner));
        let watch = watches.follow(&account);
        let heard = watch.heard();
        let digests = match metadata::read(&account, request).await {
            // The owner has just been removed.
            Err(StoreError::NotFound) => Digests::new(),
            digests => digests?,
        };
        let places = listing::of_owner(user, &owner).await?;
        let readable = places.iter().filter(|place| may_read(place).is_ok());
        let keys: HashMap<u64, u64> = readable
            .filter_map(|place| Some((place.checked.as_ref()?.mailbox, listing::key(place))))
            .collect();
        let digests = digests
            .into_iter()
            .filter_map(|((mailbox, entry), digest)| {
                let key = *keys.get(&mailbox)?;
                is_shared_entry(&entry).then_some(((key, entry), digest))
            });
        Ok(Self {
            owner,
            watch,
            heard,
            digests: digests.collect(),
            places,
        })
    }
}
