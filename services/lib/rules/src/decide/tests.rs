//! a.test (with the alias a2.test) and b.test are one organisation, and c.test is another.

use std::sync::Arc;

use postino_message::{Limits, Scanner};
use postino_proto::mail::v1::{
    Assessment, AuthorGrant, Hop, Journal, LocalTarget, Origin, Rule, RuleActions, RuleAddress,
    RuleConditions, RuleDirection, RuleFooter, RuleHeader, RuleQuarantine, RuleReject, Screening,
    ScriptOrigin,
};
use postino_proto::store::v1::RuleScope;

use super::*;
use crate::rule::Scope;
use crate::{Stage, journal_field};

use RuleDirection::{Incoming, Internal, Outgoing};

/// Accounts, and from 50 groups. The intern is in the group of interns.
const PRINCIPALS: [(&str, u64); 7] = [
    ("alice", 1),
    ("bob", 2),
    ("intern", 3),
    ("dan", 4),
    ("carl", 5),
    ("all", 50),
    ("interns", 51),
];
const PLAIN: &str = "Subject: hello\r\n\r\nText\r\n";

fn id_of(address: &str) -> u64 {
    let name = address.split(['@', '+']).next().expect("a local part");
    let found = PRINCIPALS.iter().find(|(known, _)| *known == name);
    found.map_or(0, |(_, id)| *id)
}

fn shard_of(id: u64) -> u32 {
    u32::from((1..50).contains(&id))
}

/// A principal, or else a pattern.
fn addresses(text: &str) -> Vec<RuleAddress> {
    vec![RuleAddress {
        text: text.into(),
        principal: id_of(text),
        ..RuleAddress::default()
    }]
}

/// `action` is also the rule's name, with a domain as in `a.test/tag`.
fn rule(action: &str, directions: &[RuleDirection], change: fn(&mut RuleConditions)) -> Rule {
    let (domain, name) = action.split_once('/').unwrap_or(("", action));
    let mut conditions = RuleConditions {
        directions: directions.iter().map(|it| i32::from(*it)).collect(),
        ..RuleConditions::default()
    };
    change(&mut conditions);
    let mut actions = RuleActions::default();
    match name {
        "reject" => actions.reject = Some(RuleReject::default()),
        "quarantine" => actions.quarantine = Some(RuleQuarantine::default()),
        "copy" => actions.copy = addresses("archive@far.test"),
        "tag" => actions.tag = "[T]".into(),
        "header" => actions.set_headers = vec![header("X-Rule", "yes")],
        "remove" => actions.remove_headers = vec!["X-Rule".into(), "received".into()],
        "sender" => actions.set_sender = "new@a.test".into(),
        "footer" => {
            actions.footer = Some(RuleFooter {
                text: action.into(),
                html: String::new(),
            });
        }
        _ => actions.stop = true,
    }
    Rule {
        domain: domain.into(),
        name: name.into(),
        conditions: Some(conditions),
        actions: Some(actions),
        secret: vec![7; 32].into(),
        ..Rule::default()
    }
}

fn always(action: &str) -> Rule {
    rule(action, &[], |_| {})
}

fn no_forwarding(action: &str) -> Rule {
    rule(action, &[Outgoing], |it| it.forwarded = Some(true))
}

fn header(name: &str, value: &str) -> RuleHeader {
    RuleHeader {
        name: name.into(),
        value: value.into(),
    }
}

/// Hops and target are joined by `>`, and paths by `|`. An account with `!` keeps no copy.
fn recipient(paths: &str) -> Recipient {
    let mut recipient = Recipient::default();
    for path in paths.split('|') {
        let mut names: Vec<&str> = path.split('>').collect();
        recipient.original = names[0].trim_end_matches('!').into();
        recipient.address = names.pop().expect("a target").into();
        let hop = |name: &&str| Hop {
            address: name.trim_end_matches('!').into(),
            principal: id_of(name),
            shard: shard_of(id_of(name)),
            no_copy: name.ends_with('!'),
        };
        recipient.paths.push(Path {
            hops: names.iter().map(hop).collect(),
            waived: Vec::new(),
        });
    }
    let account = id_of(&recipient.address);
    let shard = shard_of(account);
    recipient.local = (account != 0).then_some(LocalTarget { account, shard });
    recipient
}

