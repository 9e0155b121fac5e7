//! Golden bytes: what an earlier version wrote must be found and read.

mod recovery;
mod sharing;

use bytes::Bytes;
use postino_proto::admin::v1::audit_event::Event;
use postino_proto::admin::v1::{AuditAct, AuditArgument, AuditEvent, AuditOutcome};
use postino_proto::store::v1::{
    AccountMove, AppPassword, AttemptEnd, Credential, MoveCause, NodeState, RecipientState,
    RecipientStatus,
};
use postino_store_db::Space;
use postino_types::{QueueId, ShardId};

use super::directory::{ControlRow, MoveRow, NodeRow, ReplicasRow};
use super::email::EmailRow;
use super::keywords::KeywordSet;
use super::mailbox::{KeywordRow, MailboxRow};
use super::message::MessageRow;
use super::spool::{
    AppendMarkRow, BodyPart, DoomedRow, HoldRow, LeaseRow, LetterRow, MarkRow, ProgressRow,
    ShardRow, StoryRow, UploadRow,
};
use super::*;

#[test]
fn records_of_the_audit_log_are_golden() {
    let act = AuditAct {
        method: "m".into(),
        arguments: vec![AuditArgument {
            name: "n".into(),
            value: "v".into(),
        }],
        parties: "p".into(),
        certificate: "c".into(),
        from: "f".into(),
        program: "g".into(),
        node: 7,
        ..AuditAct::default()
    };
    let by_console = AuditAct {
        administrator: "a".into(),
        domains: vec!["d".into()],
        ..AuditAct::default()
    };
    check(by_console, b"\x01\x82\x0f\x01a\x8a\x0f\x01d");
    let asked = AuditEvent {
        act: 258,
        event: Some(Event::Asked(act)),
    };
    check(
        asked,
        b"\x01\x09\x02\x01\0\0\0\0\0\0\x12\x19\x0a\x01m\x12\x06\x0a\x01n\x12\x01v\
          \x1a\x01p\x22\x01c\x2a\x01f\x32\x01g\x38\x07",
    );
    let ended = AuditEvent {
        act: 258,
        event: Some(Event::Ended(AuditOutcome {
            code: 6,
            reason: "r".into(),
        })),
    };
    check(
        ended,
        b"\x01\x09\x02\x01\0\0\0\0\0\0\x1a\x05\x08\x06\x12\x01r",
    );
}

const SPACE: Space = Space::new(ShardId::new(1), 1);
const PREFIX: &[u8] = b"\0\0\0\x01\0\0\0\x01";

fn key(tail: &[u8]) -> Vec<u8> {
    [PREFIX, tail].concat()
}

