//! The index of aliases, and the slots that changes of the directory mark.

use postino_proto::directory::{OLDEST, SENDERS, slot};

use super::*;
use crate::model::aliases;

fn control() -> Bench {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    for domain in ["a", "b"].map(String::from) {
        bench.done(Kind::AddDomain(AddDomainCommand { domain }));
    }
    bench
}

fn set(name: &str, targets: &[&str]) -> Kind {
    Kind::SetAlias(SetAliasCommand {
        domain: "a".into(),
        local_part: name.to_lowercase(),
        address: format!("{name}@a"),
        targets: targets.iter().map(ToString::to_string).collect(),
        if_targets: Vec::new(),
    })
}

fn domain_alias(target: &str) -> Kind {
    let (domain, target) = ("b".into(), target.into());
    Kind::SetDomainAlias(SetDomainAliasCommand { domain, target })
}

#[test]
fn the_backfill_and_changes_during_it_give_a_complete_index() {
    let mut bench = control();
    let of = |bench: &Bench, target| aliases::of(&bench.db, bench.space, target, 9).unwrap();
    for name in ["", "K", "m", "z"] {
        bench.done(set(name, &["Ann@a", "bob@a"]));
    }
    bench.done(domain_alias("a"));
    assert!(of(&bench, "ann@a").is_empty());
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
    let step = Kind::IndexAliases(IndexAliasesCommand { limit: 3 });
    bench.done(step.clone());
    // One behind the backfill, and one ahead of it.
    bench.done(set("z", &["bob@a"]));
    bench.done(set("", &["ann@a"]));
    let mut steps = 0;
    while !aliases::is_complete(&bench.db, bench.space).unwrap() {
        bench.done(step.clone());
        steps += 1;
    }
    assert_eq!(steps, 3);
    assert_eq!(of(&bench, "ann@a"), ["K@a", "m@a"]);
    assert_eq!(of(&bench, "a"), ["b"]);
    let golden = bench.space.key().bytes(b"\xcaann@a\0a\0k\0");
    let row = |key| {
        Rows::get(&bench.db, Family::Directory, key)
            .unwrap()
            .unwrap()
    };
    assert_eq!(row(golden), b"\x01K@a"[..]);
    assert_eq!(row(bench.space.key().u8(203)), b"\x01"[..]);

    let (domain, local_part) = ("a".into(), "k".into());
    bench.done(Kind::RemoveAlias(RemoveAliasCommand {
        domain,
        local_part,
        ..Default::default()
    }));
    bench.done(set("m", &["bob@a"]));
    bench.done(domain_alias(""));
    assert!(of(&bench, "ann@a").is_empty() && of(&bench, "a").is_empty());
    assert_eq!(of(&bench, "bob@a"), ["m@a", "z@a"]);
}

#[test]
fn a_change_marks_the_slots_of_the_answers_that_it_affects() {
    let mut bench = control();
    let mut marked = |kind| {
        let since = bench.index;
        bench.done(kind);
        bench
            .notifier
            .directory()
            .since(bench.space, bench.index, since)
    };
    assert_eq!(
        marked(set("info", &["x@a"])),
        Some(vec![SENDERS, slot(b"info")])
    );
    let create = Kind::CreateAccount(CreateAccountCommand {
        domain: "a".into(),
        local_part: "ann".into(),
        mail_shards: 1,
        ..CreateAccountCommand::default()
    });
    // `SharedWith`, in the slot of the senders, depends on each owner's state and shard.
    let mut of_ann = vec![OLDEST, SENDERS, slot(b"ann"), slot(&1_u64.to_be_bytes())];
    of_ann.sort_unstable();
    assert_eq!(marked(create), Some(of_ann.clone()));
    let activate = Kind::ActivateAccount(ActivateAccountCommand { account: 1 });
    assert_eq!(marked(activate), Some(of_ann));
    let record = Kind::PutRecord(PutRecordRequest {
        kind: RecordKind::Dkim.into(),
        key: "a".into(),
        value: "k".into(),
        ..PutRecordRequest::default()
    });
    assert_eq!(marked(record), Some(vec![slot(b"a")]));
    let backup = Kind::RecordBackup(RecordBackupCommand { taken_ms: 1 });
    assert_eq!(marked(backup), Some(Vec::new()));
    assert_eq!(marked(domain_alias("a")), None);
    // A snapshot may bring any change.
    let changes = |bench: &Bench| {
        bench
            .notifier
            .directory()
            .since(bench.space, 99, bench.index)
    };
    assert_eq!(changes(&bench), Some(Vec::new()));
    bench.applier.accepts(bench.space).unwrap();
    assert_eq!(changes(&bench), None);
}
