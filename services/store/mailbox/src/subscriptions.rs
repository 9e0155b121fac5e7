//! `AccountWatch`: one stream with the changes of many accounts of a shard.
//!
//! An account that does not change costs no timer, task or read. A subscription takes no read barrier:
//! it is registered before its first read, so it reports every entry that is applied later.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use postino_proto::store::v1::account_watch_server::AccountWatch;
use postino_proto::store::v1::subscription_event::Kind;
use postino_proto::store::v1::{
    SubscriptionEnd, SubscriptionEvent, WatchAccountsRequest, WatchAccountsResponse,
};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::elsewhere;
use postino_store_raft::Group;
use postino_store_request::leadership::{followed, led_until, ticks};
use postino_store_request::pages::{self, End, Pages, Sender};
use postino_store_request::required;
use postino_store_state::notify::{Arrivals, Follower};
use postino_types::ShardId;
use prost::Message;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};
use tonic::{Request, Response, Status, Streaming};

use super::MailboxService;
use super::reads::Reported;
use super::watch::event;

/// Changes within this time after a response share the next one. A client that flags one message after
/// another then does not pay for an event each time.
const BATCH_DELAY: Duration = Duration::from_millis(5);
/// A response is sent once it has this many bytes.
const RESPONSE_SIZE: usize = 8 << 10;

#[tonic::async_trait]
impl AccountWatch for MailboxService {
    type WatchAccountsStream = Pages<WatchAccountsResponse>;

    async fn watch_accounts(
        &self,
        request: Request<Streaming<WatchAccountsRequest>>,
    ) -> Result<Response<Self::WatchAccountsStream>, Status> {
        let mut requests = request.into_inner();
        let first = required(requests.message().await?, "the first request")?;
        let group = self.shards.mail(first.shard)?;
        let term = group.leadership().borrow().term;
        // A new leader may not have applied the creation of an account yet.
        self.shards.barrier(&group).await?;
        let stream = Subscriptions {
            service: self.clone(),
            group,
            term,
            arrivals: Arc::default(),
            by_id: HashMap::new(),
        };
        let serve = move |pages| stream.serve(first, requests, pages);
        Ok(Response::new(pages::stream(serve)))
    }
}

/// The subscriptions of one stream.
struct Subscriptions {
    service: MailboxService,
    group: Group,
    term: u64,
    arrivals: Arc<Arrivals>,
    by_id: HashMap<u64, Subscription>,
}

struct Subscription {
    account: u64,
    follower: Follower,
    reported: Reported,
    _permit: OwnedSemaphorePermit,
}

impl Subscriptions {
    async fn serve(
        mut self,
        first: WatchAccountsRequest,
        mut requests: Streaming<WatchAccountsRequest>,
        pages: Sender<WatchAccountsResponse>,
    ) -> Result<(), End> {
        let over = led_until(self.group.leadership(), self.term);
        tokio::pin!(over);
        let mut ticks = ticks();
        let mut not_before = Instant::now();
        self.update(first, &pages).await?;
        loop {
            let changed = async {
                if Instant::now() < not_before {
                    sleep_until(not_before).await;
                }
                self.arrivals.arrived().await;
            };
            tokio::select! {
                request = requests.message() => match request? {
                    Some(request) => self.update(request, &pages).await?,
                    None => return Ok(()),
                },
                () = changed => {
                    self.report(self.arrivals.take(), &pages).await?;
                    not_before = Instant::now() + BATCH_DELAY;
                }
                _ = ticks.tick() => {
                    followed(&self.group)?;
                    pages.send(WatchAccountsResponse::default()).await?;
                }
                () = &mut over => return Err(elsewhere(&self.group).into()),
                () = pages.closed() => return Ok(()),
            }
        }
    }

    /// Adds and removes subscriptions, and sends the first event of each new one.
    async fn update(
        &mut self,
        request: WatchAccountsRequest,
        pages: &Sender<WatchAccountsResponse>,
    ) -> Result<(), End> {
        for id in &request.unsubscribe {
            self.by_id.remove(id);
        }
        let mut added = Vec::with_capacity(request.subscribe.len());
        for new in request.subscribe {
            match self.service.watch_permit() {
                Ok(permit) => {
                    let (notifier, shard) = (&self.service.notifier, self.group.shard());
                    let subscription = Subscription {
                        account: new.account,
                        follower: notifier.follow_among(shard, new.account, &self.arrivals, new.id),
                        reported: Reported::default(),
                        _permit: permit,
                    };
                    self.by_id.insert(new.id, subscription);
                    added.push(new.id);
                }
                Err(status) => {
                    let (id, kind) = (new.id, Some(ended(&status)));
                    let events = vec![SubscriptionEvent { id, kind }];
                    pages.send(WatchAccountsResponse { events }).await?;
                }
            }
        }
        self.report(added, pages).await
    }

    /// Sends an event for each of these subscriptions. One whose account cannot be read ends.
    async fn report(
        &mut self,
        ids: impl IntoIterator<Item = u64, IntoIter: Send>,
        pages: &Sender<WatchAccountsResponse>,
    ) -> Result<(), End> {
        let (mut events, mut size) = (Vec::new(), 0);
        for id in ids {
            let Some(subscription) = self.by_id.get_mut(&id) else {
                continue;
            };
            let waiting = subscription.follower.take();
            let (shards, account) = (&self.service.shards, subscription.account);
            let reported = &mut subscription.reported;
            let read = reported.read(shards, &self.group, account, &waiting.mailboxes);
            let kind = Some(match read.await {
                Ok((mod_seq, touched)) => {
                    let history = reported.history();
                    Kind::Changed(event(self.term, history, mod_seq, touched, waiting))
                }
                Err(status) => {
                    self.by_id.remove(&id);
                    ended(&status)
                }
            });
            let event = SubscriptionEvent { id, kind };
            size += event.encoded_len();
            events.push(event);
            if size >= RESPONSE_SIZE {
                size = 0;
                let events = std::mem::take(&mut events);
                pages.send(WatchAccountsResponse { events }).await?;
            }
        }
        if !events.is_empty() {
            pages.send(WatchAccountsResponse { events }).await?;
        }
        Ok(())
    }
}

fn ended(status: &Status) -> Kind {
    let fault = Fault::of(status);
    let moved_to = fault.as_ref().and_then(|fault| fault.shard);
    Kind::Ended(SubscriptionEnd {
        reason: status.message().to_owned(),
        moved_to: moved_to.map_or(0, ShardId::get),
        over_limit: fault.is_some_and(|fault| fault.kind == FaultKind::Overloaded),
    })
}
