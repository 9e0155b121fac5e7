//! Mail of applications: idempotency keys, states, queues of events, suppressions and schedules.

use RefusalKind::{AlreadyExists, FailedPrecondition};
use SentState::{Bounced, BouncedLate, Canceled, Complained, Delayed, Sent, Suppressed};
use application_command::Change;
use postino_proto::application::{SETTINGS, SUPPRESSOR};

use super::settling::{delivered, due, lease, settle, states};
use super::*;
use crate::apply::mend::Later;
use crate::model::applications::{
    self, CountRow, EVENT_MS, EventQueue, KEY_MS, MAX_EVENTS, MAX_SUPPRESSED, MESSAGE_MS,
};
use crate::model::pending_events::{self, PendingRow};
use crate::model::{Range, RowType, encode, spool};

const HOOK: u64 = 7;
const HOUR_MS: u64 = 3_600_000;

fn raise(level: u32) -> Kind {
    Kind::RaiseLevel(RaiseLevelCommand { level })
}

fn settings(webhooks: &[u64], suppression: bool) -> Kind {
    let webhook = |id: &u64| AccountWebhook {
        id: *id,
        ..AccountWebhook::default()
    };
    let settings = ApplicationSettings {
        webhooks: webhooks.iter().map(webhook).collect(),
        suppression,
        ..ApplicationSettings::default()
    };
    let write = DocumentWrite {
        kind: DocumentKind::Application.into(),
        id: SETTINGS.to_owned(),
        value: settings.encode_to_vec().into(),
        ..DocumentWrite::default()
    };
    Kind::WriteDocuments(WriteDocumentsCommand {
        account: 1,
        writes: vec![write],
    })
}

/// Account 1 has the webhook [`HOOK`], and suppression on.
fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.done(raise(11));
    bench.done(settings(&[HOOK], true));
    bench
}

/// A message of account 1 with two recipients.
fn sent(number: u64) -> SentMessage {
    SentMessage {
        queue_id: id(number).to_string(),
        account: 1,
        recipients: vec![SentRecipient::default(); 2],
        ..SentMessage::default()
    }
}

fn keyed(number: u64, hash: u8, fingerprint: &'static str, item: u32) -> SentMessage {
    let key = IdempotencyKey {
        hash: vec![hash; 16].into(),
        fingerprint: fingerprint.into(),
        item,
    };
    SentMessage {
        key: Some(key),
        ..sent(number)
    }
}

fn acceptance(message: &SentMessage) -> Kind {
    Kind::Accept(AcceptCommand {
        queue_id: message.queue_id.clone(),
        release_ms: message.release_ms,
        application: message.encode_to_vec().into(),
        ..accept_command(0, &[], 2)
    })
}

/// `None` if the message is accepted.
fn send(bench: &mut Bench, message: &SentMessage) -> Option<RefusalKind> {
    match bench.apply_with_body(acceptance(message), 100) {
        Answer::Refused(refused) => Some(refused.kind()),
        _ => None,
    }
}

fn change(change: Change) -> Kind {
    Kind::Application(ApplicationCommand {
        change: Some(change),
    })
}

fn update(number: u64, recipient: u32, state: SentState) -> SentUpdate {
    SentUpdate {
        queue_id: id(number).to_string(),
        recipient,
        state: state.into(),
        ..SentUpdate::default()
    }
}

fn find(bench: &Bench, number: u64) -> Option<SentMessage> {
    applications::find_message(&bench.db, bench.space, &id(number)).unwrap()
}

fn queue(bench: &Bench, webhook: u64) -> Option<EventQueue> {
    EventQueue::find(&bench.db, bench.space, 1, webhook).unwrap()
}

/// An endpoint's untried events, then its retries. Its row must count them.
fn events(bench: &Bench, webhook: u64) -> Vec<SentEvent> {
    let stored = bench.count(Family::Spool, applications::events(bench.space, 1, webhook));
    let Some(queue) = queue(bench, webhook) else {
        assert_eq!(stored, 0);
        return Vec::new();
    };
    let retries = queue.retries(&bench.db, 99).unwrap();
    assert_eq!(queue.row.retries, retries.len() as u64);
    let events = [queue.oldest(&bench.db, 99).unwrap(), retries].concat();
    assert_eq!((events.len(), queue.row.count), (stored, stored as u64));
    assert_ne!(stored, 0);
    events
}

