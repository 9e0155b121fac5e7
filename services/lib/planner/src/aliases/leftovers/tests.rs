use super::*;
use crate::{Planner, Source};

/// Ann forwards, and the others are imported aliases. `@` stands for `@example.org`.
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
fn mirror(text: &str, prepare: impl Fn(&mut Inventory)) -> Vec<String> {
    let mut inventory = Inventory::with_accounts(&["ann", "ben"]);
    for (address, target) in STORED {
        let (account, address, targets) = (address == "ann@", whole(address), vec![whole(target)]);
        if !account {
            inventory.aliases.insert(address.clone(), targets.clone());
        }
        let old = AddressMapping {
            address: address.clone(),
            account,
            imported: !account,
            outside: if account { targets.clone() } else { Vec::new() },
            targets,
            ..AddressMapping::default()
        };
        inventory.mappings.insert(address, old);
    }
    prepare(&mut inventory);
    let (mut table, mut report) = (AliasTable::default(), Report::new("entries", true));
    let file = postino_roster::read_aliases(whole(text).as_bytes(), &[]).unwrap();
    table.add(file, &mut report);
    table.find_catch_alls(&inventory);
    let named = Named::of(&table, &inventory);
    let mut steps = Planner::new(Source::Mirror, inventory).aliases(table, &named, &mut report);
    steps.retain(|it| it.outcome != Outcome::Unchanged);
    let steps = steps.iter().map(|it| match it.change {
        Change::RemoveAlias { defer: true } => format!("Deferred {}", it.name),
        _ => format!("{:?} {}", it.outcome, it.name),
    });
    let warnings = report
        .warnings
        .iter()
        .filter(|it| it.reason.contains(" stays") || it.line == 0);
    let skipped = report
        .skipped
        .iter()
        .filter(|it| it.reason.ends_with("group"));
    let skipped = skipped.map(|it| format!("skipped: {}", it.reason));
    let all = steps
        .chain(warnings.map(|it| it.reason.clone()))
        .chain(skipped);
    all.map(|line| line.replace("@example.org", "@")).collect()
}

#[test]
fn entries_that_the_file_lacks_are_removed() {
    let all = [
        "Deferred @",
        "Removed ann@",
        "Deferred old@",
        "Deferred team@",
    ];
    for text in [
        "example.org anything",
        "ann@ ANN@",
        "alias,target,active\nold@,ben@,0",
    ] {
        assert_eq!(mirror(text, |_| {}), all, "{text}");
    }
    // The removal of its target must not leave the alias without one. The catch-all replaces old@.
    let caught = mirror("team@ old@\n@ ben@", |_| {});
    assert_eq!(caught, ["Removed ann@", "Removed old@", "Changed team@"]);
}

#[test]
fn an_alias_without_the_mark_of_an_import_is_named_and_stays() {
    let changes = mirror("@ ann@\nann@ ann@", |inventory| {
        inventory
            .mappings
            .get_mut("team@example.org")
            .unwrap()
            .imported = false;
    });
    let spared = "team@ has no entry, and stays: it is not marked as imported (0.6.0 set no marks); \
                  postino alias remove removes it";
    assert_eq!(
        changes,
        ["Removed ann@", "Deferred old@", "Changed @", spared]
    );
}

#[test]
fn a_deferral_ends_unless_an_entry_takes_its_address() {
    let changes = mirror("back@ ben@", |inventory| {
        inventory.mappings.clear();
        inventory.deferred.extend(["back@", "gone@"].map(whole));
    });
    assert_eq!(changes, ["Removed gone@", "Added back@"]);
}

#[test]
fn a_skipped_line_keeps_its_entry() {
    for text in [
        "ann@ ann@, |/bin/x\nold@\nteam: ben\n@ nobody@",
        "target,alias\nann@,x@,old@\nx@,y@,team@\nx@,y@,@\nben@,ben@",
    ] {
        let mut changes = mirror(text, |_| {});
        changes.retain(|it| it.starts_with("Removed") || it.starts_with("Deferred"));
        assert_eq!(changes, [""; 0], "{text}");
    }
}

#[test]
fn a_skipped_row_keeps_the_other_targets_of_its_entry() {
    let changes = mirror("alias,target,active\nteam@,old@,n/a\nteam@,ben@,1", |_| {});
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
    let managed = mirror("ben@ ben@", |inventory| {
        inventory.managed.insert("example.org".into());
    });
    let expected = "ann@ still forwards to ann@far.test, although no entry says so; LDAP or SCIM";
    assert!(
        managed.len() == 1 && managed[0].starts_with(expected),
        "{managed:?}"
    );

    let protect = |inventory: &mut Inventory| {
        inventory
            .mappings
            .get_mut("old@example.org")
            .unwrap()
            .former = true;
        inventory
            .mappings
            .get_mut("team@example.org")
            .unwrap()
            .managed = true;
        inventory.split.insert("example.org".into());
        inventory.groups.insert("all@example.org".into());
    };
    let expected = [
        "Deferred @",
        "ann@ still forwards to ann@far.test, although no entry says so; the account is switched",
        "the forwarding of ben@ differs, and stays: the account is switched",
        "skipped: old@ stays as it is: it is the old address of a renamed account or group",
        "skipped: all@ is a group",
    ];
    assert_eq!(
        mirror("old@ x@far.test\nall@ ann@\nben@ x@far.test", protect),
        expected
    );
    assert_eq!(mirror("ben@ ben@", protect), expected[..2]);
}

#[test]
fn in_csv_a_domain_stands_for_its_catch_all() {
    let without_aliases = |inventory: &mut Inventory| {
        inventory.mappings.clear();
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
