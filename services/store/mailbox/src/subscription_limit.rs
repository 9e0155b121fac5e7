//! The limit on IMAP subscriptions. A subscribed name need not exist (RFC 9051 section 6.3.7), so the
//! mailbox limit does not bound them. Concurrent requests can exceed the limit by their number.

use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::broken;
use postino_store_db::{Family, Space};
use postino_store_state::model::{Flow, Rows, mailbox};
use tonic::Status;

/// The most subscriptions of an account. It allows for shared and for deleted mailboxes.
pub(crate) fn limit(mailbox_limit: u32) -> u32 {
    mailbox_limit.saturating_mul(5).max(10_000)
}

/// Refuses a new subscription if the account has `limit` already.
pub(crate) fn check(
    rows: &impl Rows,
    space: Space,
    account: u64,
    name: &str,
    limit: u32,
) -> Result<(), Status> {
    let key = mailbox::subscribed(space, account, name);
    if rows.get(Family::Mailbox, key).map_err(broken)?.is_some() {
        return Ok(());
    }
    let (range, mut count) = (mailbox::subscriptions(space, account), 0);
    let visited = rows.visit(Family::Mailbox, &range, &mut |_, _| {
        count += 1;
        Ok(match count < limit {
            true => Flow::Continue(()),
            false => Flow::Break(()),
        })
    });
    visited.map_err(broken)?;
    if count < limit {
        return Ok(());
    }
    let why = format!("an account can have at most {limit} subscriptions");
    Err(Fault::new(FaultKind::Limit, why).into())
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn only_a_new_name_beyond_the_limit_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = Space::new(ShardId::new(1), 1);
        let mut batch = db.batch();
        for name in ["a", "b"] {
            batch.put(Family::Mailbox, mailbox::subscribed(space, 7, name), b"");
        }
        db.write(batch).unwrap();
        check(&db, space, 7, "c", 3).unwrap();
        check(&db, space, 7, "b", 2).unwrap();
        check(&db, space, 8, "c", 2).unwrap();
        let refusal = check(&db, space, 7, "c", 2).unwrap_err();
        assert!(refusal.message().contains("at most 2 subscriptions"));
    }
}
