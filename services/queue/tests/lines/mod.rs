//! Messages that wait for their turn at a site, and the schedules of one message's domains.

use std::collections::HashMap;
use std::net::SocketAddr;

use postino_config::Duration;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_proto::store::v1::RecipientStatus::{Bounced, Delivered, Pending};
use postino_proto::store::v1::TrackingEvent;
use postino_queue::{DestinationConfig, QueueConfig};
use postino_types::QueueId;
use tokio::net::{TcpListener, TcpStream};

use crate::LETTER;
use crate::support::server::{MailServer, Manners};
use crate::support::store::{MemoryRouting, MemoryStore, now_ms};
use crate::support::{config, start_one, until};

/// One connection to remote.example, and `per_hour` messages.
fn limited(per_hour: Option<u32>) -> QueueConfig {
    let limits = DestinationConfig {
        recipients: vec!["remote.example".to_owned()],
        mx: Vec::new(),
        connections: Some(1),
        messages: per_hour,
        period: per_hour.map(|_| Duration::secs(3600)),
    };
    let mut config = config();
    let destinations = &mut config.remote.destinations;
    destinations.insert("limited".to_owned(), limits);
    config
}

/// Spools bulk messages that were accepted a second ago. Returns their ids in the order of the index.
fn newsletter(store: &MemoryStore, count: usize) -> Vec<QueueId> {
    let spool = |_| store.spool("sender@example.org", &["reader@remote.example"], LETTER);
    let mut ids: Vec<QueueId> = (0..count).map(spool).collect();
    for (letter, _) in store.state().letters.values_mut() {
        let envelope = letter.envelope.as_mut().expect("an envelope");
        envelope.bulk = true;
        envelope.accepted_ms -= 1_000;
    }
    ids.sort_unstable();
    ids
}

/// Passes connections on. Until this runs, they wait for a greeting.
async fn forward(listener: TcpListener, server: SocketAddr) {
    while let Ok((mut client, _)) = listener.accept().await {
        tokio::spawn(async move {
            let mut server = TcpStream::connect(server).await?;
            client.set_nodelay(true)?;
            server.set_nodelay(true)?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await
        });
    }
}

#[tokio::test]
async fn a_message_passes_a_newsletter_whose_lease_has_just_moved() {
    let server = MailServer::start(Manners::default()).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("bound");
    let hosts = [silent.local_addr().expect("an address")];
    let routing = MemoryRouting::to(&[("remote.example", &hosts[..])]);
    let store = MemoryStore::new();
    let ids = newsletter(&store, 120);
    let config = || QueueConfig {
        horizon: Duration::secs(60),
        ..limited(None)
    };
    let has_line = || store.state().reads.len() > 17;
    let first = start_one(config(), &store, &routing);
    until("a line has formed", has_line).await;
    first.stop().await;
    assert_eq!(store.lease_holder(), None, "the handover has stalled");

    store.state().reads.clear();
    let second = start_one(config(), &store, &routing);
    until("the line has formed again", has_line).await;
    let reset = store.spool("sender@example.org", &["reset@remote.example"], LETTER);
    let is_read = || store.state().reads.contains_key(&reset);
    until("the reset is read", is_read).await;
    assert!(store.state().reads.len() < 50, "only the heads are read");

    tokio::spawn(forward(silent, server.address));
    until("all are settled", || store.state().letters.is_empty()).await;
    let received = server.received();
    assert_eq!(received.len(), ids.len() + 1);
    let mut first_ones = received.iter().take(3);
    assert!(first_ones.any(|it| it.recipients == ["reset@remote.example"]));
    let attempts = |id: &QueueId| store.letter_of(*id).recipients[0].attempts;
    assert!(ids.iter().all(|id| attempts(id) == 1));
    second.stop().await;
}

/// The delays of all outcomes so far.
fn delays(store: &MemoryStore) -> Vec<Delay> {
    let delay = |bytes: &bytes::Bytes| {
        let event: TrackingEvent = prost::Message::decode(bytes.clone()).expect("an event");
        let delay = event.record.and_then(|it| it.delay).expect("a delay");
        assert!(delay.until_ms() <= event.at_ms, "{delay}");
        delay
    };
    store.state().tracked.iter().map(delay).collect()
}

