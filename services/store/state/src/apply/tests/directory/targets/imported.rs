//! Aliases that an import lists or removes.

use super::*;
use crate::model::{deferred_aliases, records};

const DEFER_MS: u64 = 60_000;

fn mark(addresses: &str) -> Kind {
    let addresses = words(addresses);
    Kind::MarkImported(MarkImportedCommand { addresses })
}

fn mirror(address: &str, defer_ms: u64) -> Kind {
    let (domain, local_part) = split(address);
    Kind::RemoveAlias(RemoveAliasCommand {
        domain,
        local_part,
        defer_ms,
        only_imported: true,
    })
}

impl Control {
    fn is_imported(&self, address: &str) -> bool {
        self.row(address).unwrap().imported
    }

    /// Imports an alias, and removes it with a deferral.
    fn defer(&mut self, address: &str) {
        let removal = mirror(address, DEFER_MS);
        self.all([alias(address, "x@far"), mark(address), removal]);
    }

    fn deferral(&self, address: &str) -> Option<DeferredAlias> {
        let (domain, local_part) = split(address);
        deferred_aliases::covering(&self.0.db, self.0.space, (&domain, &local_part)).unwrap()
    }

    /// The removed alias for which the address is deferred; empty if there is none.
    fn cause(&self, address: &str) -> String {
        self.deferral(address).unwrap_or_default().address
    }
}

#[test]
fn a_mirror_removes_only_what_an_import_has_listed() {
    let mut control = Control::at(14);
    control.all([alias("a@d", "kim@d"), alias("b@d", "kim@d")]);
    control.all([mark("a@d kim@d nobody@d")]);
    assert!(control.is_imported("a@d") && !control.is_imported("kim@d"));
    assert_eq!(control.row("nobody@d"), None);
    for defer_ms in [0, DEFER_MS] {
        let refusal = control.0.refused(mirror("b@d", defer_ms));
        assert_eq!(refusal, RefusalKind::FailedPrecondition);
    }
    control.all([mirror("a@d", 0)]);
    assert_eq!((control.row("a@d"), control.deferral("a@d")), (None, None));
    assert_eq!(control.targets("b@d"), "kim@d");
}

#[test]
fn the_mark_survives_everything_but_new_targets_by_hand() {
    let mut control = Control::at(14);
    control.all([alias("a@d", "kim@d"), mark("a@d"), rename(1, "kay@d")]);
    let (domain, local_part) = split("a@d");
    control.all([Kind::ChangeAlias(ChangeAliasCommand {
        domain,
        local_part,
        targets: words("kay@d hr@d"),
        if_targets: words("kay@d"),
        forget: Vec::new(),
    })]);
    control.rename_domain("d", "n");
    assert!(control.is_imported("a@n"));
    control.all([alias("a@n", "hr@n")]);
    assert!(!control.is_imported("a@n"));
}

#[test]
fn a_deferral_is_not_prolonged_and_a_later_write_deletes_it() {
    let mut control = Control::at(14);
    control.defer("a@d");
    assert_eq!(control.row("a@d"), None);
    let first = control.deferral("a@d").unwrap();
    assert_eq!(first.until_ms, control.0.now_ms + DEFER_MS);
    control.0.now_ms += 1000;
    let repeat = control.0.refused(mirror("a@d", DEFER_MS));
    assert_eq!(repeat, RefusalKind::NotFound);
    assert_eq!(control.deferral("a@d"), Some(first));
    control.0.now_ms += DEFER_MS;
    assert_eq!(control.0.refused(unalias("a@d")), RefusalKind::NotFound);
    control.defer("b@d");
    assert_eq!(control.deferral("a@d"), None);
}

#[test]
fn the_key_of_a_deferral_is_golden() {
    let mut control = Control::at(14);
    control.defer("a@d");
    let name = (RecordKind::Cluster, "deferred-alias/d/a");
    let record = records::find(&control.0.db, control.0.space, name, 0).unwrap();
    assert_eq!(record.unwrap().value[..], [1]);
}

#[test]
fn a_new_holder_or_a_removal_ends_a_deferral() {
    for ending in [
        alias("a@d", "kim@d"),
        create("a@d"),
        group(0, "a@d"),
        rename(1, "a@d"),
        unalias("a@d"),
        mirror("a@d", 0),
    ] {
        let mut control = Control::at(14);
        control.defer("a@d");
        control.all([ending.clone()]);
        let left = deferred_aliases::own(&control.0.db, control.0.space, ("d", "a"));
        assert_eq!(left.unwrap(), None, "{ending:?}");
    }
}

#[test]
fn an_alias_that_loses_its_last_target_shares_the_deferral() {
    let mut control = Control::at(14);
    control.all([
        alias("sales@d", "x@far"),
        alias("info@d", "sales+info@m"),
        alias("all@d", "sales@d kim@d"),
        mark("sales@d"),
        mirror("sales@d", DEFER_MS),
    ]);
    let addresses = ["sales@d", "sales@m", "info@d", "info@m", "all@d"];
    let causes = addresses.map(|it| control.cause(it));
    assert_eq!(causes, ["sales@d", "sales@d", "sales@d", "sales@d", ""]);
    assert_eq!(control.targets("all@d"), "kim@d -sales@d");
    control.all([unalias("sales@d")]);
    assert_eq!(control.deferral("info@d"), None);
}

#[test]
fn a_borrowed_address_wins_over_a_deferral() {
    let mut control = Control::at(14);
    control.defer("kim@m");
    assert_eq!(control.deferral("kim@m"), None);
}

#[test]
fn deferrals_follow_a_renamed_domain_and_end_with_a_removed_one() {
    let mut control = Control::at(14);
    control.defer("a@d");
    control.defer("a@e");
    let until_ms = control.deferral("a@d").unwrap().until_ms;
    control.0.now_ms += 1000;
    control.rename_domain("d", "n");
    for address in ["a@d", "a@m", "a@n"] {
        let found = control.deferral(address).unwrap();
        assert_eq!((found.address.as_str(), found.until_ms), ("a@n", until_ms));
    }
    control.all([
        Kind::RemoveDomain(RemoveDomainCommand { domain: "e".into() }),
        Kind::AddDomain(AddDomainCommand { domain: "e".into() }),
    ]);
    assert_eq!(control.deferral("a@e"), None);
}