#[test]
fn keys_are_golden() {
    let id = QueueId::mint(ShardId::new(1), 0x0123_4567_89ab, 7).unwrap();
    let text = b"000104HMASW9NC0000000007";
    let turned = b"04HMASW9NC00000000070001";
    assert_eq!(id.to_string().as_bytes(), text);
    let two = |tag: &[u8], rest: &[u8]| key(&[tag, rest].concat());
    assert_eq!(spool::letter(SPACE, &id).as_slice(), two(b"\x01", text));
    let due = [&b"\x03\0\0\0\0\0\0\x01\0"[..], text].concat();
    assert_eq!(spool::due(SPACE, 256, &id).as_slice(), key(&due));
    assert_eq!(spool::parse_due(&key(&due)).unwrap(), (256, id));
    let story = [&b"\x0b"[..], text, b"\0\0\0\x02"].concat();
    assert_eq!(spool::story(SPACE, &id, 2).as_slice(), key(&story));
    assert_eq!(spool::parse_story(&key(&story)).unwrap(), id);
    let filed = [&b"\x01"[..], turned, b"\0\0\0\x02"].concat();
    assert_eq!(spool::filed(SPACE, &id, 2).as_slice(), key(&filed));
    let tail = &spool::filed(SPACE, &id, 2).into_vec()[SPACE.key().as_slice().len()..];
    assert_eq!(spool::filed_minted_ms(tail), Some(id.unix_millis()));
    assert_eq!(spool::filed_minted_ms(&tail[1..]), None);
    assert_eq!(spool::filed_minted_ms(&[]), None);
    assert_eq!(spool::filed_account(b"\x01\0\0\0\0\0\0\0\x07"), Some(7));
    assert_eq!(spool::filed_account(b"\x01"), None);
    assert_eq!(
        message::message(SPACE, 7, 2, 258).as_slice(),
        key(b"\0\0\0\0\0\0\0\x07\x06\0\0\0\0\0\0\0\x02\0\0\x01\x02")
    );
    assert_eq!(
        email::body_pieces(SPACE, 258, 3).as_slice(),
        key(b"\x05\0\0\0\0\0\0\x01\x02\0\0\0\x03")
    );
    assert_eq!(
        mailbox::changed(SPACE, 7, 2, 3, 4).as_slice(),
        key(b"\0\0\0\0\0\0\0\x07\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\0\0\0\x04")
    );
    assert_eq!(
        mailbox::name(SPACE, 7, "INBOX").as_slice(),
        key(b"\0\0\0\0\0\0\0\x07\x04INBOX\0")
    );
    assert_eq!(
        directory::address(SPACE, "example.org", "a").as_slice(),
        key(b"\x02example.org\0a\0")
    );
    let record = directory::audit(SPACE, 258, 3);
    let golden = key(b"\x0a\0\0\0\0\0\0\x01\x02\0\0\0\0\0\0\0\x03");
    assert_eq!(record.as_slice(), golden);
    assert_eq!(directory::parse_audit(&golden).unwrap(), (258, 3));
}

#[test]
fn keys_come_back_as_their_parts() {
    let upload = spool::upload(SPACE, "u-1");
    assert_eq!(
        spool::parse_upload(SPACE, upload.as_slice()).unwrap(),
        "u-1"
    );
    let at = spool::appended_at(SPACE, 5, 7, "u-1");
    let parsed = spool::parse_appended_at(SPACE, at.as_slice()).unwrap();
    assert_eq!(parsed, (7, "u-1".to_owned()));
    let name = mailbox::name(SPACE, 7, "a/b");
    assert_eq!(mailbox::parse_name(SPACE, name.as_slice()).unwrap(), "a/b");
    let domain = directory::domain(SPACE, "example.org");
    assert_eq!(
        directory::parse_domain(SPACE, domain.as_slice()).unwrap(),
        "example.org"
    );
    assert!(spool::parse_due(b"x").is_err());
    assert!(spool::parse_upload(SPACE, b"x").is_err());
    assert!(spool::parse_appended_at(SPACE, b"x").is_err());
    assert!(mailbox::parse_name(SPACE, b"x").is_err());
    assert!(mailbox::parse_change(b"xxxxx").is_err());
}

