//! Cold starts: counters follow the clock, and nothing changes until they are used.

use postino_proto::gaps;

use super::*;
use crate::levels::COLD_STARTS;
use crate::model::collections::Home;
use crate::model::uidl::Uidl;
use crate::model::{documents, encode, floors, jump, restored};

const NOW_MS: u64 = 1_800_000_000_000;
/// The floor of UIDs then.
const FLOOR: u32 = 65_548_800;

fn raised(mut bench: Bench, level: u32) -> Bench {
    bench.now_ms = NOW_MS;
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    bench
}

/// Account 1 has two messages, and no quota.
fn bench() -> Bench {
    let mut bench = raised(Bench::new(), COLD_STARTS);
    bench.done(Kind::SetQuota(SetQuotaCommand {
        account: 1,
        ..SetQuotaCommand::default()
    }));
    bench.fill(2);
    bench
}

fn command(start: ColdStart) -> Kind {
    Kind::Jump(JumpCommand {
        tokens: vec![VolumeToken {
            node: 1,
            token: start.time_ms,
        }],
        cold_start: Some(start),
        ..JumpCommand::default()
    })
}

impl Bench {
    /// A cold start, after the shard has been down since its last entry.
    fn start_at(&mut self, time_ms: u64) {
        let stopped_ms = std::mem::replace(&mut self.now_ms, time_ms);
        self.done(command(ColdStart {
            time_ms,
            stopped_ms,
            ..ColdStart::default()
        }));
    }

    /// Delivers a message to account 1. Returns its UID, mod-sequence and email id.
    fn receive(&mut self) -> [u64; 3] {
        let accept = accept(self.now_ms % 1_000_000 + self.index, &[(0, 1)], 1);
        assert!(accepted(self.apply_with_body(accept, 100)).filed);
        let (uid, row) = self.messages(1, INBOX).pop().unwrap();
        [uid.into(), row.mod_seq, row.email]
    }

    fn replayed(log: &[CommittedEntry]) -> Self {
        let mut bench = Self::empty(SHARD);
        bench.apply_entries(log.to_vec());
        let last = log.last().unwrap();
        (bench.index, bench.now_ms, bench.log) = (last.index, last.time_ms, log.to_vec());
        bench
    }

    /// Imports a message into the empty mailbox Sent, or with UID 0 appends one. Returns its UID.
    fn import_sent(&mut self, uid: u32) -> u32 {
        let command = AppendImportedCommand {
            append: Some(AppendCommand {
                account: 1,
                mailbox: "Sent".into(),
                upload_id: self.index.to_string(),
                email_size: 1,
                ..AppendCommand::default()
            }),
            origin: Some(MessageOrigin {
                uid_validity: 7,
                uid,
                ..MessageOrigin::default()
            }),
            after_upload_id: String::new(),
        };
        match self.apply(Kind::AppendImported(command)) {
            Answer::Appended(appended) => appended.uid,
            answer => panic!("{answer:?}"),
        }
    }

    fn begin_import(&mut self) {
        self.done(Kind::ImportMailbox(ImportMailboxCommand {
            account: 1,
            name: "Sent".into(),
            uid_validity: 7,
            uid_next: 1,
            finish: false,
        }));
    }

    fn set_inbox(&self, row: &MailboxRow) {
        let mut batch = self.db.batch();
        batch.put(
            Family::Mailbox,
            mailbox::mailbox(self.space, 1, INBOX),
            encode(row),
        );
        self.db.write(batch).unwrap();
    }
}

#[test]
fn a_start_changes_no_account_and_only_a_new_message_raises_uid_next() {
    let mut bench = bench();
    let seen = |bench: &Bench| {
        let collections = Home::new(bench.space, 1).collections(&bench.db).unwrap();
        (bench.account(1), bench.mailbox(1, INBOX), collections)
    };
    let before = seen(&bench);
    bench.start_at(NOW_MS);
    assert_eq!(seen(&bench), before);
    assert!(!jump::state(&bench.db, bench.space).unwrap().owes_pause);

    bench.done(expunge_first(1));
    let (old, inbox) = (before.1.highest_mod_seq, bench.mailbox(1, INBOX));
    assert_eq!((inbox.uid_next, inbox.tombstone_floor), (3, 0));
    assert_eq!(inbox.highest_mod_seq, u64::from(FLOOR) * 4 + 1);
    assert_eq!([old, old + 1].map(|it| inbox.has_had(it)), [true, false]);
    bench.receive();
    bench.receive();
    assert_eq!(bench.runs(1, INBOX), [(2, 2), (FLOOR, FLOOR + 1)]);
    assert_eq!(bench.mailbox(1, INBOX).skipped_uids, FLOOR - 3);
    bench.check_counts(1, INBOX);
    assert_eq!(
        bench.account(1).unwrap().changes(),
        before.0.unwrap().changes() + 3
    );
}

