//! Searching and paging on a real store, with events on shard 0 and on three mail shards.

use std::time::Duration;

use postino_proto::admin::v1::SearchHistoryRequest;
use postino_proto::admin::v1::tracking_server::Tracking;
use postino_proto::console::v1::SearchMessagesRequest;
use postino_proto::store::v1::ReadEventsRequest;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::shard_events_server::ShardEvents;
use postino_proto::store::v1::tracking_log_server::TrackingLog;
use postino_proto::store::v1::{
    AppendEventsCommand, AppendEventsRequest, AppendShardEventsRequest, TrackingEvent, TrackingKind,
};
use postino_store_admin_queue::tracking::browse;
use postino_store_cluster::config::StoreConfig;
use postino_store_spool::tracking::search::hits;
use postino_types::ShardId;
use tokio::time::sleep;
use tonic::{Code, Request, Response};

use crate::Store;

/// Event `n`: a refusal for every third one, otherwise an attempt of message `n / 6`.
fn event(n: u64) -> TrackingEvent {
    let is_refusal = n.is_multiple_of(3);
    TrackingEvent {
        at_ms: 1_000 + n,
        kind: match is_refusal {
            true => TrackingKind::Refused.into(),
            false => TrackingKind::Deferred.into(),
        },
        queue_id: match is_refusal {
            true => String::new(),
            false => format!("Q{}", n / 6),
        },
        sender: Some(format!("s{}@from.test", n / 6)),
        recipients: vec![format!("R{n}@to.test")],
        message_id: format!("<{}@id.test>", n / 6),
        ..TrackingEvent::default()
    }
}

async fn append(store: &Store, shard: u32, numbers: std::ops::Range<u64>) {
    let history = store.services().spool.history();
    let batch = AppendEventsRequest {
        writer: 1,
        number: numbers.start,
        events: numbers.map(event).collect(),
    };
    let appended = match shard {
        0 => history.append_events(Request::new(batch)).await,
        shard => {
            let batch = Some(batch);
            let request = Request::new(AppendShardEventsRequest { shard, batch });
            history.append_shard_events(request).await
        }
    };
    appended.unwrap();
}

async fn started(directory: &std::path::Path) -> Store {
    let store = Store::alone(StoreConfig::default(), directory).await;
    store.cluster().init(3).await.unwrap();
    store.ready().await;
    store
}

async fn filled(directory: &std::path::Path) -> Store {
    let store = started(directory).await;
    for batch in 0..12 {
        let shard = u32::try_from(batch % 4).unwrap();
        append(&store, shard, batch * 100..(batch + 1) * 100).await;
    }
    store
}

/// The events after a cursor, and the cursor of the last page.
async fn read_all(store: &Store, mut after: u64, since_ms: u64) -> (Vec<TrackingEvent>, u64) {
    let (history, mut events) = (store.services().spool.history(), Vec::new());
    loop {
        let request = Request::new(ReadEventsRequest {
            after: Some(after),
            since_ms,
            cancelled: false,
            complained: false,
        });
        let page = history.read_events(request).await.unwrap().into_inner();
        assert!(page.events.len() <= 500 && !page.gap);
        events.extend(page.events);
        after = page.cursor;
        if !page.more {
            return (events, after);
        }
    }
}

