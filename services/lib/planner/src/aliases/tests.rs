use super::*;
use crate::Inventory;

/// The steps and the report, with `example.org` left out.
fn read(text: &str, domain: Option<&str>) -> Vec<String> {
    read_into(
        text,
        domain,
        Source::Import,
        Inventory::with_accounts(&["ann", "ben"]),
    )
}

fn read_into(
    text: &str,
    domain: Option<&str>,
    source: Source,
    inventory: Inventory,
) -> Vec<String> {
    read_files(&[text], domain, source, inventory)
}

fn read_files(
    files: &[&str],
    domain: Option<&str>,
    source: Source,
    inventory: Inventory,
) -> Vec<String> {
    let mut report = Report::new("entries", true);
    let mut table = AliasTable::new(domain.map(|domain| domain.parse().unwrap()));
    for text in files {
        let file = postino_roster::read_aliases(text.as_bytes(), &[]).unwrap();
        table.add(file, &mut report);
    }
    let named = Named::of(&table, &inventory);
    let steps = Planner::new(source, inventory).aliases(table, &named, &mut report);
    let steps = steps.into_iter().map(|step| step.subject);
    let skipped = report
        .skipped
        .iter()
        .map(|note| format!("skipped {}: {}", note.line, note.reason));
    let warnings = report
        .warnings
        .iter()
        .map(|note| format!("warning {}: {}", note.line, note.reason));
    let all = steps.chain(skipped).chain(warnings);
    all.map(|line| line.replace("@example.org", "@")).collect()
}

#[test]
fn a_virtual_table_becomes_aliases_forwarding_and_domain_aliases() {
    let text = "\
shop.test whatever
team@example.org ann@example.org,
# between the lines
\tben+team@example.org  desk@shop.test # ann
desk@shop.test ann@old.test
ann@example.org ANN@example.org
ben@example.org ben@example.org ben@far.test
@old.test @example.org
ben@shop.test @example.org
@shop.test ann@example.org
";
    let expected = [
        "domain shop.test",
        "domain old.test",
        "domain alias old.test -> example.org",
        "alias team@ -> ann@, ben+team@, desk@shop.test",
        "alias desk@shop.test -> ann@old.test",
        "forwarding ben@ -> ben@far.test, keeping a copy",
        "alias ben@shop.test -> ben@",
        "alias @shop.test -> ann@",
    ];
    assert_eq!(read(text, None), expected);
}

#[test]
fn an_aliases_file_keeps_its_addresses_and_reports_the_rest() {
    let text = "\
root:ann, \"|/bin/notify a, b\", /var/log/root
first.last : Ann Example <ann@example.org>
staff: :include:/etc/staff
ann: \\ann, ann@far.test
ben: root
";
    let expected = [
        "alias root@ -> ann@",
        "alias first.last@ -> ann@",
        "forwarding ann@ -> ann@far.test, keeping a copy",
        "forwarding ben@ -> root@, keeping no copy",
        "skipped 1: root@: target |/bin/notify a, b: delivery to a command is not supported",
        "skipped 1: root@: target /var/log/root: delivery to a file is not supported",
        "skipped 3: staff@: target :include:/etc/staff: an :include: list is not supported",
    ];
    assert_eq!(read(text, Some("example.org")), expected);
}

#[test]
fn entries_that_reach_no_mailbox_are_reported() {
    for (text, expected) in [
        (
            "a@example.org nan@example.org",
            "1: a@: target nan@: no such account",
        ),
        (
            "@example.org nan@example.org",
            "1: @: target nan@: no such account",
        ),
        (
            "a@example.org b@example.org\nb@example.org a@example.org",
            "1: a@: target b@: no such",
        ),
        (
            "a@example.org a@example.org",
            "1: a@: target a@: no such account; import",
        ),
        (
            "a@far.test ann@example.org",
            "1: a@far.test: the domain is not hosted",
        ),
        (
            "@a.test @far.test",
            "1: @a.test: the target of a domain alias",
        ),
        ("root: ann", "1: root: the name has no domain"),
        ("a@example.org", "1: a@: the entry has no target"),
        ("/^a/ ann@example.org", "1: /^a/: regular expressions"),
        (
            " a@example.org ann@example.org",
            "1: the line starts with a space",
        ),
    ] {
        let read = read(text, None);
        assert!(
            read[0].starts_with(&format!("skipped {expected}")),
            "{text}: {read:?}"
        );
    }
}