#[tokio::test]
async fn the_wait_for_a_slow_site_is_counted_at_the_site_and_in_the_line() {
    let server = MailServer::start(Manners::default()).await;
    let routing = MemoryRouting::to(&[("remote.example", &[server.address][..])]);
    let store = MemoryStore::new();
    // More than the line has places.
    let count = newsletter(&store, 30).len();
    server.hold();
    let queue = start_one(limited(None), &store, &routing);
    let all_wait = || server.received().len() == 1 && store.state().reads.len() == count;
    until("all wait for the first", all_wait).await;
    let released_ms = now_ms() + 400;
    until("the site has been slow", || now_ms() >= released_ms).await;
    server.release();
    until("all are settled", || store.state().letters.is_empty()).await;
    queue.stop().await;

    let mut delays = delays(&store);
    assert_eq!(delays.len(), count);
    delays.sort_by_key(|it| it.step_ms(DelayStep::SiteLimit));
    let first = delays.remove(0);
    assert!(first.step_ms(DelayStep::EndOfData) >= 200, "{first}");
    for delay in delays {
        let mut parts = delay.parts.iter();
        let wait = parts.find(|it| it.step() == DelayStep::SiteLimit);
        let is_named = wait.is_some_and(|it| it.ms >= 200 && it.detail == "connections");
        assert!(is_named && delay.total_ms() >= 1_400, "{delay:?}");
    }
}

#[tokio::test]
async fn a_retry_continues_the_delay_of_the_deferral() {
    let manners = Manners {
        dots: vec!["451 4.3.0 later"],
        ..Manners::default()
    };
    let server = MailServer::start(manners).await;
    let routing = MemoryRouting::to(&[("remote.example", &[server.address][..])]);
    let store = MemoryStore::new();
    let id = newsletter(&store, 1)[0];
    let config = QueueConfig {
        min_backoff: Duration::millis(300),
        max_backoff: Duration::millis(300),
        ..config()
    };
    let queue = start_one(config, &store, &routing);
    until("it is settled", || store.is_settled(id)).await;
    queue.stop().await;

    let [deferred, delivered] = <[Delay; 2]>::try_from(delays(&store)).expect("two outcomes");
    assert_eq!(deferred.since_ms, delivered.since_ms);
    let is_kept = |step, ms| delivered.step_ms(step) >= ms;
    assert!(deferred.parts.iter().all(|it| is_kept(it.step(), it.ms)));
    assert!(delivered.step_ms(DelayStep::Retry) >= 100, "{delivered}");
    let record = store.letter_of(id).recipients[0].record();
    assert_eq!(record.delay, None, "only a deferral stores it");
}

#[tokio::test]
async fn a_new_holder_starts_recent_messages_before_the_backlog_is_listed() {
    let server = MailServer::start(Manners::default()).await;
    let routing = MemoryRouting::to(&[("remote.example", &[server.address][..])]);
    let store = MemoryStore::new();
    newsletter(&store, 10);
    let recent = store.spool("sender@example.org", &["7:x@example.org"], LETTER);
    if let Some((letter, _)) = store.state().letters.get_mut(&recent) {
        letter.recipients[0].next_attempt_ms = now_ms() - 1;
    }
    store.state().fails_long_listings = true;
    let queue = start_one(limited(Some(1)), &store, &routing);
    until("it is settled", || store.is_settled(recent)).await;
    queue.stop().await;
}

#[tokio::test]
async fn messages_that_wait_for_a_rate_are_not_read_but_obey_an_operator() {
    let server = MailServer::start(Manners::default()).await;
    let routing = MemoryRouting::to(&[("remote.example", &[server.address][..])]);
    let store = MemoryStore::new();
    let ids = newsletter(&store, 120);
    let config = QueueConfig {
        horizon: Duration::millis(200),
        page: 10,
        ..limited(Some(1))
    };
    let queue = start_one(config, &store, &routing);
    until("one is delivered", || store.state().gone.len() == 1).await;
    let has_listed = || store.state().partial_listings >= 5;
    until("listings leave the line out", has_listed).await;
    let reads: u32 = store.state().reads.values().sum();
    assert!(reads < 80, "{reads} reads");

    // One waits at the site, and the other is parked.
    let head = ids.iter().find(|id| !store.is_settled(**id));
    for id in [*head.expect("one waits"), ids[119]] {
        store.cancel(id);
        until("it is settled", || store.is_settled(id)).await;
        assert_eq!(store.letter_of(id).recipients[0].status(), Bounced);
    }

    // The event of this removal is lost. A whole listing shows that it is gone.
    let removed = ids[118];
    store.state().letters.remove(&removed);
    store.state().reads.remove(&removed);
    let is_read = || store.state().reads.contains_key(&removed);
    until("the removed message is reviewed", is_read).await;
    assert_eq!(server.received().len(), 1);
    queue.stop().await;
}

