//! The settings that change while a process runs, and their temporary overrides.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use tracing::Level;
use tracing_subscriber::EnvFilter;

use crate::export::environment;
use crate::filter::{AUDIT, LogFilter};
use crate::init::{InitError, TelemetryConfig};
use crate::role::Role;
use crate::sampler::Share;

/// The most characters of an override's filter: all that the audit log keeps of an argument.
const LONGEST_FILTER: usize = 500;

/// The overrides that the stores last reported, each with its end.
static OVERRIDES: Mutex<Vec<(Override, Instant)>> = Mutex::new(Vec::new());

/// Replaces the overrides that this process knows. Each ends at its instant, also without another call.
pub fn set_overrides(overrides: Vec<(Override, Instant)>) {
    *OVERRIDES.lock().unwrap_or_else(PoisonError::into_inner) = overrides;
}

/// What `postino telemetry set` changes for a while.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Override {
    /// It applies to the processes that have this role; `None`: to all.
    pub role: Option<Role>,
    /// Directives that follow those of `telemetry.log`, and so win for the same target. May be empty.
    pub log: String,
    /// Replaces `telemetry.sampling`.
    pub sampling: Option<f64>,
    /// Replaces `telemetry.read_sampling`.
    pub read_sampling: Option<f64>,
}

/// Why an [`Override`] is refused.
#[derive(Debug, thiserror::Error)]
pub enum OverrideError {
    /// It changes nothing.
    #[error("name a log filter or a sampling fraction")]
    Empty,
    /// A sampling fraction is out of range.
    #[error("the sampling fraction {0} is not between 0 and 1")]
    Fraction(f64),
    /// The filter is too long, or has other characters.
    #[error("the log filter must have at most {LONGEST_FILTER} ASCII characters, and no spaces")]
    Text,
    /// A directive has no level, or the level `off`.
    #[error(
        "{0:?} in the log filter must be LEVEL or TARGET=LEVEL, with the level error, warn, info, debug or trace"
    )]
    Level(String),
    /// A directive names the audit log.
    #[error("the log filter cannot change the target audit")]
    Audit,
    /// `tracing` cannot read the filter.
    #[error("the log filter: {0}")]
    Syntax(#[from] tracing_subscriber::filter::ParseError),
}

impl Override {
    /// Refuses what cannot be applied, and what would hide errors or admin actions.
    pub fn check(&self) -> Result<(), OverrideError> {
        let mut fractions = [self.sampling, self.read_sampling].into_iter().flatten();
        if let Some(bad) = fractions.find(|it| !(0.0..=1.0).contains(it)) {
            return Err(OverrideError::Fraction(bad));
        }
        if self.log.is_empty() {
            let fraction = self.sampling.or(self.read_sampling);
            return fraction.map(drop).ok_or(OverrideError::Empty);
        }
        if self.log.len() > LONGEST_FILTER || !self.log.bytes().all(|it| it.is_ascii_graphic()) {
            return Err(OverrideError::Text);
        }
        for directive in self.log.split(',') {
            let (selector, level) = directive.rsplit_once('=').unwrap_or(("", directive));
            if level.parse::<Level>().is_err() {
                return Err(OverrideError::Level(directive.to_owned()));
            }
            if selector.starts_with(AUDIT) {
                return Err(OverrideError::Audit);
            }
        }
        EnvFilter::try_new(&self.log)?;
        Ok(())
    }
}

/// The log filter and the sampling fractions of a process.
#[derive(Debug, Clone, PartialEq)]
pub struct LiveSettings {
    /// As `telemetry.log`.
    pub log: String,
    /// As `telemetry.sampling`.
    pub sampling: f64,
    /// As `telemetry.read_sampling`.
    pub read_sampling: Option<f64>,
}

impl LiveSettings {
    /// The names of these settings.
    pub const NAMES: [&'static str; 3] = [
        "telemetry.log",
        "telemetry.sampling",
        "telemetry.read_sampling",
    ];