fn sorted_numbers(events: &[TrackingEvent]) -> Vec<u64> {
    let mut numbers: Vec<u64> = events.iter().map(|event| event.at_ms - 1_000).collect();
    numbers.sort_unstable();
    numbers
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_gives_whole_timelines_of_the_latest_matches() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let search = |to: &str, from: &str, message_id: &str| SearchHistoryRequest {
        to: to.into(),
        from: from.into(),
        message_id: message_id.into(),
        limit: 3,
        ..SearchHistoryRequest::default()
    };
    let period = SearchHistoryRequest {
        since_ms: 1_003,
        until_ms: 1_003,
        ..search("", "", "")
    };
    for (search, expected) in [
        // Message 16 lies on two shards.
        (search("r97@TO.test", "", ""), "[[97, 98, 100, 101]]"),
        (search("r99@to.test", "s16@from.test", ""), "[[99]]"),
        (search("r99@to.test", "s17@from.test", ""), "[]"),
        (search("", "", "1@id.test"), "[[6], [7, 8, 10, 11], [9]]"),
        (search("from.test", "", ""), "[]"),
        (
            search("@to.test", "from.test", ""),
            "[[1194], [1195, 1196, 1198, 1199], [1197]] and more",
        ),
        (period, "[[3]]"),
    ] {
        let found = store
            .services()
            .admin
            .tracking
            .search_history(Request::new(search.clone()));
        let found = found.await.unwrap().into_inner();
        let numbers = |events: &[TrackingEvent]| -> Vec<u64> {
            events.iter().map(|event| event.at_ms - 1_000).collect()
        };
        let all: Vec<_> = found
            .timelines
            .iter()
            .map(|it| numbers(&it.events))
            .collect();
        let more = if found.more { " and more" } else { "" };
        assert_eq!(format!("{all:?}{more}"), expected, "{search:?}");
    }
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_ingress_learns_after_a_commit_is_merged_into_its_timeline() {
    use TrackingKind::{Accepted, Delivered, Refused, SlowCommit};
    use postino_proto::mail::v1::Delay;
    use postino_proto::store::v1::{OutcomeCause, OutcomeRecord};

    let directory = tempfile::tempdir().unwrap();
    let store = started(directory.path()).await;
    let delayed = |since_ms| OutcomeRecord {
        delay: Some(Delay::since(since_ms)),
        ..OutcomeRecord::default()
    };
    for (shard, queue_id, kind, record) in [
        (2, "slow", SlowCommit, delayed(2)),
        (1, "slow", Delivered, delayed(1)),
        (1, "lost", Accepted, OutcomeRecord::default()),
        (3, "lost", Refused, OutcomeCause::Unknown.into()),
    ] {
        let event = TrackingEvent {
            kind: kind.into(),
            queue_id: queue_id.to_owned(),
            record: Some(record),
            ..event(1)
        };
        let batch = Some(AppendEventsRequest {
            events: vec![event],
            ..AppendEventsRequest::default()
        });
        let request = Request::new(AppendShardEventsRequest { shard, batch });
        let history = store.services().spool.history();
        history.append_shard_events(request).await.unwrap();
    }
    let only = async |queue_id: &str, outcome_unknown: bool| {
        let request = Request::new(SearchHistoryRequest {
            queue_id: queue_id.to_owned(),
            outcome_unknown,
            ..SearchHistoryRequest::default()
        });
        let found = store.services().admin.tracking.search_history(request);
        let mut timelines = found.await.unwrap().into_inner().timelines;
        assert_eq!(timelines.len(), 1);
        timelines.remove(0).events
    };
    let slow = only("slow", false).await;
    assert_eq!((slow.len(), slow[0].record()), (1, delayed(2)));
    assert!(only("", true).await[0].reason.starts_with("stored, but"));
    let (followed, _) = read_all(&store, 0, 0).await;
    assert_eq!(followed.len(), 3);
    assert!(followed.iter().all(|it| it.kind() != SlowCommit));
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_give_each_event_once_from_any_cursor() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    // More than a page on one shard.
    append(&store, 2, 1_200..2_400).await;
    let (all, last) = read_all(&store, 0, 0).await;
    assert!(sorted_numbers(&all).into_iter().eq(0..2_400));
    assert!(all.is_sorted_by(|one, next| one.cursor < next.cursor));
    for start in [1, 66, 150, 1_199, 1_700, 2_400] {
        let (rest, _) = read_all(&store, all[start - 1].cursor, 0).await;
        assert_eq!(rest, all[start..], "{start}");
    }
    assert_eq!(read_all(&store, 0, 3_390).await.0.len(), 10);
    let history = store.services().spool.history();
    let read = async |after| {
        let request = Request::new(ReadEventsRequest {
            after,
            since_ms: 0,
            cancelled: false,
            complained: false,
        });
        history.read_events(request).await.map(Response::into_inner)
    };
    let end = read(None).await.unwrap();
    assert_eq!((end.cursor, end.events.len()), (last, 0));
    let past = read(Some(last + 1)).await.unwrap_err();
    assert_eq!(past.code(), Code::OutOfRange);
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_misses_nothing_while_shards_append_and_one_is_far_ahead() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let (_, mut after) = read_all(&store, 0, 0).await;
    let shards = &store.services().admin.shards;
    let writer = async |shard: u32| {
        for round in 0..20 {
            let first = 2_000 + round * 40 + u64::from(shard) * 10;
            append(&store, shard, first..first + 10).await;
            sleep(Duration::from_millis(60)).await;
            if (shard, round) == (1, 12) {
                // As a leader whose clock is years ahead leaves it.
                let ahead = Kind::AppendEvents(AppendEventsCommand {
                    floor: 1 << 42,
                    keep_ms: u64::MAX,
                    keep_mail_bytes: u64::MAX,
                    keep_refusal_bytes: u64::MAX,
                    ..AppendEventsCommand::default()
                });
                shards
                    .propose_anywhere(ShardId::new(1), ahead)
                    .await
                    .unwrap();
            }
        }
    };
    let mut seen = Vec::new();
    let writing = futures::future::join_all((0..4).map(writer));
    let following = async {
        loop {
            let (events, last) = read_all(&store, after, 0).await;
            seen.extend(events);
            after = last;
            sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        _ = writing => {}
        () = following => {}
    }
    seen.extend(read_all(&store, after, 0).await.0);
    assert!(sorted_numbers(&seen).into_iter().eq(2_000..2_800));
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_pages_and_counts_over_all_shards() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let tracking = &store.services().admin.tracking;
    let mut request = SearchMessagesRequest::default();
    request.search.get_or_insert_default().limit = 67;
    let mut timelines = Vec::new();
    while timelines.is_empty() || !request.after.is_empty() {
        let page = tracking.browse(Default::default(), request.clone(), browse::SCANNED);
        let page = page.await.unwrap();
        assert!(!page.timelines.is_empty() && page.unavailable_shards.is_empty());
        timelines.extend(page.timelines);
        request.after = page.next;
    }
    assert!(timelines.is_sorted_by_key(|it| std::cmp::Reverse(it.events.last().unwrap().at_ms)));
    let events: Vec<_> = timelines.into_iter().flat_map(|it| it.events).collect();
    assert!(sorted_numbers(&events).into_iter().eq(0..1_200));

    // The state and the period apply before the limit, so one page has all matches of events 300 to 599.
    for (state, expected) in [("refused", 100), ("deferred", 50), ("bounced", 0)] {
        let request = SearchMessagesRequest {
            search: Some(SearchHistoryRequest {
                since_ms: 1_300,
                until_ms: 1_599,
                limit: 100,
                ..SearchHistoryRequest::default()
            }),
            state: state.to_owned(),
            ..SearchMessagesRequest::default()
        };
        let page = tracking.browse(Default::default(), request, browse::SCANNED);
        let page = page.await.unwrap();
        assert_eq!(
            (page.timelines.len(), page.next.as_str()),
            (expected, ""),
            "{state}"
        );
    }

    let now = postino_clock::now_ms() - 1_000;
    for shard in 0..4 {
        let first = now + u64::from(shard) * 30;
        append(&store, shard, first..first + 30).await;
    }
    let flow = tracking
        .flow(&Default::default(), 0..u64::MAX)
        .await
        .unwrap();
    let counts = flow.buckets.iter().map(|it| (it.refused, it.deferred));
    let totals = counts.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
    assert_eq!(totals, (40, 80));
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_for_parts_reads_a_limited_period_per_page_and_misses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let tracking = &store.services().admin.tracking;
    for (from, to, expected) in [
        ("", "00@TO", "1100 1000 900 800 700 600 500 400 300 200 100"),
        ("S1", " 00@ ", "1100 1000 900 800 700 600 100"),
        ("<>", "00@", ""),
        ("to.test", "", ""),
    ] {
        let search = SearchHistoryRequest {
            from: from.into(),
            to: to.into(),
            limit: 2,
            ..SearchHistoryRequest::default()
        };
        let (mut found, mut after, mut pages) = (Vec::new(), String::new(), 0);
        while pages == 0 || !after.is_empty() {
            let request = SearchMessagesRequest {
                search: Some(search.clone()),
                after,
                partial: true,
                state: String::new(),
            };
            let page = tracking
                .browse(Default::default(), request, 500)
                .await
                .unwrap();
            let events = page.timelines.iter().flat_map(|it| &it.events);
            let numbers = events.map(|event| event.at_ms - 1_000);
            found.extend(numbers.filter(|n| n % 100 == 0).map(|n| n.to_string()));
            (after, pages) = (page.next, pages + 1);
        }
        assert_eq!(found.join(" "), expected, "{search:?}");
        assert!((3..12).contains(&pages), "{pages} pages of {search:?}");
    }
    store.shutdown(Duration::from_millis(100)).await;
}

/// The number of matches of an operator's search.
async fn traced(store: &Store, search: SearchHistoryRequest) -> usize {
    let admin = &store.services().admin;
    if !search.to.contains('@') {
        let found = admin.tracking.search_history(Request::new(search)).await;
        return found.unwrap().into_inner().timelines.len();
    }
    // This store has no endpoint, so it would wait in vain for the recipient's groups.
    let hits = admin.shards.look(ShardId::new(1), move |rows, space| {
        Ok(hits(rows, space, &search, &["team@own.test".to_owned()]).unwrap())
    });
    hits.await.unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_reads_no_more_rows_beside_ten_times_the_mail_of_others() {
    let directory = tempfile::tempdir().unwrap();
    let store = started(directory.path()).await;
    let (admin, history) = (&store.services().admin, store.services().spool.history());
    // The other mail has the same sender's domain, and both classes.
    let own = |n| TrackingEvent {
        sender: Some("news@from.test".into()),
        recipients: vec!["bob+shop@own.test".into()],
        user: "ann@own.test".into(),
        client: "192.0.2.7".into(),
        ..event(n)
    };
    let batch = Some(AppendEventsRequest {
        events: vec![own(0), own(1)],
        ..AppendEventsRequest::default()
    });
    let request = Request::new(AppendShardEventsRequest { shard: 1, batch });
    history.append_shard_events(request).await.unwrap();
    let searches = [
        ["bob@own.test", "", "", ""],
        ["own.test", "from.test", "", ""],
        ["", "news@from.test", "", ""],
        ["", "", "ann@own.test", ""],
        ["", "", "", "192.0.2.7"],
    ];
    let mut costs = Vec::new();
    for batches in [1..6, 6..60] {
        for batch in batches {
            append(&store, 1, batch * 1200..(batch + 1) * 1200).await;
        }
        for [to, from, user, client] in searches.map(|it| it.map(str::to_owned)) {
            let search = SearchHistoryRequest {
                to,
                from,
                user,
                client,
                ..SearchHistoryRequest::default()
            };
            let console = SearchMessagesRequest {
                search: Some(search.clone()),
                ..SearchMessagesRequest::default()
            };
            // Background jobs read rows too.
            let mut least = u64::MAX;
            for _ in 0..5 {
                let before = admin.shards.db().rows_read();
                assert_eq!(traced(&store, search.clone()).await, 2, "{search:?}");
                let page =
                    admin
                        .tracking
                        .browse(Default::default(), console.clone(), browse::SCANNED);
                assert_eq!(page.await.unwrap().timelines.len(), 2, "{search:?}");
                least = least.min(admin.shards.db().rows_read() - before);
            }
            costs.push(least);
        }
    }
    let (few, many) = costs.split_at(searches.len());
    assert!(
        many.iter().zip(few).all(|(many, few)| many <= few),
        "{costs:?}"
    );
    store.shutdown(Duration::from_millis(100)).await;
}
