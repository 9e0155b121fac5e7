//! Which passwords of an account may reach its directory.
//!
//! The count follows Active Directory's rule, which also covers OpenLDAP's sliding window: it is reset by a
//! successful bind, or by a whole window without a failed one.
//!
//! | Password | Is bound while the count is below |
//! |---|---|
//! | new, from a known client | the limit |
//! | new, from any other client | half of the limit |
//! | rejected before, and due for a retry | one less than that |
//! | the same from a known client, once half of the limit is used | two less than the limit |

use postino_proto::routing::v1::BindEntry;
use postino_proto::store::v1::{FailedBinds, RejectedPassword};

/// Rejected passwords that are remembered.
const REMEMBERED: usize = 16;
/// The waits before a rejected password is tried again, in seconds. The last one repeats.
const RETRIES: [u64; 5] = [30, 120, 480, 1920, 3600];
const DAY_MS: u64 = 86_400_000;

/// Whether a client may use the reserved binds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Client {
    Known,
    Unknown,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Bind,
    /// The directory has rejected this password.
    Reject,
    /// The client's share of the limit is used up.
    Withhold,
}

/// The failed binds of one account.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Failures(pub(super) FailedBinds);

impl Failures {
    /// 0: none.
    pub(super) fn limit(&self) -> u32 {
        self.0.entry.map_or(0, |it| it.max_failed_binds)
    }

    fn window_ms(&self) -> Option<u64> {
        let seconds = self.0.entry?.lockout_window_seconds;
        (seconds > 0).then_some(u64::from(seconds) * 1000)
    }

    /// How long the record is kept.
    pub(super) fn lifetime_ms(&self) -> u64 {
        self.window_ms().map_or(365 * DAY_MS, |it| it + DAY_MS)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.count == 0 && self.0.rejected.is_empty()
    }

    pub(super) fn count(&self, now_ms: u64) -> u32 {
        // In both directions: a clock that was far ahead must not freeze the count.
        let age = now_ms.abs_diff(self.0.last_ms);
        match self.window_ms() {
            Some(window) if age > window => 0,
            _ => self.0.count,
        }
    }

    fn position(&self, tag: u16) -> Option<usize> {
        let mut rejected = self.0.rejected.iter();
        rejected.position(|it| it.tag == u32::from(tag))
    }

    pub(super) fn decide(&self, tag: u16, client: Client, now_ms: u64) -> Decision {
        let (limit, count) = (self.limit(), self.count(now_ms));
        let fits = |share| limit == 0 || count == 0 || count < share;
        if let Some(index) = self.position(tag) {
            let rejected = &self.0.rejected[index];
            let wait = RETRIES[(rejected.binds as usize).clamp(1, RETRIES.len()) - 1];
            let is_due = now_ms.abs_diff(rejected.last_ms) >= wait * 1000;
            // Guesses must not hold back a right password that was refused, as outside logon hours.
            let share = match client == Client::Known && count >= limit / 2 {
                true => limit.saturating_sub(2),
                false => (limit / 2).saturating_sub(1),
            };
            return match is_due && fits(share) {
                true => Decision::Bind,
                false => Decision::Reject,
            };
        }
        match self.wait_ms(client, now_ms) {
            0 => Decision::Bind,
            _ => Decision::Withhold,
        }
    }

    /// How long a client's new passwords are withheld at most.
    pub(super) fn wait_ms(&self, client: Client, now_ms: u64) -> u64 {
        let share = match client {
            Client::Known => self.limit(),
            Client::Unknown => self.limit() / 2,
        };
        if share == 0 || self.count(now_ms) < share {
            return 0;
        }
        let age = now_ms.abs_diff(self.0.last_ms);
        self.window_ms().map_or(self.lifetime_ms(), |window| {
            window.saturating_sub(age).max(1)
        })
    }

    pub(super) fn has_changed(&self, entry: BindEntry) -> bool {
        self.0.entry.is_some_and(|old| old.stamp != entry.stamp)
    }

