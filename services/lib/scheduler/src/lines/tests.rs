use std::collections::VecDeque;

use super::line::HEADS;
use super::*;

const SHARD: ShardId = ShardId::new(1);
const NEWS: Flow = Flow {
    customer: 0,
    sender: 1,
    bulk: true,
};
const RESETS: Flow = Flow {
    customer: 0,
    sender: 2,
    bulk: false,
};
const DEADLINES: Deadlines = Deadlines {
    notice_ms: 500,
    expiry_ms: 1_000,
};

fn board(places: usize, entries: usize) -> Board {
    let mut board = Board::new(Limits {
        places,
        active: 4_000,
        entries,
        grace_ms: 100,
    });
    board.open(SHARD, 1);
    board
}

fn id(n: u64) -> QueueId {
    QueueId::mint(SHARD, n, 0).expect("fits")
}

fn arrival(n: u64, flow: Flow) -> Arrival<'static> {
    Arrival {
        id: id(n),
        recipient: 0,
        flow,
        lane: "site",
        is_limited: true,
        interval_ms: None,
        route_key: 7,
        deadlines: DEADLINES,
    }
}

/// Lets messages arrive at time 0, and returns the places that they get.
fn fill(board: &mut Board, ids: std::ops::Range<u64>, flow: Flow) -> Vec<Ticket> {
    let verdicts = ids.map(|n| board.arrive(&arrival(n, flow), Standing::New, 0));
    let placed = verdicts.filter_map(|verdict| match verdict {
        Verdict::Placed(ticket) => Some(ticket),
        _ => None,
    });
    placed.collect()
}

/// Reads a message with one recipient, which then arrives.
fn read(board: &mut Board, n: u64, own: Option<Ticket>, now: u64) -> Verdict<Ticket> {
    let standings = board.standings(id(n), own, &[&[0]], &BTreeSet::new(), now);
    board.arrive(&arrival(n, NEWS), standings[0], now)
}

#[test]
fn a_new_flow_passes_a_long_line() {
    let mut board = board(200, 100_000);
    assert_eq!(fill(&mut board, 0..1_000, NEWS).len(), HEADS);
    assert_eq!(board.parked(SHARD), 1_000 - HEADS);
    assert_eq!(fill(&mut board, 1_000..1_001, RESETS).len(), 1);
    let waits = board.waits(id(999));
    assert_eq!(waits[0].all, 1_001);
}

#[test]
fn in_a_full_lane_the_next_place_goes_by_turns() {
    let mut board = board(2, 1_000);
    let places = fill(&mut board, 0..100, NEWS);
    assert!(fill(&mut board, 100..101, RESETS).is_empty());
    for (place, expected) in places.into_iter().zip([100, 2]) {
        assert_eq!(board.next_woken(SHARD), None);
        board.release(place, 0);
        board.release(place, 0);
        let (woken, _) = board.next_woken(SHARD).expect("woken");
        assert_eq!(woken.id, id(expected));
    }
}

#[test]
fn only_a_fast_lane_gives_a_flow_more_places() {
    let mut board = board(200, 1_000);
    let arrive = |n| {
        let unlimited = Arrival {
            is_limited: false,
            ..arrival(n, NEWS)
        };
        board.arrive(&unlimited, Standing::New, 0)
    };
    let verdicts: Vec<_> = (0..200).map(arrive).collect();
    assert_eq!(board.parked(SHARD), 50);
    let (Verdict::Placed(first), Verdict::Placed(second)) = (verdicts[0], verdicts[1]) else {
        panic!("parked");
    };
    board.release(first, 999);
    assert!(board.next_woken(SHARD).is_some());
    board.release(second, 1_000);
    assert_eq!(board.next_woken(SHARD), None);
}

/// A backlog of one flow, and the messages that wait at the site with their times of arrival.
struct Backlog {
    board: Board,
    heads: VecDeque<(Ticket, u64)>,
    interval_ms: Option<u64>,
}

