//! Targets that follow their account or group, and the limits of domains.

mod domain_rename;
mod imported;
mod members;

use super::*;
use crate::model::directory::{self, AddressRow};
use crate::model::targets::{self, Referrer};
use crate::model::{account_status, domain_limits, encode, names};

fn split(address: &str) -> (String, String) {
    targets::name_of(address).unwrap()
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn create(address: &str) -> Kind {
    let (domain, local_part) = split(address);
    Kind::CreateAccount(CreateAccountCommand {
        domain,
        local_part,
        address: address.into(),
        mail_shards: 1,
        ..CreateAccountCommand::default()
    })
}

fn rename(account: u64, address: &str) -> Kind {
    let (domain, local_part) = split(address);
    Kind::RenameAccount(RenameAccountCommand {
        account,
        domain,
        local_part,
        address: address.into(),
    })
}

fn alias(address: &str, to: &str) -> Kind {
    let (domain, local_part) = split(address);
    Kind::SetAlias(SetAliasCommand {
        domain,
        local_part,
        address: address.into(),
        targets: words(to),
        ..SetAliasCommand::default()
    })
}

fn unalias(address: &str) -> Kind {
    let (domain, local_part) = split(address);
    Kind::RemoveAlias(RemoveAliasCommand {
        domain,
        local_part,
        ..Default::default()
    })
}

fn group(group: u64, address: &str) -> Kind {
    let (domain, local_part) = split(address);
    Kind::PutGroup(PutGroupCommand {
        group,
        domain,
        local_part,
        address: address.into(),
        ..PutGroupCommand::default()
    })
}

fn forward(account: u64, to: &str) -> Kind {
    let forward = Some(Forward {
        targets: words(to),
        no_copy: true,
    });
    Kind::SetForward(SetForwardCommand { account, forward })
}

/// A control group with the domains d, e and m, which is an alias of d; and kim@d (1) and hr@d (2).
struct Control(Bench);

impl Control {
    fn at(level: u32) -> Self {
        let mut control = Self(Bench::empty(ShardId::CONTROL));
        control.raise(level);
        for domain in words("d e m") {
            control.0.done(Kind::AddDomain(AddDomainCommand { domain }));
        }
        let (domain, target) = ("m".into(), "d".into());
        control.0.done(Kind::SetDomainAlias(SetDomainAliasCommand {
            domain,
            target,
        }));
        control
            .0
            .done(Kind::IndexAliases(IndexAliasesCommand { limit: 99 }));
        control.hire("kim@d");
        control.hire("hr@d");
        control
    }

    fn raise(&mut self, level: u32) {
        self.0.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    }

    fn all(&mut self, commands: impl IntoIterator<Item = Kind>) {
        for command in commands {
            self.0.done(command);
        }
    }

    fn hire(&mut self, address: &str) -> u64 {
        self.0.done(create(address));
        let account = self.row(address).unwrap().account;
        self.0
            .done(Kind::ActivateAccount(ActivateAccountCommand { account }));
        account
    }

    fn step(&self, account: u64, change: StatusChange) -> Kind {
        let status = account_status::find(&self.0.db, self.0.space, account).unwrap();
        Kind::ChangeAccountStatus(ChangeAccountStatusCommand {
            account,
            change: change.into(),
            version: status.version,
            ..ChangeAccountStatusCommand::default()
        })
    }

    /// Completes the account's last change, and then this one.
    fn change(&mut self, account: u64, change: StatusChange) {
        for change in [StatusChange::Finish, change, StatusChange::Finish] {
            let command = self.step(account, change);
            self.0.done(command);
        }
    }

    fn rename_domain(&mut self, from: &str, to: &str) {
        let mut limit = 0;
        while limit == 0 || !names::renames(&self.0.db, self.0.space).unwrap().is_empty() {
            let (from, to) = (from.into(), to.into());
            self.0
                .done(Kind::RenameDomain(RenameDomainCommand { from, to, limit }));
            limit = 2;
        }
    }

    fn row(&self, address: &str) -> Option<AddressRow> {
        let (domain, local_part) = split(address);
        directory::find_address(&self.0.db, self.0.space, &domain, &local_part).unwrap()
    }

    /// The targets of an alias or of forwarding; the gone ones come last, with a "-".
    fn targets(&self, address: &str) -> String {
        let row = self.row(address).unwrap();
        let gone = targets::gone_addresses(&self.0.db, self.0.space, &row).unwrap();
        let mut all = row.forward.map_or(row.targets, |it| it.targets);
        all.extend(gone.iter().map(|it| format!("-{it}")));
        all.join(" ")
    }
}

#[test]
fn a_restored_group_keeps_outside_members_but_none_that_left_its_organisation() {
    let mut control = Control::at(10);
    let guest = control.hire("guest@e");
    control
        .0
        .done(Kind::SetOrganisation(SetOrganisationCommand {
            name: "x".into(),
            domains: words("d"),
            leave: false,
        }));
    control.0.apply(group(0, "team@d"));
    let team = control.row("team@d").unwrap().account;
    let members = [1, 2, guest].map(|principal| GroupMember {
        principal,
        ..GroupMember::default()
    });
    control.0.apply(Kind::PutGroup(PutGroupCommand {
        group: team,
        add: members.to_vec(),
        ..PutGroupCommand::default()
    }));
    control.0.done(Kind::RemoveGroup(RemoveGroupCommand {
        group: team,
        purge_before_ms: None,
    }));
    control.0.done(rename(1, "kim@e"));
    control.0.apply(Kind::RestoreGroup(RestoreGroupCommand {
        group: team,
        address: "team@d".into(),
        domain: "d".into(),
        local_part: "team".into(),
        ..RestoreGroupCommand::default()
    }));
    for (id, is_member) in [(1, false), (2, true), (guest, true)] {
        let above = crate::model::groups::containing(&control.0.db, control.0.space, id).unwrap();
        assert_eq!(above.contains(&team), is_member, "{id}");
    }
}

#[test]
fn every_kind_of_target_follows_a_rename() {
    let mut control = Control::at(10);
    control.all((0..1100).map(|number| alias(&format!("a{number}@e"), "kim@d")));
    control.all([
        alias("@e", "Kim+All@m x@far"),
        alias("kim+own@d", "hr@d"),
        alias("list@d", "kim+own@d kim@d kim@m kim@e"),
        forward(2, "kim+hr@d"),
    ]);
    control.change(2, StatusChange::Remove);
    // The last alias names the former address.
    control.all([
        rename(1, "lee@e"),
        alias("late@d", "kim@d"),
        unalias("kim@d"),
    ]);
    control.hire("kim@d");
    control.change(2, StatusChange::Restore);
    assert!((0..1100).all(|number| control.targets(&format!("a{number}@e")) == "lee@e"));
    assert_eq!(control.targets("@e"), "lee+All@e x@far");
    assert_eq!(control.targets("list@d"), "kim+own@d lee@e kim@e");
    assert_eq!(control.targets("hr@d"), "lee+hr@e");
    assert_eq!(control.targets("late@d"), "lee@e");

    // An alias becomes the address; an address in a domain alias gets its own account.
    control.all([
        alias("oz@d", "lee@e"),
        alias("info@d", "oz@d hr@m"),
        rename(1, "oz@d"),
    ]);
    control.hire("hr@m");
    assert_eq!(control.targets("info@d"), "oz@d hr@d");
}

#[test]
fn a_successor_inherits_nothing_and_a_restore_brings_all_back() {
    for successor in [create("kim@n"), group(0, "kim@n"), alias("kim@n", "hr@n")] {
        let mut control = Control::at(10);
        control.all([
            alias("pay@d", "kim+pay@m"),
            alias("@e", "kim@d x@far"),
            forward(2, "kim@d"),
        ]);
        control.change(1, StatusChange::Remove);
        control.rename_domain("d", "n");
        control.0.done(successor.clone());
        assert_eq!(control.targets("pay@n"), "-kim+pay@m");
        assert_eq!(control.targets("@e"), "x@far -kim@n");
        assert_eq!(control.row("hr@n").unwrap().forward, None);
        let id = control.row("kim@n").unwrap().account;
        match successor {
            Kind::PutGroup(_) => control
                .0
                .done(Kind::DeleteGroup(DeleteGroupCommand { group: id })),
            Kind::SetAlias(_) => control.0.done(unalias("kim@n")),
            _ => {
                control
                    .0
                    .done(Kind::ActivateAccount(ActivateAccountCommand {
                        account: id,
                    }));
                control.change(id, StatusChange::Remove);
            }
        }
        control.change(1, StatusChange::Restore);
        assert_eq!(control.targets("pay@n"), "kim+pay@n");
        assert_eq!(control.targets("@e"), "x@far kim@n");
        assert_eq!(control.targets("hr@n"), "kim@n");
        assert!(control.row("hr@n").unwrap().forward.unwrap().no_copy);
    }
}

#[test]
fn an_operator_sets_a_target_again_and_a_purge_frees_former_addresses() {
    let mut control = Control::at(10);
    control.all([
        alias("pay@d", "kim@d"),
        alias("old@d", "kim@d"),
        rename(1, "lee@d"),
    ]);
    control.change(1, StatusChange::Remove);
    assert_eq!(control.targets("kim@d"), "-lee@d");
    control.0.done(alias("pay@d", "lee@d"));
    control.change(1, StatusChange::Purge);
    control.hire("lee@d");
    assert_eq!(control.row("kim@d"), None);
    assert_eq!(control.targets("pay@d"), "lee@d");
    assert_eq!(control.targets("old@d"), "-lee@d");
}

#[test]
fn a_removed_alias_passes_its_mail_to_no_newer_person() {
    let mut control = Control::at(10);
    control.all([
        alias("sales@d", "kim@d"),
        alias("info@d", "sales@d"),
        unalias("sales@d"),
    ]);
    assert_eq!(control.targets("info@d"), "-sales@d");
    control.0.done(alias("sales@d", "hr@d"));
    assert_eq!(control.targets("info@d"), "sales@d", "it has changed hands");
    control.all([unalias("sales@d"), group(0, "sales@d")]);
    assert_eq!(control.targets("info@d"), "sales@d", "a group replaces it");
    control.all([
        group(3, "team@d"),
        Kind::DeleteGroup(DeleteGroupCommand { group: 3 }),
    ]);
    assert_eq!(control.targets("info@d"), "-team@d");

    control.all([
        alias("sam@d", "kim@d x@far"),
        forward(2, "sam@d"),
        unalias("sam@d"),
    ]);
    let hire = control.hire("sam@d");
    control.0.done(rename(hire, "samuel@d"));
    assert_eq!(control.targets("hr@d"), "-sam@d");
}

#[test]
fn mail_knows_the_past_holders_of_aliases_and_of_renamed_domains() {
    use postino_proto::store::v1::{PastHolders, RecordKind};
    let past = |control: &Control, address: &str| {
        let key = PastHolders::key(address);
        let name = (RecordKind::Cluster, key.as_str());
        let record = crate::model::records::find(&control.0.db, control.0.space, name, 0);
        PastHolders::of(record.unwrap())
    };
    let mut control = Control::at(10);
    control.all([
        alias("sales@d", "kim@d"),
        alias("duty@d", "kim@d"),
        alias("same@d", "kim@d"),
        alias("info@d", "sales@m"),
        alias("duty@d", "hr@d"),
        alias("same@d", "kim+x@d"),
        unalias("sales@d"),
    ]);
    assert_eq!(past(&control, "same@d").of_mail_at(0), None);
    assert_eq!(past(&control, "duty@d").of_mail_at(0), Some((1, u64::MAX)));
    assert_eq!(past(&control, "sales@m").of_mail_at(0), Some((1, 2)));
    assert_eq!(past(&control, "sales@d").at(0), None, "not for meetings");

    // What a sync warns of.
    control.hire("new@d");
    for (holder, expected) in [("new@d", 1), ("hr@d", 0)] {
        control.0.done(alias("sales@d", holder));
        let count = targets::count_gone_through(&control.0.db, control.0.space, "sales@d");
        assert_eq!(count.unwrap(), expected, "{holder}");
    }

    control.rename_domain("d", "n");
    control.change(1, StatusChange::Remove);
    control.hire("kim@n");
    for address in ["kim@d", "kim@m", "kim@n"] {
        assert_eq!(past(&control, address).of_mail_at(0), Some((1, 0)));
    }
}

/// A replica of 0.3.0 writes the same entry at level 10. Its other processes read "@2" at any level.
#[test]
fn a_past_holder_of_mail_has_its_field_from_level_11() {
    use postino_proto::store::v1::{PastHolders, RecordKind};
    let past = |control: &Control| {
        let name = (RecordKind::Cluster, "past-holders/sales@d");
        let record = crate::model::records::find(&control.0.db, control.0.space, name, 0);
        let holders = PastHolders::of(record.unwrap()).holders.into_iter();
        let mut all =
            Vec::from_iter(holders.map(|it| (it.principal, it.alias_of, it.mail_last_account)));
        all.sort();
        all
    };
    let mut control = Control::at(10);
    control.all([alias("sales@d", "kim@d"), unalias("sales@d")]);
    control.0.done(alias("sales@d", "hr@d"));
    let old = (1, "@2".to_owned(), None);
    assert_eq!(past(&control), std::slice::from_ref(&old));
    control.raise(11);
    control.0.done(unalias("sales@d"));
    assert_eq!(past(&control), [old, (2, "@2".to_owned(), Some(2))]);
}

#[test]
fn older_rows_migrate_in_pages_or_when_they_are_needed() {
    for is_paged in [true, false] {
        let mut control = Control::at(9);
        control.hire("js@d");
        control.all([
            alias("pay@d", "kim@d"),
            alias("@d", "js@d"),
            forward(2, "kim@d js@d"),
        ]);
        control.change(1, StatusChange::Remove);
        control.change(2, StatusChange::Remove);
        assert_eq!(control.targets("pay@d"), "kim@d");
        control.raise(10);
        while is_paged && !targets::is_complete(&control.0.db, control.0.space).unwrap() {
            control
                .0
                .done(Kind::IndexTargets(IndexTargetsCommand { limit: 1 }));
        }
        control.hire("kim@d");
        control.0.done(rename(3, "jm@e"));
        control.change(2, StatusChange::Restore);
        assert_eq!(control.targets("pay@d"), "-kim@d");
        assert_eq!(control.targets("@d"), "jm@e");
        assert_eq!(control.targets("hr@d"), "jm@e -kim@d");
    }
}

#[test]
fn a_domain_takes_no_account_beyond_its_limit() {
    let mut control = Control::at(10);
    let limits = Some(DomainLimits {
        accounts: 2,
        quota_octets: 500,
        ..DomainLimits::default()
    });
    let domain = "d".into();
    control
        .0
        .done(Kind::SetDomainLimits(SetDomainLimitsCommand {
            domain,
            limits,
        }));
    control.change(1, StatusChange::Remove);
    let (hire, outsider) = (control.hire("new@d"), control.hire("out@e"));
    let row = directory::find_account(&control.0.db, control.0.space, hire).unwrap();
    assert_eq!(row.unwrap().quota_octets, 500);
    control.all([group(0, "team@d"), rename(hire, "newer@d")]);
    let restore = control.step(1, StatusChange::Restore);
    for refused in [create("x@d"), rename(outsider, "out@d"), restore] {
        assert_eq!(control.0.refused(refused), RefusalKind::FailedPrecondition);
    }
    control.rename_domain("d", "n");
    for refused in [create("x@d"), create("x@n")] {
        assert_eq!(control.0.refused(refused), RefusalKind::FailedPrecondition);
    }
    control.0.done(rename(hire, "newer@e"));
    control.change(1, StatusChange::Restore);
    let (_, usage) = domain_limits::find(&control.0.db, control.0.space, "n")
        .unwrap()
        .unwrap();
    assert_eq!(usage.accounts, 2);
}

#[test]
fn the_rows_are_golden() {
    let space = Space::new(ShardId::CONTROL, 1);
    let (alias, account) = (Referrer::alias(("d", "a")), Referrer::Account(7));
    let member = Referrer::member(7, "A@d");
    assert_eq!(
        Referrer::parse(member.key(Key::new()).as_slice()).unwrap(),
        member
    );
    let keys: [(Key, &[u8]); 8] = [
        (
            targets::gone_key(space, &member),
            b"\x8d\x02\0\0\0\0\0\0\0\x07a@d\0",
        ),
        (targets::member_backfill(space), b"\x8f\x01"),
        (
            alias.key(targets::by_target(space, ("e", "b+t"))),
            b"\x8ce\0b\0\0d\0a\0",
        ),
        (
            targets::gone_key(space, &account),
            b"\x8d\x01\0\0\0\0\0\0\0\x07",
        ),
        (targets::by_holder(space, 7), b"\x8e\0\0\0\0\0\0\0\x07"),
        (targets::backfill(space), b"\x8f"),
        (domain_limits::limits_key(space, "d"), b"\x90d\0"),
        (domain_limits::usage_key(space, "d"), b"\x91d\0"),
    ];
    for (key, golden) in keys {
        assert_eq!(&key.as_slice()[8..], golden);
    }
    // The start of BLAKE3's hash of no input.
    assert_eq!(targets::alias_claimant(""), 0xaf13_49b9_f5f9_a1a6);
    let gone = GoneTargets {
        targets: vec![GoneTarget {
            address: "a".into(),
            holder: 2,
            through_alias: true,
            last_account: 4,
        }],
        no_copy: true,
    };
    assert_eq!(
        &encode(&gone)[..],
        b"\x01\x0a\x09\x0a\x01a\x10\x02\x18\x01\x20\x04\x10\x01"
    );
    let usage = DomainUsage {
        accounts: 1,
        octets: 2,
        full: true,
    };
    assert_eq!(&encode(&usage)[..], b"\x01\x08\x01\x10\x02\x18\x01");
}