#[tokio::test]
async fn parked_messages_and_heads_get_their_delay_notice_and_expire() {
    let server = MailServer::start(Manners::default()).await;
    let routing = MemoryRouting::to(&[("remote.example", &[server.address][..])]);
    let store = MemoryStore::new();
    // One is delivered, and two wait at the site.
    let ids = newsletter(&store, 20);
    let config = QueueConfig {
        lifetime: Duration::millis(2),
        delay_notice: Some(Duration::millis(1)),
        horizon: Duration::millis(200),
        ..limited(Some(1))
    };
    let queue = start_one(config, &store, &routing);
    let bounced = || {
        let states = ids.iter().flat_map(|id| store.letter_of(*id).recipients);
        Vec::from_iter(states.filter(|state| state.status() == Bounced))
    };
    until("all but one expire", || bounced().len() == 19).await;
    until("one is delivered", || server.received().len() == 1).await;
    for state in bounced() {
        let reason = "451 4.4.5 the message did not get its turn at remote.example";
        assert_eq!(state.last_reply, reason);
        assert!(state.delay_notified);
    }
    queue.stop().await;
}

#[tokio::test]
async fn each_domain_of_a_message_keeps_its_own_schedule() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("bound");
    let server = MailServer::start(Manners {
        recipients: HashMap::from([
            ("x@grey.example", vec!["450 4.2.0 grey", "250 ok"]),
            ("c@few.example", vec!["452 4.5.3 too many", "250 ok"]),
            ("d@few.example", vec!["452 4.5.3 too many", "250 ok"]),
        ]),
        ..Manners::default()
    })
    .await;
    let (never, hosts) = ([silent.local_addr().expect("an address")], [server.address]);
    let routing = MemoryRouting::to(&[
        ("silent.example", &never[..]),
        ("grey.example", &hosts[..]),
        ("few.example", &hosts[..]),
    ]);
    let store = MemoryStore::new();
    let queue = start_one(config(), &store, &routing);
    let to = [
        "x@silent.example",
        "x@grey.example",
        "a@few.example",
        "b@few.example",
        "c@few.example",
        "d@few.example",
    ];
    let id = store.spool("a@example.org", &to, LETTER);
    let states = || store.letter_of(id).recipients;
    let are_delivered = || states().iter().skip(1).all(|it| it.status() == Delivered);
    until("the other domains have the message", are_delivered).await;
    assert_eq!((states()[0].status(), states()[0].attempts), (Pending, 0));
    let received = server.received();
    let copies: usize = received.iter().map(|it| it.recipients.len()).sum();
    assert_eq!(copies, 5);
    queue.stop().await;
}

#[tokio::test]
async fn mail_for_a_silent_host_leaves_room_for_local_mail_and_other_senders() {
    let server = MailServer::start(Manners::default()).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("bound");
    let (never, hosts) = ([silent.local_addr().expect("an address")], [server.address]);
    let routing = MemoryRouting::to(&[("remote.example", &never[..]), ("ok.example", &hosts[..])]);
    let store = MemoryStore::new();
    let to = ["x@remote.example", "7:x@example.org"];
    let ids = Vec::from_iter((0..20).map(|_| store.spool("news@news.example", &to, LETTER)));
    for (letter, _) in store.state().letters.values_mut() {
        letter.envelope.as_mut().expect("an envelope").accepted_ms -= 1_000;
    }
    let config = QueueConfig {
        active_messages: 8,
        lifetime: Duration::millis(2),
        delay_notice: Some(Duration::millis(1)),
        ..config()
    };
    // Only the delay notices are due: without configured limits, nothing expires untried.
    let queue = start_one(config, &store, &routing);
    let states = |index: usize| {
        Vec::from_iter(
            ids.iter()
                .map(|id| store.letter_of(*id).recipients.remove(index)),
        )
    };
    let are_delivered = |index| states(index).iter().all(|it| it.status() == Delivered);
    until("the local recipients have it", || are_delivered(1)).await;
    let other = store.spool("alice@example.org", &["x@ok.example"], LETTER);
    until("the other sender's message has left", || {
        store.is_settled(other)
    })
    .await;
    assert_eq!(server.received().len(), 1);
    let notified = || states(0).iter().filter(|it| it.delay_notified).count();
    until("the parked ones have their notice", || notified() >= 15).await;

    tokio::spawn(forward(silent, server.address));
    until("the silent host has all", || are_delivered(0)).await;
    assert_eq!(server.received().len(), ids.len() + 1);
    queue.stop().await;
}