impl Backlog {
    fn new(interval_ms: Option<u64>) -> Self {
        let mut backlog = Self {
            board: board(200, 1_000),
            heads: VecDeque::new(),
            interval_ms,
        };
        for n in 0..500 {
            backlog.arrive(n, Standing::New, 0);
        }
        backlog
    }

    fn arrive(&mut self, n: u64, standing: Standing, now: u64) {
        let arrival = Arrival {
            interval_ms: self.interval_ms,
            ..arrival(n, NEWS)
        };
        if let Verdict::Placed(ticket) = self.board.arrive(&arrival, standing, now) {
            self.heads.push_back((ticket, now));
        }
    }

    fn load(&mut self, now: u64) {
        while let Some((ticket, _)) = self.board.next_woken(SHARD) {
            self.arrive(ticket.id.unix_millis(), Standing::Woken(ticket), now);
        }
    }

    /// Starts the first head, and returns how long it has waited.
    fn start(&mut self, now: u64) -> u64 {
        let (ticket, since) = self.heads.pop_front().expect("the site has a message");
        self.board.start(ticket, now);
        now - since
    }
}

#[test]
fn heads_start_before_they_must_be_read_again() {
    // The rate is configured and shared with another holder, or the site's owner has learnt it.
    for (interval_ms, first_heads, settled) in [(Some(100), 2, 0), (None, HEADS, HEADS as u64)] {
        let mut backlog = Backlog::new(interval_ms);
        assert_eq!(backlog.heads.len(), first_heads);
        for turn in 1..200 {
            let waited = backlog.start(turn * 200);
            assert!(turn <= settled + 4 || waited < 1_000, "{turn}: {waited}");
            backlog.load(turn * 200);
            assert!(backlog.heads.len() >= 2);
        }
    }
}

#[test]
fn free_connections_get_more_heads_however_slow_the_store_is() {
    let mut backlog = Backlog::new(None);
    for (round, expected) in (1..).zip([2, 4, 8, HEADS, HEADS]) {
        // The first heads have waited for 10 s. The others start at once, but take as long to read.
        while !backlog.heads.is_empty() {
            backlog.start(round * 10_000);
        }
        backlog.load((round + 1) * 10_000);
        assert_eq!(backlog.heads.len(), expected);
    }
}

#[test]
fn an_owner_that_reports_no_starts_gets_all_heads() {
    let mut backlog = Backlog::new(Some(100));
    for turn in 1..20 {
        let (ticket, _) = backlog.heads.pop_front().expect("a head");
        backlog.board.release(ticket, turn * 5_000);
        backlog.load(turn * 5_000);
    }
    assert_eq!(backlog.heads.len(), HEADS);
}

#[test]
fn a_listed_backlog_joins_its_lane_unread() {
    let mut board = board(200, 100_000);
    for n in 0..1_000 {
        assert!(board.park_unread(id(n), (NEWS, 7), DEADLINES, 0));
    }
    let mut reads = 0;
    while let Some((ticket, _)) = board.next_woken(SHARD) {
        read(&mut board, ticket.id.unix_millis(), Some(ticket), 0);
        reads += 1;
    }
    assert_eq!(reads, 2 * HEADS);
    assert_eq!(board.lengths(), [("site".to_owned(), 1_000)]);
}

#[test]
fn a_parked_message_expires_only_after_it_has_waited_here() {
    let mut board = board(1, 1_000);
    fill(&mut board, 0..2, NEWS);
    assert!(board.due_for_review(SHARD, 499).is_empty());
    assert_eq!(board.due_for_review(SHARD, 500), [id(1)]);
    assert_eq!(read(&mut board, 1, None, 999), Verdict::Parked);
    assert_eq!(read(&mut board, 1, None, 1_000), Verdict::Expired);
    assert_eq!(read(&mut board, 2, None, 5_000), Verdict::Parked);
    assert_eq!(read(&mut board, 2, None, 5_099), Verdict::Parked);
    assert_eq!(read(&mut board, 2, None, 5_100), Verdict::Expired);
    assert_eq!(board.parked(SHARD), 0);
}

