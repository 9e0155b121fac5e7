use SentState::{Bounced, BouncedLate, Complained, Delivered};
use bytes::Bytes;
use postino_store_db::{Db, DbSettings};
use postino_store_state::model::encode;
use postino_types::ShardId;

use super::*;
use crate::applications::states::tests::recipient;

const REFERENCE: &[u8] = b"0123456789abcdef";
const UNKNOWN: &str = "550 5.1.1 No such user";

fn message(addresses: &[&str], had: &[SentState]) -> SentMessage {
    SentMessage {
        reference: Bytes::from_static(REFERENCE),
        recipients: addresses.iter().map(|it| recipient(it, had)).collect(),
        ..SentMessage::default()
    }
}

/// A complaint if `reply` is empty.
fn report(recipient: &str, reply: &str) -> ReportSentRequest {
    ReportSentRequest {
        recipient: recipient.to_owned(),
        complaint: reply.is_empty(),
        reply: reply.to_owned(),
        ..ReportSentRequest::default()
    }
}

#[test]
fn a_report_concerns_a_written_address_and_suppresses_only_a_sole_recipient() {
    let one = (message(&["A@far.test"], &[Delivered]), Some(0));
    let two = (message(&["a@far.test", "b@far.test"], &[Delivered]), None);
    let copied = (
        message(&["b@here.test", "a@far.test"], &[Delivered]),
        Some(1),
    );
    for ((message, sole), named, reply, expected) in [
        (&one, "a@FAR.test", UNKNOWN, Some((0, BouncedLate, true))),
        (&one, "", UNKNOWN, None),
        (
            &one,
            "a@far.test",
            "550 5.7.1 No",
            Some((0, BouncedLate, false)),
        ),
        (&one, "target@other.test", UNKNOWN, None),
        (&one, "redacted@far.test", "", Some((0, Complained, true))),
        (&one, "", "", Some((0, Complained, true))),
        (&one, "target@other.test", "", None),
        (&two, "b@far.test", UNKNOWN, Some((1, BouncedLate, false))),
        (&two, "b@far.test", "", Some((1, Complained, false))),
        (&two, "", "", None),
        (&two, "c@far.test", "", None),
        (&copied, "a@far.test", UNKNOWN, Some((1, BouncedLate, true))),
        (&copied, "", "", Some((1, Complained, true))),
        (&copied, "b@here.test", "", None),
    ] {
        let update = judge(message, *sole, &report(named, reply));
        let found = update.map(|it| (it.recipient, it.state(), it.suppress));
        assert_eq!(found, expected, "{named} {reply}");
    }
}

#[test]
fn a_rewritten_address_counts_and_a_forwarding_target_does_not() {
    let message = message(&["ada+x@example.net"], &[Delivered]);
    for (first, last, expected) in [
        ("ada+x@example.net", "Ada+x@mail.Example.net", true),
        ("ADA+x@example.net", "ada@example.net", true),
        ("", "ada+x@mail.example.net", false),
        ("ada+y@example.net", "ada@example.net", false),
        ("ada+x@example.net", "private@example.net", false),
        ("ada+x@example.net", "ada+x@elsewhere.test", false),
        ("ada+x@example.net", "ada+x@myexample.net", false),
        ("ada+x@example.net", "", false),
    ] {
        let mut report = report(last, UNKNOWN);
        report.original_recipient = first.to_owned();
        let found = judge(&message, Some(0), &report).map(|it| it.suppress);
        assert_eq!(found, expected.then_some(true), "{first} {last}");
    }
}

#[test]
fn a_reply_about_another_mailbox_is_ignored() {
    let message = message(&["a@far.test"], &[Delivered]);
    for (reply, suppresses) in [
        ("550 5.1.1 <private@other.test>: User unknown", None),
        ("552 5.2.2 private@far.test is over quota", None),
        ("550 5.1.1 <a@store.far.test>: User unknown", Some(true)),
        (
            "550 5.1.1 User unknown; ask postmaster@far.test",
            Some(true),
        ),
        ("550 5.7.1 Blocked; write to delist@far.test", Some(false)),
    ] {
        let update = judge(&message, Some(0), &report("a@far.test", reply));
        assert_eq!(update.map(|it| it.suppress), suppresses, "{reply}");
    }
}

#[test]
fn a_hosted_address_is_not_remote_even_if_it_forwards() {
    use postino_proto::mail::v1::{LocalTarget, Recipient};
    let target = |original: &str, address: &str| Recipient {
        original: original.to_owned(),
        address: address.to_owned(),
        local: address.ends_with("@here.test").then(LocalTarget::default),
        ..Recipient::default()
    };
    let envelope = Envelope {
        recipients: vec![
            target("a@far.test", "a@far.test"),
            target("team@here.test", "team@here.test"),
            target("forwards@here.test", "private@far.test"),
        ],
        ..Envelope::default()
    };
    for (address, expected) in [
        ("a@FAR.test", true),
        ("team@here.test", false),
        ("forwards@here.test", false),
    ] {
        let mut recipient = recipient(address, &[Delivered]);
        assert_eq!(
            is_remote(&recipient, Some(&envelope)),
            expected,
            "{address}"
        );
        assert!(!is_remote(&recipient, None));
        recipient.reply = "250 2.0.0 Queued".to_owned();
        assert!(is_remote(&recipient, None));
    }
}

#[test]
fn only_a_report_with_the_reference_gives_a_tracking_event() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    let space = db.space(ShardId::new(1)).unwrap();
    let id = QueueId::mint(space.shard(), 1_000, 1).unwrap();
    let mut row = message(&["a@far.test"], &[Delivered]);
    row.queue_id = id.to_string();
    row.message_id = format!("<{id}.6162@here.test>");
    let (mut batch, key) = (db.batch(), applications::message(space, &id));
    batch.put(Family::Spool, key, encode(&row));
    db.write(batch).unwrap();
    for forged in ["0123456789abcdeF", "0123", "a", ""] {
        let found = read(&db, space, &id, forged.as_bytes()).unwrap();
        assert!(found.is_none(), "{forged}");
    }
    let answered = read(&db, space, &id, b"ab").unwrap().unwrap();
    let original = read(&db, space, &id, REFERENCE).unwrap().unwrap();
    assert!(original.is_referenced && !answered.is_referenced);
    for (reply, kind) in [
        (UNKNOWN, TrackingKind::Bounced),
        ("", TrackingKind::Complained),
    ] {
        let event = event(&original, &row.recipients[0], &report("a@far.test", reply));
        assert_eq!((event.kind(), &event.queue_id), (kind, &row.queue_id));
        assert_eq!(event.recipients, ["a@far.test"]);
    }
}

#[test]
fn a_recipient_that_never_got_the_message_has_no_report() {
    let bounce = report("a@far.test", UNKNOWN);
    let after = |had: &[SentState]| judge(&message(&["a@far.test"], had), Some(0), &bounce);
    assert_eq!(after(&[Bounced]), None);
    assert_eq!(after(&[SentState::Suppressed]), None);
    assert!(after(&[Delivered, Complained]).is_some());
}
