//! Searching and paging on a real store.

use std::time::Duration;

use postino_proto::store::v1::tracking_log_server::TrackingLog;
use postino_proto::store::v1::{AppendEventsRequest, TrackingEvent, TrackingKind};

use super::*;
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

async fn filled(directory: &std::path::Path) -> Store {
    let store = Store::alone_with_a_shard(directory).await;
    for number in 0..12 {
        let request = Request::new(AppendEventsRequest {
            writer: 1,
            number,
            events: (number * 100..(number + 1) * 100).map(event).collect(),
        });
        store.services().spool.append_events(request).await.unwrap();
    }
    store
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
        // Message 16 lies in two batches.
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
async fn pages_give_each_event_once_from_any_cursor() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let read = async |after, since_ms| {
        let request = Request::new(ReadEventsRequest { after, since_ms });
        let page = store.services().spool.read_events(request).await;
        page.map(Response::into_inner)
    };
    for start in [0, 1, 66, 150, 1_199, 1_200] {
        let (mut after, mut cursors) = (start, Vec::new());
        loop {
            let page = read(Some(after), 0).await.unwrap();
            cursors.extend(page.events.iter().map(|event| event.cursor));
            after = page.cursor;
            if !page.more {
                break;
            }
        }
        assert!(cursors.into_iter().eq(start + 1..=1_200), "{start}");
    }
    assert_eq!(read(Some(0), 2_190).await.unwrap().events.len(), 10);
    let end = read(None, 0).await.unwrap();
    assert_eq!((end.cursor, end.events.len()), (1_200, 0));
    let past = read(Some(1_201), 0).await.unwrap_err();
    assert_eq!(past.code(), Code::OutOfRange);
    store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_for_parts_reads_a_limited_period_per_page_and_misses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(directory.path()).await;
    let shards = &store.services().admin.shards;
    let group = shards.led(postino_types::ShardId::CONTROL).unwrap();
    for (from, to, expected) in [
        ("", "00@TO", "1100 1000 900 800 700 600 500 400 300 200 100"),
        ("S1", " 00@ ", "1100 1000 900 800 700 600 100"),
        ("<>", "00@", ""),
        ("to.test", "", ""),
    ] {
        let search = SearchHistoryRequest {
            from: from.into(),
            to: to.into(),
            ..SearchHistoryRequest::default()
        };
        let (mut found, mut after, mut pages) = (Vec::new(), String::new(), 0);
        while pages == 0 || !after.is_empty() {
            let before = browse::Position::parse(&after).unwrap();
            let mut browse = browse::Browse::partial(Default::default(), &search, before, 2);
            browse.budget = 250;
            let page = shards.read(&group, move |rows, space| Ok(browse.run(rows, space)));
            let page = page.await.unwrap().unwrap();
            let events = page.timelines.iter().flat_map(|it| &it.events);
            let numbers = events.map(|event| event.at_ms - 1_000);
            found.extend(numbers.filter(|n| n % 100 == 0).map(|n| n.to_string()));
            (after, pages) = (page.next, pages + 1);
        }
        assert_eq!(found.join(" "), expected, "{search:?}");
        assert!((4..12).contains(&pages), "{pages} pages of {search:?}");
    }
    store.shutdown(Duration::from_millis(100)).await;
}
