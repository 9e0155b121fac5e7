//! Who has to wait with the next password. Wrong ones are counted in memory, where the shard leads that
//! a hash of the account or of the network names. The next leader begins with nothing, also after a
//! planned change, as when a store is upgraded: all may try again.
//!
//! | whose                                       | have to wait                                  |
//! |---------------------------------------------|-----------------------------------------------|
//! | passwords from a network that sent too many | with every account that does not know it      |
//! | passwords for an account that got too many  | from every network that the account knows not |
//!
//! An account knows the networks from which somebody has logged in to it, until too many wrong
//! passwords come for it from there. So whoever guesses keeps neither the user out at home, nor others
//! who share a network with him. Each wrong password counts once, however often it comes: a program
//! with an old password guesses nothing. And a log-in takes nothing back: otherwise guessers would
//! begin anew with one account of their own.
//!
//! Whoever has an IPv6 /48 has 65,536 networks. So wider ones are counted, too, and let ten times as
//! much pass, since many customers can share one.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use postino_cache::Cache;
use postino_config::ThrottleConfig;

/// Networks that an account knows at most; the one of the longest ago goes.
const KNOWN: usize = 16;
/// Wrong passwords of an account that are told from new ones.
const REPEATED: usize = 16;
/// So many times as many failures are free in a wider network, and forgotten in the same time.
const WIDER: u32 = 10;

/// The wider network that one is part of.
pub(crate) const fn wider(network: u64) -> u64 {
    network >> 32
}

/// What is known of a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Password {
    /// Nobody has looked at it.
    Unseen,
    Right,
    /// Others have other tags, as a rule.
    Wrong {
        tag: u16,
    },
}

/// How an account takes a password, before the network is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Standing {
    /// The account knows the network: neither of both has to wait.
    pub(crate) known: bool,
    /// How long networks have to wait which the account does not know.
    pub(crate) wait: Duration,
    /// It is wrong, and counts, unless it is refused for the network.
    pub(crate) counts: bool,
}

impl Standing {
    /// Whether the password does not count, right or wrong.
    pub(crate) fn is_refused(self, network_waits: bool) -> bool {
        !self.known && (network_waits || !self.wait.is_zero())
    }
}

/// When failures make somebody wait.
#[derive(Debug, Clone, Copy)]
struct Rule {
    /// As many are free; 0: all are.
    free: u32,
    /// After this time one is forgotten, then the next.
    memory: Duration,
    first_wait: Duration,
    longest_wait: Duration,
}

/// The failures of one network, or of one account.
#[derive(Debug, Clone, Copy)]
struct Failures {
    count: u32,
    /// When the count was that.
    at: Instant,
    closed_until: Instant,
}

impl Failures {
    fn none(now: Instant) -> Self {
        Self {
            count: 0,
            at: now,
            closed_until: now,
        }
    }

    fn wait(&self, now: Instant) -> Duration {
        self.closed_until.saturating_duration_since(now)
    }

    fn fade(&mut self, rule: &Rule, now: Instant) {
        let passed = now.saturating_duration_since(self.at).as_nanos();
        let forgotten = passed / rule.memory.as_nanos().max(1);
        match u32::try_from(forgotten) {
            Ok(forgotten) if forgotten < self.count => {
                self.count -= forgotten;
                self.at += rule.memory * forgotten;
            }
            _ => (self.count, self.at) = (0, now),
        }
    }

    fn add(&mut self, rule: &Rule, now: Instant) {
        self.fade(rule, now);
        self.count = self.count.saturating_add(1);
        if self.is_over(rule) {
            let doublings = (self.count - rule.free).min(31);
            let wait = rule.first_wait.saturating_mul(1 << doublings);
            self.closed_until = now + wait.min(rule.longest_wait);
        }
    }

    fn is_over(&self, rule: &Rule) -> bool {
        rule.free > 0 && self.count >= rule.free
    }
}

/// A network from which somebody has logged in.
#[derive(Debug)]
struct Known {
    network: u64,
    last: Instant,
    /// Of this account, from there, since.
    failures: Failures,
}

#[derive(Debug)]
struct Account {
    failures: Failures,
    /// Tags of the last wrong passwords.
    wrong: VecDeque<u16>,
    known: Vec<Known>,
}

/// The counts of this node.
pub(crate) struct Logins {
    accounts: Cache<u64, Arc<Mutex<Account>>>,
    networks: Cache<u64, Arc<Mutex<Failures>>>,
    account_rule: Rule,
    network_rule: Rule,
    wider_rule: Rule,
    known: Duration,
    /// Of the tags of wrong passwords. It dies with the counts.
    key: RandomState,
}

impl Logins {
    pub(crate) fn new(config: &ThrottleConfig) -> Self {
        let rule = |free, memory| Rule {
            free,
            memory,
            first_wait: config.first_wait.get(),
            longest_wait: config.longest_wait.get(),
        };
        // What was not touched for so long says nothing any more.
        let known = config.known.get();
        let (failures, memory) = (config.network_failures, config.network_memory.get());
        Self {
            accounts: bounded(config.entries, known),
            networks: bounded(config.entries, known),
            account_rule: rule(config.account_failures, config.account_memory.get()),
            network_rule: rule(failures, memory),
            wider_rule: rule(failures.saturating_mul(WIDER), memory / WIDER),
            known,
            key: RandomState::new(),
        }
    }