fn event_states(bench: &Bench, webhook: u64) -> Vec<SentState> {
    events(bench, webhook)
        .iter()
        .map(SentEvent::state)
        .collect()
}

fn finish(done: &[u64], failed: &[u64]) -> Kind {
    change(Change::Finish(FinishSentEventsRequest {
        shard: 1,
        account: 1,
        webhook: HOOK,
        done: done.to_vec(),
        failed: failed.to_vec(),
        error: "404".to_owned(),
    }))
}

/// Adds addresses, each with whether it has complained.
fn suppress(add: &[(&str, bool)], lift: &[&str]) -> Kind {
    let entry = |(address, complaint): &(&str, bool)| SuppressedAddress {
        address: (*address).to_owned(),
        complaint: *complaint,
        created_ms: 3,
        ..SuppressedAddress::default()
    };
    change(Change::Suppressed(ChangeSuppressedRequest {
        account: Some(Account {
            account: 1,
            shard: 1,
        }),
        add: add.iter().map(entry).collect(),
        lift: lift.iter().map(|it| (*it).to_owned()).collect(),
    }))
}

fn reap_all(bench: &mut Bench) {
    let reap = Kind::Reap(ReapCommand::default());
    while bench.apply(reap.clone()) == Answer::Reaped(ReapAnswer { more: true }) {}
}

fn of_account(space: Space) -> Key {
    space.key().u64(1).u8(applications::OF_ACCOUNT)
}

fn import(rows: Vec<(Vec<u8>, Bytes)>) -> Kind {
    let row = |(key, value): (Vec<u8>, Bytes)| ImportedRow {
        key: key[8..].to_vec().into(),
        value,
    };
    Kind::ImportRows(ImportRowsCommand {
        account: 1,
        r#move: 5,
        family: Family::Mailbox.name().into(),
        rows: rows.into_iter().map(row).collect(),
    })
}

/// The queue ids of the pending rows.
fn pending(bench: &Bench) -> Vec<String> {
    let row = |number| {
        let key = pending_events::key(bench.space, number);
        Rows::row::<PendingRow>(&bench.db, Family::Spool, key).unwrap()
    };
    (0..20).filter_map(row).map(|it| it.queue_id).collect()
}

#[test]
fn a_key_admits_each_item_once_until_it_expires() {
    let mut bench = bench();
    for _ in 0..2 {
        assert_eq!(send(&mut bench, &keyed(1, 1, "a", 0)), None);
    }
    assert_eq!(find(&bench, 1).unwrap().key, None);
    for twin in [keyed(2, 1, "a", 0), keyed(2, 1, "b", 1)] {
        assert_eq!(send(&mut bench, &twin), Some(AlreadyExists));
        assert_eq!(bench.refused(change(Change::Unsent(twin))), AlreadyExists);
    }
    assert_eq!((find(&bench, 2), bench.gone()), (None, 300));
    assert_eq!(event_states(&bench, HOOK), [Sent]);
    // A later refusal of the command leaves the key unused.
    let without_body = acceptance(&keyed(3, 1, "a", 1));
    assert_eq!(bench.refused(without_body), RefusalKind::Invalid);
    assert_eq!(send(&mut bench, &keyed(4, 1, "a", 1)), None);
    let others = SentMessage {
        account: 2,
        ..keyed(5, 1, "b", 0)
    };
    assert_eq!(send(&mut bench, &others), None);

    bench.now_ms += KEY_MS - 1;
    assert_eq!(send(&mut bench, &keyed(6, 1, "a", 0)), Some(AlreadyExists));
    bench.now_ms += 1;
    assert_eq!(send(&mut bench, &keyed(6, 1, "b", 0)), None);
    assert_eq!(send(&mut bench, &keyed(7, 1, "b", 0)), Some(AlreadyExists));
    // The item, its expiry and the floor.
    assert_eq!(bench.count(Family::Mailbox, of_account(bench.space)), 3);
}

