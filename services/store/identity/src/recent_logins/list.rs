//! A list of an account's latest logins, and when an accepted one is worth a commit.

use std::cmp::Reverse;

use postino_proto::store::v1::{LoginEvent, LoginRecord};

use crate::known_sources::record::{COMMITS, HOUR_MS, spend};

/// Entries of a list.
const ENTRIES: usize = 10;
/// How far a stored time may be behind. The hourly commit keeps a busy client's time within that.
const PRECISION_MS: u64 = 2 * HOUR_MS;

fn place(list: &[LoginEvent], event: &LoginEvent) -> Option<usize> {
    let kind = (event.protocol, event.outcome, &event.client);
    let mut all = list.iter();
    all.position(|it| (it.protocol, it.outcome, &it.client) == kind)
}

/// Adds events to a list. Both are newest first. Those with one protocol, outcome and client share an entry.
pub(crate) fn merge(list: &mut Vec<LoginEvent>, events: &[LoginEvent]) {
    for event in events.iter().rev() {
        let mut new = event.clone();
        if let Some(old) = place(list, event).map(|place| list.remove(place)) {
            new.count = new.count.saturating_add(old.count);
            // Another leader may have stored a later login.
            new.at_ms = new.at_ms.max(old.at_ms);
        }
        list.insert(0, new);
    }
    // The latest events stay, even if a clock that was far ahead has stamped all others.
    list.truncate(ENTRIES);
    list.sort_by_key(|it| Reverse(it.at_ms));
}

/// Adds a login to those that are not stored. Returns whether the stored record is worth a read: for a client's
/// first login, after a pause, and ever more rarely in between, in case a commit has failed.
pub(crate) fn note(unsaved: &mut Vec<LoginEvent>, event: &LoginEvent) -> bool {
    let is_due = place(unsaved, event).is_none_or(|place| {
        let old = &unsaved[place];
        old.count.is_power_of_two() || event.at_ms.abs_diff(old.at_ms) >= HOUR_MS
    });
    merge(unsaved, std::slice::from_ref(event));
    is_due
}

/// Takes a commit for a login, if one is left, and if its client is not stored or its time is old.
pub(crate) fn take_commit(stored: &mut LoginRecord, event: &LoginEvent) -> bool {
    let known = place(&stored.logins, event).map(|place| stored.logins[place].at_ms);
    known.is_none_or(|at_ms| event.at_ms.abs_diff(at_ms) >= PRECISION_MS)
        && spend(&mut stored.logins_refilled_ms, COMMITS, event.at_ms)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    const DAY: u64 = 24 * 60;

    /// The commits beside the hourly ones, and the stored record, after a login each minute for a day.
    fn day(client: impl Fn(u64) -> u64) -> (u64, LoginRecord) {
        let (mut stored, mut unsaved, mut commits) = (LoginRecord::default(), Vec::new(), 0);
        for minute in 0..=DAY {
            let event = LoginEvent {
                client: client(minute).to_string(),
                at_ms: 1_800_000_000_000 + minute * 60_000,
                count: 1,
                ..LoginEvent::default()
            };
            let (may_be_new, is_hourly) = (note(&mut unsaved, &event), minute % 60 == 0);
            if is_hourly || may_be_new && take_commit(&mut stored, &event) {
                commits += u64::from(!is_hourly);
                merge(&mut stored.logins, &std::mem::take(&mut unsaved));
            }
        }
        (commits, stored)
    }

    #[test]
    fn a_regular_client_costs_one_commit_and_every_login_is_counted() {
        let (commits, stored) = day(|minute| minute % 3);
        let counts = Vec::from_iter(stored.logins.iter().map(|it| (&*it.client, it.count)));
        assert_eq!(counts, [("0", 481), ("2", 480), ("1", 480)]);
        assert_eq!(commits, 2);
    }

    #[test]
    fn changing_addresses_cost_bounded_commits() {
        let (commits, stored) = day(|minute| minute);
        assert_eq!(commits, COMMITS + 23);
        assert_eq!(stored.logins.len(), ENTRIES);
        assert_eq!(stored.logins[0].client, DAY.to_string());
    }

    #[test]
    fn the_stored_logins_are_golden() {
        let record = LoginRecord {
            logins: vec![LoginEvent {
                protocol: 1,
                outcome: 1,
                client: "::1".to_owned(),
                at_ms: 5,
                count: 6,
                ..LoginEvent::default()
            }],
            logins_refilled_ms: 7,
            ..LoginRecord::default()
        };
        let golden: &[u8] = b"\x32\x0d\x08\x01\x10\x01\x1a\x03::1\x30\x05\x38\x06\x38\x07";
        assert_eq!(record.encode_to_vec(), golden);
    }
}
