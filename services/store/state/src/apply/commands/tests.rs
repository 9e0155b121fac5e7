use postino_proto::store::v1::{self as proto, DocumentKind, DocumentWrite, ImportRowsCommand};
use postino_store_db::Family;

use super::*;
use crate::command::{self, encode};
use crate::levels::{ACCOUNT_MOVES, CHANGE_GROUPS};
use crate::model::mailbox::MailboxRow;
use crate::model::{changes, documents, message, runs};

fn delegated(kind: Kind) -> Kind {
    Kind::Delegated(proto::DelegatedCommand {
        command: encode(kind),
        ..Default::default()
    })
}

#[test]
fn only_the_suspension_of_a_domain_or_an_organisation_needs_level_14() {
    let level = |sender: &str| {
        needed_level(&Kind::SetSuspension(proto::SetSuspensionCommand {
            sender: sender.into(),
            ..Default::default()
        }))
    };
    let senders = ["", "<>", "a@a.test", "a.test", "acme"];
    assert_eq!(senders.map(level), [8, 8, 8, 14, 14]);
}

#[test]
fn documents_need_the_level_of_the_newest_kind_in_any_order() {
    let kinds = [
        (DocumentKind::Preferences, 8, 8),
        (DocumentKind::Login, 9, 9),
        (DocumentKind::Reminders, 10, 10),
        (DocumentKind::Application, 11, 11),
        (DocumentKind::Sequences, 9, 12),
    ];
    let write = |kind: DocumentKind| DocumentWrite {
        kind: kind.into(),
        ..Default::default()
    };
    let row = |kind: DocumentKind| proto::ImportedRow {
        key: [&[0; 8][..], &[documents::DOCUMENT, kind as u8][..]]
            .concat()
            .into(),
        ..Default::default()
    };
    for first in kinds {
        for second in kinds {
            let written = Kind::WriteDocuments(proto::WriteDocumentsCommand {
                writes: vec![write(first.0), write(second.0)],
                ..Default::default()
            });
            assert_eq!(needed_level(&written), first.1.max(second.1), "{written:?}");
            let moved = Kind::ImportRows(ImportRowsCommand {
                family: Family::Mailbox.name().to_owned(),
                rows: vec![row(first.0), row(second.0)],
                ..Default::default()
            });
            assert_eq!(needed_level(&moved), first.2.max(second.2), "{moved:?}");
        }
    }
}

#[test]
fn the_secret_of_the_index_by_term_needs_level_13() {
    let command = Kind::AppendEvents(postino_proto::store::v1::AppendEventsCommand {
        index_secret: "s".into(),
        ..Default::default()
    });
    assert_eq!(needed_level(&command), 13);
}

#[test]
fn a_rule_that_an_older_store_would_truncate_needs_level_13() {
    let mut rule = postino_proto::mail::v1::Rule::default();
    rule.actions.get_or_insert_default().set_sender = "a@b.test".to_owned();
    let mut command = proto::SetRulesCommand::default();
    command.list.get_or_insert_default().rules.push(rule);
    assert_eq!(needed_level(&Kind::SetRules(command)), 13);
}

#[test]
fn keeping_or_releasing_a_moved_account_is_golden_and_needs_level_14() {
    for (keeps, tag) in [(true, 0xe0), (false, 0xe8)] {
        let kind = Kind::LeaveAccount(proto::LeaveAccountCommand {
            keeps,
            releases: !keeps,
            ..Default::default()
        });
        assert_eq!(needed_level(&kind), 14);
        assert_eq!(encode(kind)[..], [1, 0xc2, 2, 3, tag, 0x2b, 1]);
    }
}

#[test]
fn the_commands_for_imported_aliases_are_golden_and_need_level_14() {
    let removal = |defer_ms, only_imported| {
        Kind::RemoveAlias(proto::RemoveAliasCommand {
            defer_ms,
            only_imported,
            ..Default::default()
        })
    };
    let addresses = vec!["a@b".to_owned()];
    let mark = Kind::MarkImported(proto::MarkImportedCommand { addresses });
    let table: [(Kind, u32, &[u8]); 4] = [
        (removal(0, false), 1, b"\x01\xba\x03\x00"),
        (removal(5, false), 14, b"\x01\xba\x03\x02\x18\x05"),
        (removal(0, true), 14, b"\x01\xba\x03\x02\x20\x01"),
        (mark, 14, b"\x01\xa2\x19\x05\x0a\x03a@b"),
    ];
    for (kind, level, bytes) in table {
        assert_eq!(needed_level(&kind), level, "{kind:?}");
        assert_eq!(&encode(kind)[..], bytes);
    }
}

