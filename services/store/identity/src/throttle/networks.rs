//! The failures of client networks.
//!
//! A network has two counts. Each account's first few failures there close it for all accounts. All
//! failures together close it only for the accounts that have had their first few. So one account cannot
//! close a network for others, and a guesser gains only those first failures by changing accounts.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use postino_cache::Cache;
use postino_config::ThrottleConfig;
use postino_proto::store::v1::JudgeNetworkRequest;

use super::{DAY, Failures, Rule, bounded, lock, wider};

/// A wider network allows this many times the failures, and forgets them as much faster.
const WIDER: u32 = 10;
/// An account's first failures are the network's allowance divided by this. Passwords and SCRAM each have
/// them, and must together stay below the allowance.
const FIRST_SHARE: u32 = 3;
/// Accounts whose failures a network counts separately.
const FAILING: usize = 32;
/// A network gets its allowance once more for this many accounts with good logins.
const USERS_PER_ALLOWANCE: usize = 3;
/// Accounts that raise the allowance. Five allowances are half of the wider network's.
const USERS: usize = 4 * USERS_PER_ALLOWANCE;

/// An account's failures in a network. They are forgotten after a day without another.
struct Failing {
    account: u64,
    scram: bool,
    count: u32,
    last: Instant,
}

struct Network {
    first: Failures,
    all: Failures,
    /// The latest first.
    failing: VecDeque<Failing>,
}

impl Network {
    fn new(now: Instant) -> Self {
        Self {
            first: Failures::none(now),
            all: Failures::none(now),
            failing: VecDeque::new(),
        }
    }

    fn place_of(&self, request: &JudgeNetworkRequest, now: Instant) -> Option<usize> {
        self.failing.iter().position(|it| {
            (it.account, it.scram) == (request.account, request.scram) && now < it.last + DAY
        })
    }

    /// Whether the account has had fewer than `first` failures here.
    fn is_early(&self, request: &JudgeNetworkRequest, first: u32, now: Instant) -> bool {
        let place = self.place_of(request, now);
        request.account != 0 && place.map_or(0, |place| self.failing[place].count) < first
    }

    fn wait(&self, request: &JudgeNetworkRequest, first: u32, now: Instant) -> Duration {
        match self.is_early(request, first, now) {
            true => self.first.wait(now),
            false => self.first.wait(now).max(self.all.wait(now)),
        }
    }

    fn count_for_account(&mut self, request: &JudgeNetworkRequest, now: Instant) {
        let place = self.place_of(request, now);
        let old = place.and_then(|place| self.failing.remove(place));
        self.failing.truncate(FAILING - 1);
        self.failing.push_front(Failing {
            account: request.account,
            scram: request.scram,
            count: old.map_or(1, |old| old.count.saturating_add(1)),
            last: now,
        });
    }
}

/// The accounts with good logins from a network, the latest first.
type Users = VecDeque<(u64, Instant)>;

/// The counts of the networks that this node judges.
pub(crate) struct Networks {
    own: Cache<u64, Arc<Mutex<Network>>>,
    wider: Cache<u64, Arc<Mutex<Failures>>>,
    /// A cache of its own, so that logins displace no failures.
    users: Cache<u64, Arc<Mutex<Users>>>,
    rule: Rule,
    known: Duration,
}

impl Networks {
    pub(super) fn new(config: &ThrottleConfig, rule: Rule) -> Self {
        let known = config.known.get();
        Self {
            own: bounded(config.entries, known),
            wider: bounded(config.entries, known),
            users: bounded(config.entries, known),
            rule,
            known,
        }
    }

    /// Counts an attempt. Returns how long its account had to wait in that network, and how long it has
    /// to now.
    pub(crate) fn judge(
        &self,
        request: &JudgeNetworkRequest,
        now: Instant,
    ) -> (Duration, Duration) {
        if request.wrong {
            return self.count_failure(request, now);
        }
        let range = self.wider.get(&wider(request.network));
        let range = range.map(|it| lock(&it).wait(now));
        let own = self.own.get(&request.network);
        let own = own.map(|it| lock(&it).wait(request, self.first_failures(), now));
        let wait = range.max(own).unwrap_or_default();
        if request.right && (request.known || wait.is_zero()) {
            let users = self.users.get_with(&request.network, Arc::default);
            let mut users = lock(&users);
            users.retain(|(account, _)| *account != request.account);
            users.truncate(USERS - 1);
            users.push_front((request.account, now));
        }
        (wait, wait)
    }

    fn count_failure(&self, request: &JudgeNetworkRequest, now: Instant) -> (Duration, Duration) {
        let (rule, first) = (self.rule_of(request.network, now), self.first_failures());
        let none = || Arc::new(Mutex::new(Failures::none(now)));
        let range = self.wider.get_with(&wider(request.network), none);
        let mut range = lock(&range);
        let new = || Arc::new(Mutex::new(Network::new(now)));
        // A closed range must not fill the cache with its networks.
        let own = match range.wait(now).is_zero() {
            true => self.own.get_with(&request.network, new),
            false => self.own.get(&request.network).unwrap_or_else(new),
        };
        let mut own = lock(&own);
        let before = range.wait(now).max(own.wait(request, first, now));
        // A refused attempt counts nowhere: it may be the same old password each time.
        if before.is_zero() && (!request.known || own.all.wait(now).is_zero()) {
            own.all.add(&rule, now);
        }
        // An account limits the failures from its known networks itself, so they keep no others out.
        if before.is_zero() && !request.known {
            if own.is_early(request, first, now) {
                own.first.add(&rule, now);
            }
            let wider_rule = Rule {
                memory: self.rule.memory / WIDER,
                ..self.rule.times(WIDER)
            };
            range.add(&wider_rule, now);
        }
        if before.is_zero() || request.known {
            own.count_for_account(request, now);
        }
        (before, range.wait(now).max(own.wait(request, first, now)))
    }

    fn first_failures(&self) -> u32 {
        self.rule.free / FIRST_SHARE
    }

    fn rule_of(&self, network: u64, now: Instant) -> Rule {
        let users = self.users.get(&network).unwrap_or_default();
        let is_recent = |(_, last): &&(u64, Instant)| now < *last + self.known;
        let further = lock(&users).iter().filter(is_recent).count() / USERS_PER_ALLOWANCE;
        self.rule.times(1 + u32::try_from(further).unwrap_or(0))
    }
}