#[test]
fn message_rows_are_golden() {
    let row = MessageRow {
        email: 1,
        system_flags: 9,
        keywords: KeywordSet::from_words([2, 0, 0, 0, 0, 0, 0, 0]),
        mod_seq: 3,
        size: 4,
        date_ms: -1,
        date_offset: -60,
        saved_ms: None,
        pop3_uidl: None,
        is_grouped: false,
        stored_mod_seq: None,
    };
    let golden: &[u8] = b"\x01\0\0\0\0\0\0\0\x01\x09\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\xff\xff\xff\xff\xff\xff\xff\xff\xff\xc4";
    assert_eq!(row.encode().as_ref(), golden);
    assert_eq!(MessageRow::decode(golden).unwrap(), row);
    assert!(MessageRow::decode(&golden[1..]).is_err());
    assert!(MessageRow::decode(&[&[2], &golden[1..]].concat()).is_err());
    assert!(MessageRow::decode(&[&[3], &golden[1..]].concat()).is_err());
    let grouped = MessageRow {
        is_grouped: true,
        ..row
    };
    let in_group = [&[17], &golden[1..]].concat();
    assert_eq!(grouped.encode().as_ref(), in_group);
    assert_eq!(MessageRow::decode(&in_group).unwrap(), grouped);
    let imported = MessageRow {
        pop3_uidl: uidl::Uidl::new(b"a.1"),
        ..row
    };
    let with_uidl = [&[5], &golden[1..], b"a.1"].concat();
    assert_eq!(imported.encode().as_ref(), with_uidl);
    assert_eq!(MessageRow::decode(&with_uidl).unwrap(), imported);
    assert!(MessageRow::decode(&with_uidl[..golden.len()]).is_err());
    assert!(MessageRow::decode(&[golden, b"a.1"].concat()).is_err());
    let saved = MessageRow {
        saved_ms: Some(7),
        ..imported
    };
    let with_date = [&[13], &golden[1..], b"\0\0\0\0\0\0\0\x07a.1"].concat();
    assert_eq!(saved.encode().as_ref(), with_date);
    assert_eq!(MessageRow::decode(&with_date).unwrap(), saved);
    assert!(MessageRow::decode(&[&[9], &golden[1..]].concat()).is_err());
    // Keywords beyond the first 64 make a row longer.
    let wide = MessageRow {
        keywords: [1, 64, 255].into_iter().collect(),
        ..row
    };
    let golden: &[u8] = b"\x02\0\0\0\0\0\0\0\x01\x09\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\0\x80\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\xff\xff\xff\xff\xff\xff\xff\xff\xff\xc4";
    assert_eq!(wide.encode().as_ref(), golden);
    assert_eq!(MessageRow::decode(golden).unwrap(), wide);
    assert!(!super::message::has_extra_keywords(golden));
    let extra = MessageRow {
        keywords: [1, 64, 255, 511].into_iter().collect(),
        ..row
    };
    let parts: [&[u8]; 6] = [
        &[3],
        &golden[1..42],
        &[0; 24],
        &[0x80],
        &[0; 7],
        &golden[42..],
    ];
    let golden = parts.concat();
    assert_eq!(extra.encode().as_ref(), golden);
    assert_eq!(MessageRow::decode(&golden).unwrap(), extra);
    assert!(super::message::has_extra_keywords(&golden));
}

fn check<M: prost::Message + Default + PartialEq + std::fmt::Debug>(row: M, golden: &'static [u8]) {
    assert_eq!(encode(&row).as_ref(), golden);
    assert_eq!(decode::<M>(Bytes::from_static(golden)).unwrap(), row);
}

