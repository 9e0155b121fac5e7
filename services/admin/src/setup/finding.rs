//! The result of one check of `postino setup` or `postino domain check`.

use std::fmt;

use serde::Serialize;

use crate::output::harmless;

/// What a check has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Good,
    Bad,
    /// Nobody could say.
    Unknown,
}

/// A check that was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Finding {
    pub(crate) check: String,
    pub(crate) state: State,
    pub(crate) saw: String,
    /// What to do; empty if it is good.
    pub(crate) next: String,
}

impl Finding {
    pub(crate) fn good(check: impl Into<String>, saw: impl Into<String>) -> Self {
        Self {
            check: check.into(),
            state: State::Good,
            saw: saw.into(),
            next: String::new(),
        }
    }

    pub(crate) fn bad(
        check: impl Into<String>,
        saw: impl Into<String>,
        next: impl Into<String>,
    ) -> Self {
        Self {
            state: State::Bad,
            next: next.into(),
            ..Self::good(check, saw)
        }
    }

    /// A check that could not be made.
    pub(crate) fn unknown(
        check: impl Into<String>,
        why: impl Into<String>,
        next: impl Into<String>,
    ) -> Self {
        Self {
            state: State::Unknown,
            ..Self::bad(check, why, next)
        }
    }

    /// No answer from DNS, which says nothing about the domain.
    pub(super) fn unanswered(check: impl Into<String>, why: &str) -> Self {
        Self::unknown(
            check,
            why,
            "try again, or select another name server with --dns",
        )
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.state {
            State::Good => "good",
            State::Bad => "BAD",
            State::Unknown => "?",
        };
        write!(
            f,
            "{state:<5} {}: {}",
            harmless(&self.check),
            harmless(&self.saw)
        )?;
        match self.next.as_str() {
            "" => Ok(()),
            next => write!(f, "\n      -> {}", harmless(next)),
        }
    }
}
