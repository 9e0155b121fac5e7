//! Follows many accounts over one `AccountWatch` stream per shard.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::StreamExt;
use postino_proto::store::v1::account_watch_client::AccountWatchClient;
use postino_proto::store::v1::subscription_event::Kind;
use postino_proto::store::v1::{
    Account, Subscription, SubscriptionEnd, SubscriptionEvent, WatchAccountsRequest,
    WatchAccountsResponse, WatchEvent,
};
use postino_proto::{Fault, FaultKind};
use postino_types::ShardId;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;

use crate::retry::Method;
use crate::{CallError, Items, StoreClient};

/// Subscriptions in one request.
const REQUEST_SIZE: usize = 1000;

/// Receives the events of one subscription. It is called on the stream's task, and must not block.
pub trait Subscriber: Send + Sync {
    /// The first event has the account's mod-sequence when the subscription began.
    fn first(&self, event: &WatchEvent);
    /// Every later event.
    fn next(&self, event: &WatchEvent);
}

/// The subscriptions of a process. Clones share them, and are used with one store.
#[derive(Clone, Default)]
pub struct Subscriptions(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    last_id: u64,
    /// Each has one task, and only that task removes it.
    streams: HashMap<ShardId, Stream>,
}

#[derive(Default)]
struct Stream {
    /// `None` while the stream is being opened.
    requests: Option<Requests>,
    members: HashMap<u64, Member>,
}

type Requests = mpsc::UnboundedSender<WatchAccountsRequest>;

struct Member {
    account: u64,
    subscriber: Arc<dyn Subscriber>,
    has_begun: bool,
    end: oneshot::Sender<CallError>,
}

/// Unsubscribes when it is dropped.
struct Membership<'a> {
    subscriptions: &'a Subscriptions,
    shard: ShardId,
    id: u64,
}

impl Subscriptions {
    /// Passes the account's events to `subscriber` until the future is dropped or the subscription ends,
    /// and returns the reason. Changes after that show in the first event of the next subscription,
    /// which goes to the account's new shard if it has moved.
    pub async fn follow(
        &self,
        store: &StoreClient,
        mut account: Account,
        subscriber: Arc<dyn Subscriber>,
    ) -> CallError {
        let shard = store.home(&mut account);
        let (end, ended) = oneshot::channel();
        let member = Member {
            account: account.account,
            subscriber,
            has_begun: false,
            end,
        };
        let _membership = self.join(store, shard, member);
        let error = ended.await.unwrap_or_else(|_| stream_ended());
        store.learn(account.account, &error);
        error
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn join(&self, store: &StoreClient, shard: ShardId, member: Member) -> Membership<'_> {
        let mut state = self.lock();
        state.last_id += 1;
        let (id, account) = (state.last_id, member.account);
        let stream = state.streams.entry(shard).or_insert_with(|| {
            let run = self.clone().run(store.clone(), shard);
            postino_task::spawn(postino_telemetry::in_current_role(run));
            Stream::default()
        });
        stream.members.insert(id, member);
        stream.send(vec![Subscription { id, account }], Vec::new());
        Membership {
            subscriptions: self,
            shard,
            id,
        }
    }

    /// Reads a shard's stream until it breaks or has no members.
    async fn run(self, store: StoreClient, shard: ShardId) {
        let Err(error) = self.read(&store, shard).await else {
            return;
        };
        tracing::debug!(%shard, %error, "the change stream has ended");
        let stream = self.lock().streams.remove(&shard).unwrap_or_default();
        for member in stream.members.into_values() {
            // The member may be leaving.
            let _ = member.end.send(error.clone());
        }
    }

    async fn read(&self, store: &StoreClient, shard: ShardId) -> Result<(), CallError> {
        let (requests, mut responses) = open(store, shard).await?;
        if let Some(stream) = self.lock().streams.get_mut(&shard) {
            stream.begin(requests);
        }
        while let Some(response) = responses.next().await {
            let events = response?.events;
            // At a heartbeat, so that a client that logs in again and again reuses the stream.
            if events.is_empty() && self.close_if_unused(shard) {
                return Ok(());
            }
            for event in events {
                self.dispatch(shard, event);
            }
        }
        Err(stream_ended())
    }

