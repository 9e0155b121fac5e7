//! Whether a rule can be stored. The store checks its name and its addresses.

use postino_message::rewrite::is_settable;
use postino_message::text::HtmlText;
use postino_proto::mail::v1::{
    Rule, RuleActions, RuleConditions, RuleDirection, RuleFooter, RuleHeader,
};
use postino_types::EmailAddress;

use crate::rule::{action_names, has_edits};

/// Values of one condition.
const MAX_VALUES: usize = 1_000;
/// Values of the header condition, archives, and fields to set or remove.
const MAX_FEW: usize = 20;
const MAX_PATTERN: usize = 256;
const MAX_NAME: usize = 76;
const MAX_REASON: usize = 200;
const MAX_TAG: usize = 100;
const MAX_VALUE: usize = 2_000;
const MAX_FOOTER: usize = 16 << 10;
const MAX_DAYS: u32 = 3_650;
/// A rule must not forge the author, or what delivery and authentication rely on.
const PROTECTED: [&str; 8] = [
    "From",
    "Date",
    "Message-ID",
    "Received",
    "Delivered-To",
    "DKIM-Signature",
    "Authentication-Results",
    "X-Postino-Journal",
];

/// Why a rule is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(String);

fn require(holds: bool, cause: impl FnOnce() -> String) -> Result<(), Invalid> {
    match holds {
        true => Ok(()),
        false => Err(Invalid(cause())),
    }
}

/// Checks the conditions and the actions of a rule.
pub fn validate(rule: &Rule) -> Result<(), Invalid> {
    if let Some(conditions) = &rule.conditions {
        check_conditions(conditions)?;
    }
    let none = RuleActions::default();
    let actions = rule.actions.as_ref().unwrap_or(&none);
    check_actions(actions)?;
    check_sender(&actions.set_sender, &rule.domain)
}

fn check_conditions(conditions: &RuleConditions) -> Result<(), Invalid> {
    for direction in &conditions.directions {
        let known = RuleDirection::try_from(*direction);
        require(
            known.is_ok_and(|it| it != RuleDirection::Unspecified),
            || "a direction must be incoming, internal or outgoing".to_owned(),
        )?;
    }
    for (what, count, most) in [
        ("senders", conditions.senders.len(), MAX_VALUES),
        (
            "excepted senders",
            conditions.except_senders.len(),
            MAX_VALUES,
        ),
        ("recipients", conditions.recipients.len(), MAX_VALUES),
        (
            "excepted recipients",
            conditions.except_recipients.len(),
            MAX_VALUES,
        ),
        ("members", conditions.members.len(), MAX_VALUES),
        (
            "excepted members",
            conditions.except_members.len(),
            MAX_VALUES,
        ),
        (
            "attachment patterns",
            conditions.attachments.len(),
            MAX_VALUES,
        ),
        ("header conditions", conditions.headers.len(), MAX_FEW),
    ] {
        check_count(what, count, most)?;
    }
    for header in &conditions.headers {
        check_name(&header.name)?;
        check_line("a header condition", &header.value, MAX_PATTERN)?;
    }
    for pattern in &conditions.attachments {
        check_line("an attachment pattern", pattern, MAX_PATTERN)?;
        require(!pattern.trim().is_empty(), || {
            "an attachment pattern is empty".to_owned()
        })?;
        let can_match = !pattern.contains(['/', '\\']) && !pattern.ends_with(['.', ' ']);
        require(can_match, || {
            format!(
                "the attachment pattern {pattern:?} never matches: file names are compared \
                 without directories, and without trailing dots and spaces"
            )
        })?;
    }
    Ok(())
}

fn check_actions(actions: &RuleActions) -> Result<(), Invalid> {
    require(!action_names(actions).is_empty(), || {
        "the rule has no action: add reject, quarantine, copy, set-header, remove-header, set-sender, tag, footer or stop"
            .to_owned()
    })?;
    if let Some(reject) = &actions.reject {
        require(actions.quarantine.is_none(), || {
            "a rule cannot both reject and quarantine".to_owned()
        })?;
        require(!has_edits(actions), || {
            "a rule that rejects cannot also set a header, a tag or a footer, or change the message otherwise".to_owned()
        })?;
        check_line("the reason", &reject.reason, MAX_REASON)?;
        // RFC 5321 section 4.2.
        require(reject.reason.is_ascii(), || {
            "the reason must be ASCII, since it is sent in an SMTP reply".to_owned()
        })?;
    }
    let days = actions.quarantine.as_ref().map_or(0, |it| it.days);
    require(days <= MAX_DAYS, || {
        format!("the quarantine keeps a message for at most {MAX_DAYS} days")
    })?;
    check_count("copy addresses", actions.copy.len(), MAX_FEW)?;
    check_line("the tag", &actions.tag, MAX_TAG)?;
    require(
        actions.tag.is_empty() || !actions.tag.trim().is_empty(),
        || "the tag is blank".to_owned(),
    )?;
    check_fields(&actions.set_headers)?;
    check_removals(actions)?;
    actions.footer.as_ref().map_or(Ok(()), check_footer)
}