#[test]
fn no_value_is_issued_twice_and_only_lost_states_are_refused_in_any_history() {
    for seed in 0..3 {
        let mut random = fastrand::Rng::with_seed(seed);
        let (mut bench, mut now_ms) = (bench(), NOW_MS);
        let (mut highest, mut states) = (bench.receive(), Vec::new());
        let mut copies = vec![bench.log.clone()];
        for _ in 0..36 {
            now_ms += [1000, 60_000, 86_400_000][random.usize(..3)];
            match random.u8(..6) {
                0 => copies.push(bench.log.clone()),
                1 => {
                    bench = Bench::replayed(&copies[random.usize(..copies.len())]);
                    bench.start_at(now_ms);
                }
                2 => bench.start_at(now_ms),
                _ => {
                    bench.now_ms = now_ms;
                    let issued = bench.receive();
                    assert!((0..3).all(|at| issued[at] > highest[at]), "seed {seed}");
                    highest = issued;
                    states.push(issued[1]);
                }
            }
            let (inbox, account) = (bench.mailbox(1, INBOX), bench.account(1).unwrap());
            let messages = bench.messages(1, INBOX);
            for &state in &states {
                let is_kept = messages.iter().any(|(_, row)| row.mod_seq == state);
                let of_account = gaps::has_had(account.gaps(), account.highest_mod_seq, state);
                assert_eq!(
                    [inbox.has_had(state), of_account],
                    [is_kept; 2],
                    "seed {seed}"
                );
            }
        }
    }
}

#[test]
fn a_dormant_mailbox_keeps_its_state_through_any_number_of_starts() {
    let mut bench = bench();
    let sent = bench.named(1, "Sent").unwrap();
    let state = bench.mailbox(1, sent).highest_mod_seq;
    for start in 0..20 {
        bench.start_at(NOW_MS + start * 60_000);
        bench.receive();
    }
    bench.import_sent(0);
    assert!(bench.mailbox(1, sent).has_had(state));
}

#[test]
fn a_mailbox_above_the_floor_adds_32_for_each_second_of_downtime() {
    let mut bench = bench();
    bench.begin_import();
    bench.import_sent(1 << 30);
    bench.start_at(NOW_MS + 10_000);
    bench.start_at(NOW_MS + 15_000);
    assert_eq!(bench.import_sent(0), (1 << 30) + 1 + (1 << 20) + 15 * 32);
}

#[test]
fn an_import_keeps_the_uids_of_its_source_across_a_start() {
    let mut bench = bench();
    bench.begin_import();
    assert_eq!(bench.import_sent(5), 5);
    bench.start_at(NOW_MS);
    assert_eq!([6, 9, 0].map(|uid| bench.import_sent(uid)), [6, 9, FLOOR]);
    let mod_seq = bench.account(1).unwrap().highest_mod_seq;
    assert_eq!(mod_seq, (1 << 40) + u64::from(FLOOR) * 4 + 3);
}

#[test]
fn a_mailbox_without_enough_uids_gets_a_new_uid_validity_and_keeps_its_uidls() {
    let mut bench = bench();
    let before = MailboxRow {
        uid_next: u32::MAX - 100,
        run_first: u32::MAX - 100,
        ..bench.mailbox(1, INBOX)
    };
    bench.set_inbox(&before);
    bench.start_at(NOW_MS);
    assert_eq!(bench.receive()[0], u64::from(before.uid_next));
    assert!(bench.mailbox(1, INBOX).uid_validity > before.uid_validity);
    let uidls: Vec<_> = bench
        .messages(1, INBOX)
        .iter()
        .map(|it| it.1.pop3_uidl)
        .collect();
    let old = |uid| Uidl::derived(before.uid_validity, uid);
    assert_eq!(uidls, [old(1), old(2), None]);
}

