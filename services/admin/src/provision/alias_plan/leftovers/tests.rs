use super::*;
use crate::provision::alias_plan::plan;

/// Ann forwards, and the others are aliases. `@` stands for `@example.org`.
const STORED: [(&str, &str); 4] = [
    ("@", "ben@"),
    ("ann@", "ann@far.test"),
    ("old@", "ben@"),
    ("team@", "old@"),
];

fn whole(text: &str) -> String {
    text.replace('@', "@example.org")
        .replace("@example.orgfar", "@far")
}

/// The changes and the warnings of `--mirror`.
fn mirror(text: &str, prepare: impl Fn(&mut Mappings, &mut Inventory)) -> Vec<String> {
    let (mut stored, mut inventory) = (
        Mappings::default(),
        Inventory::with_accounts(&["ann", "ben"]),
    );
    for (address, target) in STORED {
        let (account, address, targets) = (address == "ann@", whole(address), vec![whole(target)]);
        if !account {
            inventory.aliases.insert(address.clone(), targets.clone());
        }
        let old = AddressMapping {
            address: address.clone(),
            account,
            outside: if account { targets.clone() } else { Vec::new() },
            targets,
            ..AddressMapping::default()
        };
        stored.all.insert(address, old);
    }
    prepare(&mut stored, &mut inventory);
    let (mut files, mut report) = (AliasFiles::default(), Report::new("entries", true));
    let file = postino_roster::read_aliases(whole(text).as_bytes(), &[]).unwrap();
    files.add(file, &mut report);
    files.find_catch_alls(&inventory);
    let named = Named::of(&files, None, &inventory);
    let removals = named.removals(&mut files.entries, &stored, &mut inventory, &mut report);
    let steps = plan(&files.entries, None, true, &inventory, &mut report);
    let mut steps = named.join(removals, steps, &inventory, &mut report);
    steps.retain(|it| it.outcome != Outcome::Unchanged);
    let steps = steps
        .iter()
        .map(|it| format!("{:?} {}", it.outcome, it.name));
    let warnings = report
        .warnings
        .iter()
        .filter(|it| it.reason.contains(" stays") || it.line == 0);
    let all = steps.chain(warnings.map(|it| it.reason.clone()));
    all.map(|line| line.replace("@example.org", "@")).collect()
}

#[test]
fn entries_that_the_file_lacks_are_removed() {
    let all = ["Removed @", "Removed ann@", "Removed old@", "Removed team@"];
    for text in [
        "example.org anything",
        "ann@ ANN@",
        "alias,target,active\nold@,ben@,0",
    ] {
        assert_eq!(mirror(text, |_, _| {}), all, "{text}");
    }
    // The removal of its target must not leave the alias without one.
    let caught = mirror("team@ old@\n@ ben@", |_, _| {});
    assert_eq!(caught, ["Removed ann@", "Removed old@", "Changed team@"]);
}

#[test]
fn a_skipped_line_keeps_its_entry() {
    for text in [
        "ann@ ann@, |/bin/x\nold@\nteam: ben\n@ nobody@",
        "target,alias\nann@,x@,old@\nx@,y@,team@\nx@,y@,@\nben@,ben@",
    ] {
        let mut changes = mirror(text, |_, _| {});
        changes.retain(|it| it.starts_with("Removed"));
        assert_eq!(changes, [""; 0], "{text}");
    }
}

#[test]
fn a_skipped_row_keeps_the_other_targets_of_its_entry() {
    let changes = mirror(
        "alias,target,active\nteam@,old@,n/a\nteam@,ben@,1",
        |_, _| {},
    );
    assert!(
        !changes.contains(&"Changed team@".to_owned()),
        "{changes:?}"
    );
    assert!(
        changes.iter().any(|it| it.starts_with("team@ stays")),
        "{changes:?}"
    );
}

#[test]
fn managed_domains_renames_groups_and_switched_accounts_stay() {
    let managed = mirror("ben@ ben@", |stored, _| {
        stored.managed.insert("example.org".into());
    });
    let expected = "ann@ still forwards to ann@far.test, although no entry says so; LDAP or SCIM";
    assert!(
        managed.len() == 1 && managed[0].starts_with(expected),
        "{managed:?}"
    );

    let protect = |stored: &mut Mappings, inventory: &mut Inventory| {
        stored.all.get_mut("old@example.org").unwrap().former = true;
        stored.all.get_mut("team@example.org").unwrap().managed = true;
        inventory.split.insert("example.org".into());
        inventory.groups.insert("all@example.org".into());
    };
    let expected = [
        "Removed @",
        "ann@ still forwards to ann@far.test, although no entry says so; the account is switched",
        "old@ stays as it is: it is the old address of a renamed account or group",
        "all@ stays as it is: it is a group",
        "the forwarding of ben@ differs, and stays: the account is switched",
    ];
    assert_eq!(
        mirror("old@ x@far.test\nall@ ann@\nben@ x@far.test", protect),
        expected
    );
    assert_eq!(mirror("ben@ ben@", protect), expected[..2]);
}

#[test]
fn in_csv_a_domain_stands_for_its_catch_all() {
    let without_aliases = |stored: &mut Mappings, inventory: &mut Inventory| {
        stored.all.clear();
        inventory.aliases.clear();
    };
    for text in [
        "address,forwarding,domain\nexample.org,ann@,example.org",
        "address,forwarding\nExample.org,ann@",
    ] {
        assert_eq!(mirror(text, without_aliases), ["Added @"], "{text}");
    }
    assert_eq!(mirror("example.org ann@", without_aliases), [""; 0]);
}