#[test]
fn guesses_and_duplicates_are_named() {
    let text =
        "a@example.org ben, nan@example.org\nA@example.org ben\n@example.org ann@example.org";
    let expected = [
        "alias a@ -> ben@, nan@",
        "alias @ -> ann@",
        "skipped 2: A@ is already in line 1",
        "warning 1: ben is read as ben@; --domain sets another domain",
        "warning 1: a@: target nan@: only the catch-all takes this address",
    ];
    assert_eq!(read(text, None), expected);
}

/// In the files, `@.` stands for `@example.org`.
fn read_several(files: &[&str]) -> Vec<String> {
    let files = Vec::from_iter(files.iter().map(|it| it.replace("@.", "@example.org")));
    let files = Vec::from_iter(files.iter().map(String::as_str));
    let inventory = Inventory::with_accounts(&["ann", "ben"]);
    read_files(&files, Some("example.org"), Source::Import, inventory)
}

#[test]
fn a_duplicate_with_the_same_targets_is_ignored() {
    for files in [
        &["a@. ann", "a: ann@."][..],
        &["a@. ann@.", "A@. ANN@localhost"],
        &["a@. ann\na@. ann"],
    ] {
        assert_eq!(read_several(files), ["alias a@ -> ann@"], "{files:?}");
    }
    assert!(read_several(&["ann@. ann", "ann: ann@."]).is_empty());
}

#[test]
fn an_entry_that_leads_to_its_own_user_continues_in_the_aliases_file() {
    let aliases = "postmaster: root\nroot: ann\nmailer-daemon: postmaster";
    let expected = [
        "alias postmaster@ -> root@",
        "alias root@ -> ann@",
        "alias mailer-daemon@ -> postmaster@",
    ];
    for first in [
        "postmaster@. postmaster",
        "postmaster@. postmaster@localhost",
    ] {
        assert_eq!(read_several(&[first, aliases]), expected);
    }
    let expected = [
        "alias a@ -> ann@, ben@",
        "warning 3: a is already in line 2, which applies",
    ];
    assert_eq!(
        read_several(&["a@. a, ben", "a: ann", "a: x@far.test"]),
        expected
    );
}

#[test]
fn an_entry_that_postfix_never_applies_is_a_warning() {
    for files in [
        ["a@. ann", "a@. ben"],
        ["a@. ann", "a: ben"],
        ["a: ann", "a: ben"],
    ] {
        let read = read_several(&files);
        assert_eq!((read.len(), &read[0][..]), (2, "alias a@ -> ann@"));
        assert!(read[1].starts_with("warning 2: a"), "{read:?}");
    }
}

#[test]
fn an_entry_that_postfix_may_apply_is_skipped() {
    for files in [
        ["a@. ann", "a: ben\nb: a"],
        ["a@. ann", "a: ben\nb: a@."],
        ["a@. ann\nb@. a+tag", "a: ben"],
        ["a@. a, ann", "a: ben\nb: a"],
        ["ann@. ann@.", "ann: ben"],
        ["a: ann", "a@. ben"],
    ] {
        let read = read_several(&files);
        let last = read.last().unwrap();
        assert!(
            last.starts_with("skipped") && last.contains("but Postfix"),
            "{read:?}"
        );
    }
}

#[test]
fn an_alias_with_too_many_targets_is_written_and_reported() {
    let list = |name: &str, from: usize, to: usize| {
        let targets = Vec::from_iter((from..to).map(|n| format!("u{n}@far.test")));
        format!("{name}@. {}\n", targets.join(" "))
    };
    let lists = [
        list("a", 0, 1000),
        list("b", 0, 1001),
        list("c", 0, 2),
        list("d", 999, 1001),
    ];
    let text = lists.concat() + "same@. a c\nmore@. a d";
    let read = read_several(&[text.as_str()]);
    let why = chains::too_wide();
    let expected = [
        format!("skipped 2: b@: {why}"),
        format!("skipped 6: more@: {why}"),
    ];
    assert_eq!(read[6..], expected);
}