#[test]
fn rows_of_the_spool_are_golden() {
    let part = BodyPart {
        index: 1,
        number: 2,
        offset: 3,
        length: 4,
    };
    check(part, b"\x01\x08\x01\x10\x02\x18\x03\x20\x04");
    let mark = MarkRow {
        filed: true,
        log_index: 5,
        term: 6,
        given_up: true,
    };
    check(mark, b"\x01\x08\x01\x10\x05\x18\x06\x20\x01");
    let lease = LeaseRow {
        holder: "q".into(),
        epoch: 2,
        ttl_ms: 3,
    };
    check(lease, b"\x01\x0a\x01q\x10\x02\x18\x03");
    let shard = ShardRow {
        now_ms: 1,
        last_email: 2,
        accepted_floor_ms: 3,
        filed_floor_ms: 4,
        feature_level: 5,
        filed_forgotten_ms: 6,
        bodies_counted_from: 7,
        hold: Some(HoldRow {
            cut: "c".into(),
            until_ms: 2,
            ended: true,
        }),
        remote_held: true,
        doomed_floor: 8,
    };
    let extension = spool::ShardExtension {
        last_pack: 9,
        packed_upto: 10,
        ..spool::ShardExtension::default()
    };
    let row = spool::encode_shard(&shard, &extension);
    assert_eq!(
        spool::decode_shard(row.clone()).unwrap(),
        (shard, extension)
    );
    assert_eq!(
        &row[..],
        b"\x01\x08\x01\x10\x02\x18\x03\x20\x04\x28\x05\x30\x06\x38\x07\
          \x42\x07\x0a\x01c\x10\x02\x18\x01\x48\x01\x50\x08\x58\x09\x60\x0a",
    );
    check(
        DoomedRow {
            gone: vec![b"g".to_vec(), Vec::new()],
            mailbox: None,
        },
        b"\x01\x0a\x01g\x0a\x00",
    );
    let letter = LetterRow {
        envelope: Bytes::from_static(b"V"),
        email: Bytes::from_static(b"E"),
        trace: Bytes::from_static(b"T"),
        size: 4,
        body: vec![part],
        recipients: 6,
    };
    check(
        letter,
        b"\x01\x0a\x01V\x12\x01E\x1a\x01T\x20\x04\x2a\x08\x08\x01\x10\x02\x18\x03\x20\x04\x30\x06",
    );
    let progress = ProgressRow {
        due_ms: 300,
        pending: 2,
        story: 0,
        restored: false,
    };
    check(progress.clone(), b"\x01\x08\xac\x02\x10\x02");
    let told = ProgressRow {
        story: 3,
        ..progress
    };
    check(told, b"\x01\x08\xac\x02\x10\x02\x18\x03");
    let story = StoryRow {
        at_ms: 1,
        ends: vec![AttemptEnd {
            recipients: vec![1, 2],
            attempt: 3,
            status: RecipientStatus::Delivered.into(),
            remote: "h".into(),
            reply: "r".into(),
            record: None,
        }],
        notifications: vec!["n".into()],
        envelope: Bytes::from_static(b"V"),
        trace: Bytes::from_static(b"T"),
    };
    check(
        story,
        b"\x01\x08\x01\x12\x0e\x0a\x02\x01\x02\x10\x03\x18\x02\x22\x01h\x2a\x01r\
          \x1a\x01n\x22\x01V\x2a\x01T",
    );
    check(UploadRow { last_ms: 1 }, b"\x01\x08\x01");
    let appended = AppendMarkRow {
        mailbox: 1,
        uid_validity: 2,
        uid: 3,
        at_ms: 4,
    };
    check(appended, b"\x01\x08\x01\x10\x02\x18\x03\x20\x04");
    let recipient = RecipientState {
        recipient: 1,
        status: RecipientStatus::Delivered.into(),
        attempts: 3,
        next_attempt_ms: 4,
        last_reply: "r".into(),
        last_remote: "h".into(),
        last_attempt_ms: 7,
        delay_notified: true,
        ..RecipientState::default()
    };
    check(
        recipient.clone(),
        b"\x01\x08\x01\x10\x02\x18\x03\x20\x04\x2a\x01r\x32\x01h\x38\x07\x40\x01",
    );
    let cancelled = RecipientState {
        cancelled: true,
        ..recipient
    };
    check(
        cancelled,
        b"\x01\x08\x01\x10\x02\x18\x03\x20\x04\x2a\x01r\x32\x01h\x38\x07\x40\x01\x48\x01",
    );
    assert!(decode::<BodyPart>(Bytes::from_static(b"\x02")).is_err());
    assert!(decode::<BodyPart>(Bytes::new()).is_err());
}

#[test]
fn a_scheduled_recipient_is_golden() {
    let recipient = RecipientState {
        release_ms: 3,
        scheduled: true,
        ..RecipientState::default()
    };
    check(recipient, b"\x01\xb0\x0e\x03\xb8\x0e\x01");
}

