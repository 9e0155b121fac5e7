//! Writes our `Authentication-Results` field (RFC 8601).

use postino_proto::routing::v1::{AuthResult, DmarcPolicy, FromProblem, VerifyResponse};
use postino_types::{Domain, ReversePath};

use super::decision::Action;
use crate::checks::{Mail, NewField};

/// The field's name.
pub(crate) const FIELD: &str = "Authentication-Results";

/// The field, with one result per line.
pub(super) fn write(
    hostname: &Domain,
    mail: &Mail,
    results: &VerifyResponse,
    action: &Action,
) -> Option<NewField> {
    let identity = match &mail.reverse_path {
        ReversePath::Address(address) => property("smtp.mailfrom", address.domain().as_str()),
        ReversePath::Null => property("smtp.helo", &mail.client.helo),
    };
    let mut lines = vec![
        hostname.to_string(),
        format!("spf={}{identity}", name(results.spf())),
    ];
    if results.dkim.is_empty() {
        lines.push("dkim=none".to_owned());
    }
    for dkim in &results.dkim {
        let (result, reason) = (name(dkim.result()), comment(&dkim.reason));
        let (domain, selector) = (
            property("header.d", &dkim.domain),
            property("header.s", &dkim.selector),
        );
        lines.push(format!("dkim={result}{reason}{domain}{selector}"));
    }
    lines.push(format!("arc={}", name(results.arc())));
    lines.extend(dmarc_lines(results, action));
    NewField::new(FIELD, lines.join(";\r\n\t"))
}

fn dmarc_lines(results: &VerifyResponse, action: &Action) -> Vec<String> {
    let problem = match results.from_problem() {
        FromProblem::None => None,
        FromProblem::Invalid => Some("no valid From domain"),
        FromProblem::SeveralFields => Some("several From fields"),
        FromProblem::TooManyDomains => Some("too many From domains"),
    };
    if let Some(problem) = problem {
        return vec![format!("dmarc=permerror ({problem}, {})", action.name())];
    }
    let lines = results.dmarc.iter().map(|dmarc| {
        let policy = match dmarc.policy() {
            DmarcPolicy::None => "none",
            DmarcPolicy::Quarantine => "quarantine",
            DmarcPolicy::Reject => "reject",
        };
        let note = match dmarc.result() {
            AuthResult::Fail => format!(" (policy {policy}, {})", action.name()),
            _ => String::new(),
        };
        let from = property("header.from", &dmarc.domain);
        format!("dmarc={}{note}{from}", name(dmarc.result()))
    });
    lines.collect()
}

/// One result per method: the best of DKIM and the worst of DMARC.
pub(super) fn summary(results: &VerifyResponse) -> [(&'static str, &'static str); 4] {
    let dkim = results.dkim.iter().map(|dkim| dkim.result());
    let dkim = dkim.min_by_key(|result| *result != AuthResult::Pass);
    let dmarc = results.dmarc.iter().map(|dmarc| dmarc.result());
    let dmarc =
        dmarc.min_by_key(|result| (*result != AuthResult::Fail, *result == AuthResult::Pass));
    let dmarc = dmarc.filter(|_| results.from_problem() == FromProblem::None);
    [
        ("spf", name(results.spf())),
        ("dkim", name(dkim.unwrap_or(AuthResult::None))),
        ("arc", name(results.arc())),
        ("dmarc", name(dmarc.unwrap_or(AuthResult::Permerror))),
    ]
}

pub(super) fn name(result: AuthResult) -> &'static str {
    match result {
        AuthResult::None => "none",
        AuthResult::Pass => "pass",
        AuthResult::Fail => "fail",
        AuthResult::Softfail => "softfail",
        AuthResult::Neutral => "neutral",
        AuthResult::Temperror => "temperror",
        AuthResult::Permerror => "permerror",
    }
}

/// The sender chooses these values. Anything but a plain name is left out, since filters that
/// search the field for `dmarc=pass` would find it inside quotes too.
fn property(name: &str, value: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    match (1..=253).contains(&value.len()) && value.bytes().all(plain) {
        true => format!(" {name}={value}"),
        false => String::new(),
    }
}

/// `text` is one of routing's fixed reasons.
fn comment(text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!(" ({text})"),
    }
}
