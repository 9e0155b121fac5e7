//! The catalog of emails, save dates and metadata.

use std::collections::BTreeMap;

use super::*;
use crate::model::catalog::{self, LINK_SIZE, LinkRow, Location, RemovalsRow};
use crate::model::{RowType, decode, metadata};

const RAISE: Kind = Kind::RaiseLevel(RaiseLevelCommand { level: 8 });

fn unlimited() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 7 }));
    bench.done(Kind::SetQuota(SetQuotaCommand {
        account: 1,
        ..SetQuotaCommand::default()
    }));
    bench
}

fn content(id: &str, references: &[&str], subject: &str) -> Bytes {
    let content = EmailContent {
        message_id: id.into(),
        references: references.iter().map(|id| (*id).into()).collect(),
        subject_base: subject.into(),
        ..EmailContent::default()
    };
    content.encode_to_vec().into()
}

fn copy(mode: TransferMode, mailbox: u64, uids: UidRange, target: &str) -> Kind {
    Kind::Transfer(TransferCommand {
        account: 1,
        mailbox,
        uids: vec![uids],
        target: target.into(),
        mode: mode.into(),
        limit: 3000,
    })
}

fn expunge(mailbox: u64, uids: UidRange) -> Kind {
    Kind::Expunge(ExpungeCommand {
        account: 1,
        mailbox,
        uids: vec![uids],
        ignore_deleted_flag: true,
        limit: 3000,
        copied: None,
    })
}

fn reap(limit: u32) -> Kind {
    Kind::Reap(ReapCommand {
        limit,
        ..ReapCommand::default()
    })
}

fn delete(name: &str) -> Kind {
    let name = name.into();
    Kind::DeleteMailbox(DeleteMailboxCommand { account: 1, name })
}

fn rename(from: &str, to: &str) -> Kind {
    Kind::RenameMailbox(RenameMailboxCommand {
        account: 1,
        from: from.into(),
        to: to.into(),
        mailbox_limit: 100,
        limit: 100,
        ..RenameMailboxCommand::default()
    })
}

fn backfill(limit: u32) -> Kind {
    Kind::BackfillCatalog(BackfillCatalogCommand { account: 1, limit })
}

impl Bench {
    fn append_content(&mut self, mailbox: &str, email: Bytes) {
        self.apply(Kind::Append(AppendCommand {
            account: 1,
            mailbox: mailbox.into(),
            upload_id: format!("u{}", self.index),
            email,
            ..AppendCommand::default()
        }));
    }

    /// Appends to INBOX and returns the thread.
    fn thread_of(&mut self, id: &str, references: &[&str], subject: &str) -> u64 {
        self.append_content("INBOX", content(id, references, subject));
        let (_, row) = self.messages(1, INBOX).pop().unwrap();
        self.catalog_entry(row.email).thread
    }

    fn catalog_entry(&self, email: u64) -> catalog::EntryRow {
        let entry = catalog::find(&self.db, self.space, 1, email);
        entry.unwrap().unwrap()
    }

    fn reap_everything(&mut self) {
        while self.apply(reap(3)) == Answer::Reaped(ReapAnswer { more: true }) {}
    }

    fn tagged(&self, tag: u8) -> usize {
        self.count(Family::Mailbox, self.space.key().u64(1).u8(tag))
    }

    fn removals(&self) -> Vec<catalog::Removal> {
        let all = catalog::removals_since(self.space, 1, 0);
        let rows = Rows::page(&self.db, Family::Change, &all, usize::MAX).unwrap();
        let rows = rows.into_iter();
        rows.flat_map(|(_, row)| decode::<RemovalsRow>(row).unwrap().emails)
            .collect()
    }