#[test]
fn new_keys_delete_expired_ones_in_pages() {
    let mut bench = bench();
    for item in 0..20_u32 {
        assert_eq!(send(&mut bench, &keyed(item.into(), 1, "a", item)), None);
    }
    bench.now_ms += KEY_MS;
    for (item, left) in [(0_u32, 4), (1, 0)] {
        let message = keyed(100 + u64::from(item), 2, "a", item);
        assert_eq!(send(&mut bench, &message), None);
        let old = applications::key_items(bench.space, 1, &[1; 16]);
        assert_eq!(bench.count(Family::Mailbox, old), left);
    }
    let used = applications::used_keys(&bench.db, bench.space, 1, &[2; 16], bench.now_ms);
    assert_eq!(used.unwrap().len(), 2);
}

#[test]
fn an_unsent_message_is_recorded_once_unless_it_is_abandoned() {
    let mut bench = bench();
    let mut message = keyed(1, 1, "a", 0);
    for recipient in &mut message.recipients {
        recipient.set_state(Suppressed);
    }
    for _ in 0..2 {
        bench.done(change(Change::Unsent(message.clone())));
    }
    assert_eq!(event_states(&bench, HOOK), [Suppressed; 2]);
    let queue_id = id(2).to_string();
    bench.done(Kind::ResolveAccept(ResolveAcceptCommand { queue_id }));
    let late = change(Change::Unsent(sent(2)));
    assert_eq!(bench.refused(late), FailedPrecondition);
}

#[test]
fn a_recipient_gets_each_event_once_and_one_final_state() {
    use SentState::{Delivered, Scheduled};
    // The updates, their events, and the resulting state.
    let cases: [(&[SentState], &[SentState], SentState); 7] = [
        (&[Scheduled], &[], Scheduled),
        (&[Delayed, Delayed, Sent], &[Sent, Delayed], Delayed),
        (
            &[Delivered, Bounced, Delayed],
            &[Sent, Delivered],
            Delivered,
        ),
        (&[Bounced, BouncedLate], &[Sent, Bounced], Bounced),
        (&[Canceled, Sent, BouncedLate, Complained], &[], Canceled),
        (
            &[Sent, BouncedLate, Delivered],
            &[Sent, BouncedLate, Delivered],
            BouncedLate,
        ),
        (
            &[Delivered, Complained, Complained],
            &[Sent, Delivered, Complained],
            Complained,
        ),
    ];
    let mut bench = bench();
    for (number, (updates, expected, last)) in (0_u64..).zip(cases) {
        let message = SentMessage {
            release_ms: START_MS + HOUR_MS,
            ..sent(number)
        };
        assert_eq!(send(&mut bench, &message), None);
        let before = events(&bench, HOOK).len();
        for state in updates {
            bench.done(change(Change::Update(update(number, 0, *state))));
        }
        assert_eq!(&event_states(&bench, HOOK)[before..], expected);
        assert_eq!(find(&bench, number).unwrap().recipients[0].state(), last);
    }
}

#[test]
fn published_updates_reach_the_webhooks_of_the_acceptance_and_the_suppressor() {
    let mut bench = bench();
    assert_eq!(send(&mut bench, &sent(1)), None);
    bench.done(settings(&[HOOK, 8], true));
    let bad_mailbox = SentUpdate {
        suppress: true,
        ..update(1, 1, Bounced)
    };
    let publish = |from, sent| {
        let place = |rows| Some(PendingPlace { rows, events: 0 });
        Kind::AppendEvents(AppendEventsCommand {
            pending_from: place(from),
            pending_to: place(1),
            sent,
            ..AppendEventsCommand::default()
        })
    };
    let stale = publish(1, vec![update(1, 0, Bounced)]);
    assert_eq!(bench.refused(stale), FailedPrecondition);
    let (no_message, no_recipient) = (update(2, 0, Bounced), update(1, 2, Bounced));
    let updates = vec![no_message, no_recipient, update(1, 0, Delayed), bad_mailbox];
    bench.done(publish(0, updates));
    assert_eq!(event_states(&bench, HOOK), [Sent, Delayed, Bounced]);
    assert_eq!(event_states(&bench, SUPPRESSOR), [Bounced]);
    assert!(events(&bench, 8).is_empty());
}

