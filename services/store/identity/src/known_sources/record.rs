//! Which networks and browsers a login record keeps, and when a login is worth a commit.

use std::cmp::Reverse;

use postino_proto::store::v1::{KnownSource, LoginRecord};

pub(crate) const HOUR_MS: u64 = 3_600_000;
/// How long a browser stays known. Its next login is often when a session of 30 days has ended.
const BROWSER_MS: u64 = 365 * 24 * HOUR_MS;
/// A list keeps this many sources for their latest use.
const RECENT: usize = 16;
/// It keeps this many more for their number of visits.
const REGULAR: usize = 16;
/// Commits that an account can spend on new sources. It regains one per hour.
pub(crate) const COMMITS: u64 = 8;

/// The sources of a login, as in `JudgeRequest`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Login {
    pub(crate) network: u64,
    pub(crate) browser: u64,
}

/// Rules for records whose networks stay known for `network_ms`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Retention {
    pub(crate) network_ms: u64,
}

/// In both directions: a clock that was far ahead must not make a source permanent.
fn is_within(source: &KnownSource, age_ms: u64, now_ms: u64) -> bool {
    now_ms.abs_diff(source.used_ms) < age_ms
}

fn has(sources: &[KnownSource], id: u64, age_ms: u64, now_ms: u64) -> bool {
    let mut sources = sources.iter();
    sources.any(|it| it.id == id && is_within(it, age_ms, now_ms))
}

/// Notes a login. Returns whether it is the source's first in that hour.
fn visit(sources: &mut Vec<KnownSource>, id: u64, used_ms: u64) -> bool {
    match sources.iter_mut().find(|it| it.id == id) {
        Some(old) if old.used_ms / HOUR_MS == used_ms / HOUR_MS => {
            old.used_ms = used_ms;
            return false;
        }
        Some(old) => (old.used_ms, old.visits) = (used_ms, old.visits.saturating_add(1)),
        None => sources.push(KnownSource {
            id,
            used_ms,
            visits: 1,
        }),
    }
    if sources.len() > RECENT + REGULAR {
        let mut places: Vec<_> = (0..sources.len()).collect();
        places.sort_by_key(|&place| Reverse((sources[place].used_ms, place)));
        // Among equals the newest goes, so a stream of new addresses displaces only itself.
        let older = places.into_iter().skip(RECENT);
        if let Some(place) = older.min_by_key(|&place| (sources[place].visits, Reverse(place))) {
            sources.remove(place);
        }
    }
    true
}

/// Adds a login to those that a leader has seen. Returns whether it is a new visit of either source.
pub(super) fn note(seen: &mut LoginRecord, login: Login, now_ms: u64) -> bool {
    let network = visit(&mut seen.networks, login.network, now_ms);
    let browser = login.browser != 0 && visit(&mut seen.browsers, login.browser, now_ms);
    network || browser
}

/// Spends one of the account's commits, unless `limit` of them are spent.
pub(crate) fn spend(refilled_ms: &mut u64, limit: u64, now_ms: u64) -> bool {
    let owed_ms = refilled_ms.saturating_sub(now_ms);
    // Far more than the allowance was stored under a wrong clock.
    let owed_ms = Some(owed_ms).filter(|ms| *ms < 2 * COMMITS * HOUR_MS);
    let owed_ms = owed_ms.unwrap_or(0) + HOUR_MS;
    let is_left = owed_ms <= limit * HOUR_MS;
    if is_left {
        *refilled_ms = now_ms + owed_ms;
    }
    is_left
}

/// The time since the record's sources were forgotten; `None` if a wrong clock put that in the future.
pub(crate) fn since_forgotten_ms(record: &LoginRecord, now_ms: u64) -> Option<u64> {
    now_ms.checked_sub(record.forgotten_ms)
}

pub(crate) fn has_browser(record: &LoginRecord, browser: u64, now_ms: u64) -> bool {
    has(&record.browsers, browser, BROWSER_MS, now_ms)
}

impl Retention {
    pub(crate) fn has_network(self, record: &LoginRecord, network: u64, now_ms: u64) -> bool {
        has(&record.networks, network, self.network_ms, now_ms)
    }

    /// Takes a commit for the login, if one is left, and if a source is not stored or its time is old.
    pub(super) fn take_commit(self, record: &mut LoginRecord, login: Login, now_ms: u64) -> bool {
        if !has(&record.networks, login.network, self.network_ms / 4, now_ms) {
            return spend(&mut record.refilled_ms, COMMITS, now_ms);
        }
        // A script without cookies is a new browser at each login, and must leave commits for networks.
        login.browser != 0
            && !has(&record.browsers, login.browser, BROWSER_MS / 4, now_ms)
            && spend(&mut record.refilled_ms, COMMITS / 2, now_ms)
    }