    /// Compares the catalog with a scan of the mailboxes, and returns each email's thread.
    fn check_catalog(&self) -> BTreeMap<u64, u64> {
        let mut scanned: BTreeMap<u64, Vec<Location>> = BTreeMap::new();
        // Also deleted mailboxes that are not empty yet.
        for mailbox in 1..=self.account(1).unwrap().last_mailbox {
            for (uid, row) in self.messages(1, mailbox) {
                let locations = scanned.entry(row.email).or_default();
                locations.push(Location { mailbox, uid });
            }
        }
        let (mut threads, mut rows) = (BTreeMap::new(), 0);
        let mut links: BTreeMap<Vec<u8>, u64> = BTreeMap::new();
        for (email, locations) in scanned {
            let found = catalog::locations(&self.db, self.space, 1, email).unwrap();
            assert_eq!(found, locations);
            let entry = self.catalog_entry(email);
            rows += 1 + entry.overflow;
            threads.insert(email, entry.thread);
            for link in entry.links.chunks(LINK_SIZE) {
                *links.entry(link.to_vec()).or_default() += 1;
            }
        }
        assert_eq!(self.tagged(catalog::ENTRY) as u64, rows);
        assert_eq!(self.tagged(catalog::LINK), links.len());
        for (link, emails) in links {
            let key = catalog::link(self.space, 1, &link);
            let row: LinkRow = self.db.row(Family::Mailbox, key).unwrap().unwrap();
            assert_eq!(row.emails, emails);
        }
        threads
    }

    fn random_step(&mut self, seed: &mut u64) {
        let mut below = |bound: u32| {
            *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            u32::try_from(*seed >> 33).unwrap() % bound
        };
        let names = ["INBOX", "Sent", "Trash", "Old"];
        let (from, to) = (names[below(4) as usize], names[below(4) as usize]);
        let source = self.named(1, from).unwrap_or(INBOX);
        let first = 1 + below(self.mailbox(1, source).uid_next);
        let uids = range(first, first + below(6));
        let kind = match below(20) {
            0..=3 => {
                let [id, parent] = [below(9), below(9)].map(|number| format!("m{number}"));
                return self.append_content(to, content(&id, &[&parent], "s"));
            }
            4 | 5 => {
                let accept = accept(self.index, &[(0, 1), (1, 2), (2, 1)], 3);
                self.apply_with_body(accept, 100);
                return;
            }
            6..=9 => copy(TransferMode::Copy, source, uids, to),
            10 | 11 => copy(TransferMode::Move, source, uids, to),
            12..=14 => expunge(source, uids),
            15 => delete(from),
            16 => rename(from, to),
            17 => Kind::CreateMailbox(CreateMailboxCommand {
                account: 1,
                name: to.into(),
                special_use: 0,
                mailbox_limit: 100,
                unshared: false,
            }),
            _ => reap(2),
        };
        self.apply(kind);
    }
}

#[test]
fn a_shared_message_id_and_subject_make_a_thread() {
    let mut bench = unlimited();
    bench.done(RAISE);
    // The reply arrives first.
    let thread = bench.thread_of("b", &["a"], "Plan one");
    assert_eq!(bench.thread_of("a", &[], "plan  ONE"), thread);
    assert_eq!(bench.thread_of("d", &["b", "c"], "Plan one"), thread);
    assert_ne!(bench.thread_of("e", &["a"], "Other"), thread);
    assert_ne!(bench.thread_of("f", &[], "Plan one"), thread);
    assert_ne!(bench.thread_of("", &[], ""), bench.thread_of("", &[], ""));
    bench.done(expunge(INBOX, range(1, 2)));
    assert_eq!(bench.thread_of("g", &["c"], "Plan one"), thread);
}

#[test]
fn the_catalog_equals_a_scan_after_any_history() {
    for mut seed in 1..=6 {
        let mut bench = unlimited();
        for _ in 0..(seed - 1) * 15 {
            bench.random_step(&mut seed);
        }
        assert_eq!(bench.tagged(catalog::ENTRY), 0);
        bench.done(RAISE);
        while !bench.account(1).unwrap().is_cataloged() {
            bench.random_step(&mut seed);
            let before = mailbox::all(&bench.db, bench.space, 1).unwrap();
            bench.done(backfill(3));
            assert_eq!(mailbox::all(&bench.db, bench.space, 1).unwrap(), before);
        }
        bench.reap_everything();
        let mut threads = bench.check_catalog();
        for _ in 0..120 {
            bench.random_step(&mut seed);
            let (now, removals) = (bench.check_catalog(), bench.removals());
            for (email, thread) in threads {
                let mut destroyed = removals.iter().filter(|removal| removal.destroyed);
                let destroyed = destroyed.find(|removal| removal.email == email);
                let kept = now.get(&email).copied();
                assert_eq!(kept.xor(destroyed.map(|gone| gone.thread)), Some(thread));
            }
            threads = now;
        }
        let other = Bench::empty(SHARD);
        other.apply_entries(bench.log.clone());
        let sum = |bench: &Bench| crate::apply::checksum(&bench.db, SHARD).unwrap();
        assert_eq!(sum(&other), sum(&bench));

        bench.done(Kind::DropAccount(DropAccountCommand { account: 1 }));
        bench.reap_everything();
        assert_eq!(bench.count(Family::Mailbox, bench.space.key().u64(1)), 1);
        assert_eq!(bench.count(Family::Change, bench.space.key().u64(1)), 0);
    }
}