#[test]
fn at_level_11_a_failed_event_goes_to_the_end_and_no_number_repeats() {
    let mut bench = bench();
    for number in 1..=3 {
        assert_eq!(send(&mut bench, &sent(number)), None);
    }
    let old = events(&bench, HOOK);
    for _ in 0..2 {
        bench.done(finish(&[old[1].number], &[old[0].number]));
    }
    let left = events(&bench, HOOK);
    let ids = Vec::from_iter(left.iter().map(|it| it.queue_id.clone()));
    assert_eq!(ids, [id(3).to_string(), id(1).to_string()]);
    bench.now_ms += EVENT_MS + 1;
    bench.done(finish(&[left[0].number], &[left[1].number]));
    assert!(events(&bench, HOOK).is_empty());
    assert_eq!(send(&mut bench, &sent(4)), None);
    assert!(events(&bench, HOOK)[0].number > left[1].number);
}

#[test]
fn a_full_queue_loses_its_oldest_event() {
    let mut bench = bench();
    assert_eq!(send(&mut bench, &sent(1)), None);
    let mut row = queue(&bench, HOOK).unwrap().row;
    row.count = MAX_EVENTS;
    let mut batch = bench.db.batch();
    let key = applications::endpoint(bench.space, 1, HOOK);
    batch.put(Family::Spool, key, encode(&row));
    bench.db.write(batch).unwrap();
    assert_eq!(send(&mut bench, &sent(2)), None);
    let full = queue(&bench, HOOK).unwrap();
    let left = full.oldest(&bench.db, 9).unwrap();
    assert_eq!((left.len(), &left[0].queue_id), (1, &id(2).to_string()));
    assert_eq!(full.row.count, MAX_EVENTS);

    // A refused event goes before an untried one.
    bench.done(raise(12));
    bench.done(finish(&[], &[left[0].number]));
    for number in 3..=4 {
        assert_eq!(send(&mut bench, &sent(number)), None);
        let full = queue(&bench, HOOK).unwrap();
        assert_eq!((full.row.retries, full.row.first_retry), (0, 0));
        assert_eq!(full.oldest(&bench.db, 9).unwrap().len(), 1);
    }
}

#[test]
fn each_failed_event_has_its_own_retries_behind_the_new_ones() {
    let mut bench = bench();
    bench.done(raise(12));
    let due = |bench: &Bench| {
        let retries = queue(bench, HOOK)
            .unwrap()
            .due_retries(&bench.db, bench.now_ms, 9);
        Vec::from_iter(
            retries
                .unwrap()
                .into_iter()
                .map(|it| (it.queue_id, it.attempts)),
        )
    };
    for number in 1..=2 {
        assert_eq!(send(&mut bench, &sent(number)), None);
    }
    let untried = events(&bench, HOOK);
    for _ in 0..2 {
        bench.done(finish(&[], &[untried[0].number]));
    }
    assert_eq!(due(&bench), []);
    bench.now_ms += 1_000;
    assert_eq!(due(&bench), [(id(1).to_string(), 1)]);
    let first = events(&bench, HOOK)[1].number;
    bench.done(finish(&[], &[first, untried[1].number]));
    assert_eq!(send(&mut bench, &sent(3)), None);
    let order = Vec::from_iter(events(&bench, HOOK).into_iter().map(|it| it.queue_id));
    assert_eq!(order, [3, 2, 1].map(|it| id(it).to_string()));
    let expected = WebhookBacklog {
        webhook: HOOK,
        events: 3,
        refused: 2,
        oldest_ms: START_MS,
        last_error: "404".to_owned(),
        last_error_ms: bench.now_ms,
    };
    let backlog = queue(&bench, HOOK).unwrap().backlog(&bench.db);
    assert_eq!(backlog.unwrap(), expected);
    bench.now_ms += 1_000;
    assert_eq!(due(&bench), [(id(2).to_string(), 1)]);
    bench.now_ms += 1_000;
    assert_eq!(due(&bench)[1], (id(1).to_string(), 2));

    for (age_ms, left) in [(EVENT_MS + 1, 1), (EVENT_MS + 1_001, 0)] {
        bench.now_ms = START_MS + age_ms;
        reap_all(&mut bench);
        assert_eq!(events(&bench, HOOK).len(), left);
    }
}