#[test]
fn a_wrapped_command_counts() {
    let rules = || Kind::SetRules(Default::default());
    assert_eq!(needed_level(&delegated(rules())), 10);
    assert_eq!(needed_level(&delegated(delegated(rules()))), 10);
    let sequenced = Kind::Sequenced(proto::SequencedCommand {
        command: encode(delegated(rules())),
        ..Default::default()
    });
    assert_eq!(needed_level(&sequenced), 12);
    assert_eq!(needed_level(&Kind::Delegated(Default::default())), 9);
}

#[test]
fn the_released_commands_of_delegates_keep_their_level() {
    let wildcard = proto::CreateMailboxCommand {
        name: "100%".to_owned(),
        ..Default::default()
    };
    for kind in [
        Kind::Append(Default::default()),
        Kind::AppendAll(Default::default()),
        Kind::CreateMailbox(wildcard),
        Kind::DeleteMailbox(Default::default()),
        Kind::RenameMailbox(Default::default()),
        Kind::StoreFlags(Default::default()),
        Kind::Transfer(Default::default()),
        Kind::Expunge(Default::default()),
        Kind::SetMetadata(Default::default()),
        Kind::UpdateEmails(Default::default()),
        Kind::EditMailbox(Default::default()),
        Kind::SetAcl(Default::default()),
    ] {
        assert_eq!(needed_level(&delegated(kind.clone())), 9, "{kind:?}");
    }
}

#[test]
fn grouped_changes_move_only_to_a_shard_that_reads_them() {
    let level = |family: Family, tag: u8, value: bytes::Bytes| {
        let key = [&[0; 8][..], &[tag]].concat().into();
        needed_level(&Kind::ImportRows(ImportRowsCommand {
            family: family.name().to_owned(),
            rows: vec![postino_proto::store::v1::ImportedRow { key, value }],
            ..ImportRowsCommand::default()
        }))
    };
    for (is_grouped, expected) in [(false, ACCOUNT_MOVES), (true, CHANGE_GROUPS)] {
        let row = message::MessageRow {
            is_grouped,
            ..message::MessageRow::default()
        };
        assert_eq!(
            level(Family::Mailbox, message::MESSAGE, row.encode()),
            expected
        );
        let entry = changes::encode_group(u64::from(is_grouped));
        let entry = entry.unwrap_or_else(|| crate::model::fixed(&[]));
        assert_eq!(level(Family::Change, 1, entry), expected);
        let row = MailboxRow {
            seen_runs: Vec::from_iter(is_grouped.then(Default::default)),
            ..MailboxRow::default()
        };
        let (tag, row) = (crate::model::mailbox::MAILBOX, crate::model::encode(&row));
        assert_eq!(level(Family::Mailbox, tag, row), expected);
        let run = |first| postino_proto::store::v1::UidRange { first, last: first };
        let tombstone = runs::encode(run(1), is_grouped.then(|| run(3)).as_slice());
        assert_eq!(level(Family::Change, 2, tombstone), expected);
    }
}

#[test]
fn a_separate_body_needs_level_13_also_in_a_wrapped_command() {
    let itip = proto::PlannedItip {
        separate: "a".into(),
        ..Default::default()
    };
    let mut change = proto::ChangeCollectionsCommand::default();
    change
        .scheduling
        .get_or_insert_default()
        .messages
        .push(itip);
    assert_eq!(
        needed_level(&delegated(Kind::ChangeCollections(change))),
        SEPARATE_BODIES
    );
}

/// Field numbers of the commands that the build of feature level 7 knows.
const RELEASED: [std::ops::RangeInclusive<u32>; 5] = [1..=12, 16..=25, 32..=45, 48..=67, 72..=73];

#[test]
fn a_command_that_the_release_does_not_know_needs_a_higher_level() {
    use prost::encoding::{WireType, encode_key};
    let mut found = 0;
    for field in 1..1000 {
        // The version, then an empty command with this field number.
        let mut bytes = vec![1_u8];
        encode_key(field, WireType::LengthDelimited, &mut bytes);
        bytes.push(0);
        let Ok(kind) = command::decode(bytes.into()) else {
            continue;
        };
        let is_released = RELEASED.iter().any(|known| known.contains(&field));
        assert_eq!(needed_level(&kind) <= 7, is_released, "{kind:?}");
        found += usize::from(is_released);
    }
    assert_eq!(found, RELEASED.into_iter().flatten().count());
}
