use super::*;

/// The steps and the report, with `example.org` left out.
fn read(text: &str, domain: Option<&str>) -> Vec<String> {
    read_into(text, domain, &Inventory::with_accounts(&["ann", "ben"]))
}

fn read_into(text: &str, domain: Option<&str>, inventory: &Inventory) -> Vec<String> {
    let mut report = Report::new("entries", true);
    let file = postino_roster::read_aliases(text.as_bytes(), &[]).unwrap();
    report.add_notes(&file.notes);
    let domain: Option<Domain> = domain.map(|domain| domain.parse().unwrap());
    let entries = recipients::checked(file.entries, domain.as_ref(), inventory, &mut report);
    let steps = plan(&entries, domain.as_ref(), false, inventory, &mut report);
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
    read_into(&format!("{header}\n{rows}"), None, &inventory)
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
    let read = read_into("a@example.org col@so.test", None, &inventory);
    assert_eq!(read, ["alias a@ -> col@so.test"]);
}

#[test]
fn a_mirror_keeps_targets_that_may_have_a_route() {
    let text = "a@example.org b@example.org\nb@example.org ann@example.org, tickets@example.org\n\
        c@example.org d@example.org\nd@example.org c@example.org\nERROR access denied";
    let file = postino_roster::read_aliases(text.as_bytes(), &[]).unwrap();
    let (inventory, mut report) = (
        Inventory::with_accounts(&["ann"]),
        Report::new("entries", true),
    );
    let domain: Domain = "example.org".parse().unwrap();
    let steps = plan(&file.entries, Some(&domain), true, &inventory, &mut report);
    let steps = steps
        .iter()
        .map(|it| it.subject.replace("@example.org", "@"));
    assert_eq!(
        Vec::from_iter(steps),
        ["alias a@ -> b@", "alias b@ -> ann@, tickets@"]
    );
    assert!(
        report
            .warnings
            .iter()
            .any(|it| it.line == 2 && it.reason.contains("address route"))
    );
}