#[test]
fn a_system_user_never_leads_to_the_catch_all_or_another_server() {
    for target in ["ann.shop", "ann.shop+x", "ann.shop@localhost", "postmaster"] {
        for (source, domain) in [
            (Source::Import, "example.org"),
            (Source::Mirror, "example.org"),
            (Source::Import, "far.test"),
        ] {
            let mut inventory = Inventory::with_accounts(&["ann", "ben"]);
            inventory.split.insert("example.org".into());
            inventory.waiting.insert("ann@example.org".into());
            let text = format!("ann@example.org {target}\n@example.org ben@example.org");
            let read = read_into(&text, Some(domain), source, inventory);
            assert_eq!(
                (read.len(), &read[0][..]),
                (2, "alias @ -> ben@"),
                "{read:?}"
            );
            assert!(read[1].starts_with("skipped 1: ann@: target "), "{read:?}");
        }
    }
}

#[test]
fn a_skipped_entry_does_not_leave_its_mail_to_the_catch_all() {
    let text = "ann@example.org shop@example.org\nshop@example.org ann.shop\n@example.org ben";
    let read = read(text, Some("example.org"));
    let skipped = "skipped 1: ann@: target shop@: no such account or alias";
    assert_eq!(read[..2], ["alias @ -> ben@", skipped]);
}

#[test]
fn an_account_that_loses_a_target_keeps_a_copy() {
    for target in ["ann.shop", "|/bin/filter"] {
        let read = read(&format!("ann@example.org {target}, a@far.test"), None);
        assert_eq!(read[0], "forwarding ann@ -> a@far.test, keeping a copy");
    }
}

/// Each entry leads to the next one, so one pass over all entries would find only one of them.
#[test]
fn a_long_chain_takes_linear_time() {
    const LINKS: usize = 20_000;
    let link = |n: usize| format!("a{n}@example.org a{}@example.org\n", n + 1);
    let text =
        String::from_iter((1..LINKS).map(link)) + &format!("a{LINKS}@example.org x@far.test");
    let read = read(&text, None);
    let (aliases, too_deep) = read.split_at(LINKS);
    assert!(aliases.iter().all(|it| it.starts_with("alias ")));
    assert_eq!(too_deep.len(), LINKS - ALIAS_DEPTH);
    let first = "skipped 1: a1@: it starts a chain of more than 10 aliases";
    assert!(too_deep[0].starts_with(first), "{}", too_deep[0]);
}

#[test]
fn an_entry_closes_no_loop_with_stored_aliases() {
    let looped = "skipped 1: a@: its targets lead only into a loop of aliases";
    for (text, expected) in [
        ("a@example.org b@example.org", looped),
        ("a@example.org b+tag@example.org", looped),
        (
            "a@example.org b@example.org, ben@example.org",
            "alias a@ -> b@, ben@ (was ann@)",
        ),
    ] {
        let mut inventory = Inventory::with_accounts(&["ann", "ben"]);
        for (name, target) in [("a", "ann"), ("b", "a")] {
            let targets = vec![format!("{target}@example.org")];
            (inventory.aliases).insert(format!("{name}@example.org"), targets);
        }
        assert_eq!(read_into(text, None, Source::Import, inventory), [expected]);
    }
}

#[test]
fn a_target_at_localhost_is_mapped_or_reported() {
    let text =
        "a@example.org ann@localhost, ben@localhost.localdomain\nann@example.org ann@localhost";
    assert_eq!(read(text, Some("example.org")), ["alias a@ -> ann@, ben@"]);
    let reported = read(text, None);
    assert_eq!(reported.len(), 3);
    assert!(reported.iter().all(|line| line.ends_with("pass --domain")));
    let other = read("a@example.org ann@mailhost", None);
    assert!(other[1].ends_with("mailhost is not hosted, so the mail is sent out"));
}