    /// Adds the logins that a leader has seen to the stored ones, and drops expired sources.
    pub(crate) fn merge(self, record: &mut LoginRecord, seen: &LoginRecord, now_ms: u64) {
        let valid_ms = since_forgotten_ms(record, now_ms).unwrap_or(u64::MAX);
        for (stored, seen, age_ms) in [
            (&mut record.networks, &seen.networks, self.network_ms),
            (&mut record.browsers, &seen.browsers, BROWSER_MS),
        ] {
            stored.retain(|it| is_within(it, age_ms, now_ms));
            for source in seen {
                // Another leader may have stored a later login.
                let is_later = |it: &KnownSource| it.id == source.id && it.used_ms > source.used_ms;
                if is_within(source, age_ms.min(valid_ms), now_ms) && !stored.iter().any(is_later) {
                    visit(stored, source.id, source.used_ms);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::LastLogin;
    use prost::Message as _;

    use super::*;

    const RETENTION: Retention = Retention {
        network_ms: 30 * 24 * HOUR_MS,
    };
    const START_MS: u64 = 1_800_000_000_000;
    const HOME: u64 = 1;

    #[derive(Default)]
    struct Leader {
        seen: LoginRecord,
        stored: LoginRecord,
        commits: u64,
    }

    impl Leader {
        fn log_in(&mut self, network: u64, browser: u64, now_ms: u64) {
            let login = Login { network, browser };
            let is_extra = note(&mut self.seen, login, now_ms)
                && RETENTION.take_commit(&mut self.stored, login, now_ms);
            self.commits += u64::from(is_extra);
            if is_extra || now_ms - self.stored.at_ms >= HOUR_MS {
                self.stored.at_ms = now_ms;
                RETENTION.merge(&mut self.stored, &self.seen, now_ms);
            }
        }
    }

    #[test]
    fn a_year_at_home_costs_one_commit_and_a_browser_outlasts_the_network() {
        let mut leader = Leader::default();
        let end_ms = START_MS + BROWSER_MS;
        for now_ms in (START_MS..=end_ms).step_by(1_200_000) {
            leader.log_in(HOME, 9, now_ms);
        }
        assert_eq!(leader.commits, 1);
        let (stored, later_ms) = (&leader.stored, end_ms + RETENTION.network_ms);
        assert!(RETENTION.has_network(stored, HOME, later_ms - 1));
        assert!(!RETENTION.has_network(stored, HOME, later_ms));
        assert!(has_browser(stored, 9, later_ms) && !has_browser(stored, 9, end_ms + BROWSER_MS));
    }

    #[test]
    fn changing_addresses_cost_bounded_commits_and_displace_no_regular_network() {
        let (mut leader, office) = (Leader::default(), 2);
        leader.log_in(HOME, 0, START_MS);
        for minute in 1..=24 * 60 {
            let now_ms = START_MS + minute * 60_000;
            leader.log_in(1000 + minute, minute, now_ms);
            // The office becomes regular when the list is already full.
            if (300..600).contains(&minute) && minute.is_multiple_of(5) {
                leader.log_in(office, 0, now_ms);
            }
        }
        assert_eq!(leader.commits, COMMITS + 24);
        assert!(leader.stored.encoded_len() < 1500);
        for network in [HOME, office, 1000 + 24 * 60] {
            let now_ms = START_MS + 24 * HOUR_MS;
            assert!(
                RETENTION.has_network(&leader.stored, network, now_ms),
                "{network}"
            );
        }
    }

    #[test]
    fn a_script_without_cookies_leaves_commits_for_networks() {
        let mut leader = Leader::default();
        (1..100).for_each(|browser| leader.log_in(66, browser, START_MS));
        leader.log_in(HOME, 0, START_MS);
        assert!(RETENTION.has_network(&leader.stored, HOME, START_MS));
    }

    #[test]
    fn a_former_leader_brings_back_no_forgotten_source() {
        let mut leader = Leader::default();
        leader.log_in(66, 66, START_MS);
        leader.stored = LoginRecord {
            forgotten_ms: START_MS + 1,
            ..LoginRecord::default()
        };
        leader.log_in(HOME, 0, START_MS + 2);
        let networks: Vec<_> = leader.stored.networks.iter().map(|it| it.id).collect();
        assert_eq!((networks, leader.stored.browsers), (vec![HOME], vec![]));
    }

    #[test]
    fn the_stored_value_is_golden_and_earlier_releases_read_it() {
        let source = |id| KnownSource {
            id,
            used_ms: 5,
            visits: 6,
        };
        let record = LoginRecord {
            at_ms: 300,
            networks: vec![source(1)],
            browsers: vec![source(2)],
            forgotten_ms: 3,
            refilled_ms: 4,
            ..LoginRecord::default()
        };
        let golden: &[u8] = b"\x08\xac\x02\
            \x12\x0d\x09\x01\0\0\0\0\0\0\0\x10\x05\x18\x06\
            \x1a\x0d\x09\x02\0\0\0\0\0\0\0\x10\x05\x18\x06\x20\x03\x28\x04";
        assert_eq!(record.encode_to_vec(), golden);
        assert_eq!(LastLogin::decode(golden), Ok(LastLogin { at_ms: 300 }));
    }
}
