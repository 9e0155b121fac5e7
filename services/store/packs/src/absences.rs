//! Remembers for a moment that an object is missing or archived. Otherwise a mailbox with thousands of
//! messages in it would take a request for each.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use crate::link::Defect;

/// After this many failed requests, each within [`TIME`] of the last, no more are made for that time.
const FAILURES: u32 = 16;
const TIME: Duration = Duration::from_secs(1);

/// By the fingerprints of packs.
#[derive(Default)]
pub(crate) struct Absences(HashMap<u64, Absence>);

struct Absence {
    defect: Defect,
    failures: u32,
    until: Instant,
}

impl Absences {
    pub(crate) fn note(&mut self, object: u64, defect: Defect, now: Instant) {
        self.0.retain(|_, absence| absence.until > now);
        let failures = self.0.get(&object).map_or(0, |it| it.failures);
        let absence = Absence {
            defect,
            failures: failures.saturating_add(1),
            until: now + TIME,
        };
        self.0.insert(object, absence);
    }

    pub(crate) fn get(&self, object: u64, now: Instant) -> Option<Defect> {
        let absence = self.0.get(&object)?;
        (absence.failures >= FAILURES && absence.until > now).then_some(absence.defect)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_burst_of_failures_is_remembered_and_only_briefly() {
        let (mut absences, now) = (Absences::default(), Instant::now());
        for _ in 0..FAILURES {
            assert_eq!(absences.get(1, now), None);
            absences.note(1, Defect::Archived, now);
        }
        assert_eq!(absences.get(1, now), Some(Defect::Archived));
        assert_eq!(absences.get(2, now), None);
        assert_eq!(absences.get(1, now + TIME), None);
        absences.note(1, Defect::Missing, now + TIME);
        assert_eq!(absences.get(1, now + TIME), None);
    }
}