#[test]
fn entries_and_the_log_of_removals_are_bounded() {
    let mut bench = unlimited();
    bench.done(RAISE);
    let email = bench.thread_of("a", &[], "s");
    let all = range(1, u32::MAX);
    for _ in 0..11 {
        bench.done(copy(TransferMode::Copy, INBOX, all, "INBOX"));
    }
    assert_eq!(bench.catalog_entry(email).overflow, 2048 - 8);
    for _ in 0..5 {
        bench.done(copy(TransferMode::Move, INBOX, all, "INBOX"));
    }
    bench.check_catalog();
    let state = bench.account(1).unwrap().catalog.unwrap();
    assert_eq!((state.removals, bench.removals().len()), (8192, 8192));
    assert!(state.removals <= crate::apply::mailboxes::catalog::REMOVALS);
    let dropped = bench.account(1).unwrap().highest_mod_seq - 8;
    assert_eq!(state.removals_floor, dropped);
}

#[test]
fn a_copy_gets_its_own_save_date() {
    let mut bench = unlimited();
    bench.append_content("INBOX", Bytes::new());
    bench.done(RAISE);
    bench.fill(1);
    bench.now_ms += 5;
    bench.done(copy(TransferMode::Copy, INBOX, range(2, 2), "INBOX"));
    let messages = bench.messages(1, INBOX);
    let dates: Vec<_> = messages.iter().map(|(_, row)| row.saved_ms).collect();
    assert_eq!(dates, [None, None, i64::try_from(bench.now_ms).ok()]);
}

#[test]
fn a_move_waits_for_the_reaper_and_for_the_level_of_its_target() {
    let mut bench = unlimited();
    let (_, entries) = RowType::of_catalog(bench.space, 3).next().unwrap();
    let import = Kind::ImportRows(ImportRowsCommand {
        family: "mailbox".into(),
        rows: vec![ImportedRow {
            key: entries.start[8..].to_vec().into(),
            value: Bytes::new(),
        }],
        ..ImportRowsCommand::default()
    });
    assert_eq!(needed_level(&import), 8);
    bench.done(RAISE);
    bench.done(delete("Trash"));
    let close = Kind::CloseForMove(CloseForMoveCommand {
        account: 1,
        r#move: 1,
        for_good: false,
    });
    assert_eq!(bench.refused(close.clone()), RefusalKind::Held);
    bench.reap_everything();
    bench.done(close);
}

#[test]
fn metadata_follows_its_mailbox_and_is_limited() {
    let mut bench = unlimited();
    let set = |mailbox: &str, entries: usize, octets: usize| {
        let entries = (0..entries).map(|number| MetadataEntry {
            name: format!("/private/{number}"),
            value: Some(vec![b'x'; octets].into()),
        });
        Kind::SetMetadata(SetMetadataCommand {
            account: 1,
            mailbox: mailbox.into(),
            entries: entries.collect(),
        })
    };
    assert_eq!(
        bench.refused(set("", 1, 1)),
        RefusalKind::FailedPrecondition
    );
    bench.done(RAISE);
    bench.done(set("INBOX", 1, 1));
    assert_eq!(bench.refused(set("None", 1, 1)), RefusalKind::NotFound);
    assert_eq!(bench.refused(set("", 1000, 1)), RefusalKind::Limit);
    assert_eq!(bench.refused(set("", 1, 1 << 20)), RefusalKind::Limit);
    bench.done(rename("INBOX", "Old"));
    bench.done(rename("Old", "Older"));
    for mailbox in [INBOX, bench.named(1, "Older").unwrap()] {
        let found = metadata::list(&bench.db, bench.space, 1, mailbox).unwrap();
        assert_eq!(found, [("/private/0".to_owned(), Bytes::from("x"))]);
    }
    bench.done(delete("Older"));
    assert_eq!(bench.tagged(metadata::METADATA), 1);
    bench.done(Kind::DropAccount(DropAccountCommand { account: 1 }));
    bench.reap_everything();
    assert_eq!(bench.tagged(metadata::METADATA), 0);
}