#[test]
fn level_11_stores_no_field_that_its_release_lacks() {
    for level in [11, 12] {
        let mut bench = bench();
        bench.done(raise(level));
        let message = SentMessage {
            headers: vec![SentTag::default()],
            api_key_id: 5,
            api_key_name: "shop".to_owned(),
            ..sent(1)
        };
        assert_eq!(send(&mut bench, &message), None);
        bench.done(change(Change::Update(SentUpdate {
            failure: SentFailure::Policy.into(),
            ..update(1, 0, Bounced)
        })));
        bench.done(finish(&[], &[events(&bench, HOOK)[1].number]));
        let (row, event) = (find(&bench, 1).unwrap(), &events(&bench, HOOK)[1]);
        let stored = [
            !row.headers.is_empty(),
            row.api_key_id != 0,
            !row.api_key_name.is_empty(),
            event.failure != 0,
            event.attempts != 0,
            queue(&bench, HOOK).unwrap().row.error_ms != 0,
        ];
        assert_eq!(stored, [level == 12; 6]);
    }
}

#[test]
fn requested_suppressions_are_added_all_or_none_also_while_suppression_is_off() {
    let mut bench = bench();
    bench.done(settings(&[], false));
    let add = |addresses: &[&str]| {
        let entry = |address: &&str| SuppressedAddress {
            address: (*address).to_owned(),
            manual: true,
            ..SuppressedAddress::default()
        };
        change(Change::Added(ChangeSuppressedRequest {
            account: Some(Account {
                account: 1,
                shard: 1,
            }),
            add: addresses.iter().map(entry).collect(),
            lift: Vec::new(),
        }))
    };
    assert_eq!(bench.refused(add(&["a"])), FailedPrecondition);
    bench.done(raise(12));
    let almost_full = CountRow {
        count: MAX_SUPPRESSED - 1,
        first: 0,
    };
    let mut batch = bench.db.batch();
    let key = applications::suppressed_count(bench.space, 1);
    batch.put(Family::Mailbox, key, encode(&almost_full));
    bench.db.write(batch).unwrap();
    assert_eq!(bench.refused(add(&["a", "b"])), FailedPrecondition);
    let all = applications::suppressed(bench.space, 1, "");
    assert_eq!(bench.count(Family::Mailbox, all.clone()), 0);
    for _ in 0..2 {
        bench.done(add(&["a", "a"]));
    }
    let row = Rows::row::<SuppressedAddress>(&bench.db, Family::Mailbox, all.bytes(b"a"));
    assert_eq!(row.unwrap().unwrap().reason(), "manual");
}

#[test]
fn a_purge_deletes_only_that_accounts_messages_and_nothing_outlasts_the_expiry() {
    let mut bench = Bench::new();
    bench.done(raise(crate::levels::SENT_BY_ACCOUNT));
    for number in 1..=6 {
        let account = if number == 3 { 2 } else { 1 };
        let message = SentMessage {
            account,
            ..sent(number)
        };
        assert_eq!(send(&mut bench, &message), None);
    }
    let of_account = applications::messages_of(bench.space, 1);
    assert_eq!(of_account.as_slice()[8..], [151, 5, 0, 0, 0, 0, 0, 0, 0, 1]);
    assert_eq!(bench.count(Family::Spool, of_account.clone()), 5);
    bench.done(Kind::DropAccount(DropAccountCommand { account: 1 }));
    reap_all(&mut bench);
    assert!((1..=6).all(|number| find(&bench, number).is_some() == (number == 3)));
    assert_eq!(bench.count(Family::Spool, of_account), 0);
    bench.now_ms = START_MS + MESSAGE_MS + 1;
    reap_all(&mut bench);
    let all = bench.space.key().u8(applications::OF_SHARD);
    assert_eq!(bench.count(Family::Spool, all), 0);
}

#[test]
fn a_purge_deletes_the_messages_on_a_shard_that_the_account_has_left() {
    let mut bench = Bench::new();
    bench.done(raise(crate::levels::SENT_BY_ACCOUNT));
    for (number, account) in [(1, 1), (2, 2), (3, 1)] {
        let message = SentMessage {
            account,
            ..sent(number)
        };
        assert_eq!(send(&mut bench, &message), None);
    }
    for for_good in [false, true] {
        bench.done(Kind::CloseForMove(CloseForMoveCommand {
            account: 1,
            r#move: 1,
            for_good,
        }));
    }
    bench.done(Kind::LeaveAccount(LeaveAccountCommand {
        account: 1,
        r#move: 1,
        to: 9,
        ..LeaveAccountCommand::default()
    }));
    reap_all(&mut bench);
    assert_eq!(bench.refused(change(Change::Purge(1))), FailedPrecondition);
    bench.done(raise(crate::levels::PURGED_SENT));
    assert!((1..=3).all(|number| find(&bench, number).is_some()));
    // Account 2 still lives here.
    for account in [1, 1, 2] {
        let answer = bench.apply(change(Change::Purge(account)));
        assert_eq!(answer, Answer::Reaped(ReapAnswer { more: false }));
        assert!((1..=3).all(|number| find(&bench, number).is_some() == (number == 2)));
    }
    let of_account = applications::messages_of(bench.space, 1);
    assert_eq!(bench.count(Family::Spool, of_account), 0);
    // A repeated step must still learn of the move.
    for account in [1, 1, 2] {
        let answer = bench.apply(Kind::DropAccount(DropAccountCommand { account }));
        assert!(matches!(answer, Answer::Dropped(it) if it.has_moved == (account == 1)));
    }
}

