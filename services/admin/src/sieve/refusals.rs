//! Warns that a domain's `before` script cannot stop forwarding.

use postino_sieve::{Limits, Refusal, refusals};
use postino_types::shell;

/// The most bytes of a rule's reason.
const MAX_REASON: usize = 200;

/// One warning for each command that refuses or discards mail, with the rule that covers forwarding too.
pub(super) fn warnings(domain: &str, source: &[u8]) -> Vec<String> {
    let found = refusals(source, &Limits::default()).unwrap_or_default();
    found.iter().map(|it| warning(domain, it)).collect()
}

fn warning(domain: &str, refusal: &Refusal) -> String {
    let Refusal { line, command, .. } = refusal;
    let flag = |(name, value): &(&str, String)| format!(" --{name} {}", shell::quoted(value));
    let conditions: String = match &refusal.flags {
        Some(flags) => flags.iter().map(flag).collect(),
        None => " CONDITIONS".to_owned(),
    };
    let fits = |reason: &str| {
        reason.len() <= MAX_REASON && reason.is_ascii() && !reason.contains(char::is_control)
    };
    let action = match refusal.reason.as_deref().map(str::trim) {
        Some(reason) if fits(reason) => format!("--reject={}", shell::quoted(reason)),
        Some(_) => "--reject".to_owned(),
        None => "--quarantine".to_owned(),
    };
    format!(
        "line {line}: {command} does not stop an account's forwarding; a rule does: postino rule add \
         {command}-{line} --domain {domain} --direction incoming,internal{conditions} {action}"
    )
}