    /// After a password change or an unlock, any password may be right.
    pub(super) fn observe(&mut self, entry: BindEntry) {
        if self.has_changed(entry) {
            self.0.rejected.clear();
            self.0.count = self.0.count.min(entry.failures);
        }
        if entry.failures == 0 && self.0.entry.is_some_and(|old| old.failures > 0) {
            // A login to another service has reset the server's count.
            self.0.count = 0;
        }
        let lasting = if entry.lockout_window_seconds == 0 {
            entry.failures
        } else {
            0
        };
        // The server's failures leave the owner a bind, which resets them.
        let most = entry.max_failed_binds.saturating_sub(1);
        self.0.count = self.0.count.max(lasting.min(most));
        // Only whether there are any, so that their number causes no commit.
        let failures = lasting.min(1);
        self.0.entry = Some(BindEntry { failures, ..entry });
    }

    /// Other rejected passwords stay, since an old phone will send its own again.
    pub(super) fn accept(&mut self, tag: u16) {
        self.0.count = 0;
        self.0.entry = self.0.entry.map(|it| BindEntry { failures: 0, ..it });
        self.forget(tag);
    }

    pub(super) fn forget(&mut self, tag: u16) {
        self.0.rejected.retain(|it| it.tag != u32::from(tag));
    }

    pub(super) fn add(&mut self, binds: u32, now_ms: u64) {
        self.0.count = self.count(now_ms).saturating_add(binds);
        self.0.last_ms = now_ms;
    }

    /// Remembers a rejected password. Guesses do not displace those of the owner's devices.
    pub(super) fn reject(&mut self, tag: u16, client: Client, now_ms: u64) {
        let old = self.position(tag).map(|it| self.0.rejected.remove(it));
        let (old, rejected) = (old.unwrap_or_default(), &mut self.0.rejected);
        if rejected.len() >= REMEMBERED {
            let guess = rejected.iter().position(|it| !it.known);
            rejected.remove(guess.unwrap_or(0));
        }
        rejected.push(RejectedPassword {
            tag: tag.into(),
            binds: old.binds.saturating_add(1),
            last_ms: now_ms,
            known: old.known || client == Client::Known,
        });
    }