/// A sender with an account has logged in.
fn envelope(from: &str, to: &[&str]) -> Envelope {
    Envelope {
        reverse_path: from.into(),
        recipients: to.iter().map(|it| recipient(it)).collect(),
        origin: Some(Origin {
            authenticated_account: id_of(from),
            authenticated_address: from.into(),
            ..Origin::default()
        }),
        assessment: Some(Assessment {
            author: from.into(),
            ..Assessment::default()
        }),
        ..Envelope::default()
    }
}

fn author(envelope: &mut Envelope, address: &str, authenticated: bool) {
    envelope.assessment = Some(Assessment {
        author: address.into(),
        authenticated,
        ..Assessment::default()
    });
}

fn decide(rules: &[Rule], envelope: &mut Envelope, stage: Stage<'_>, message: &str) -> Decision {
    let scope = |domain: &str, organisation: &str| {
        let numbered = rules
            .iter()
            .zip(1_u64..)
            .map(|(rule, id)| Rule { id, ..rule.clone() });
        Arc::new(Scope::compile(&RuleScope {
            rules: numbered.filter(|it| it.domain == domain).collect(),
            domain: domain.into(),
            organisation: organisation.into(),
            ..RuleScope::default()
        }))
    };
    let mut prepared = Prepared::new(scope("", ""), envelope, stage);
    for (name, domain, organisation) in [
        ("a.test", "a.test", "one"),
        ("a2.test", "a.test", "one"),
        ("b.test", "b.test", "one"),
        ("c.test", "c.test", "two"),
    ] {
        let scope = scope(domain, organisation);
        prepared.domains.insert(name.into(), scope);
    }
    prepared.groups.insert(3, vec![51]);
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(message.as_bytes());
    prepared.decide(envelope, &Message::new(&scanner.finish()))
}

/// "550", or each recipient's local part with its treatment.
fn shown(envelope: &Envelope, decision: &Decision) -> String {
    if decision.refusal.is_some() {
        return "550".into();
    }
    let one = |to: &Recipient| {
        let mut text = to.address.split('@').next().expect("a name").to_owned();
        let treatment = envelope.treatment_of(to).cloned().unwrap_or_default();
        if treatment.kind() > TreatmentKind::Edit {
            text += &format!(":{:?}", treatment.kind());
        }
        let edits = treatment.edits.unwrap_or_default();
        text.extend(edits.tags.iter().map(|_| ":tag"));
        for field in &edits.fields {
            text += if field.keep_existing { ":add" } else { ":set" };
        }
        text.extend(edits.removed.iter().map(|it| format!(":-{it}")));
        text.extend((!edits.sender.is_empty()).then_some(":sender"));
        text.extend(edits.footers.iter().map(|it| format!(":{}", it.text)));
        text
    };
    Vec::from_iter(envelope.recipients.iter().map(one)).join(" ")
}

fn at(stage: Stage<'_>, rules: &[Rule], envelope: &mut Envelope) -> String {
    let decision = decide(rules, envelope, stage, PLAIN);
    shown(envelope, &decision)
}

/// Each line has a sender, recipients, `=` and the result.
#[track_caller]
fn check(rules: &[Rule], lines: &[&str]) {
    for line in lines {
        let (case, expected) = line.split_once(" = ").expect("a result");
        let words: Vec<&str> = case.split(' ').collect();
        let mut envelope = envelope(words[0], &words[1..]);
        assert_eq!(at(Stage::Arrival, rules, &mut envelope), expected, "{case}");
    }
}

fn journals(envelope: &Envelope) -> Vec<&Journal> {
    let treatments = envelope.flow.iter().flat_map(|it| &it.treatments);
    treatments.filter_map(|it| it.journal.as_ref()).collect()
}

