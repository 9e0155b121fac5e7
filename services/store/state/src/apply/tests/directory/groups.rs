//! The rows of groups.

use super::*;
use crate::model::{encode, groups};

fn member(principal: u64, address: &str) -> GroupMember {
    GroupMember {
        principal,
        address: address.into(),
        awaits_holder: None,
    }
}

fn put(group: u64, local_part: &str, add: &[GroupMember]) -> Kind {
    Kind::PutGroup(PutGroupCommand {
        group,
        address: format!("{local_part}@a"),
        domain: "a".into(),
        local_part: local_part.into(),
        add: add.to_vec(),
        ..PutGroupCommand::default()
    })
}

#[test]
fn groups_in_a_cycle_are_renamed_and_deleted_without_leftovers() {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
    bench.done(Kind::AddDomain(AddDomainCommand { domain: "a".into() }));
    let outside = [member(0, "x@b"), member(0, "X@b"), member(99, "")];
    for (command, group, added) in [
        (put(0, "one", &outside), 1, 1),
        (put(0, "two", &[member(1, "")]), 2, 1),
        (put(1, "new", &[member(1, ""), member(2, "")]), 1, 2),
        (put(0, "three", &[]), 3, 0),
    ] {
        let changed = GroupChanged {
            group,
            added,
            removed: 0,
        };
        assert_eq!(bench.apply(command), Answer::Group(changed));
    }
    for group in [0, 1] {
        assert_eq!(
            bench.refused(put(group, "two", &[])),
            RefusalKind::AlreadyExists
        );
    }
    let space = bench.space;
    assert_eq!(
        crate::model::aliases::of(&bench.db, space, "new@a", 9).unwrap(),
        ["one@a"]
    );
    assert_eq!(groups::containing(&bench.db, space, 2).unwrap(), [1, 2]);
    let remove = || Kind::RemoveDomain(RemoveDomainCommand { domain: "a".into() });
    assert_eq!(bench.refused(remove()), RefusalKind::FailedPrecondition);
    bench.done(Kind::DeleteGroup(DeleteGroupCommand { group: 1 }));
    let outer = groups::find(&bench.db, space, 2).unwrap().unwrap();
    assert_eq!(outer.members, 0);
    for group in 1..=3 {
        bench.done(Kind::DeleteGroup(DeleteGroupCommand { group }));
    }
    for tag in [2, 82, 88, 89, 90] {
        assert_eq!(bench.count(Family::Directory, space.key().u8(tag)), 0);
    }
    bench.done(remove());
}

#[test]
fn group_rows_are_golden() {
    let space = Space::new(ShardId::CONTROL, 1);
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    for (key, golden) in [
        (groups::key(space, 1), "580000000000000001"),
        (
            groups::member(space, 1, &member(2, "")),
            "590000000000000001000000000000000002",
        ),
        // The published BLAKE3 hash of "abc".
        (
            groups::member(space, 1, &member(0, "ABC")),
            "590000000000000001016437b3ac38465133ffb63b75273a8db5",
        ),
        (
            groups::membership(space, 2, 1),
            "5a00000000000000020000000000000001",
        ),
    ] {
        assert_eq!(hex(&key.as_slice()[8..]), golden);
    }
    let group = GroupEntry {
        id: 1,
        address: "a".into(),
        domain: "d".into(),
        local_part: "l".into(),
        name: "n".into(),
        senders: 3,
        named_senders: vec![7],
        members: 9,
        ..GroupEntry::default()
    };
    assert_eq!(
        hex(&encode(&group)),
        "0108011201611a016422016c2a016e30033a01074809"
    );
    assert_eq!(hex(&encode(&member(2, "a"))), "010802120161");
    for (awaits, golden) in [(false, "011201611800"), (true, "011201611801")] {
        let row = GroupMember {
            awaits_holder: Some(awaits),
            ..member(0, "a")
        };
        assert_eq!(hex(&encode(&row)), golden);
    }
    let state = RecipientState {
        expanded_to: Bytes::from_static(b"a"),
        ..RecipientState::default()
    };
    assert_eq!(hex(&encode(&state)), "01b2130161");
}

#[test]
fn a_renamed_group_keeps_its_former_addresses_and_can_take_one_back() {
    let rename = |local_part: &str| {
        Kind::RenameGroup(RenameGroupCommand {
            group: 1,
            address: format!("{local_part}@a"),
            domain: "a".into(),
            local_part: local_part.into(),
        })
    };
    assert_eq!(needed_level(&rename("two")), 10);
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 10 }));
    bench.done(Kind::AddDomain(AddDomainCommand { domain: "a".into() }));
    assert_eq!(bench.refused(rename("two")), RefusalKind::NotFound);
    bench.apply(put(0, "one", &[member(0, "x@b")]));
    bench.apply(put(0, "other", &[]));
    for local_part in ["two", "two", "three", "one"] {
        bench.done(rename(local_part));
    }
    assert_eq!(bench.refused(rename("other")), RefusalKind::AlreadyExists);
    let space = bench.space;
    let group = groups::find(&bench.db, space, 1).unwrap().unwrap();
    assert_eq!((group.address.as_str(), group.members), ("one@a", 1));
    let mut former = crate::model::aliases::of(&bench.db, space, "one@a", 9).unwrap();
    former.sort();
    assert_eq!(former, ["three@a", "two@a"]);
    bench.done(Kind::AddDomain(AddDomainCommand { domain: "b".into() }));
    bench.done(Kind::LinkExternal(LinkExternalCommand {
        principal: 1,
        source: ExternalSource::Ldap.into(),
        link: Some(ExternalLink::default()),
    }));
    let elsewhere = Kind::RenameGroup(RenameGroupCommand {
        group: 1,
        address: "one@b".into(),
        domain: "b".into(),
        local_part: "one".into(),
    });
    assert_eq!(bench.refused(elsewhere), RefusalKind::FailedPrecondition);
    // No address is left or miscounted.
    for group in [1, 2] {
        bench.done(Kind::DeleteGroup(DeleteGroupCommand { group }));
    }
    bench.done(Kind::RemoveDomain(RemoveDomainCommand {
        domain: "a".into(),
    }));
}

