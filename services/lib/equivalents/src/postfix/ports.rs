//! The SMTP ports of master.cf, and whose mail their restrictions accept (SMTPD_ACCESS_README).

use std::collections::BTreeSet;

use crate::read::{MAIN, Program};
use crate::site::{Given, Site};
use crate::values::{self, is_loopback, is_yes};

/// A client must pass each of these lists.
const LISTS: [&str; 7] = [
    "smtpd_client_restrictions",
    "smtpd_helo_restrictions",
    "smtpd_sender_restrictions",
    "smtpd_relay_restrictions",
    "smtpd_recipient_restrictions",
    "smtpd_data_restrictions",
    "smtpd_end_of_data_restrictions",
];
/// The services that are port 25 on all addresses.
const MX: [&str; 3] = ["smtp/inet", "25/inet", "smtpd/pass"];

/// What a parameter applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Service {
    /// Port 25, or main.cf.
    Mx,
    Submission,
    /// Another port.
    Listener,
    /// The way to or from a content filter.
    Filter,
    /// A transport, or another daemon.
    Daemon,
}

impl Service {
    pub(super) fn of(site: &Site<'_>, scope: &str) -> Self {
        if scope == MAIN || MX.contains(&scope) {
            return Self::Mx;
        }
        let filters = || {
            let is_filter = |name: &str| name == "content_filter" || name == "smtpd_proxy_filter";
            site.settings
                .iter()
                .filter(move |it| is_filter(&it.name) && !it.value.is_empty())
        };
        let Some(listener) = scope.strip_suffix("/inet") else {
            let name = scope
                .strip_suffix("/unix")
                .filter(|it| !["smtp", "relay", "lmtp"].contains(it));
            return match name.is_some() && filters().any(|it| it.value.split(':').next() == name) {
                true => Self::Filter,
                false => Self::Daemon,
            };
        };
        let (address, port) = listener.rsplit_once(':').unwrap_or(("", listener));
        let skips_filter = || {
            ["content_filter", "smtpd_proxy_filter"]
                .iter()
                .any(|it| site.get(scope, it) == Some(""))
        };
        match port {
            "smtp" | "25" => Self::Mx,
            "submission" | "submissions" | "smtps" | "587" | "465" => Self::Submission,
            _ if is_loopback(address) && skips_filter() && filters().next().is_some() => {
                Self::Filter
            }
            _ => Self::Listener,
        }
    }
}

/// A kind of client and recipient.
#[derive(Debug, Clone, Copy)]
pub(super) struct Case {
    /// The client is in `mynetworks`.
    pub(super) is_trusted: bool,
    pub(super) has_login: bool,
    /// The recipient's domain is neither hosted nor a relay domain.
    pub(super) is_remote: bool,
}

/// One restriction of a list.
pub(super) struct Step<'a> {
    /// In lower case.
    pub(super) word: String,
    pub(super) argument: Option<&'a str>,
    /// It would refuse, but follows `warn_if_reject`.
    pub(super) only_warns: bool,
}

pub(super) fn steps(list: &str) -> Vec<Step<'_>> {
    let takes_argument = [
        "check_",
        "reject_rbl",
        "reject_rhsbl",
        "permit_dnswl",
        "permit_rhswl",
        "sleep",
    ];
    let (mut steps, mut words) = (Vec::new(), values::words(list).into_iter());
    let mut warns = false;
    while let Some(word) = words.next() {
        let word = word.to_ascii_lowercase();
        if word == "warn_if_reject" {
            warns = true;
            continue;
        }
        let has_argument = takes_argument.iter().any(|it| word.starts_with(it));
        steps.push(Step {
            argument: has_argument.then(|| words.next()).flatten(),
            only_warns: warns && (word.starts_with("reject") || word.starts_with("defer")),
            word,
        });
        warns = false;
    }
    steps
}

/// An SMTP server of master.cf.
pub(super) struct Port<'a> {
    site: &'a Site<'a>,
    pub(super) scope: &'a str,
    pub(super) service: Service,
}

