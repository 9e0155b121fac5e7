//! Finds what a valid rule will not do as its author expects.

use postino_proto::mail::v1::{Rule, RuleAddress, RuleConditions, RuleDirection};

use crate::glob::Glob;

/// The longest text before a dot that is taken for an extension, as in `tar.gz`.
const MAX_EXTENSION: usize = 4;

/// Whether a rule rejects or quarantines all mail of its directions.
pub fn stops_all_mail(rule: &Rule) -> bool {
    let mut rest = rule.conditions.clone().unwrap_or_default();
    rest.directions.clear();
    for list in [&mut rest.senders, &mut rest.recipients] {
        if list
            .iter()
            .any(|it| matches!(it.text.as_str(), "*" | "*@*"))
        {
            list.clear();
        }
    }
    let mut actions = rule.actions.iter();
    rest == RuleConditions::default()
        && actions.any(|it| it.reject.is_some() || it.quarantine.is_some())
}

/// A warning for each condition that is empty or cannot match, and for each action that may do harm.
pub fn warnings(rule: &Rule) -> Vec<String> {
    let when = rule.conditions.clone().unwrap_or_default();
    let mut all = Vec::new();
    for list in when.empty_lists() {
        all.push(format!("{list} is empty, so the rule matches no mail"));
    }
    all.extend(when.attachments.iter().filter_map(|it| attachment(it)));
    for name in when.headers.iter().map(|it| &it.name) {
        if name.contains(['*', '?', '=', ',', ';']) {
            all.push(format!(
                "header matches only a field with the exact name {name:?}; write one \"Name: text\" for each field"
            ));
        }
    }
    if is_covered(&when.senders, &when.except_senders) {
        all.push(
            "except-sender excludes every value of sender, so only a sender that may be forged matches".to_owned(),
        );
    }
    for (flag, listed, excepted) in [
        ("recipient", &when.recipients, &when.except_recipients),
        ("member", &when.members, &when.except_members),
    ] {
        if is_covered(listed, excepted) {
            all.push(format!("except-{flag} excludes every value of {flag}"));
        }
    }
    let own = format!("@{}", rule.domain);
    let is_hosted = |it: &RuleAddress| it.principal != 0 || it.text.ends_with(&own);
    if when.directions == [i32::from(RuleDirection::Outgoing)]
        && !when.recipients.is_empty()
        && when.recipients.iter().all(is_hosted)
    {
        all.push(
            "its direction is outgoing and its recipients are hosted, so it matches no mail from their organisation".to_owned(),
        );
    }
    let footer = rule.actions.as_ref().and_then(|it| it.footer.as_ref());
    let html = footer
        .map(|it| it.html.to_ascii_lowercase())
        .unwrap_or_default();
    if ["<style", "<meta", "<html"]
        .iter()
        .any(|it| html.contains(*it))
    {
        all.push(
            "the HTML footer has a style, meta or html element, which affects the whole message; use style attributes".to_owned(),
        );
    }
    if stops_all_mail(rule) {
        all.push("no condition limits it, so it stops all mail in its directions".to_owned());
    }
    let label = rule.label();
    all.iter().map(|it| format!("rule {label}: {it}")).collect()
}

/// Whether there are addresses, and each is excepted.
fn is_covered(listed: &[RuleAddress], excepted: &[RuleAddress]) -> bool {
    // A `?` would also stand for a `*` in a listed pattern.
    let usable = excepted
        .iter()
        .filter(|it| !it.gone && !it.text.contains('?'));
    let globs = Vec::from_iter(usable.map(|it| Glob::new(&it.text)));
    let is_excepted = |address: &RuleAddress| globs.iter().any(|it| it.matches(&address.text));
    !listed.is_empty() && listed.iter().all(is_excepted)
}

/// The warning for a stored pattern that was probably meant as several, or as an extension.
fn attachment(pattern: &str) -> Option<String> {
    let has_spaces = pattern.starts_with("*.") && pattern.contains(' ');
    if has_spaces || pattern.contains([',', ';']) {
        let pieces = pattern.split([',', ';', ' ']).filter(|it| !it.is_empty());
        let pieces = Vec::from_iter(pieces.map(|it| it.trim_start_matches("*.")));
        return Some(format!(
            "attachment {pattern:?} is one pattern; for several, give separate values, as in --attachment {}",
            pieces.join(",")
        ));
    }
    let (stem, _) = pattern.split_once('.')?;
    let is_extension = (1..=MAX_EXTENSION).contains(&stem.len()) && !pattern.contains(['*', '?']);
    is_extension.then(|| {
        format!("attachment {pattern:?} matches only a file of exactly that name; for the extension, write .{pattern}")
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{RuleActions, RuleHeader, RuleReject};

    use super::*;

    fn addresses(text: &str) -> Vec<RuleAddress> {
        vec![RuleAddress::from_text(text)]
    }

    #[test]
    fn a_doubtful_condition_gets_one_warning() {
        type Change = fn(&mut RuleConditions);
        let cases: [(&str, Change); 12] = [
            ("stops all mail", |_| {}),
            ("stops all mail", |it| it.senders = addresses("*@*")),
            ("sender is empty", |it| it.mark_empty("sender")),
            ("", |it| {
                it.attachments = vec!["*.exe".into(), "winmail.dat".into()]
            }),
            ("", |it| it.attachments = vec!["read me.txt".into()]),
            ("--attachment iso,img", |it| {
                it.attachments = vec!["*.iso;img".into()]
            }),
            ("--attachment exe,js", |it| {
                it.attachments = vec!["*.exe js".into()]
            }),
            ("write .tar.gz", |it| it.attachments = vec!["tar.gz".into()]),
            ("exact name", |it| {
                it.headers = vec![RuleHeader::from_line("Subject=x")]
            }),
            ("excludes every", |it| {
                it.senders = addresses("ann@far.test");
                it.except_senders = addresses("*@far.test");
            }),
            ("", |it| {
                it.senders = addresses("*@far.test");
                it.except_senders = addresses("ann@far.test");
            }),
            ("are hosted", |it| {
                it.directions = vec![RuleDirection::Outgoing.into()];
                it.recipients = addresses("*@a.test");
            }),
        ];
        for (expected, change) in cases {
            let mut conditions = RuleConditions::default();
            change(&mut conditions);
            let found = warnings(&Rule {
                domain: "a.test".into(),
                conditions: Some(conditions),
                actions: Some(RuleActions {
                    reject: Some(RuleReject::default()),
                    ..RuleActions::default()
                }),
                ..Rule::default()
            });
            assert_eq!(found.len(), usize::from(!expected.is_empty()), "{found:?}");
            assert!(found.concat().contains(expected), "{found:?}");
        }
    }

    #[test]
    fn an_empty_list_is_stored_as_a_size_that_no_message_has() {
        let mut conditions = RuleConditions::default();
        conditions.mark_empty("sender");
        conditions.set_size(5);
        assert_eq!(conditions.larger_than, (1 << 57) + 5);
        assert_eq!(conditions.empty_lists(), ["sender"]);
        conditions.unmark_empty("sender");
        assert_eq!(conditions.larger_than, 5);
    }
}
