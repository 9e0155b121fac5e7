//! The parameters of main.cf, and those that master.cf overrides.

mod restrictions;
mod rules;
mod table;

pub(crate) use restrictions::RESTRICTIONS;
pub(crate) use rules::{delimiters, tls_files};
pub(crate) use table::TABLE;

use crate::advice::{Advice, Topic};
use crate::read::{MAIN, Setting};
use crate::site::{Given, Site};

/// What a parameter applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Service {
    /// main.cf, port 25, or the default transport.
    Main,
    Submission,
    /// The way to or from a content filter.
    Filter,
    /// Another port.
    Listener,
    /// Another transport or daemon.
    Daemon,
}

impl Service {
    fn of(given: &Given<'_>) -> Self {
        let scope = given.setting.scope.as_str();
        let listener = scope.strip_suffix("/inet");
        match (scope, listener.and_then(|it| it.rsplit(':').next())) {
            // By convention, master.cf passes these variables to the submission ports.
            (MAIN, _) if given.setting.name.starts_with("mua_") => Self::Submission,
            (MAIN | "smtpd/pass" | "smtp/unix", _) | (_, Some("smtp" | "25")) => Self::Main,
            (_, Some("submission" | "submissions" | "smtps" | "587" | "465")) => Self::Submission,
            (_, Some(_)) if given.site.get(scope, "content_filter") == Some("") => Self::Filter,
            (_, Some(_)) => Self::Listener,
            _ if scope.contains("amavis") => Self::Filter,
            _ => Self::Daemon,
        }
    }
}

/// `is_first` says that no earlier setting has the same service.
pub(crate) fn advise(site: &Site<'_>, setting: &Setting, is_first: bool) -> Vec<Advice> {
    let value = site.expand(&setting.scope, &setting.value);
    let given = Given {
        site,
        setting,
        value,
    };
    let service = Service::of(&given);
    let mut all = match TABLE.find(&setting.name) {
        _ if service == Service::Filter => {
            vec![Advice::needless(
                "For the way to or from a content filter. Postino calls its filters itself.",
            )]
        }
        Some(row) if row.is_restrictions() && !given.value.is_empty() => {
            restrictions::advise(&given)
        }
        Some(row) => vec![row.advise(&given)],
        None if site.is_variable(&setting.name) => vec![Advice::needless(
            "A variable. Its value is checked where it is used.",
        )],
        None => vec![Advice::unknown()],
    };
    if service != Service::Main {
        all = all.into_iter().map(Advice::narrowed).collect();
    }
    if service == Service::Listener && is_first {
        let text = "Postino has one listener of each kind. Clients with a login use `listen.submission`, and \
                    those without one `listen.relay`. See routing.md.";
        let mut listener = Advice::lacking(text).about(Topic::Relaying);
        listener.subject = Some(setting.scope.clone());
        all.push(listener);
    }
    all
}