#[test]
fn events_and_messages_expire() {
    let mut bench = bench();
    for number in 1..=3 {
        assert_eq!(send(&mut bench, &sent(number)), None);
    }
    let all = bench.space.key().u8(applications::OF_SHARD);
    for (limit, events) in [(2, 2), (9, 3)] {
        let now_ms = START_MS + EVENT_MS + 1;
        let expired = applications::expired_events(&bench.db, bench.space, now_ms, limit);
        assert_eq!(expired.unwrap(), [(1, HOOK, events)]);
    }
    // Each message has two rows and an event, and the queue has one row.
    for (age_ms, is_due, left) in [
        (EVENT_MS, false, 10),
        (EVENT_MS + 1, true, 6),
        (MESSAGE_MS, false, 6),
        (MESSAGE_MS + 1, true, 0),
    ] {
        bench.now_ms = START_MS + age_ms;
        let has_expired = applications::has_expired(&bench.db, bench.space, bench.now_ms);
        assert_eq!(has_expired.unwrap(), is_due);
        reap_all(&mut bench);
        assert_eq!(bench.count(Family::Spool, all.clone()), left);
    }
}

#[test]
fn a_bad_mailbox_replaces_a_complaint_and_nothing_is_added_while_suppression_is_off() {
    let mut bench = bench();
    bench.done(suppress(&[("a", true), ("b", false)], &[]));
    bench.done(suppress(&[("a", false), ("b", true)], &[]));
    bench.done(settings(&[], false));
    bench.done(suppress(&[("c", false)], &[]));
    let complaints = ["a", "b", "c"].map(|address| {
        let key = applications::suppressed(bench.space, 1, address);
        let row = Rows::row::<SuppressedAddress>(&bench.db, Family::Mailbox, key);
        row.unwrap().map(|it| it.complaint)
    });
    assert_eq!(complaints, [Some(false), Some(false), None]);
    bench.done(suppress(&[], &["a", "a", "c"]));
    assert_eq!(bench.count(Family::Mailbox, of_account(bench.space)), 2);
    bench.done(suppress(&[], &["b"]));
    assert_eq!(bench.count(Family::Mailbox, of_account(bench.space)), 0);
}

#[test]
fn a_new_release_time_holds_against_an_earlier_decision_to_release() {
    let mut bench = bench();
    let message = SentMessage {
        release_ms: START_MS + HOUR_MS,
        ..sent(1)
    };
    assert_eq!(send(&mut bench, &message), None);
    let reschedule = |account, release_ms| {
        change(Change::Reschedule(RescheduleSentRequest {
            account,
            queue_id: id(1).to_string(),
            release_ms,
        }))
    };
    let release = Kind::EndSchedule(EndScheduleCommand {
        queue_id: id(1).to_string(),
        cancel: false,
    });
    let release_ms = START_MS + 2 * HOUR_MS;
    let foreign = reschedule(2, release_ms);
    assert_eq!(bench.refused(foreign), RefusalKind::NotFound);
    bench.now_ms += HOUR_MS;
    bench.done(reschedule(1, release_ms + 1));
    bench.done(reschedule(1, release_ms));
    bench.done(release.clone());
    assert_eq!(due(&bench), [release_ms]);
    for state in states(&bench, 1) {
        let times = (state.release_ms, state.next_attempt_ms, state.paused_ms);
        assert!(state.scheduled && times == (release_ms, release_ms, 2 * HOUR_MS));
    }
    let key = spool::letter(bench.space, &id(1));
    let letter: Option<spool::LetterRow> = Rows::row(&bench.db, Family::Spool, key).unwrap();
    let expected = Envelope {
        release_ms,
        ..Envelope::decode(accept_command(0, &[], 2).envelope).unwrap()
    };
    assert_eq!(letter.unwrap().envelope, expected.encode_to_vec());
    assert_eq!(find(&bench, 1).unwrap().release_ms, release_ms);
    let expiries = applications::message_expiries(bench.space);
    assert_eq!(bench.count(Family::Spool, expiries), 1);

    bench.now_ms = release_ms;
    bench.done(release);
    assert_eq!(pending(&bench), vec![id(1).to_string(); 2]);
    let late = reschedule(1, release_ms + HOUR_MS);
    assert_eq!(bench.refused(late), FailedPrecondition);
}

