//! Section `[objective]`.

use serde::{Deserialize, Serialize};

use crate::{Duration, SettingError};

/// Section `[objective]`: how prompt deliveries must be. Only metrics and alerts use it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ObjectiveConfig {
    /// A delivery is late if the cluster itself has delayed it for longer. The time of clients, DNS,
    /// remote sites, retries and holds does not count.
    pub own_delay: Duration,
    /// The fraction of deliveries that must not be late; at least 0.95, and below 1.
    pub target: f64,
}

impl Default for ObjectiveConfig {
    fn default() -> Self {
        Self {
            own_delay: Duration::secs(30),
            target: 0.99,
        }
    }
}

impl ObjectiveConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [
            (
                self.own_delay > Duration::default(),
                "own_delay must not be 0",
            ),
            // The critical alert needs 14.4 times the allowed fraction, which must stay below all deliveries.
            (
                (0.95..1.0).contains(&self.target),
                "target must be at least 0.95, and below 1",
            ),
        ];
        crate::check("objective", &rules)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_a_fraction_that_can_be_missed_and_met() {
        let is_valid = |target| {
            let config = ObjectiveConfig {
                target,
                ..ObjectiveConfig::default()
            };
            config.check().is_ok()
        };
        assert_eq!([0.95, 0.9999].map(is_valid), [true; 2]);
        assert_eq!([0.9, 1.0, 99.0, f64::NAN].map(is_valid), [false; 4]);
    }
}