#[test]
fn an_outsiders_mail_is_tagged_in_local_copies_only() {
    check(
        &[rule("a.test/tag", &[Incoming], |_| {})],
        &[
            "x@far.test alice@a.test bob@a2.test dan@b.test = alice:tag bob:tag dan",
            "x@far.test info@b.test>alice@a.test info@a.test>dan@b.test = alice:tag dan",
            "x@far.test alice@a.test alice@a.test>y@far.test = alice:tag y",
            "x@far.test dan@b.test!>alice@a.test = alice:tag",
            "dan@b.test alice@a.test = alice",
            "carl@c.test alice@a.test = alice:tag",
        ],
    );
}

#[test]
fn received_is_removed_only_from_own_mail_and_nothing_from_a_forwarded_outsiders() {
    check(
        &[always("a.test/remove")],
        &[
            "alice@a.test x@far.test bob@a.test = x:-X-Rule:-received bob:-X-Rule:-received",
            "x@far.test alice@a.test alice@a.test>y@far.test = alice:-X-Rule y",
            "carl@c.test alice@a.test = alice:-X-Rule",
        ],
    );
    let own = "alice@a.test x@far.test";
    for (rules, result) in [
        (["header", "remove"], "x:-X-Rule:-received"),
        (["remove", "header"], "x:set:-received"),
    ] {
        check(&rules.map(always), &[&format!("{own} = {result}")]);
    }
}

#[test]
fn only_a_hosted_senders_own_mail_gets_another_sender() {
    for scope in ["sender", "a.test/sender"] {
        check(
            &[always(scope)],
            &[
                "alice@a.test x@far.test bob@a.test carl@c.test = x:sender bob:sender carl:sender",
                "alice@a.test info@a.test>bob@a.test info@a.test>y@far.test = bob:sender y",
                "alice@a.test bob@a.test!>dan@b.test bob@a.test!>y@far.test = dan y",
                "x@far.test alice@a.test alice@a.test>y@far.test = alice y",
                "x@a.test alice@a.test y@far.test = alice y",
            ],
        );
    }
    check(
        &[always("a.test/sender")],
        &["dan@b.test alice@a.test = alice"],
    );
    fn application(it: &mut Envelope) -> &mut Origin {
        author(it, "root@host.internal", false);
        it.origin.insert(Origin {
            relay_listener: true,
            ..Origin::default()
        })
    }
    type Change = fn(&mut Envelope);
    let cases: [(&str, Change); 5] = [
        ("x:sender", |it| application(it).mailing_list = false),
        ("x", |it| application(it).mailing_list = true),
        ("x", |it| it.reverse_path.clear()),
        ("x", |it| author(it, "y@far.test", true)),
        ("x", |it| {
            it.script = Some(ScriptOrigin {
                account: 2,
                address: "bob@a.test".into(),
                redirected_by: vec!["bob@a.test".into()],
                ..ScriptOrigin::default()
            });
        }),
    ];
    for (number, (expected, change)) in cases.into_iter().enumerate() {
        let mut envelope = envelope("alice@a.test", &["x@far.test"]);
        change(&mut envelope);
        let found = at(Stage::Arrival, &[always("sender")], &mut envelope);
        assert_eq!(found, expected, "{number}");
    }
}

#[test]
fn a_from_field_does_not_make_a_sender_ours() {
    let rules = [rule("tag", &[Incoming], |_| {})];
    for (internal_server, expected) in [(false, "bob:tag"), (true, "bob")] {
        let mut envelope = envelope("x@a.test", &["bob@a.test"]);
        envelope.assessment = Some(Assessment {
            author: "alice@a.test".into(),
            authenticated: true,
            internal_server,
            ..Assessment::default()
        });
        assert_eq!(at(Stage::Arrival, &rules, &mut envelope), expected);
    }
}