    /// The configured values, with `OTEL_TRACES_SAMPLER`. A process that must not export samples nothing.
    pub fn of(config: &TelemetryConfig) -> Self {
        let (target, _) = environment::read(config, |name| std::env::var(name).ok());
        Self {
            log: config.log.clone(),
            sampling: target.map_or(0.0, |target| target.sampling),
            read_sampling: config.read_sampling,
        }
    }

    /// These values under the overrides that now apply to a process with `roles`.
    pub fn overridden(self, roles: &[Role]) -> Self {
        let overrides = OVERRIDES.lock().unwrap_or_else(PoisonError::into_inner);
        self.under(&overrides, roles, Instant::now())
    }

    /// The override of a role wins over the one for all processes.
    fn under(mut self, overrides: &[(Override, Instant)], roles: &[Role], now: Instant) -> Self {
        let running = overrides.iter().filter(|(_, end)| *end > now);
        let mut own = Vec::from_iter(running.map(|(it, _)| it));
        own.retain(|it| it.role.is_none_or(|role| roles.contains(&role)));
        own.sort_by_key(|it| it.role);
        for one in own {
            if !one.log.is_empty() {
                self.log = format!("{},{}", self.log, one.log);
            }
            self.sampling = one.sampling.unwrap_or(self.sampling);
            self.read_sampling = one.read_sampling.or(self.read_sampling);
        }
        self
    }
}

/// Changes the logs and traces of a running process.
#[derive(Debug, Clone)]
pub struct Controls {
    pub(crate) filter: LogFilter,
    pub(crate) share: Share,
}

impl Controls {
    /// The fractions apply to the traces that begin from now on. After an error, nothing has changed.
    pub fn apply(&self, settings: &LiveSettings) -> Result<(), InitError> {
        self.filter.replace(&settings.log)?;
        self.share.set(settings.sampling, settings.read_sampling);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn of(role: Option<Role>, log: &str, sampling: Option<f64>) -> Override {
        Override {
            role,
            log: log.to_owned(),
            sampling,
            read_sampling: None,
        }
    }

    #[test]
    fn an_override_that_cannot_work_or_hides_errors_is_refused() {
        let is_taken = |log: &str, sampling| of(None, log, sampling).check().is_ok();
        for good in ["debug", "warn,postino_queue=trace", "[smtp.session]=debug"] {
            assert!(is_taken(good, None), "{good}");
        }
        let long = "a=info,".repeat(80) + "info";
        for bad in [
            "",
            "debgu",
            "off",
            "0",
            "postino=off",
            "postino_queue",
            "postino_queue=",
            "x=y=info",
            "info,",
            "info, é=debug",
            "audit[{method}]=error",
            long.as_str(),
        ] {
            assert!(!is_taken(bad, None), "{bad}");
        }
        assert!(is_taken("", Some(0.0)) && is_taken("", Some(1.0)));
        for bad in [-0.1, 1.1, f64::NAN] {
            assert!(!is_taken("info", Some(bad)), "{bad}");
        }
    }

    #[test]
    fn a_role_wins_over_all_and_each_override_ends_by_itself() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let overrides = [
            (of(Some(Role::Queue), "a=trace", Some(1.0)), at(10)),
            (of(None, "a=debug", Some(0.5)), at(20)),
            (of(Some(Role::Access), "", Some(0.0)), at(30)),
        ];
        for (role, seconds, log, sampling) in [
            (Role::Queue, 0, "info,a=debug,a=trace", 1.0),
            (Role::Store, 0, "info,a=debug", 0.5),
            (Role::Queue, 10, "info,a=debug", 0.5),
            (Role::Queue, 20, "info", 0.1),
            (Role::Access, 20, "info", 0.0),
        ] {
            let settings = |log: &str, sampling| LiveSettings {
                log: log.to_owned(),
                sampling,
                read_sampling: Some(0.2),
            };
            let found = settings("info", 0.1).under(&overrides, &[role], at(seconds));
            assert_eq!(found, settings(log, sampling), "{role} {seconds}");
        }
    }
}
