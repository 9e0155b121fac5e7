use super::*;

/// The steps and the report, with `example.org` left out.
fn read(text: &str, domain: Option<&str>) -> Vec<String> {
    let mut report = Report::new("entries", true);
    let file = postino_roster::read_aliases(text.as_bytes(), &[]).unwrap();
    report.add_notes(&file.notes);
    let entries = file.entries;
    let domain: Option<Domain> = domain.map(|domain| domain.parse().unwrap());
    let inventory = Inventory::with_accounts(&["ann", "ben"]);
    let steps = plan(&entries, domain.as_ref(), &inventory, &mut report);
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
    let text = "a@example.org nan\nA@example.org ben\n@example.org ann@example.org";
    let expected = [
        "alias a@ -> nan@",
        "alias @ -> ann@",
        "skipped 2: A@ is already in line 1",
        "warning 1: nan is read as nan@; --domain sets another domain",
        "warning 1: a@: target nan@: only the catch-all takes this address",
    ];
    assert_eq!(read(text, None), expected);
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