#[test]
fn rows_of_queue_control_are_golden() {
    use postino_proto::store::v1::{Suspension, SuspensionList};
    let recipient = RecipientState {
        held: true,
        suspended: true,
        paused_since_ms: 3,
        paused_ms: 4,
        next_hop: "h".into(),
        ..RecipientState::default()
    };
    check(
        recipient,
        b"\x01\x90\x03\x01\x98\x03\x01\xa0\x03\x03\xa8\x03\x04\xb2\x03\x01h",
    );
    let list = SuspensionList {
        suspensions: vec![Suspension {
            sender: "s".into(),
            domain: "d".into(),
            since_ms: 3,
            resuming: true,
        }],
        version: 2,
    };
    check(
        list,
        b"\x01\x0a\x0a\x0a\x01s\x12\x01d\x18\x03\x20\x01\x10\x02",
    );
    assert_eq!(spool::suspensions(SPACE).as_slice(), key(b"\x32"));
}

#[test]
fn rows_of_the_catalog_are_golden() {
    let location = catalog::Location { mailbox: 1, uid: 2 };
    let account = account::AccountRow {
        catalog: Some(catalog::CatalogState {
            complete: true,
            next: Some(location),
            removals_floor: 3,
            removals: 4,
            history_floor: 5,
        }),
        ..account::AccountRow::default()
    };
    check(
        account,
        b"\x01\xf2\x06\x0e\x08\x01\x12\x04\x08\x01\x10\x02\x18\x03\x20\x04\x28\x05",
    );
    let entry = catalog::EntryRow {
        thread: 1,
        created_mod_seq: 2,
        locations: vec![location],
        overflow: 4,
        links: Bytes::from_static(b"L"),
        restored_mod_seq: 6,
    };
    check(
        entry,
        b"\x01\x08\x01\x10\x02\x1a\x04\x08\x01\x10\x02\x20\x04\x2a\x01L\x30\x06",
    );
    let link = catalog::LinkRow {
        thread: 1,
        emails: 2,
    };
    check(link, b"\x01\x08\x01\x10\x02");
    let emails = vec![catalog::Removal {
        email: 1,
        thread: 2,
        created_mod_seq: 3,
        destroyed: true,
    }];
    let mailbox = MailboxRow {
        created_mod_seq: 1,
        edited_mod_seq: 2,
        sort_order: 3,
        ..MailboxRow::default()
    };
    check(mailbox, b"\x01\x90\x0d\x01\x98\x0d\x02\xa0\x0d\x03");
    let mailbox = Some(catalog::DeletedMailbox {
        mailbox: 1,
        uid_validity: 2,
        created_mod_seq: 3,
    });
    check(
        catalog::RemovalsRow { emails, mailbox },
        b"\x01\x0a\x08\x08\x01\x10\x02\x18\x03\x20\x01\x12\x06\x08\x01\x10\x02\x18\x03",
    );
    let keys: [(_, &[u8]); 4] = [
        (
            catalog::overflow(SPACE, 7, 3, location),
            &b"\x09\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x01\0\0\0\x02"[..],
        ),
        (catalog::link(SPACE, 7, b"L"), b"\x0aL"),
        (catalog::removals(SPACE, 7, 5), b"\x03\0\0\0\0\0\0\0\x05"),
        (
            metadata::entry(SPACE, 7, 1, "/a"),
            b"\x0b\0\0\0\0\0\0\0\x01/a",
        ),
    ];
    for (key, tail) in keys {
        assert_eq!(key.as_slice(), SPACE.key().u64(7).bytes(tail).as_slice());
    }
    // Message id "m", subject "A b".
    let links = catalog::links(Bytes::from_static(b"\x4a\x01m\x62\x03A b"), 9).own;
    assert_eq!(links[..], blake3::hash(b"ab m").as_bytes()[..16]);
    let alarm = b"\x3c\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x07";
    assert_eq!(super::snooze::alarm(SPACE, 5, 7), SPACE.key().bytes(alarm));
}