#[test]
fn a_rewind_keeps_a_cancel_that_follows_an_ignored_release() {
    let mut bench = bench();
    let message = SentMessage {
        release_ms: START_MS + HOUR_MS,
        ..sent(1)
    };
    assert_eq!(send(&mut bench, &message), None);
    let shard = crate::apply::tests::backup::archiving::replayed(&bench);
    let mut later = Later::default();
    for cancel in [false, true] {
        let end = Kind::EndSchedule(EndScheduleCommand {
            queue_id: id(1).to_string(),
            cancel,
        });
        let command = crate::command::encode(end);
        later.read(Some(&shard), command).unwrap();
    }
    let left = spool::recipient_states(&shard.db, shard.space, &id(1)).unwrap();
    assert_eq!((left.len(), later.kept.len()), (0, 1));
}

#[test]
fn outcomes_without_events_name_the_applications_message() {
    let mut bench = bench();
    lease(&mut bench, "q", 0);
    assert_eq!(send(&mut bench, &sent(1)), None);
    // A child, a grandchild, and an unrelated message.
    for (number, parent, first) in [(2, 1, 9), (3, 2, 1), (4, 9, 9)] {
        let envelope = Envelope {
            child_of: id(parent).to_string(),
            first_queue_id: id(first).to_string(),
            ..Envelope::default()
        };
        let child = AcceptCommand {
            envelope: envelope.encode_to_vec().into(),
            ..accept_command(number, &[], 1)
        };
        accepted(bench.apply_with_body(Kind::Accept(child), 100));
    }
    for number in 1..=4 {
        bench.done(Kind::Settle(settle(1, number, &[(0, delivered())])));
    }
    assert_eq!(pending(&bench), vec![id(1).to_string(); 4]);
}

