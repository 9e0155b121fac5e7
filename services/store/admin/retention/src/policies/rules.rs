//! Which mailboxes and messages a retention rule selects.

use std::ops::RangeInclusive;

use postino_clock::now_ms;
use postino_proto::admin::v1::RetentionRule;
use postino_proto::store::v1::SpecialUse;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::mailbox::{self, INBOX, MailboxRow};
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::{Flow, Rows, last_u32};
use tonic::Status;

const SPECIAL_USES: [(&str, SpecialUse); 5] = [
    ("archive", SpecialUse::Archive),
    ("drafts", SpecialUse::Drafts),
    ("junk", SpecialUse::Junk),
    ("sent", SpecialUse::Sent),
    ("trash", SpecialUse::Trash),
];
const AGES_MS: RangeInclusive<u64> = 1000..=36_525 * 86_400_000;

pub(super) fn parse_role(text: &str) -> Result<&'static str, Status> {
    let mut roles = SPECIAL_USES.iter().map(|(role, _)| *role).chain(["inbox"]);
    let why = "the role must be inbox, archive, drafts, junk, sent or trash";
    let found = roles.find(|role| role.eq_ignore_ascii_case(text));
    found.ok_or_else(|| Status::invalid_argument(why))
}

pub(super) fn parse(role: &str, age_ms: u64) -> Result<RetentionRule, Status> {
    let role = parse_role(role)?.to_owned();
    if !AGES_MS.contains(&age_ms) {
        return Err(Status::invalid_argument(
            "the age must be from 1 second to 100 years",
        ));
    }
    Ok(RetentionRule {
        role,
        age_ms,
        set_ms: now_ms(),
    })
}

fn role_of(id: u64, row: &MailboxRow) -> Option<&'static str> {
    let special = SPECIAL_USES
        .iter()
        .find(|(_, it)| i32::from(*it) == row.special_use);
    match id {
        INBOX => Some("inbox"),
        _ => special.map(|(role, _)| *role),
    }
}

/// A mailbox that has messages and a rule.
#[derive(Clone)]
pub(super) struct Ruled {
    pub(super) account: u64,
    pub(super) mailbox: u64,
    pub(super) name: String,
    pub(super) rule: RetentionRule,
}

impl Ruled {
    pub(super) fn all(
        rows: &impl Rows,
        space: Space,
        account: u64,
        rules: &[RetentionRule],
    ) -> Result<Vec<Self>, DbError> {
        let ruled = |(mailbox, row): (u64, MailboxRow)| {
            let role = role_of(mailbox, &row).filter(|_| row.exists > 0)?;
            let rule = rules.iter().find(|rule| rule.role == role)?.clone();
            Some(Self {
                account,
                mailbox,
                name: row.name,
                rule,
            })
        };
        let all = mailbox::all(rows, space, account)?;
        Ok(all.into_iter().filter_map(ruled).collect())
    }

    /// Calls `each` with UID and size of the messages from the UID `first` on that are too old at
    /// `clock_ms`. UIDs follow the order of arrival, so the first younger message ends the search.
    pub(super) fn visit_expired(
        &self,
        rows: &impl Rows,
        space: Space,
        (first, clock_ms): (u32, u64),
        mut each: impl FnMut(u32, u64) -> Flow,
    ) -> Result<(), DbError> {
        let before_ms = i128::from(clock_ms) - i128::from(self.rule.age_ms);
        let now_ms = i128::from(now_ms());
        let range = message::between(space, self.account, self.mailbox, first, u32::MAX);
        rows.visit(Family::Mailbox, &range, &mut |key, value| {
            let row = MessageRow::decode(value)?;
            Ok(match i128::from(row.saved_ms.unwrap_or(row.date_ms)) {
                // A wrong date must not shield the later messages.
                arrived if arrived > now_ms => Flow::Continue(()),
                arrived if arrived < before_ms => each(last_u32(key)?, row.size),
                _ => Flow::Break(()),
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn roles_and_ages_are_checked() {
        assert_eq!(parse("Trash", 1000).unwrap().role, "trash");
        for (role, age_ms) in [
            ("", 1000),
            ("spam", 1000),
            ("junk", 999),
            ("junk", u64::MAX),
        ] {
            assert!(parse(role, age_ms).is_err(), "{role} {age_ms}");
        }
    }

    #[test]
    fn a_rule_goes_by_role_and_time_of_arrival() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let (space, mut batch) = (db.space(ShardId::new(1)).unwrap(), db.batch());
        for (id, name, role) in [
            (2, "Trash", SpecialUse::Unspecified),
            (3, "Bin", SpecialUse::Trash),
        ] {
            let row = MailboxRow {
                exists: 4,
                ..MailboxRow::new(name, 1, role.into())
            };
            batch.put(
                Family::Mailbox,
                mailbox::mailbox(space, 7, id),
                encode(&row),
            );
        }
        let dates = [
            (100, None),
            (i64::MAX, None),
            (9000, Some(200)),
            (1, Some(5000)),
        ];
        for (uid, (date_ms, saved_ms)) in (1..).zip(dates) {
            let row = MessageRow {
                date_ms,
                saved_ms,
                ..MessageRow::default()
            };
            batch.put(
                Family::Mailbox,
                message::message(space, 7, 3, uid),
                row.encode(),
            );
        }
        db.write(batch).unwrap();
        let ruled = Ruled::all(&db, space, 7, &[parse("trash", 1000).unwrap()]).unwrap();
        assert_eq!((ruled.len(), ruled[0].name.as_str()), (1, "Bin"));
        for (from, expected) in [
            ((1, 0), vec![]),
            ((1, 6000), vec![1, 3]),
            ((2, 6001), vec![3, 4]),
        ] {
            let mut uids = Vec::new();
            let note = |uid, _| {
                uids.push(uid);
                Flow::Continue(())
            };
            ruled[0].visit_expired(&db, space, from, note).unwrap();
            assert_eq!(uids, expected);
        }
    }
}