impl<'a> Port<'a> {
    /// `postconf -P` omits a service without overrides, so main.cf stands for port 25 unless that has some.
    pub(super) fn all(site: &'a Site<'a>) -> Vec<Self> {
        let settings = site
            .settings
            .iter()
            .filter(|it| it.program == Program::Postfix);
        let mut scopes: BTreeSet<&str> = settings.map(|it| it.scope.as_str()).collect();
        if MX.iter().any(|it| scopes.contains(it)) {
            scopes.remove(MAIN);
        }
        let ports = scopes.into_iter().map(|scope| Self {
            site,
            scope,
            service: Service::of(site, scope),
        });
        ports
            .filter(|it| !matches!(it.service, Service::Filter | Service::Daemon))
            .collect()
    }

    /// The ports on which a setting is in effect.
    pub(super) fn using(given: &Given<'a>) -> Vec<Self> {
        let (scope, name) = (given.setting.scope.as_str(), given.setting.name.as_str());
        let mut ports = Self::all(given.site);
        ports.retain(|it| {
            it.scope == scope || (scope == MAIN && it.site.get(it.scope, name).is_none())
        });
        ports
    }

    /// A default that is not known stays a variable.
    pub(super) fn networks(&self) -> String {
        self.site.expand(self.scope, "$mynetworks")
    }

    pub(super) fn value(&self, name: &str) -> String {
        self.site.value(self.scope, name)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        is_yes(&self.value(name))
    }

    pub(super) fn has_logins(&self) -> bool {
        self.is_on("smtpd_sasl_auth_enable")
    }

    pub(super) fn requires_tls(&self) -> bool {
        self.is_on("smtpd_tls_wrappermode")
            || match self.value("smtpd_tls_security_level").as_str() {
                "" => self.is_on("smtpd_enforce_tls"),
                level => level.eq_ignore_ascii_case("encrypt"),
            }
    }

    /// Whether one of its lists has this restriction.
    pub(super) fn mentions(&self, word: &str) -> bool {
        LISTS
            .iter()
            .any(|list| steps(&self.value(list)).iter().any(|it| it.word == word))
    }

    /// The cases that can occur here.
    pub(super) fn cases(&self) -> Vec<Case> {
        let (has_networks, has_logins) = (!self.networks().is_empty(), self.has_logins());
        let all = (0..8).map(|bits| Case {
            is_trusted: bits & 1 != 0,
            has_login: bits & 2 != 0,
            is_remote: bits & 4 != 0,
        });
        all.filter(|it| (has_networks || !it.is_trusted) && (has_logins || !it.has_login))
            .collect()
    }

    /// The step that ends a list for this case, and whether it permits. Tests of anything else are taken not to match.
    pub(super) fn end(&self, list: &str, case: Case) -> Option<(usize, bool)> {
        // Without the delay, the first two lists run before AUTH, and the third before RCPT.
        let runs_early =
            |count: usize| !self.is_on("smtpd_delay_reject") && LISTS[..count].contains(&list);
        let (has_login, has_recipient) = (case.has_login && !runs_early(2), !runs_early(3));
        let permits = |step: &Step<'_>| match step.word.as_str() {
            _ if step.only_warns => None,
            "permit" => Some(true),
            "permit_mynetworks" => case.is_trusted.then_some(true),
            "permit_sasl_authenticated" => has_login.then_some(true),
            "permit_auth_destination" => (has_recipient && !case.is_remote).then_some(true),
            "reject_unauth_destination" | "defer_unauth_destination" => {
                (has_recipient && case.is_remote).then_some(false)
            }
            "reject_sender_login_mismatch" | "reject_authenticated_sender_login_mismatch" => {
                (has_login && self.value("smtpd_sender_login_maps").is_empty()).then_some(false)
            }
            "reject" | "defer" | "defer_if_permit" => Some(false),
            _ => None,
        };
        let list = self.value(list);
        steps(&list)
            .iter()
            .enumerate()
            .find_map(|(at, step)| Some((at, permits(step)?)))
    }

    pub(super) fn accepts(&self, case: Case) -> bool {
        LISTS
            .iter()
            .all(|list| self.end(list, case).is_none_or(|it| it.1))
    }

    /// Whether it accepts one of the cases that fit.
    pub(super) fn accepts_any(&self, fits: impl Fn(Case) -> bool) -> bool {
        self.cases()
            .into_iter()
            .any(|it| fits(it) && self.accepts(it))
    }

    /// Whether Postino's listener of the same kind accepts this case.
    pub(super) fn postino_accepts(&self, case: Case) -> bool {
        match self.service {
            Service::Mx => !case.has_login && !case.is_remote,
            Service::Submission => case.has_login,
            _ => false,
        }
    }
}