#[test]
fn fields_of_imports_are_golden() {
    let account = account::AccountRow {
        retired_uid_validities: vec![1, 2],
        ..account::AccountRow::default()
    };
    check(account, b"\x01\x82\x05\x02\x01\x02");
    let mailbox = MailboxRow {
        import: Some(mailbox::ImportRow {
            uid_validity: 1,
            uid_next: 2,
            spent: true,
            own_from: 0,
        }),
        ..MailboxRow::default()
    };
    check(mailbox, b"\x01\x82\x05\x06\x08\x01\x10\x02\x18\x01");
    let import = mailbox::ImportRow {
        own_from: 3,
        ..mailbox::ImportRow::default()
    };
    check(import, b"\x01\x20\x03");
}

#[test]
fn rows_of_accounts_and_mailboxes_are_golden() {
    let account = account::AccountRow {
        address: "a@b".into(),
        gone: true,
        highest_mod_seq: 3,
        last_mailbox: 4,
        last_uid_validity: 5,
        octets: 6,
        messages: 7,
        quota_octets: 8,
        quota_messages: 9,
        mailboxes: 10,
        leaving: 11,
        coming: 12,
        last_move: 13,
        moved_to: 14,
        may_reopen: true,
        retired_uid_validities: Vec::new(),
        catalog: None,
        sieve: None,
        rise: None,
        kept: None,
    };
    check(
        account,
        b"\x01\x0a\x03a@b\x10\x01\x18\x03\x20\x04\x28\x05\x30\x06\x38\x07\x40\x08\x48\x09\x50\x0a\
          \x58\x0b\x60\x0c\x68\x0d\x70\x0e\x78\x01",
    );
    let mailbox = MailboxRow {
        name: "INBOX".into(),
        uid_validity: 2,
        uid_next: 3,
        highest_mod_seq: 4,
        exists: 5,
        unseen: 6,
        deleted: 7,
        size: 8,
        recent_floor: 9,
        unseen_floor: 10,
        run_first: 11,
        special_use: 12,
        keywords: vec![KeywordRow {
            name: "k".into(),
            count: 1,
        }],
        tombstone_floor: 14,
        import: None,
        created_mod_seq: 0,
        edited_mod_seq: 0,
        sort_order: 0,
        paid: 0,
        gaps: Vec::new(),
        skipped_uids: 0,
        seen_runs: Vec::new(),
    };
    check(
        mailbox,
        b"\x01\x0a\x05INBOX\x10\x02\x18\x03\x20\x04\x28\x05\x30\x06\x38\x07\x40\x08\x48\x09\x50\x0a\
          \x58\x0b\x60\x0c\x6a\x05\x0a\x01k\x10\x01\x70\x0e",
    );
    let password = AppPassword {
        name: "n".into(),
        created_ms: 2,
        salt: Bytes::from_static(b"S"),
        mac: Bytes::from_static(b"M"),
        shared: false,
    };
    let credential = Credential {
        web: None,
        import_id: String::new(),
        disabled: false,
        epoch: 1,
        password_hash: "h".into(),
        has_scram: true,
        scram_salt: Bytes::from_static(b"S"),
        scram_iterations: 5,
        scram_stored_key: Bytes::from_static(b"K"),
        scram_server_key: Bytes::from_static(b"V"),
        app_passwords: vec![password],
        ..Credential::default()
    };
    let mut suspended = Credential::default();
    suspended.set_access(true, true);
    check(suspended, b"\x01\x48\x01\xf0\x42\x01\xf8\x42\x01");
    // As it was written before there were app passwords.
    let first = b"\x01\x08\x01\x12\x01h\x18\x01\x22\x01S\x28\x05\x32\x01K\x3a\x01V";
    let without = Credential {
        app_passwords: Vec::new(),
        ..credential.clone()
    };
    check(without, first);
    check(
        credential,
        b"\x01\x08\x01\x12\x01h\x18\x01\x22\x01S\x28\x05\x32\x01K\x3a\x01V\
          \x42\x0b\x0a\x01n\x10\x02\x1a\x01S\x22\x01M",
    );
    let email = EmailRow {
        content: Bytes::from_static(b"C"),
        body: vec![BodyPart {
            index: 1,
            ..BodyPart::default()
        }],
        size: 3,
    };
    check(email, b"\x01\x0a\x01C\x12\x02\x08\x01\x18\x03");
}