fn check_fields(fields: &[RuleHeader]) -> Result<(), Invalid> {
    check_count("headers to set", fields.len(), MAX_FEW)?;
    for (place, RuleHeader { name, value }) in fields.iter().enumerate() {
        check_name(name)?;
        let is_protected = PROTECTED.iter().any(|it| it.eq_ignore_ascii_case(name));
        require(is_settable(name) && !is_protected, || {
            format!("a rule cannot set the header {name}")
        })?;
        let mut earlier = fields[..place].iter();
        require(
            !earlier.any(|it| it.name.eq_ignore_ascii_case(name)),
            || format!("the header {name} is set twice"),
        )?;
        check_line(&format!("the value of {name}"), value, MAX_VALUE)?;
    }
    Ok(())
}

fn check_removals(actions: &RuleActions) -> Result<(), Invalid> {
    check_count("headers to remove", actions.remove_headers.len(), MAX_FEW)?;
    for name in &actions.remove_headers {
        check_name(name)?;
        let lower = name.to_ascii_lowercase();
        let is_protected = lower.starts_with("x-postino-")
            || (lower != "received" && PROTECTED.iter().any(|it| it.eq_ignore_ascii_case(name)));
        require(is_settable(name) && !is_protected, || {
            format!("a rule cannot remove the header {name}")
        })?;
        require(!name.contains(['*', '?']), || {
            format!("{name:?} is a pattern: name each header to remove")
        })?;
        let mut set = actions.set_headers.iter();
        require(!set.any(|it| it.name.eq_ignore_ascii_case(name)), || {
            format!("the header {name} is both set and removed")
        })?;
    }
    Ok(())
}

/// `domain` is the rule's, and empty for a global one.
fn check_sender(sender: &str, domain: &str) -> Result<(), Invalid> {
    if sender.is_empty() {
        return Ok(());
    }
    let Ok(address) = sender.parse::<EmailAddress>() else {
        return Err(Invalid(format!("the sender {sender:?} is not an address")));
    };
    // Any other address would need SMTPUTF8 at every next hop.
    require(sender.is_ascii(), || "the sender must be ASCII".to_owned())?;
    require(
        domain.is_empty() || address.domain().as_str() == domain,
        || format!("a rule of {domain} can set only a sender in that domain"),
    )
}

fn check_footer(footer: &RuleFooter) -> Result<(), Invalid> {
    let (mut visible, mut reader) = (footer.text.clone(), HtmlText::new());
    reader.feed(&footer.html, &mut visible);
    reader.finish(&mut visible);
    require(!visible.trim().is_empty(), || {
        "the footer needs a text, or HTML with visible text".to_owned()
    })?;
    for text in [&footer.text, &footer.html] {
        require(text.len() <= MAX_FOOTER, || {
            format!("the footer is longer than {MAX_FOOTER} bytes")
        })?;
        let is_control = |c: char| c.is_control() && !matches!(c, '\t' | '\r' | '\n');
        require(!text.contains(is_control), || {
            "the footer has a control character".to_owned()
        })?;
        // Braces around anything but a single word are text, as in CSS.
        let enclosed = text.split('{').skip(1).filter_map(|it| it.split_once('}'));
        for (word, _) in enclosed {
            let is_letter = |c: char| c.is_ascii_alphabetic() || c == '_';
            let is_word = !word.is_empty() && word.chars().all(is_letter);
            require(!is_word || matches!(word, "name" | "address"), || {
                format!(
                    "the footer has the unknown placeholder {{{word}}}: use {{name}} or {{address}}"
                )
            })?;
        }
    }
    Ok(())
}

fn check_count(what: &str, count: usize, most: usize) -> Result<(), Invalid> {
    require(count <= most, || {
        format!("the rule has {count} {what}; at most {most} are allowed")
    })
}

