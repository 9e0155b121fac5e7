//! What one client created, deleted and listed, and whether each list agrees with the acknowledgements
//! before it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use crate::load::journal::Fate;

/// A request. The client makes one at a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    /// It created the object of this name.
    Create(String, Fate),
    /// It deleted it.
    Delete(String, Fate),
    /// It read all objects. One whose content is wrong has a name that was never created.
    List(Vec<String>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Its creation may still happen.
    Coming,
    Present,
    /// Its deletion may still happen.
    Going,
    Absent,
}

/// Returns the number of acknowledged changes. An error names the first list that cannot be.
pub fn check(entries: &[Entry]) -> Result<usize> {
    let (mut states, mut acknowledged) = (BTreeMap::new(), 0);
    for (number, entry) in entries.iter().enumerate() {
        let (name, state) = match entry {
            Entry::Create(name, Fate::Acknowledged) => (name, State::Present),
            Entry::Create(name, Fate::Unknown) => (name, State::Coming),
            Entry::Delete(name, Fate::Acknowledged) => (name, State::Absent),
            Entry::Delete(name, Fate::Unknown) => (name, State::Going),
            Entry::List(names) => {
                let listed: BTreeSet<&String> = names.iter().collect();
                ensure!(
                    listed.len() == names.len(),
                    "request {number}: doubled in {names:?}"
                );
                let unknown = listed.iter().find(|name| !states.contains_key(**name));
                ensure!(
                    unknown.is_none(),
                    "request {number}: {unknown:?} was never created"
                );
                for (name, state) in &mut states {
                    *state = match (*state, listed.contains(*name)) {
                        (State::Present, false) => {
                            anyhow::bail!("request {number}: {name} is lost")
                        }
                        (State::Absent, true) => anyhow::bail!("request {number}: {name} is back"),
                        (State::Coming, true) => State::Present,
                        (State::Going, false) => State::Absent,
                        (state, _) => state,
                    };
                }
                continue;
            }
        };
        acknowledged += usize::from(matches!(state, State::Present | State::Absent));
        states.insert(name, state);
    }
    ensure!(acknowledged > 0, "no change was acknowledged");
    Ok(acknowledged)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// "+a" creates and "-a" deletes, with "?" unacknowledged. "=ab" lists.
    fn judge(requests: &str) -> Result<usize> {
        let entry = |request: &str| {
            let (name, fate) = match request[1..].strip_suffix('?') {
                Some(name) => (name, Fate::Unknown),
                None => (&request[1..], Fate::Acknowledged),
            };
            match &request[..1] {
                "+" => Entry::Create(name.to_owned(), fate),
                "-" => Entry::Delete(name.to_owned(), fate),
                _ => Entry::List(name.chars().map(String::from).collect()),
            }
        };
        check(&requests.split(' ').map(entry).collect::<Vec<_>>())
    }

    #[test]
    fn an_unacknowledged_change_may_happen_late_or_never() {
        assert_eq!(judge("+a +b? =a =ab -a? =ab =b -b =").unwrap(), 2);
        assert_eq!(judge("+a +b? -a? =a").unwrap(), 1);
    }

    #[test]
    fn a_list_that_contradicts_an_acknowledgement_or_an_earlier_list_is_found() {
        for (requests, error) in [
            ("+a =", "a is lost"),
            ("+a +b? =ab =a", "b is lost"),
            ("+a -a =a", "a is back"),
            ("+a -a? = =a", "a is back"),
            ("+a =aa", "doubled"),
            ("+a =ax", "never created"),
            ("+a? =a", "no change"),
        ] {
            let said = judge(requests).expect_err(requests).to_string();
            assert!(said.contains(error), "{requests}: {said}");
        }
    }
}