#[test]
fn full_lines_refuse_long_flows_first() {
    let mut board = board(1, 40);
    fill(&mut board, 0..40, NEWS);
    assert_eq!(read(&mut board, 40, None, 0), Verdict::Full);
    assert!(!board.park_unread(id(40), (NEWS, 7), DEADLINES, 0));
    fill(&mut board, 100..200, RESETS);
    assert_eq!(board.lengths(), [("site".to_owned(), 50)]);
}

#[test]
fn a_leaving_shard_passes_its_places_on() {
    let mut board = board(1, 1_000);
    let other = ShardId::new(2);
    board.open(other, 1);
    let first = fill(&mut board, 0..3, NEWS)[0];
    let waiting = Arrival {
        id: QueueId::mint(other, 9, 0).expect("fits"),
        ..arrival(9, NEWS)
    };
    assert_eq!(board.arrive(&waiting, Standing::New, 0), Verdict::Parked);
    board.release(first, 0);
    board.close(SHARD, 0, 0);
    assert_eq!(board.parked(SHARD), 2, "that was an earlier lease");
    board.close(SHARD, 1, 0);
    assert_eq!(read(&mut board, 1, None, 0), Verdict::Closed);
    assert_eq!(
        board.next_woken(other).map(|(it, _)| it.id),
        Some(waiting.id)
    );
}

#[test]
fn without_configured_limits_a_parked_message_does_not_expire() {
    let mut board = board(1, 1_000);
    fill(&mut board, 0..1, NEWS);
    let mut unlimited = arrival(1, NEWS);
    (unlimited.is_limited, unlimited.deadlines.notice_ms) = (false, u64::MAX);
    for now in [0, 5_000, 10_000] {
        assert!(board.due_for_review(SHARD, now).is_empty());
        let standings = board.standings(id(1), None, &[&[0]], &BTreeSet::new(), now);
        assert_eq!(board.arrive(&unlimited, standings[0], now), Verdict::Parked);
    }
}

fn unrouted(n: u64, flow: Flow) -> Unrouted {
    Unrouted {
        id: id(n),
        flow,
        route_key: 7,
        notice_ms: DEADLINES.notice_ms,
    }
}

#[test]
fn a_flow_without_a_seat_leaves_its_place_to_others() {
    let mut board = board(1, 1_000);
    let first = fill(&mut board, 0..2, NEWS)[0];
    while board.take_seat(NEWS) {}
    board.start(first, 0);
    assert_eq!(board.next_woken(SHARD), None);
    let reset = fill(&mut board, 2..3, RESETS)[0];
    board.start(reset, 0);
    board.release_seat(NEWS, 0);
    let (woken, seat) = board.next_woken(SHARD).expect("woken");
    assert_eq!((woken.id, seat), (id(1), Some(NEWS)));
    assert!(!board.take_seat(NEWS));
}

#[test]
fn messages_without_a_seat_are_bounded_keep_their_order_and_get_their_notice() {
    let mut board = board(200, 40);
    while board.take_seat(NEWS) {}
    assert!(board.park_unread(id(39), (NEWS, 7), DEADLINES, 0));
    for n in (0..39).chain([0]) {
        board.standings(id(n), None, &[&[0]], &BTreeSet::new(), 0);
        assert_eq!(board.park_unrouted(unrouted(n, NEWS), 0), Verdict::Parked);
    }
    assert_eq!(board.park_unrouted(unrouted(40, NEWS), 0), Verdict::Full);
    assert_eq!(board.due_for_review(SHARD, 500).len(), 40);
    board.release_seat(NEWS, 0);
    // The seat of a removed message is passed on.
    board.forget(id(39), 0);
    assert_eq!(board.next_woken(SHARD).map(|(it, _)| it.id), Some(id(0)));
    assert_eq!(board.next_woken(SHARD), None);
}
