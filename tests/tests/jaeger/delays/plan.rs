//! The rounds of a run: where each has its delay, and how its message is delivered.

use std::time::Duration;

use fastrand::Rng;
use postino_tests::DOMAIN;
use postino_tests::next_hop::Stage;

/// Where a delay is planted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Dns,
    Hop(Stage),
    Milter,
    /// Another message occupies the site's only connection.
    SiteLimit,
    Suspension,
    Quarantine,
    /// No store's sync returns.
    SlowDisk,
    /// The leader of the mail shard is killed.
    Failover,
    /// The message is deferred, and the queue process restarts before the retry.
    Restart,
}

impl Place {
    /// The step that must be the longest.
    pub(super) fn step(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::Hop(Stage::Greeting) => "greeting",
            Self::Hop(Stage::Rcpt) => "rcpt",
            Self::Hop(Stage::Data) => "data",
            Self::Hop(Stage::EndOfData) => "end_of_data",
            Self::Milter => "filter",
            Self::SiteLimit => "site_limit",
            Self::Suspension | Self::Quarantine => "hold",
            Self::SlowDisk => "store",
            Self::Failover => "failover",
            Self::Restart => "retry",
        }
    }

    pub(super) fn delays_all_mail(self) -> bool {
        matches!(self, Self::SlowDisk | Self::Failover | Self::Restart)
    }
}

/// How a message is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// To a next hop.
    Remote,
    /// To a mailbox, by the queue.
    Queue,
    /// To a mailbox, in the commit that accepts it.
    Commit,
}

/// The nine places, each with its variants.
const PLACES: [&[(Place, Route)]; 9] = [
    &[(Place::Dns, Route::Remote)],
    &[(Place::Hop(Stage::Greeting), Route::Remote)],
    &[(Place::Hop(Stage::Rcpt), Route::Remote)],
    &[
        (Place::Hop(Stage::Data), Route::Remote),
        (Place::Hop(Stage::EndOfData), Route::Remote),
    ],
    &on_each_route(Place::Milter),
    &[(Place::SiteLimit, Route::Remote)],
    &[
        (Place::Suspension, Route::Remote),
        (Place::Quarantine, Route::Remote),
        (Place::Quarantine, Route::Queue),
    ],
    &on_each_route(Place::SlowDisk),
    &on_each_route(Place::Failover),
];

const fn on_each_route(place: Place) -> [(Place, Route); 3] {
    [
        (place, Route::Remote),
        (place, Route::Queue),
        (place, Route::Commit),
    ]
}

/// One message. Its recipient and its site are its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Round {
    /// From 1.
    pub(super) number: u16,
    pub(super) place: Place,
    pub(super) route: Route,
    /// A failover takes its own time, and a restart may take longer.
    pub(super) length: Duration,
}

impl Round {
    pub(super) fn domain(&self) -> String {
        domain(self.number)
    }

    pub(super) fn recipient(&self) -> String {
        match self.route {
            Route::Remote => format!("late@{}", self.domain()),
            Route::Queue | Route::Commit => format!("r{}@{DOMAIN}", self.number),
        }
    }

    pub(super) fn message_id(&self) -> String {
        format!("round-{}@e2e.test", self.number)
    }
}

/// The remote domain of a round.
pub(super) fn domain(number: u16) -> String {
    format!("r{number}.test")
}

/// `count` random rounds, and one with a restart. Nine rounds have each place, and 27 each variant.
pub(super) fn rounds(count: u16, mut random: Rng) -> Vec<Round> {
    let (mut kinds, mut variant) = (Vec::new(), random.usize(..6));
    while kinds.len() < usize::from(count) {
        let mut places = PLACES.map(|variants| variants[variant % variants.len()]);
        random.shuffle(&mut places);
        kinds.extend(places);
        variant += 1;
    }
    kinds.truncate(count.into());
    kinds.push((Place::Restart, Route::Remote));
    let numbered = kinds.into_iter().zip(1..);
    Vec::from_iter(numbered.map(|((place, route), number)| Round {
        number,
        place,
        route,
        // Shorter than the timeout of a store call or a DNS query, and than a sync that counts as hung.
        length: Duration::from_millis(random.u64(2000..3000)),
    }))
}

#[test]
fn nine_rounds_have_each_place_and_27_each_variant() {
    for seed in 0..20 {
        let [few, many] = [9, 27].map(|count| rounds(count, Rng::with_seed(seed)));
        let has = |rounds: &[Round], kind: &(Place, Route)| {
            rounds.iter().any(|it| (it.place, it.route) == *kind)
        };
        for variants in PLACES {
            assert!(variants.iter().any(|kind| has(&few, kind)), "{few:?}");
            assert!(variants.iter().all(|kind| has(&many, kind)), "{many:?}");
        }
    }
}