#[test]
fn footers_go_on_own_mail_and_never_on_a_forwarded_outsiders() {
    check(
        &[
            rule("a.test/footer", &[Outgoing], |_| {}),
            rule("b.test/footer", &[Outgoing], |_| {}),
            rule("header", &[Outgoing], |_| {}),
        ],
        &[
            "alice@a.test x@far.test dan@b.test = x:set:a.test/footer dan",
            "alice@a.test carl@c.test = carl:set:a.test/footer",
            "alice@a.test info@b.test>x@far.test = x:set:a.test/footer",
            "y@far.test alice@a.test!>x@far.test = x:add",
        ],
    );
}

#[test]
fn a_footer_that_is_not_added_is_no_match() {
    let mut envelope = envelope("y@far.test", &["alice@a.test!>x@far.test"]);
    let rules = [rule("a.test/footer", &[Outgoing], |_| {})];
    let decision = decide(&rules, &mut envelope, Stage::Arrival, PLAIN);
    assert!(decision.matches.is_empty());
}

#[test]
fn a_group_is_limited_to_internal_mail_on_every_path() {
    let interns = |it: &mut RuleConditions| it.members = addresses("interns@a.test");
    check(
        &[rule("reject", &[Incoming, Outgoing], interns)],
        &[
            "intern@a.test x@far.test = 550",
            "intern@a.test x@far.test bob@a.test = x:Bounce bob",
            "intern@a.test info@a.test>x@far.test = 550",
            "intern@a.test info@a.test>x@far.test bob@a.test = x:Bounce bob",
            "x@far.test intern+x@a2.test = 550",
            "x@far.test interns@a.test = 550",
            "x@far.test info@a.test>intern@a.test bob@a.test = intern:Quarantine bob",
            "x@far.test bob@a.test!>intern@a.test = intern:Drop bob",
            "bob@a.test intern@a.test x@far.test = intern x",
        ],
    );
}

#[test]
fn an_account_keeps_what_it_may_not_forward() {
    check(
        &[
            no_forwarding("a.test/reject"),
            rule("tag", &[Incoming], |_| {}),
        ],
        &[
            "x@far.test alice@a.test alice@a.test>y@far.test = alice:tag y:Drop",
            "x@far.test alice@a.test!>y@far.test alice@a.test!>z@far.test = y:Drop z:Drop alice:tag",
            "x@far.test alice@a.test!>y@far.test|info@a.test>alice@a.test!>y@far.test = y:Drop alice:tag",
            "x@far.test alice@a.test!>y@far.test|dan@b.test!>y@far.test = y alice:tag",
            "x@far.test info@a.test>y@far.test = 550",
            "x@far.test info@a.test>y@far.test info@a.test>bob@a.test = y:Drop bob:tag",
            "x@far.test info@a.test>y@far.test bob@a.test = y:Quarantine bob:tag",
            "alice@a.test y@far.test = y",
        ],
    );
}

#[test]
fn a_rejected_message_is_not_forwarded() {
    check(
        &[always("a.test/reject")],
        &[
            "x@far.test alice@a.test!>y@far.test = 550",
            "x@far.test alice@a.test!>y@far.test dan@b.test = y:Drop dan alice:Quarantine",
            "x@far.test y@relayed.test = y",
        ],
    );
    check(&[always("reject")], &["x@far.test y@relayed.test = 550"]);
}

#[test]
fn stop_ends_only_its_own_scope() {
    let rules = [
        always("a.test/stop"),
        always("a.test/reject"),
        always("tag"),
    ];
    check(&rules, &["x@far.test alice@a.test = alice:tag"]);
    let rules = [always("stop"), always("tag"), always("a.test/quarantine")];
    check(&rules, &["x@far.test alice@a.test = alice:Quarantine"]);
}

#[test]
fn a_recipient_is_known_by_all_its_addresses() {
    check(
        &[rule("reject", &[], |it| {
            it.except_recipients = addresses("info@a.test")
        })],
        &[
            "x@far.test info+x@a2.test>alice@a.test = alice",
            "x@far.test alice@a.test = 550",
            "x@far.test alice@a.test|info@a.test>alice@a.test = alice",
        ],
    );
    let gone = |it: &mut RuleConditions| {
        it.recipients = addresses("alice@a.test");
        it.recipients[0].gone = true;
    };
    check(
        &[rule("reject", &[], gone)],
        &["x@far.test alice@a.test = alice"],
    );
}