#[test]
fn rows_of_the_directory_are_golden() {
    let sending = postino_proto::store::v1::DomainSending {
        send_only: true,
        senders: vec![7],
    };
    check(sending, b"\x01\x08\x01\x12\x01\x07");
    let mut domain = directory::DomainRow {
        addresses: 1,
        ..Default::default()
    };
    check(domain.clone(), b"\x01\x08\x01");
    (domain.alias_of, domain.alias_domains) = ("b".into(), 2);
    check(domain.clone(), b"\x01\x08\x01\x12\x01b\x18\x02");
    domain.suspended = true;
    check(domain, b"\x01\x08\x01\x12\x01b\x18\x02\x20\x01");
    let forwarding = directory::AddressRow {
        account: 1,
        forward: Some(postino_proto::store::v1::Forward {
            targets: vec!["t".into()],
            no_copy: true,
        }),
        ..Default::default()
    };
    check(forwarding, b"\x01\x08\x01\x22\x05\x0a\x01t\x10\x01");
    let address = directory::AddressRow {
        forward: None,
        account: 1,
        targets: vec!["c@d".into()],
        address: "A@b".into(),
        imported: false,
    };
    check(address, b"\x01\x08\x01\x12\x03c@d\x1a\x03A@b");
    let imported = directory::AddressRow {
        imported: true,
        ..Default::default()
    };
    check(imported, b"\x01\x28\x01");
    let account = directory::AccountRow {
        disabled: false,
        address: "A@b".into(),
        domain: "b".into(),
        local_part: "a".into(),
        shard: 4,
        state: 5,
        credential: Some(Credential {
            epoch: 1,
            ..Credential::default()
        }),
        quota_octets: 7,
        quota_messages: 8,
        moving: Some(AccountMove {
            id: 1,
            from: 2,
            to: 3,
            started_ms: 4,
            switched: true,
            called_off: true,
        }),
    };
    check(
        account,
        b"\x01\x0a\x03A@b\x12\x01b\x1a\x01a\x20\x04\x28\x05\x32\x02\x08\x01\x38\x07\x40\x08\
          \x4a\x0c\x08\x01\x10\x02\x18\x03\x20\x04\x28\x01\x30\x01",
    );
    let control = ControlRow {
        last_account: 1,
        last_node: 2,
        last_account_move: 3,
        backup_ms: 4,
        last_audit: 5,
        last_uid_validity: 6,
        first_audit_ms: 7,
    };
    check(
        control,
        b"\x01\x08\x01\x10\x02\x18\x03\x20\x04\x28\x05\x30\x06\x38\x07",
    );
    let node = NodeRow {
        endpoint: "http://a:1".into(),
        zone: "z".into(),
        state: NodeState::Draining.into(),
        replaced_by: 2,
    };
    check(node, b"\x01\x0a\x0ahttp://a:1\x12\x01z\x18\x03\x20\x02");
    let replicas = ReplicasRow {
        membership_index: 7,
        voters: vec![1, 2],
        learners: vec![300],
    };
    check(replicas, b"\x01\x08\x07\x12\x02\x01\x02\x1a\x02\xac\x02");
    let moving = MoveRow {
        id: 9,
        from: 1,
        to: 2,
        started_ms: 3,
        cause: MoveCause::Drain.into(),
    };
    check(moving, b"\x01\x08\x09\x10\x01\x18\x02\x20\x03\x28\x03");
    // The first version's rows had an endpoint only; a later one's may have more.
    let first = decode::<NodeRow>(Bytes::from_static(b"\x01\x0a\x01a")).unwrap();
    assert_eq!(
        (first.standing(), first.zone.as_str()),
        (NodeState::Active, "")
    );
    let later =
        decode::<NodeRow>(Bytes::from_static(b"\x01\x0a\x01a\x18\x04\xa0\x06\x01")).unwrap();
    assert_eq!(later.standing(), NodeState::Removed);
}
