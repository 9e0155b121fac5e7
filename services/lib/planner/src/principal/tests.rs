use postino_proto::admin::v1::AddressMapping;
use postino_proto::store::v1::DomainLimits;

use super::*;
use crate::Inventory;

const SOURCES: [Source; 6] = [
    Source::Import,
    Source::Mirror,
    Source::Console,
    Source::Manifest,
    Source::Directory,
    Source::SignOn,
];

fn at(local: &str) -> String {
    format!("{local}@example.org")
}

fn user(local: &str) -> Wanted {
    Wanted::new(at(local).parse().unwrap(), Kind::User)
}

fn ann() -> Existing {
    Existing {
        address: at("ann"),
        ..Existing::default()
    }
}

/// Two accounts, a group, and four aliases. All but `unused` lead to ben.
fn planner(source: Source) -> Planner {
    let mut inventory = Inventory::with_accounts(&["ann", "ben"]);
    inventory.groups.insert(at("team"));
    for name in ["imported", "added", "former", "unused"] {
        let targets = Vec::from_iter((name != "unused").then(|| at("ben")));
        inventory.aliases.insert(at(name), targets);
        let mapping = AddressMapping {
            imported: name == "imported",
            former: name == "former",
            ..AddressMapping::default()
        };
        inventory.mappings.insert(at(name), mapping);
    }
    inventory.former.insert(at("former"));
    Planner::new(source, inventory)
}

#[test]
fn only_a_mirror_or_a_directory_replaces_an_alias() {
    for source in SOURCES {
        let replaceable: &[&str] = match source {
            Source::Mirror => &["imported"],
            Source::Directory => &["former", "unused"],
            _ => &[],
        };
        for name in ["ben", "team", "imported", "added", "former", "unused"] {
            let decision = planner(source).decide(&user(name), &Found::Nothing);
            let expected = match replaceable.contains(&name) {
                true => Ok(vec![at(name)]),
                false => Err(Reason::Taken),
            };
            let found = decision.map(|it| it.replaced).map_err(|it| it.reason);
            assert_eq!(found, expected, "{source:?} {name}");
        }
    }
}

#[test]
fn every_source_meets_the_guards_of_a_new_account() {
    for source in SOURCES {
        let mut planner = planner(source);
        let limits = DomainLimits {
            accounts: 3,
            ..DomainLimits::default()
        };
        let inventory = &mut planner.inventory;
        inventory.limits.insert("example.org".into(), (limits, 2));
        inventory.domains.insert("rival.test".into());
        inventory.foreign.insert("rival.test".into(), "no".into());
        let other = |address: &str| Wanted::new(address.parse().unwrap(), Kind::User);
        let group = Wanted::new(at("all").parse().unwrap(), Kind::Group);
        for (wanted, found, expected) in [
            (user("kim"), Found::Removed, Some(Reason::Removed)),
            (other("a@far.test"), Found::Nothing, Some(Reason::NotHosted)),
            (other("a@rival.test"), Found::Nothing, Some(Reason::Invalid)),
            (user("cy"), Found::Nothing, None),
            (user("CY"), Found::Nothing, Some(Reason::Taken)),
            (user("dan"), Found::Nothing, Some(Reason::Limit)),
            (group, Found::Nothing, None),
        ] {
            let reason = planner.decide(&wanted, &found).err().map(|it| it.reason);
            assert_eq!(reason, expected, "{source:?} {}", wanted.address);
        }
    }
}

#[test]
fn a_source_enables_only_what_it_has_disabled() {
    for source in [Source::Mirror, Source::Directory] {
        for disabled_by_source in [false, true] {
            let (mut wanted, mut old) = (user("ann"), ann());
            wanted.disabled = Some(false);
            (old.disabled, old.disabled_by_source) = (true, disabled_by_source);
            let decision = planner(source).decide(&wanted, &Found::Existing(old));
            let expected = disabled_by_source.then_some(false);
            assert_eq!(decision.unwrap().disabled, expected, "{source:?}");
        }
    }
}

#[test]
fn a_mirror_replaces_only_an_imported_password() {
    for (source, origin, expected) in [
        (Source::Mirror, Origin::File, Some(Origin::File)),
        (Source::Mirror, Origin::Other, None),
        (Source::Manifest, Origin::File, Some(Origin::Other)),
        (Source::Manifest, Origin::Other, Some(Origin::Other)),
    ] {
        let (mut old, differs) = (ann(), true);
        old.password = Some(Password { differs, origin });
        let decision = planner(source).decide(&user("ann"), &Found::Existing(old));
        assert_eq!(decision.unwrap().password, expected, "{source:?}");
    }
}

#[test]
fn a_refused_address_or_alias_stops_no_other_change() {
    let mut wanted = user("ben");
    wanted.disabled = Some(true);
    wanted.aliases = BTreeSet::from(["added", "ann", "former", "free"].map(at));
    let decision = planner(Source::Directory).decide(&wanted, &Found::Existing(ann()));
    let expected = Decision {
        replaced: vec![at("former")],
        disabled: Some(true),
        aliases: Some(vec![at("former"), at("free")]),
        refusal: Some(Reason::Taken.with("the address is in use by an account")),
        warnings: vec!["alias added@example.org: the address is in use by an alias".into()],
        ..Decision::default()
    };
    assert_eq!(decision, Ok(expected));
}