    fn close_if_unused(&self, shard: ShardId) -> bool {
        let mut state = self.lock();
        let stream = state.streams.get(&shard);
        let is_unused = stream.is_none_or(|stream| stream.members.is_empty());
        if is_unused {
            state.streams.remove(&shard);
        }
        is_unused
    }

    fn dispatch(&self, shard: ShardId, event: SubscriptionEvent) {
        let mut state = self.lock();
        let Some(stream) = state.streams.get_mut(&shard) else {
            return;
        };
        match event.kind {
            Some(Kind::Changed(changed)) => {
                let Some(member) = stream.members.get_mut(&event.id) else {
                    return;
                };
                let has_begun = std::mem::replace(&mut member.has_begun, true);
                let subscriber = Arc::clone(&member.subscriber);
                drop(state);
                match has_begun {
                    true => subscriber.next(&changed),
                    false => subscriber.first(&changed),
                }
            }
            Some(Kind::Ended(end)) => {
                if let Some(member) = stream.members.remove(&event.id) {
                    let _ = member.end.send(end_error(end));
                }
            }
            None => {}
        }
    }
}

impl Stream {
    /// Subscribes the members that joined while the stream was being opened.
    fn begin(&mut self, requests: Requests) {
        self.requests = Some(requests);
        let subscription = |(id, member): (&u64, &Member)| Subscription {
            id: *id,
            account: member.account,
        };
        let all: Vec<_> = self.members.iter().map(subscription).collect();
        for some in all.chunks(REQUEST_SIZE) {
            self.send(some.to_vec(), Vec::new());
        }
    }

    fn send(&self, subscribe: Vec<Subscription>, unsubscribe: Vec<u64>) {
        if let Some(requests) = &self.requests {
            // If the stream is broken, its task ends every subscription.
            let _ = requests.send(WatchAccountsRequest {
                shard: 0,
                subscribe,
                unsubscribe,
            });
        }
    }
}

impl Drop for Membership<'_> {
    fn drop(&mut self) {
        if let Some(stream) = self.subscriptions.lock().streams.get_mut(&self.shard)
            && stream.members.remove(&self.id).is_some()
        {
            stream.send(Vec::new(), vec![self.id]);
        }
    }
}

/// Opens a stream without subscriptions on the shard's leader.
async fn open(
    store: &StoreClient,
    shard: ShardId,
) -> Result<(Requests, Items<WatchAccountsResponse>), CallError> {
    let (max, silence) = (store.max_message(), store.config().watch_timeout.get());
    let opened = store.call(
        shard,
        Method::of(&AccountWatchClient::CALLS.watch_accounts),
        store.quick(),
        |channel, _| async move {
            let (requests, later) = mpsc::unbounded_channel();
            let first = WatchAccountsRequest {
                shard: shard.get(),
                ..WatchAccountsRequest::default()
            };
            let all = futures::stream::iter([first]).chain(UnboundedReceiverStream::new(later));
            let mut stub = AccountWatchClient::new(channel).max_decoding_message_size(max);
            let responses = stub.watch_accounts(all).await?.into_inner();
            Ok((requests, Items::new(responses, silence)))
        },
    );
    opened.await
}

fn stream_ended() -> CallError {
    CallError::Unavailable("the change stream ended".to_owned())
}

fn end_error(end: SubscriptionEnd) -> CallError {
    match (end.moved_to, end.over_limit) {
        (0, true) => Fault::new(FaultKind::Overloaded, end.reason).into(),
        (0, false) => CallError::Unavailable(end.reason),
        (shard, _) => Fault::moved(ShardId::new(shard)).into(),
    }
}