    /// Leaves at least one reserved bind. More could lock the account, since the directory's count stays.
    pub(super) fn allow_one(&mut self) {
        self.0.count = self.0.count.min(self.limit().saturating_sub(1));
        // An old phone would take the last bind.
        if self.0.count + 1 != self.limit() {
            self.0.rejected.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::Client::{Known, Unknown};
    use super::*;

    const RIGHT: u16 = 0;
    const OLD: u16 = 1;
    const WINDOW_MS: u64 = 1_800_000;
    const ENTRY: BindEntry = BindEntry {
        stamp: 0,
        failures: 0,
        max_failed_binds: 8,
        lockout_window_seconds: 1800,
    };

    fn under(entry: BindEntry) -> Failures {
        let mut failures = Failures::default();
        failures.observe(entry);
        failures
    }

    /// Returns whether the password reached the directory.
    fn send(failures: &mut Failures, tag: u16, client: Client, now_ms: u64) -> bool {
        let is_bound = failures.decide(tag, client, now_ms) == Decision::Bind;
        if is_bound && tag == RIGHT {
            failures.accept(tag);
        } else if is_bound {
            failures.add(1, now_ms);
            failures.reject(tag, client, now_ms);
        }
        is_bound
    }

    fn guess(failures: &mut Failures, client: Client, now_ms: u64) -> usize {
        (100..200)
            .filter(|tag| send(failures, *tag, client, now_ms))
            .count()
    }

    #[test]
    fn guesses_and_an_old_phone_lock_neither_the_directory_nor_the_owner() {
        for seed in 0..50 {
            let (mut random, mut failures) = (fastrand::Rng::with_seed(seed), under(ENTRY));
            let (mut now_ms, mut in_directory, mut failed_ms) = (0, 0, 0);
            for _ in 0..2000 {
                now_ms += random.u64(..=seed * 10_000);
                if now_ms - failed_ms > WINDOW_MS {
                    in_directory = 0;
                }
                let (tag, client) = match random.u8(..100) {
                    0 => (RIGHT, Known),
                    1..30 => (OLD, Known),
                    _ => (random.u16(2..), Unknown),
                };
                match (tag, send(&mut failures, tag, client, now_ms)) {
                    (RIGHT, true) => in_directory = 0,
                    (RIGHT, false) => panic!("seed {seed}: the owner is refused"),
                    (_, true) => (in_directory, failed_ms) = (in_directory + 1, now_ms),
                    (_, false) => {}
                }
                assert!(in_directory <= 6, "seed {seed}");
            }
        }
    }

    #[test]
    fn an_old_phone_binds_about_hourly_and_leaves_a_bind_for_a_new_network() {
        for max_failed_binds in [0, 4, 8] {
            let (mut failures, mut binds) = (
                under(BindEntry {
                    max_failed_binds,
                    ..ENTRY
                }),
                0,
            );
            for now_ms in (0..DAY_MS).step_by(10_000) {
                binds += u32::from(send(&mut failures, OLD, Known, now_ms));
                assert_eq!(failures.decide(RIGHT, Unknown, now_ms), Decision::Bind);
            }
            assert!((24..=28).contains(&binds), "{binds}");
        }
    }

    #[test]
    fn binds_return_with_the_window_an_unlock_or_a_new_password() {
        let mut failures = under(ENTRY);
        assert_eq!(guess(&mut failures, Unknown, 0), 4);
        assert_eq!(guess(&mut failures, Known, 0), 4);
        assert_eq!(guess(&mut failures, Known, WINDOW_MS), 0);
        assert_eq!(guess(&mut failures.clone(), Known, WINDOW_MS + 1), 8);
        failures.allow_one();
        assert_eq!(guess(&mut failures, Unknown, 0), 0);
        assert_eq!(guess(&mut failures, Known, 0), 1);
        failures.observe(BindEntry {
            stamp: 1,
            failures: 6,
            lockout_window_seconds: 0,
            ..ENTRY
        });
        assert_eq!(failures.decide(100, Known, 0), Decision::Bind);
        assert_eq!(guess(&mut failures, Known, 0), 2);
        assert_eq!(guess(&mut failures, Known, DAY_MS), 0);
    }

    #[test]
    fn the_servers_count_applies_if_it_never_expires() {
        for (shown, left) in [(5, 3), (50, 1)] {
            let mut failures = under(BindEntry {
                failures: shown,
                lockout_window_seconds: 0,
                ..ENTRY
            });
            assert_eq!(guess(&mut failures, Unknown, DAY_MS), 0);
            assert_eq!(guess(&mut failures, Known, DAY_MS), left);
            failures.observe(BindEntry {
                lockout_window_seconds: 0,
                ..ENTRY
            });
            assert_eq!(failures.decide(RIGHT, Unknown, DAY_MS), Decision::Bind);
        }
    }

    #[test]
    fn a_right_password_that_was_refused_is_retried_during_guessing() {
        let mut failures = under(ENTRY);
        failures.add(1, 0);
        failures.reject(RIGHT, Known, 0);
        assert_eq!(guess(&mut failures, Unknown, 0), 3);
        assert_eq!(failures.decide(RIGHT, Known, 29_999), Decision::Reject);
        assert_eq!(failures.decide(RIGHT, Known, 30_000), Decision::Bind);
        failures.allow_one();
        assert_eq!(failures.decide(RIGHT, Known, 0), Decision::Bind);
    }

    #[test]
    fn a_second_good_login_changes_nothing() {
        let mut failures = under(ENTRY);
        assert!(send(&mut failures, OLD, Known, 0) && send(&mut failures, RIGHT, Known, 1));
        let before = failures.clone();
        failures.observe(BindEntry {
            failures: 3,
            ..ENTRY
        });
        assert!(!send(&mut failures, OLD, Known, 2) && send(&mut failures, RIGHT, Known, 3));
        assert_eq!(failures, before);
    }

    #[test]
    fn the_stored_value_is_golden() {
        let mut failures = under(BindEntry { stamp: 5, ..ENTRY });
        failures.0.account = 7;
        send(&mut failures, OLD, Known, 9);
        let golden = b"\x08\x07\x10\x01\x18\x09\x22\x08\x08\x01\x10\x01\x18\x09\x20\x01\
            \x2a\x0e\x09\x05\0\0\0\0\0\0\0\x18\x08\x20\x88\x0e";
        assert_eq!(failures.0.encode_to_vec(), golden);
    }
}