#[test]
fn a_moved_account_carries_the_rise_that_it_owes() {
    let mut source = bench();
    source.start_at(NOW_MS);
    let mut row = account::AccountRow {
        messages: 0,
        ..source.account(1).unwrap()
    };
    let owed = floors::of(&source.db, source.space).unwrap();
    row.note_floors(owed);
    let mut target = raised(Bench::empty(SHARD), COLD_STARTS);
    target.done(Kind::OpenImport(OpenImportCommand {
        account: 1,
        r#move: 1,
    }));
    target.set_inbox(&MailboxRow::new("INBOX", 5, 0));
    target.done(Kind::FinishImport(FinishImportCommand {
        account: 1,
        r#move: 1,
        row: encode(&row),
        limit: 1,
    }));
    assert_eq!(target.receive(), source.receive());
    let id = floors::of(&target.db, target.space)
        .unwrap()
        .map(|it| it.id);
    assert_eq!(id, owed.map(|it| it.id));
}

#[test]
fn collections_and_documents_rise_and_keep_the_gap() {
    let mut bench = bench();
    let write = |bench: &mut Bench| {
        let create = CreateCollection {
            kind: CollectionKind::Calendar.into(),
            name: bench.index.to_string(),
            properties: None,
        };
        let update = UpdateCollection {
            collection: postino_proto::collections::DEFAULT_CALENDAR,
            ..UpdateCollection::default()
        };
        let changes = [
            collection_change::Change::Create(create),
            collection_change::Change::Update(update),
        ];
        bench.done(Kind::ChangeCollections(ChangeCollectionsCommand {
            account: 1,
            request_id: bench.index.to_string(),
            changes: changes
                .map(|it| CollectionChange { change: Some(it) })
                .into(),
            ..ChangeCollectionsCommand::default()
        }));
        let writes = vec![DocumentWrite {
            kind: DocumentKind::Identity.into(),
            id: bench.index.to_string(),
            value: "x".into(),
            ..DocumentWrite::default()
        }];
        bench.done(Kind::WriteDocuments(WriteDocumentsCommand {
            account: 1,
            writes,
        }));
    };
    write(&mut bench);
    bench.start_at(NOW_MS);
    write(&mut bench);
    let resumed = u64::from(FLOOR) << 15;
    let all = Home::new(bench.space, 1).collections(&bench.db).unwrap();
    assert_eq!(
        (all[0].version, &all[0].gaps[..]),
        (resumed + 2, &[Gap { last: 2, resumed }][..])
    );
    assert_eq!(all.last().unwrap().id, (resumed >> 8) + 1);
    let state = documents::states(&bench.db, bench.space, 1)
        .unwrap()
        .remove(0);
    assert_eq!(
        (state.state, state.gaps),
        (resumed + 1, vec![Gap { last: 1, resumed }])
    );
}

#[test]
fn the_rise_of_an_existing_shard_is_a_cold_start_and_that_of_a_new_one_is_not() {
    let floor = |bench: &Bench| floors::of(&bench.db, bench.space).unwrap().map(|it| it.uid);
    let upgraded = raised(raised(Bench::new(), COLD_STARTS - 1), COLD_STARTS);
    assert_eq!([floor(&upgraded), floor(&bench())], [Some(FLOOR), None]);
}

#[test]
fn a_pause_of_erasure_is_owed_until_the_leader_names_it_and_a_repeat_changes_nothing() {
    let start = command(ColdStart {
        time_ms: NOW_MS,
        stopped_ms: NOW_MS,
        has_margin: true,
        pauses_erasure: true,
    });
    let mut control = raised(Bench::empty(ShardId::CONTROL), COLD_STARTS);
    control.done(start.clone());
    assert!(restored::is_erasure_paused(&control.db, control.space).unwrap());
    let mut bench = bench();
    for (paused_for, owes_pause) in [(0, true), (NOW_MS, false)] {
        bench.done(start.clone());
        bench.done(Kind::Jump(JumpCommand {
            paused_for,
            ..JumpCommand::default()
        }));
        assert_eq!(
            jump::state(&bench.db, bench.space).unwrap().owes_pause,
            owes_pause
        );
    }
    assert_eq!(bench.receive()[0], u64::from(FLOOR) + (1 << 20));
}