#[test]
fn a_forged_sender_earns_no_exception() {
    let rules = [rule("tag", &[], |it| {
        it.except_senders = addresses("*@good.test")
    })];
    for (path, authenticated, may_be_forged, expected) in [
        ("x@good.test", false, false, "bob"),
        ("x@good.test", false, true, "bob:tag"),
        ("x@far.test", false, false, "bob:tag"),
        ("x@far.test", true, false, "bob"),
    ] {
        let mut envelope = envelope(path, &["bob@a.test"]);
        author(&mut envelope, "x@good.test", authenticated);
        envelope.screening = Some(Screening {
            may_be_forged,
            dmarc_failed: false,
        });
        assert_eq!(
            at(Stage::Arrival, &rules, &mut envelope),
            expected,
            "{path}"
        );
    }
}

#[test]
fn a_delegates_message_counts_for_both_and_its_sent_copy_for_nobody() {
    let members = |it: &mut RuleConditions| it.members = addresses("dan@b.test");
    let rules = [
        rule("quarantine", &[], members),
        always("a.test/footer"),
        always("b.test/footer"),
    ];
    let mut envelope = envelope("alice@a.test", &["x@far.test", "dan@b.test"]);
    envelope.recipients[1].original.clear();
    envelope.origin.as_mut().expect("set").grant = Some(AuthorGrant {
        owner: 4,
        ..AuthorGrant::default()
    });
    author(&mut envelope, "dan@b.test", true);
    let found = at(Stage::Arrival, &rules, &mut envelope);
    assert_eq!(found, "x:Quarantine:b.test/footer dan");
    let edits = envelope.treatment(0).and_then(|it| it.edits.as_ref());
    assert_eq!(edits.expect("a footer").sender_address, "dan@b.test");
}

#[test]
fn conditions_see_decoded_text_and_unreadable_parts() {
    let subject = |it: &mut RuleConditions| it.headers = vec![header("subject", "PERCHÉ n?")];
    let exe = |it: &mut RuleConditions| it.attachments = vec!["*.EXE".into()];
    let deep = "Content-Type: message/rfc822\r\n\r\n".repeat(40);
    let encoded = "Subject: Re: =?iso-8859-1?Q?perch=E9?=\r\n no?\r\n\r\n";
    for (rules, message, expected) in [
        (vec![rule("reject", &[], subject)], encoded, "550"),
        (vec![rule("reject", &[], subject)], PLAIN, "bob"),
        (
            vec![rule("reject", &[], exe)],
            "Content-Type: a/b; name=a b.exe\r\n\r\n",
            "550",
        ),
        (vec![rule("reject", &[], exe)], PLAIN, "bob"),
        (
            vec![rule("stop", &[], exe), rule("reject", &[], exe)],
            deep.as_str(),
            "550",
        ),
        (
            vec![rule("reject", &[], |it| it.larger_than = 23)],
            PLAIN,
            "550",
        ),
        (
            vec![rule("reject", &[], |it| it.larger_than = 24)],
            PLAIN,
            "bob",
        ),
        (
            vec![rule("reject", &[], |it| it.spam = Some(true))],
            PLAIN,
            "bob",
        ),
    ] {
        let mut envelope = envelope("x@far.test", &["bob@a.test"]);
        let decision = decide(&rules, &mut envelope, Stage::Arrival, message);
        assert_eq!(shown(&envelope, &decision), expected, "{message}");
    }
}

