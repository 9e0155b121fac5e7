//! What a user's entry says about failed binds and locks.

use postino_proto::admin::v1::LdapSettings;
use postino_proto::routing::v1::BindEntry;

use super::entry::Entry;
use super::user::{PASSWORD_CHANGED, generalized_time};

/// OpenLDAP leaves it in place when the lock expires.
const LOCKED_AT: &str = "pwdAccountLockedTime";
/// These change when an entry is locked or unlocked.
const LOCKS: [&str; 4] = [
    LOCKED_AT,
    "lockoutTime",
    "msDS-User-Account-Control-Computed",
    "krbLastAdminUnlock",
];
const COUNTS: [&str; 2] = ["badPwdCount", "krbLoginFailedCount"];
const TIMES: &str = "pwdFailureTime";
/// How often a locked entry is tried again.
const LOCK_RETRY_MS: u64 = 60_000;

/// The attributes that [`state`] reads.
pub(super) fn attributes<'a>() -> Vec<&'a str> {
    [&PASSWORD_CHANGED[..], &LOCKS, &COUNTS, &[TIMES]].concat()
}

pub(super) fn state(entry: &Entry, settings: &LdapSettings, now_ms: u64) -> BindEntry {
    let (stamp, limit) = (stamp(entry), settings.max_failed_binds());
    if entry.texts(LOCKED_AT).next().is_some() {
        // Only a bind shows whether the lock has expired. Each new stamp renews the reserved binds.
        return BindEntry {
            stamp: stamp.wrapping_add(now_ms / LOCK_RETRY_MS),
            failures: limit / 2,
            max_failed_binds: limit,
            lockout_window_seconds: 0,
        };
    }
    BindEntry {
        stamp,
        failures: failures(entry),
        max_failed_binds: limit,
        lockout_window_seconds: window(entry, settings.lockout_window_seconds()),
    }
}

fn stamp(entry: &Entry) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for name in PASSWORD_CHANGED.iter().chain(&LOCKS) {
        let value = entry.texts(name).next().unwrap_or_default();
        hasher.update(value.as_bytes()).update(b"\n");
    }
    let mut stamp = [0; 8];
    hasher.finalize_xof().fill(&mut stamp);
    u64::from_le_bytes(stamp)
}

fn failures(entry: &Entry) -> u32 {
    let times = u32::try_from(entry.texts(TIMES).count()).unwrap_or(u32::MAX);
    let counts = COUNTS.iter().flat_map(|name| entry.texts(name));
    counts.flat_map(str::parse::<u32>).fold(times, u32::max)
}

/// The configured window in seconds, or 0 (never) if the server keeps failures for longer, as OpenLDAP does
/// by default. It drops expired failures whenever it adds one.
fn window(entry: &Entry, configured: u32) -> u32 {
    let times = || entry.texts(TIMES).filter_map(generalized_time);
    match times().min().zip(times().max()) {
        Some((first, last)) if last - first > i64::from(configured) => 0,
        _ => configured,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldap::user::tests::entry;

    #[test]
    fn a_new_password_or_a_lock_changes_the_stamp_and_a_failure_does_not() {
        for (name, changes, count) in [
            ("pwdlastset", true, 0),
            ("lockouttime", true, 0),
            ("badpwdcount", false, 3),
            ("pwdfailuretime", false, 1),
        ] {
            let found = entry(&[(name, "3")]);
            assert_eq!(stamp(&found) != stamp(&entry(&[])), changes, "{name}");
            assert_eq!(failures(&found), count, "{name}");
        }
    }

    #[test]
    fn a_lock_that_may_have_expired_renews_the_reserve_each_minute() {
        let settings = LdapSettings {
            max_failed_binds: Some(8),
            ..LdapSettings::default()
        };
        let locked = entry(&[(LOCKED_AT, "20240301120000Z")]);
        let [first, same, next] = [0, 59_999, 60_000].map(|now| state(&locked, &settings, now));
        assert!(first == same && first.stamp != next.stamp);
        assert_eq!(next.failures, 4);
    }

    #[test]
    fn failures_that_outlast_the_window_never_expire() {
        let found = entry(&[
            (TIMES, "20240301120000.000001Z"),
            (TIMES, "20240301123001.5Z"),
        ]);
        assert_eq!(window(&found, 1800), 0);
        assert_eq!(window(&found, 3600), 3600);
        assert_eq!(window(&entry(&[]), 1800), 1800);
    }
}