/// RFC 5322 section 3.6.8.
fn check_name(name: &str) -> Result<(), Invalid> {
    check_line("a header name", name, MAX_NAME)?;
    let is_valid = name.bytes().all(|it| it.is_ascii_graphic() && it != b':');
    require(is_valid && !name.is_empty(), || {
        format!("{name:?} is not a header name: use ASCII without spaces or colons")
    })
}

fn check_line(what: &str, text: &str, most: usize) -> Result<(), Invalid> {
    require(text.len() <= most, || {
        format!("{what} is longer than {most} bytes")
    })?;
    require(!text.contains(char::is_control), || {
        format!("{what} must be one line without control characters")
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{RuleQuarantine, RuleReject};

    use super::*;

    fn header(name: &str, value: &str) -> RuleHeader {
        RuleHeader {
            name: name.into(),
            value: value.into(),
        }
    }

    fn footer(text: &str, html: &str) -> Option<RuleFooter> {
        Some(RuleFooter {
            text: text.into(),
            html: html.into(),
        })
    }

    fn reject(reason: &str) -> Option<RuleReject> {
        let reason = reason.to_owned();
        Some(RuleReject { reason })
    }

    #[test]
    fn an_invalid_rule_is_refused_with_its_cause() {
        type Change = fn(&mut RuleConditions, &mut RuleActions);
        let cases: [(&str, Change); 30] = [
            ("", |_, _| {}),
            ("", |_, it| it.footer = footer("{name} {}", "p{color:red}")),
            ("", |_, it| it.footer = footer("", "<p>Ltd")),
            ("no action", |_, it| it.stop = false),
            ("direction", |it, _| it.directions = vec![0]),
            ("header name", |it, _| it.headers = vec![header("A b", "")]),
            ("at most 1000", |it, _| {
                it.attachments = vec!["a".into(); 1001]
            }),
            ("never matches", |it, _| it.attachments = vec!["a.".into()]),
            ("one line", |_, it| it.tag = "a\r\nBcc: x".into()),
            ("100 bytes", |_, it| it.tag = "a".repeat(101)),
            ("ASCII", |_, it| it.reject = reject("perché")),
            ("cannot set", |_, it| {
                it.set_headers = vec![header("from", "a")]
            }),
            ("cannot set", |_, it| {
                it.set_headers = vec![header("Content-Type", "a")]
            }),
            ("", |_, it| it.remove_headers = vec!["received".into()]),
            ("cannot remove", |_, it| {
                it.remove_headers = vec!["From".into()]
            }),
            ("cannot remove", |_, it| {
                it.remove_headers = vec!["Content-Type".into()]
            }),
            ("cannot remove", |_, it| {
                it.remove_headers = vec!["x-postino-loop".into()]
            }),
            ("pattern", |_, it| it.remove_headers = vec!["X-*".into()]),
            ("set and removed", |_, it| {
                it.set_headers = vec![header("X", "a")];
                it.remove_headers = vec!["x".into()];
            }),
            ("", |_, it| it.set_sender = "n@a.test".into()),
            ("in that domain", |_, it| it.set_sender = "n@b.test".into()),
            ("in that domain", |_, it| {
                it.set_sender = "n@x.a.test".into()
            }),
            ("not an address", |_, it| {
                it.set_sender = "n@a.test\r\nBcc: x".into()
            }),
            ("ASCII", |_, it| it.set_sender = "é@a.test".into()),
            ("rejects cannot", |_, it| {
                it.reject = reject("");
                it.set_sender = "n@a.test".into();
            }),
            ("twice", |_, it| it.set_headers = vec![header("X", "a"); 2]),
            ("{title}", |_, it| it.footer = footer("{title}", "")),
            ("needs a text", |_, it| it.footer = footer("", "<p>")),
            ("3650", |_, it| {
                it.quarantine = Some(RuleQuarantine { days: 9999 })
            }),
            ("both", |_, it| {
                it.reject = reject("");
                it.quarantine = Some(RuleQuarantine::default());
            }),
        ];
        for (cause, change) in cases {
            let mut conditions = RuleConditions::default();
            let mut actions = RuleActions {
                stop: true,
                ..RuleActions::default()
            };
            change(&mut conditions, &mut actions);
            let rule = Rule {
                domain: "a.test".into(),
                conditions: Some(conditions),
                actions: Some(actions),
                ..Rule::default()
            };
            match validate(&rule) {
                Ok(()) => assert_eq!(cause, ""),
                Err(Invalid(text)) => assert!(!cause.is_empty() && text.contains(cause), "{text}"),
            }
        }
    }
}