impl Bench {
    fn update_email(&mut self, update: EmailUpdate) -> EmailOutcome {
        let command = Kind::UpdateEmails(UpdateEmailsCommand {
            account: 1,
            if_mod_seq: None,
            updates: vec![update],
        });
        let Answer::UpdatedEmails(answer) = self.apply(command) else {
            panic!("the update was refused");
        };
        answer.outcomes().next().unwrap()
    }
}

#[test]
fn an_update_of_an_email_is_whole_and_can_be_repeated() {
    let mut bench = unlimited();
    bench.done(RAISE);
    let email = bench.thread_of("a", &[], "s");
    bench.done(copy(TransferMode::Copy, INBOX, range(1, 1), "INBOX"));
    let [sent, trash] = ["Sent", "Trash"].map(|name| bench.named(1, name).unwrap());
    let to = |add_mailboxes: Vec<u64>, keywords: usize| EmailUpdate {
        email,
        replace_mailboxes: true,
        add_mailboxes,
        add_flags: Some(EmailFlags {
            system_flags: 1,
            keywords: (0..keywords).map(|number| format!("k{number}")).collect(),
        }),
        ..EmailUpdate::default()
    };
    for (update, outcome, changes) in [
        (to(vec![], 1), EmailOutcome::NoMailbox, false),
        (to(vec![sent, 99], 1), EmailOutcome::UnknownMailbox, false),
        (to(vec![sent], 257), EmailOutcome::TooManyKeywords, false),
        (to(vec![sent, trash], 1), EmailOutcome::Done, true),
        (to(vec![sent, trash], 1), EmailOutcome::Done, false),
        (to(vec![INBOX], 2), EmailOutcome::Done, true),
    ] {
        let state = |bench: &Bench| {
            let mailboxes = mailbox::all(&bench.db, bench.space, 1).unwrap();
            (bench.account(1), mailboxes)
        };
        let before = state(&bench);
        assert_eq!(bench.update_email(update), outcome);
        assert_eq!(state(&bench) != before, changes, "{outcome:?}");
        bench.check_catalog();
        for mailbox in [INBOX, sent, trash] {
            bench.check_counts(1, mailbox);
        }
    }
    assert_eq!(bench.account(1).unwrap().messages, 1);
    let destroy = EmailUpdate {
        email,
        destroy: true,
        ..EmailUpdate::default()
    };
    assert_eq!(bench.update_email(destroy.clone()), EmailOutcome::Done);
    assert_eq!(bench.update_email(destroy), EmailOutcome::NotFound);
    assert_eq!((bench.emails(), bench.check_catalog().len()), (0, 0));
}

#[test]
fn an_email_over_quota_moves_but_gets_no_further_mailbox() {
    let mut bench = Bench::new();
    bench.done(RAISE);
    bench.fill(9);
    let mut update = EmailUpdate {
        email: bench.messages(1, INBOX)[0].1.email,
        add_mailboxes: vec![bench.named(1, "Trash").unwrap()],
        ..EmailUpdate::default()
    };
    assert_eq!(bench.update_email(update.clone()), EmailOutcome::OverQuota);
    update.remove_mailboxes = vec![INBOX];
    assert_eq!(bench.update_email(update), EmailOutcome::Done);
}

#[test]
fn threads_ignore_reply_prefixes_from_level_9_and_stored_ones_go_on() {
    let mut bench = unlimited();
    bench.done(RAISE);
    let offer = bench.thread_of("a", &[], "Offerta 77");
    let stored = bench.thread_of("b", &["x"], "Bug: crash");
    assert_ne!(bench.thread_of("c", &["a"], "AW: Offerta 77"), offer);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 9 }));
    for prefix in [
        "R: ",
        "AW: [EXT] Re: ",
        "SV[2]: ",
        "TR : ",
        "Trả lời: ",
        "回复：",
        "Ответ: ",
    ] {
        let subject = format!("{prefix}Offerta 77");
        assert_eq!(bench.thread_of("d", &["a"], &subject), offer, "{prefix}");
    }
    assert_eq!(bench.thread_of("e", &["x"], "AW: Bug: crash"), stored);
    assert_ne!(bench.thread_of("f", &["a"], "AW: Offerta 78"), offer);
    assert_ne!(bench.thread_of("g", &[], "AW: Offerta 77"), offer);
    bench.check_catalog();
}