#[test]
fn a_domains_report_lists_only_its_own_legs() {
    let to = [
        "info@a.test>bob@a.test",
        "alice@a.test!>y@far.test",
        "carl@c.test",
    ];
    let mut envelope = envelope("x@far.test", &to);
    let rules = [
        always("a.test/copy"),
        always("a.test/copy"),
        always("c.test/copy"),
    ];
    let found = at(Stage::Arrival, &rules, &mut envelope);
    assert_eq!(found, "bob y carl archive:Journal archive:Journal");
    let lines = journals(&envelope).into_iter().map(|journal| {
        let lines = journal.recipients.iter();
        let lines = lines.map(|it| format!("{} {} {}", it.address, it.via, it.forwarded));
        Vec::from_iter(lines).join(", ")
    });
    let own = "bob@a.test info@a.test false, alice@a.test  false, y@far.test alice@a.test true";
    assert_eq!(Vec::from_iter(lines), [own, "carl@c.test  false"]);
}

#[test]
fn what_may_not_leave_reaches_no_other_organisations_archive() {
    check(
        &[always("a.test/quarantine"), always("c.test/copy")],
        &["alice@a.test carl@c.test = carl:Quarantine"],
    );
    let mut envelope = envelope("alice@a.test", &["carl@c.test"]);
    let rules = [always("a.test/quarantine"), always("c.test/quarantine")];
    at(Stage::Arrival, &rules, &mut envelope);
    assert_eq!(envelope.treatment(0).expect("quarantined").domain, "");
}

#[test]
fn a_release_makes_only_the_copies_that_were_held_back() {
    let rules = ["a.test/quarantine", "a.test/copy", "c.test/copy"].map(always);
    let mut envelope = envelope("alice@a.test", &["carl@c.test"]);
    let found = at(Stage::Arrival, &rules, &mut envelope);
    assert_eq!(found, "carl:Quarantine archive:Journal");
    envelope.recipients.truncate(1);
    let found = at(Stage::Release, &rules, &mut envelope);
    assert_eq!(found, "carl archive:Journal");
    assert_eq!(journals(&envelope)[0].domain, "c.test");
}

#[test]
fn quarantined_mail_names_the_account_that_forwards_it() {
    let mut envelope = envelope("x@far.test", &["alice@a.test!>y@far.test"]);
    let rules = [no_forwarding("a.test/quarantine")];
    assert_eq!(at(Stage::Arrival, &rules, &mut envelope), "y:Quarantine");
    assert_eq!(envelope.recipients[0].paths[0].hops[0].principal, 1);
}

#[test]
fn a_returning_report_is_not_copied_again() {
    let rules = [always("copy")];
    let mut first = envelope("x@far.test", &["bob@a.test"]);
    at(Stage::Arrival, &rules, &mut first);
    let (name, value) = journal_field(journals(&first)[0], PLAIN.len() as u64);
    for (attached, expected) in [(PLAIN, "bob"), ("Subject: x\r\n", "bob archive:Journal")] {
        let report = format!(
            "{name}: {value}\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nSender\r\n\
             --b\r\nContent-Type: message/rfc822\r\n\r\n{attached}\r\n--b--\r\n"
        );
        let mut envelope = envelope("", &["bob@a.test"]);
        author(&mut envelope, "postmaster@a.test", true);
        let decision = decide(&rules, &mut envelope, Stage::Arrival, &report);
        assert_eq!(shown(&envelope, &decision), expected);
    }
}

#[test]
fn a_domains_mark_does_not_escape_the_global_journal() {
    let mut rules = [always("a.test/copy"), always("copy")];
    rules[1].secret = vec![8; 32].into();
    let mut first = envelope("x@far.test", &["bob@a.test"]);
    at(Stage::Arrival, &rules[..1], &mut first);
    let (name, value) = journal_field(journals(&first)[0], PLAIN.len() as u64);
    let report = format!(
        "{name}: {value}\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n\
         --b\r\nContent-Type: message/rfc822\r\n\r\n{PLAIN}\r\n--b--\r\n"
    );
    let mut envelope = envelope("", &["bob@a.test"]);
    author(&mut envelope, "postmaster@a.test", true);
    let decision = decide(&rules, &mut envelope, Stage::Arrival, &report);
    assert_eq!(shown(&envelope, &decision), "bob archive:Journal");
    assert_eq!(decision.matches[0].domain, "");
}