fn remove(group: u64, purge_before_ms: Option<u64>) -> Kind {
    Kind::RemoveGroup(RemoveGroupCommand {
        group,
        purge_before_ms,
    })
}

fn restore(group: u64, local_part: &str, source: ExternalSource) -> Kind {
    Kind::RestoreGroup(RestoreGroupCommand {
        group,
        address: format!("{local_part}@a"),
        domain: "a".into(),
        local_part: local_part.into(),
        source: source.into(),
    })
}

/// Group 3 is at new@a, was at old@a, and has the members 1, 2 and x@b. LDAP manages 2 and 3.
fn bench_with_groups() -> Bench {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 10 }));
    bench.done(Kind::AddDomain(AddDomainCommand { domain: "a".into() }));
    bench.apply(put(0, "local", &[]));
    bench.apply(put(0, "synced", &[]));
    let members = [member(1, ""), member(2, ""), member(0, "x@b")];
    bench.apply(put(0, "old", &members));
    bench.apply(put(3, "new", &[]));
    bench.apply(put(0, "outer", &[member(3, "")]));
    for principal in [2, 3] {
        bench.done(Kind::LinkExternal(LinkExternalCommand {
            principal,
            source: ExternalSource::Ldap.into(),
            link: Some(ExternalLink::default()),
        }));
    }
    bench
}

#[test]
fn a_removed_group_gives_no_rights_and_returns_without_the_members_of_its_source() {
    let mut bench = bench_with_groups();
    let space = bench.space;
    let above = |bench: &Bench, id| groups::containing(&bench.db, space, id).unwrap();
    let former = |bench: &Bench| crate::model::aliases::of(&bench.db, space, "new@a", 9).unwrap();
    for _ in 0..2 {
        bench.done(remove(3, None));
    }
    assert!(above(&bench, 1).is_empty() && former(&bench).is_empty());
    let taken = restore(3, "outer", ExternalSource::Ldap);
    assert_eq!(bench.refused(taken), RefusalKind::AlreadyExists);
    bench.done(remove(3, Some(0)));
    bench.apply(restore(3, "new", ExternalSource::Ldap));
    assert_eq!((above(&bench, 1), above(&bench, 2)), (vec![3, 4], vec![]));
    assert_eq!(former(&bench), ["old@a"]);
    bench.done(remove(3, Some(u64::MAX)));
    let group = groups::find(&bench.db, space, 3).unwrap().unwrap();
    assert_eq!(group.members, 2);

    bench.done(remove(3, None));
    bench.done(remove(3, Some(u64::MAX)));
    let purged = restore(3, "new", ExternalSource::Unspecified);
    assert_eq!(bench.refused(purged), RefusalKind::NotFound);
    assert_eq!(groups::removed::oldest(&bench.db, space).unwrap(), None);
    assert!(above(&bench, 3).is_empty());
}

#[test]
fn removed_groups_follow_the_rename_of_their_domain_and_end_with_it() {
    let mut bench = bench_with_groups();
    let space = bench.space;
    let all = |bench: &Bench| groups::removed::page(&bench.db, space, 0, 9).unwrap();
    for group in 1..=4 {
        bench.done(remove(group, None));
    }
    for limit in [0, 9, 9, 9] {
        bench.done(Kind::RenameDomain(RenameDomainCommand {
            from: "a".into(),
            to: "c".into(),
            limit,
        }));
    }
    let (_, row) = all(&bench).remove(2);
    assert_eq!(row.group.unwrap().address, "new@c");
    assert_eq!(row.former_addresses, ["old@c"]);
    for (domain, left) in [("a", 4), ("c", 0)] {
        let domain = domain.into();
        bench.done(Kind::RemoveDomain(RemoveDomainCommand { domain }));
        assert_eq!(all(&bench).len(), left);
    }
}

#[test]
fn a_group_loses_and_gains_its_address_without_aliases() {
    let mut bench = bench_with_groups();
    let space = bench.space;
    for (local_part, without_address) in [("group=new", true), ("third", false)] {
        bench.apply(put(3, local_part, &[]));
        let group = groups::find(&bench.db, space, 3).unwrap().unwrap();
        assert_eq!((group.without_address, group.members), (without_address, 3));
    }
    for local_part in ["old", "new", "group=new"] {
        let row = crate::model::directory::find_address(&bench.db, space, "a", local_part);
        assert!(row.unwrap().is_none(), "{local_part}");
    }
}

#[test]
fn the_rows_of_removed_groups_are_golden() {
    use groups::removed;
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    let space = Bench::empty(ShardId::CONTROL).space;
    for (key, golden) in [
        (removed::key(space, 1), "b60000000000000001"),
        (removed::member(space, 1, &[2]), "b7000000000000000102"),
        (
            removed::by_time(space, 2, 1),
            "b800000000000000020000000000000001",
        ),
    ] {
        assert_eq!(hex(&key.as_slice()[8..]), golden);
    }
    let row = RemovedGroupRow {
        group: Some(GroupEntry {
            without_address: true,
            senders_from_source: true,
            ..GroupEntry::default()
        }),
        removed_ms: 2,
        former_addresses: vec!["a".into()],
    };
    assert_eq!(hex(&encode(&row)), "010a06b01d01b81d0110021a0161");
}