    /// The tag of a wrong password, of its hash: enough to see that it comes again, too few to find it.
    /// Anybody can compute the hash, but nobody the tag: else passwords could be chosen that count as
    /// one.
    pub(crate) fn tag(&self, hash: u64) -> u16 {
        let [first, second, ..] = self.key.hash_one(hash).to_le_bytes();
        u16::from_le_bytes([first, second])
    }

    /// How an account takes a password from a network.
    pub(crate) fn standing(
        &self,
        account: u64,
        network: u64,
        password: Password,
        now: Instant,
    ) -> Standing {
        let Some(account) = self.accounts.get(&account) else {
            return Standing {
                known: false,
                wait: Duration::ZERO,
                counts: matches!(password, Password::Wrong { .. }),
            };
        };
        let account = lock(&account);
        let fresh = |known: &&Known| now.saturating_duration_since(known.last) < self.known;
        let mut fresh = account.known.iter().filter(fresh);
        let known = fresh.any(|known| known.network == network);
        let wait = account.failures.wait(now);
        let is_new = match password {
            Password::Wrong { tag } => !account.wrong.contains(&tag),
            Password::Unseen | Password::Right => false,
        };
        Standing {
            known,
            wait,
            counts: is_new && (known || wait.is_zero()),
        }
    }

    /// Takes down what became of a password that counted. Gives the time that networks have to wait
    /// which the account does not know.
    pub(crate) fn record(
        &self,
        account: u64,
        network: u64,
        password: Password,
        now: Instant,
    ) -> Duration {
        let account = self.accounts.get_with(&account, || {
            Arc::new(Mutex::new(Account {
                failures: Failures::none(now),
                wrong: VecDeque::new(),
                known: Vec::new(),
            }))
        });
        let mut account = lock(&account);
        match password {
            Password::Unseen => {}
            Password::Right => account.know(network, now),
            Password::Wrong { tag } => {
                account.failures.add(&self.account_rule, now);
                account.wrong.truncate(REPEATED - 1);
                account.wrong.push_front(tag);
                let rule = &self.network_rule;
                account.known.retain_mut(|known| {
                    if known.network == network {
                        known.failures.add(rule, now);
                    }
                    !known.failures.is_over(rule)
                });
            }
        }
        account.failures.wait(now)
    }

    /// Forgets an account's wrong passwords, and lets it know these networks as a login would.
    pub(crate) fn forgive(&self, account: u64, networks: &[u64], now: Instant) {
        for network in networks {
            self.record(account, *network, Password::Right, now);
        }
        if let Some(account) = self.accounts.get(&account) {
            lock(&account).failures = Failures::none(now);
        }
    }

    /// How long a network had to wait, and how long it has to now that one more wrong password came
    /// from there, if one did. It waits with the wider one, too.
    pub(crate) fn network(&self, network: u64, wrong: bool, now: Instant) -> (Duration, Duration) {
        // What is refused counts nowhere: it may be the same old password each time.
        let (closed, _) = self.count(wider(network), &self.wider_rule, false, now);
        let own = self.count(network, &self.network_rule, wrong && closed.is_zero(), now);
        // A network that has to wait makes no others wait.
        let wrong = wrong && own.0.is_zero();
        let all = self.count(wider(network), &self.wider_rule, wrong, now);
        (own.0.max(all.0), own.1.max(all.1))
    }

    fn count(&self, network: u64, rule: &Rule, wrong: bool, now: Instant) -> (Duration, Duration) {
        let failures = match (self.networks.get(&network), wrong) {
            (Some(failures), _) => failures,
            (None, false) => return Default::default(),
            (None, true) => {
                (self.networks).get_with(&network, || Arc::new(Mutex::new(Failures::none(now))))
            }
        };
        let mut failures = lock(&failures);
        let before = failures.wait(now);
        if wrong && before.is_zero() {
            failures.add(rule, now);
        }
        (before, failures.wait(now))
    }
}

impl Account {
    fn know(&mut self, network: u64, now: Instant) {
        if let Some(known) = self.known.iter_mut().find(|known| known.network == network) {
            known.last = now;
            return;
        }
        if self.known.len() >= KNOWN {
            let oldest = self.known.iter().enumerate();
            if let Some((oldest, _)) = oldest.min_by_key(|(_, known)| known.last) {
                self.known.swap_remove(oldest);
            }
        }
        self.known.push(Known {
            network,
            last: now,
            failures: Failures::none(now),
        });
    }
}

fn bounded<T: Send + Sync + 'static>(entries: u64, idle: Duration) -> Cache<u64, Arc<Mutex<T>>> {
    Cache::builder(entries).time_to_idle(idle).build()
}

fn lock<T>(record: &Mutex<T>) -> MutexGuard<'_, T> {
    record.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