#[test]
fn a_page_is_judged_for_each_member_and_not_copied_again() {
    let except = |it: &mut RuleConditions| it.except_members = addresses("bob@a.test");
    let rules = [always("copy"), always("tag"), rule("reject", &[], except)];
    let mut envelope = envelope("x@far.test", &["info@a.test>all@a.test"]);
    assert_eq!(
        at(Stage::Arrival, &rules, &mut envelope),
        "all archive:Journal"
    );
    for (waived, expected) in [
        (&[][..], "alice:Quarantine:tag bob:tag"),
        (&[3_u64][..], "alice:tag bob:tag"),
    ] {
        let mut page = envelope.clone();
        page.recipients = vec![recipient("alice@a.test"), recipient("bob@a.test")];
        for member in &mut page.recipients {
            member.pass_through(&envelope.recipients[0], waived);
        }
        assert_eq!(at(Stage::Page, &rules, &mut page), expected);
        let has_paths = page.recipients.iter().map(|it| !it.paths.is_empty());
        assert_eq!(Vec::from_iter(has_paths), [waived.is_empty(), false]);
    }
}

#[test]
fn a_message_that_reaches_no_member_is_not_lost_in_silence() {
    let (outside, inside) = ("all@a.test>y@far.test", "all@a.test>bob@a.test");
    for (from, members, expected) in [
        ("alice@a.test", &[outside][..], "y:Bounce"),
        ("x@far.test", &[outside][..], "y:Quarantine"),
        ("alice@a.test", &[outside, inside][..], "y:Drop bob"),
    ] {
        let mut page = envelope(from, members);
        let mut decision = decide(&[no_forwarding("reject")], &mut page, Stage::Page, PLAIN);
        // Only ingress can refuse.
        decision.refusal = None;
        assert_eq!(shown(&page, &decision), expected);
    }
}

#[test]
fn a_redirect_is_the_accounts_own_transmission() {
    let rules = [
        no_forwarding("reject"),
        rule("tag", &[Incoming], |_| {}),
        always("copy"),
    ];
    for (to, is_report, expected) in [
        (&["y@far.test"][..], false, "550"),
        (&["y@far.test"][..], true, "550"),
        (
            &["y@far.test", "bob@a.test"][..],
            false,
            "y:Drop bob:tag archive:Journal",
        ),
        (&["bob@a.test"][..], true, "bob"),
        (&["alice@a.test"][..], false, "alice:tag"),
    ] {
        let mut envelope = envelope("x@far.test", to);
        envelope.script = Some(ScriptOrigin {
            account: 1,
            address: "alice@a.test".into(),
            redirected_by: vec!["alice@a.test".into()],
            ..ScriptOrigin::default()
        });
        envelope.flow = Some(Box::new(Flow {
            journal_of: is_report.then(RuleMatch::default),
            ..Flow::default()
        }));
        assert_eq!(
            at(Stage::Resolved, &rules, &mut envelope),
            expected,
            "{to:?}"
        );
    }
}

#[test]
fn a_dsn_is_only_copied() {
    let rules = [
        always("reject"),
        always("tag"),
        rule("a.test/copy", &[Internal], |_| {}),
    ];
    let stage = Stage::Dsn {
        from: "postmaster@a.test",
    };
    let mut envelope = envelope("", &["alice@a.test"]);
    assert_eq!(at(stage, &rules, &mut envelope), "alice archive:Journal");
}

#[test]
fn a_checks_quarantine_keeps_the_edits_and_the_journal() {
    let mut envelope = envelope("x@far.test", &["bob@a.test", "bob@a.test>y@far.test"]);
    let rules = [always("copy"), rule("tag", &[Incoming], |_| {})];
    at(Stage::Arrival, &rules, &mut envelope);
    quarantine_all(&mut envelope, "milter");
    let found = shown(&envelope, &Decision::default());
    assert_eq!(found, "bob:Quarantine:tag y:Quarantine archive:Journal");
}
