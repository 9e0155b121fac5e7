//! Rules as text and as JSON.

use postino_proto::mail::v1::{Rule, RuleAddress, RuleHeader};
use serde_json::{Value, json};

use crate::output;

/// The most characters of a value in a list of rules.
const BRIEF: usize = 48;

/// Conditions or actions on one line.
fn brief(parts: Vec<(&str, String)>) -> String {
    let part = |(name, text): (&str, String)| {
        let mut shown: String = output::harmless(&text).chars().take(BRIEF).collect();
        shown.extend((text.chars().count() > BRIEF).then_some('…'));
        format!("{name} {shown}").trim_end().to_owned()
    };
    Vec::from_iter(parts.into_iter().map(part)).join("; ")
}

fn conditions(rule: &Rule) -> String {
    let text = brief(rule.condition_texts());
    match text.is_empty() {
        true => "all mail".to_owned(),
        false => text,
    }
}

fn state(rule: &Rule) -> &'static str {
    if rule.disabled { "disabled" } else { "enabled" }
}

/// What a rule does, on one line.
pub(crate) fn summary(rule: &Rule) -> String {
    format!("{} -> {}", conditions(rule), brief(rule.action_texts()))
}

pub(super) const COLUMNS: [&str; 6] = ["scope", "position", "name", "state", "when", "then"];

pub(super) fn row(rule: &Rule, position: usize) -> Value {
    json!({
        "scope": if rule.domain.is_empty() { "global" } else { rule.domain.as_str() },
        "position": position,
        "name": rule.name,
        "state": state(rule),
        "when": conditions(rule),
        "then": brief(rule.action_texts()),
    })
}

/// All of a rule, with one line for each part.
pub(super) fn lines(rule: &Rule, position: usize) -> String {
    let head = vec![
        ("name", rule.label()),
        ("position", position.to_string()),
        ("state", state(rule).to_owned()),
    ];
    let line = |(name, text): (&str, String)| {
        let text = if text.is_empty() {
            "yes"
        } else {
            text.as_str()
        };
        let text = Vec::from_iter(text.lines().map(output::harmless));
        format!("{name:18}{}", text.join(&format!("\n{:18}", "")))
    };
    let all = [head, rule.condition_texts(), rule.action_texts()].concat();
    Vec::from_iter(all.into_iter().map(line)).join("\n")
}

/// With the keys of `postino apply`.
pub(super) fn object(rule: &Rule, position: usize) -> Value {
    let when = rule.conditions.clone().unwrap_or_default();
    let then = rule.actions.clone().unwrap_or_default();
    let texts = |all: &[RuleAddress]| Vec::from_iter(all.iter().map(|it| it.text.clone()));
    let fields = |all: &[RuleHeader]| Vec::from_iter(all.iter().map(RuleHeader::line));
    let given = |text: &str| Some(text.to_owned()).filter(|it| !it.is_empty());
    let footer = then.footer.unwrap_or_default();
    json!({
        "name": rule.name,
        "domain": given(&rule.domain),
        "position": position,
        "disabled": rule.disabled,
        "direction": Vec::from_iter(when.directions().map(|it| it.word())),
        "sender": texts(&when.senders),
        "except_sender": texts(&when.except_senders),
        "recipient": texts(&when.recipients),
        "except_recipient": texts(&when.except_recipients),
        "member": texts(&when.members),
        "except_member": texts(&when.except_members),
        "header": fields(&when.headers),
        "attachment": when.attachments,
        "larger_than": Some(when.size()).filter(|it| *it > 0),
        "forwarded": when.forwarded,
        "spam": when.spam,
        "reject": then.reject.map(|it| it.reason),
        "quarantine": then.quarantine.is_some(),
        "quarantine_days": then.quarantine.map(|it| it.days).filter(|it| *it > 0),
        "copy": texts(&then.copy),
        "set_header": fields(&then.set_headers),
        "remove_header": then.remove_headers,
        "set_sender": given(&then.set_sender),
        "tag": given(&then.tag),
        "footer": given(&footer.text),
        "footer_html": given(&footer.html),
        "stop": then.stop,
        "empty": when.empty_lists(),
        "gone": Vec::from_iter(rule.addresses().filter(|it| it.gone).map(|it| &it.text)),
    })
}

/// All warnings about a stored rule.
pub(super) fn warnings(rule: &Rule) -> Vec<String> {
    [postino_rules::warnings(rule), gone(rule)].concat()
}

/// A warning for each account or group of a rule that is gone.
pub(crate) fn gone(rule: &Rule) -> Vec<String> {
    let copies = rule.actions.as_ref().map_or(&[][..], |it| &it.copy[..]);
    let warning = |address: &RuleAddress| {
        let effect = match copies.contains(address) {
            true => "its journal reports go to the quarantine",
            false => "it matches nobody",
        };
        let (rule, address) = (rule.label(), &address.text);
        format!("rule {rule}: {address} is gone, so {effect}; postino rule set changes the rule")
    };
    rule.addresses().filter(|it| it.gone).map(warning).collect()
}