#[test]
fn an_alias_may_have_a_tag() {
    let text = "\
a@example.org shop+orders@example.org
shop+orders@example.org ben@example.org
ann+bills@example.org ann+bills@example.org, ben@example.org";
    let expected = [
        "alias a@ -> shop+orders@",
        "alias shop+orders@ -> ben@",
        "alias ann+bills@ -> ann@, ben@",
    ];
    assert_eq!(read(text, None), expected);
}

/// Rows of an Exchange export, in a split domain with a domain alias, a group and a neighbour.
fn read_export(rows: &str) -> Vec<String> {
    let mut inventory = Inventory::with_accounts(&["ann", "ben"]);
    let (own, alias, other) = ("example.org", "in.test", "other.test");
    inventory.domains.extend([alias, other].map(String::from));
    inventory.split.extend([own, alias].map(String::from));
    inventory.domain_aliases.insert(alias.into(), own.into());
    inventory.organisations.insert(other.into(), "b".into());
    inventory.groups.insert("all@example.org".into());
    let header =
        "PrimarySmtpAddress,EmailAddresses,ForwardingSmtpAddress,DeliverToMailboxAndForward";
    read_into(
        &format!("{header}\n{rows}"),
        None,
        Source::Import,
        inventory,
    )
}

#[test]
fn an_export_takes_no_address_that_is_not_the_users() {
    let rows = "ann@example.org,smtp:a@example.org smtp:ben@example.org smtp:ceo@other.test smtp:a@t.onmicrosoft.com\n\
                cy@example.org,smtp:c@t.onmicrosoft.com,smtp:home@far.test,False";
    let expected = [
        "alias a@ -> ann@",
        "skipped 2: ben@: it is an account, and cannot be an address of ann@",
        "skipped 2: ceo@other.test: it is in another organisation than ann@; postino alias add adds it anyway",
        "skipped 3: cy@: no such account; import the accounts first",
        "warning 2: t.onmicrosoft.com is not hosted; addresses left out: 2",
    ];
    assert_eq!(read_export(rows), expected);
}

#[test]
fn forwarding_back_to_the_account_is_left_out() {
    for target in ["ann@in.test", "ANN@example.org", "a@t.mail.onmicrosoft.com"] {
        let rows = format!("ann@example.org,smtp:a@t.mail.onmicrosoft.com,smtp:{target},False");
        let expected = "warning 2: ann@ forwards to itself, which is left out";
        assert_eq!(read_export(&rows)[0], expected);
    }
}

#[test]
fn forwarding_reaches_groups_and_the_old_server() {
    let rows = "ann@example.org,,all@example.org,True\nben@example.org,,list@example.org,False";
    let expected = [
        "forwarding ann@ -> all@, keeping a copy",
        "forwarding ben@ -> list@, keeping no copy",
        "warning 3: ben@: target list@: no such account or alias; the old server gets its mail",
    ];
    assert_eq!(read_export(rows), expected);
}

#[test]
fn a_target_in_a_send_only_domain_stays() {
    let mut inventory = Inventory::with_accounts(&[]);
    inventory.domains.insert("so.test".to_owned());
    inventory.send_only.insert("so.test".to_owned());
    let read = read_into("a@example.org col@so.test", None, Source::Import, inventory);
    assert_eq!(read, ["alias a@ -> col@so.test"]);
}

#[test]
fn a_mirror_keeps_targets_that_may_have_a_route() {
    let text = "a@example.org b@example.org\nb@example.org ann@example.org, tickets@example.org\n\
        c@example.org d@example.org\nd@example.org c@example.org\nERROR access denied";
    let inventory = Inventory::with_accounts(&["ann"]);
    let mut read = read_into(text, Some("example.org"), Source::Mirror, inventory);
    read.retain(|it| !it.starts_with("skipped"));
    let expected = [
        "alias a@ -> b@",
        "alias b@ -> ann@, tickets@",
        "warning 2: b@: target tickets@: no such account or alias; it gets mail only if it has an address route",
    ];
    assert_eq!(read, expected);
}
