//! Takes the changes of subscribed accounts from each shard, and pushes them.
//!
//! The shard's leader gives each change to one process, so the processes need no leases.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::TryStreamExt as _;
use futures::future::join_all;
use postino_cache::Cache;
use postino_client::CallError;
use postino_jmap::id;
use postino_proto::collections::ALERT_TYPE;
use postino_proto::store::v1::{
    Account, ChangedAccount, Document, DocumentKind, PushSubscription, TakeChangesRequest,
    WriteDocumentsRequest,
};
use prost::Message as _;
use serde_json::json;

use super::pusher::{Pusher, Sent};
use super::{States, reminders, states};
use crate::documents;

/// An extension: its state changes only when an unread email arrives or wakes in the inbox.
const INBOX_DELIVERY: &str = "InboxDelivery";
/// Subscriptions whose last states are remembered, and for how long.
const REMEMBERED: (u64, Duration) = (20_000, Duration::from_secs(86_400));

struct Follower {
    pusher: Arc<Pusher>,
    /// The accounts that are being pushed, each with the change that has come meanwhile.
    busy: Mutex<HashMap<u64, Option<ChangedAccount>>>,
    /// By subscription id.
    told: Cache<String, States>,
}

/// Never returns.
pub(crate) async fn follow(pusher: &Arc<Pusher>) {
    pusher.until_in_use().await;
    let follower = Arc::new(Follower {
        pusher: Arc::clone(pusher),
        busy: Mutex::default(),
        told: Cache::builder(REMEMBERED.0)
            .time_to_live(REMEMBERED.1)
            .build(),
    });
    let follow = |shard: u32| Arc::clone(&follower).follow(shard);
    pusher.store.follow_shards("push", follow).await;
}

impl Follower {
    async fn follow(self: Arc<Self>, shard: u32) -> Result<(), CallError> {
        let mut pages = self
            .pusher
            .store
            .take_changes(TakeChangesRequest { shard })
            .await?;
        while let Some(page) = pages.try_next().await? {
            page.accounts
                .into_iter()
                .for_each(|change| self.start(change));
        }
        Ok(())
    }

    fn busy(&self) -> MutexGuard<'_, HashMap<u64, Option<ChangedAccount>>> {
        self.busy.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An account has one task, so a slow push service holds up only the accounts that use it.
    fn start(self: &Arc<Self>, mut change: ChangedAccount) {
        let account = change.account.unwrap_or_default().account;
        let mut busy = self.busy();
        if let Some(waiting) = busy.get_mut(&account) {
            let earlier = waiting.take().unwrap_or_default();
            change.added_mod_seq = change.added_mod_seq.max(earlier.added_mod_seq);
            change.inbox_mod_seq = change.inbox_mod_seq.max(earlier.inbox_mod_seq);
            *waiting = Some(change);
            return;
        }
        busy.insert(account, None);
        let follower = Arc::clone(self);
        postino_task::spawn(postino_telemetry::in_current_role(async move {
            let mut next = Some(change);
            while let Some(change) = next {
                tokio::join!(follower.push(&change), follower.remind(&change));
                next = follower.next(account);
            }
        }));
    }

    /// The change that waits. Without one, the account is no longer busy.
    fn next(&self, account: u64) -> Option<ChangedAccount> {
        let mut busy = self.busy();
        let next = busy.remove(&account).flatten()?;
        busy.insert(account, None);
        Some(next)
    }

    async fn push(&self, change: &ChangedAccount) {
        let account = change.account.unwrap_or_default();
        let decode = |it: &Document| PushSubscription::decode(it.value.clone()).unwrap_or_default();
        let subscriptions: Vec<_> = change.subscriptions.iter().map(decode).collect();
        let is_wanted = |kind: &str| subscriptions.iter().any(|it| wants(it, kind));
        let (store, epoch) = (&self.pusher.store, change.epoch);
        let read = states::read(store, account, change.mod_seq, epoch, is_wanted);
        // New mail is also reported if the other states cannot be read.
        let mut states = read.await.unwrap_or_default();
        for (kind, mod_seq) in [
            (states::DELIVERY, change.added_mod_seq),
            (INBOX_DELIVERY, change.inbox_mod_seq),
        ] {
            states.extend(
                (mod_seq > 0).then(|| (kind.to_owned(), crate::index::state(mod_seq, epoch))),
            );
        }
        let mut pushes = Vec::new();
        for (document, to) in change.subscriptions.iter().zip(&subscriptions) {
            pushes.push(self.tell(account, document, to, states.clone()));
        }
        join_all(pushes).await;
    }

    async fn remind(&self, change: &ChangedAccount) {
        let (account, Some(work)) = (change.account.unwrap_or_default(), &change.reminders) else {
            return;
        };
        let due = match reminders::advance(&self.pusher.store, account, work).await {
            Ok(due) => due,
            Err(error) => {
                tracing::debug!(
                    account = account.account,
                    ?error,
                    "reminders are checked later"
                );
                return;
            }
        };
        let decode = |it: &Document| PushSubscription::decode(it.value.clone()).unwrap_or_default();
        let subscriptions: Vec<_> = change.subscriptions.iter().map(decode).collect();
        let mut pushes = Vec::new();
        for (document, to) in change.subscriptions.iter().zip(&subscriptions) {
            if wants(to, ALERT_TYPE) {
                for reminder in &due {
                    pushes.push(self.alert(account, document, to, reminder));
                }
            }
        }
        join_all(pushes).await;
    }

    async fn alert(
        &self,
        account: Account,
        document: &Document,
        to: &PushSubscription,
        (message, ttl): &reminders::Reminder,
    ) {
        if self.pusher.send_urgent(to, message, *ttl).await == Sent::Gone {
            self.delete(account, document).await;
        }
    }

    async fn tell(
        &self,
        account: Account,
        document: &Document,
        to: &PushSubscription,
        mut changed: States,
    ) {
        let mut told = self.told.get(&document.id).unwrap_or_default();
        changed.retain(|kind, state| wants(to, kind) && told.get(kind) != Some(&*state));
        if changed.is_empty() {
            return;
        }
        // Only a message about the same types may replace this one.
        let types = json!(Vec::from_iter(changed.keys())).to_string();
        let topic = blake3::hash(types.as_bytes()).to_hex();
        let id = id::ACCOUNT.format(account.account);
        let message = json!({"@type": "StateChange", "changed": {id: changed}});
        match self.pusher.send(to, &topic[..32], &message).await {
            Sent::Accepted => {
                told.extend(changed);
                self.told.insert(document.id.clone(), told);
            }
            Sent::Gone => self.delete(account, document).await,
            Sent::Failed => {}
        }
    }

    async fn delete(&self, account: Account, subscription: &Document) {
        let kind = DocumentKind::PushSubscription;
        let request = WriteDocumentsRequest {
            account: Some(account),
            writes: vec![documents::delete(
                kind,
                &subscription.id,
                subscription.version,
            )],
            sequence: None,
        };
        // After a failure, the next push deletes it.
        let _ = self.pusher.store.write_documents(request).await;
    }
}

fn wants(subscription: &PushSubscription, kind: &str) -> bool {
    let is_listed = subscription.types.iter().any(|name| name == kind);
    is_listed || subscription.all_types && ![INBOX_DELIVERY, ALERT_TYPE].contains(&kind)
}