#[test]
fn a_move_takes_the_keys_along_and_admits_no_second_copy() {
    let (mut from, mut to) = (bench(), Bench::empty(ShardId::new(2)));
    let (account, r#move) = (1, 5);
    assert_eq!(send(&mut from, &keyed(1, 1, "a", 0)), None);
    from.done(suppress(&[("a", false)], &[]));
    let row = encode(&from.account(1).unwrap());
    from.done(Kind::CloseForMove(CloseForMoveCommand {
        account,
        r#move,
        for_good: false,
    }));
    to.done(raise(11));
    to.done(Kind::OpenImport(OpenImportCommand { account, r#move }));
    for bench in [&mut from, &mut to] {
        assert_eq!(send(bench, &sent(2)), Some(RefusalKind::Moving));
    }
    let ranges = RowType::of_catalog(from.space, 1);
    for (_, range) in ranges.filter(|it| it.0.family() == Family::Mailbox) {
        to.done(import(
            Rows::page(&from.db, Family::Mailbox, &range, 99).unwrap(),
        ));
    }
    to.done(Kind::FinishImport(FinishImportCommand {
        account,
        r#move,
        row,
        limit: 9,
    }));
    from.done(Kind::LeaveAccount(LeaveAccountCommand {
        account,
        r#move,
        to: 2,
        ..LeaveAccountCommand::default()
    }));
    let twin = keyed(2, 1, "a", 0);
    assert_eq!(send(&mut from, &twin), Some(RefusalKind::Moved));
    assert_eq!(send(&mut to, &twin), Some(AlreadyExists));
    reap_all(&mut from);
    let count = |bench: &Bench| bench.count(Family::Mailbox, of_account(bench.space));
    assert_eq!((count(&from), count(&to)), (0, 5));
    // The message stays, and still gets its events.
    from.done(change(Change::Update(update(1, 0, Bounced))));
    assert_eq!(event_states(&from, HOOK), [Sent, Bounced]);
}

#[test]
fn level_10_refuses_all_of_it_and_reaps_as_released() {
    let mut bench = Bench::new();
    bench.done(raise(10));
    let token = LoginToken {
        kind: LoginTokenKind::Send.into(),
        ..LoginToken::default()
    };
    let api_key = Kind::SetWebLogins(SetWebLoginsCommand {
        account: 1,
        logins: Some(WebLogins {
            tokens: vec![token],
            ..WebLogins::default()
        }),
        ..SetWebLoginsCommand::default()
    });
    let kind = DocumentKind::Application;
    let document = crate::model::documents::document(bench.space, 1, kind, SETTINGS);
    let row = |key: Key| import(vec![(key.into_vec(), Bytes::new())]);
    for kind in [
        acceptance(&sent(1)),
        finish(&[], &[]),
        settings(&[HOOK], false),
        api_key,
        row(document),
        row(applications::key_floor(bench.space, 1)),
    ] {
        assert_eq!(needed_level(&kind), 11, "{kind:?}");
        assert_eq!(bench.refused(kind), FailedPrecondition);
    }
    bench.fill(3);
    bench.done(Kind::DropAccount(DropAccountCommand { account: 1 }));
    bench.done(Kind::Reap(ReapCommand::default()));
    let key = spool::doomed(bench.space, 1, 0);
    let row: Option<spool::DoomedRow> = Rows::row(&bench.db, Family::Spool, key).unwrap();
    assert_eq!(row.unwrap().gone.len(), 22);
}

#[test]
fn rows_are_golden() {
    let mut bench = bench();
    let mut message = keyed(1, 0xaa, "f", 2);
    message.recipients.pop();
    assert_eq!(send(&mut bench, &message), None);
    bench.done(suppress(&[("a", true)], &[]));
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    let of_shard = bench.space.key().u8(applications::OF_SHARD);
    let mut rows = Vec::new();
    for (family, prefix) in [
        (Family::Mailbox, of_account(bench.space)),
        (Family::Spool, of_shard),
    ] {
        for (key, value) in Rows::page(&bench.db, family, &Range::prefix(prefix), 99).unwrap() {
            let row = format!("{}={}", hex(&key[8..]), hex(&value));
            rows.push(row.replace(&hex(message.queue_id.as_bytes()), "ID"));
        }
    }
    let golden = [
        "0000000000000001 96 01 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 = 01 0802 120166 1a18ID 208088afa8bd31",
        "0000000000000001 96 02 0000018bd50bc400 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 = 01",
        "0000000000000001 96 03 61 = 01 0a0161 1001 1803",
        "0000000000000001 96 04 = 01 0801",
        "0000000000000001 96 05 = 01 188088afa8bd31",
        "97 01 ID = 01 0a18ID 1001 3204 1801 2802 6208 0700000000000000",
        "97 02 0000018c6a643000 ID = 01",
        "97 03 0000000000000001 0000000000000007 0000000000500000 = 01 088080c002 1218ID 2001 3080d095ffbc31",
        "97 04 0000000000000001 0000000000000007 = 01 0801 108180c002 188080c002",
    ];
    assert_eq!(rows, golden.map(|row| row.replace(' ', "")));

    bench.done(raise(12));
    bench.done(finish(&[], &[events(&bench, HOOK)[0].number]));
    let retry = &events(&bench, HOOK)[0];
    let rows = [encode(retry), encode(&queue(&bench, HOOK).unwrap().row)];
    let rows = rows.map(|row| hex(&row).replace(&hex(message.queue_id.as_bytes()), "ID"));
    let golden = [
        "01 08808080f4ebcabfde9801 1218ID 2001 3080d095ffbc31 4001",
        "01 0801 108180c002 188180c002 2001 28808080f4ebcabfde9801 3203343034 3880d095ffbc31",
    ];
    assert_eq!(rows, golden.map(|row| row.replace(' ', "")));
    let shard = spool::ShardExtension {
        has_sent_mail: true,
        ..spool::ShardExtension::default()
    };
    assert_eq!(hex(&shard.encode_to_vec()), "f82601");
}
