//! What has changed in a mailbox since a client looked: messages that are new or have other flags, and
//! the UIDs of those that are gone.

use postino_proto::store::v1::{ChangePage, ListChangesRequest, MessageRow, UidRange};
use postino_store_cluster::shards::broken;
use postino_store_db::{Family, Space};
use postino_store_raft::Group;
use postino_store_request::accounts::{self, read_account};
use postino_store_request::pages::{self, End, Pages};
use postino_store_state::model::mailbox::{self, MailboxRow};
use postino_store_state::model::message::{self, MessageRow as Row};
use postino_store_state::model::{Flow, Rows, last_u32};
use tonic::Status;

use super::{Listed, Place};
use crate::MailboxService;

/// Tombstones in one page.
const TOMBSTONES_PAGE: usize = 10_000;

/// Mod-sequence and UID behind which the next page starts.
type After = Option<(u64, u32)>;

impl MailboxService {
    pub(crate) async fn changes(
        &self,
        request: ListChangesRequest,
    ) -> Result<Pages<ChangePage>, Status> {
        let (group, account) = accounts::readable(&self.shards, request.account)?;
        let place = Place {
            account,
            mailbox: request.mailbox,
        };
        let since = request.since_mod_seq;
        let whole = read_account(&self.shards, &group, account, move |snapshot, space| {
            let row = mailbox::find(snapshot, space, place.account, place.mailbox);
            match row.map_err(broken)? {
                Some(row) => all_changes(snapshot, space, place, since, &row),
                None => Ok(Some(ChangePage {
                    mailbox_gone: true,
                    highest_mod_seq: Some(0),
                    ..ChangePage::default()
                })),
            }
        });
        if let Some(whole) = whole.await? {
            return Ok(pages::one(whole));
        }
        let context = self.clone();
        Ok(pages::stream(move |pages| async move {
            let mut from = (since, u32::MAX);
            // The last page says how far the answer goes: a message that changes while the pages are
            // read moves behind them, and would otherwise be in none.
            let row = loop {
                let (row, page, next) = change_page(&context, &group, place, from).await?;
                if !page.changed.is_empty() {
                    pages.send(page).await?;
                }
                match next {
                    Some(next) => from = next,
                    None => break row,
                }
            };
            let upto = row.highest_mod_seq;
            let mut after = Some((since, u32::MAX));
            while let Some(from) = after {
                let (expunged, next) = tombstone_page(&context, &group, place, from, upto).await?;
                after = next;
                for some in expunged.chunks(TOMBSTONES_PAGE) {
                    let page = ChangePage {
                        expunged: some.to_vec(),
                        ..ChangePage::default()
                    };
                    pages.send(page).await?;
                }
            }
            let last = ChangePage {
                highest_mod_seq: Some(upto),
                uid_next: row.uid_next,
                ..ChangePage::default()
            };
            pages.send(last).await?;
            Ok::<(), End>(())
        }))
    }
}

/// What changed in a mailbox, if it fits into one page: nearly always, since sessions ask after each
/// change, and often just to make sure.
fn all_changes(
    rows: &impl Rows,
    space: Space,
    place: Place,
    since: u64,
    row: &MailboxRow,
) -> Result<Option<ChangePage>, Status> {
    let (from, upto) = ((since, u32::MAX), row.highest_mod_seq);
    let (changed, more) = changed(rows, space, place, from, row)?;
    if more.is_some() {
        return Ok(None);
    }
    let (expunged, more) = expunged(rows, space, place, from, upto, row)?;
    if more.is_some() || expunged.len() > TOMBSTONES_PAGE {
        return Ok(None);
    }
    Ok(Some(ChangePage {
        changed,
        expunged,
        highest_mod_seq: Some(upto),
        uid_next: row.uid_next,
        ..ChangePage::default()
    }))
}

async fn change_page(
    context: &MailboxService,
    group: &Group,
    place: Place,
    from: (u64, u32),
) -> Result<(MailboxRow, ChangePage, After), Status> {
    let read = read_account(
        &context.shards,
        group,
        place.account,
        move |snapshot, space| {
            let row = place.row(snapshot, space)?;
            let (changed, after) = changed(snapshot, space, place, from, &row)?;
            let page = ChangePage {
                changed,
                ..ChangePage::default()
            };
            Ok((row, page, after))
        },
    );
    read.await
}

fn changed(
    rows: &impl Rows,
    space: Space,
    place: Place,
    (mod_seq, uid): (u64, u32),
    mailbox_row: &MailboxRow,
) -> Result<(Vec<MessageRow>, After), Status> {
    let Place { account, mailbox } = place;
    let range = mailbox::changes(space, account, mailbox, mod_seq.saturating_sub(1));
    let range = range.after(mailbox::changed(space, account, mailbox, mod_seq, uid));
    let (mut listed, mut after) = (Listed::default(), None);
    let visited = rows.visit(Family::Change, &range, &mut |key, _| {
        let (mod_seq, uid) = mailbox::parse_change(key)?;
        let key = message::message(space, account, mailbox, uid);
        if let Some(row) = rows.get(Family::Mailbox, key)? {
            listed.add(Row::decode(&row)?.shown(uid, mailbox_row));
        }
        if !listed.is_full() {
            return Ok(Flow::Continue(()));
        }
        after = Some((mod_seq, uid));
        Ok(Flow::Break(()))
    });
    visited.map_err(broken)?;
    Ok((listed.messages, after))
}

async fn tombstone_page(
    context: &MailboxService,
    group: &Group,
    place: Place,
    from: (u64, u32),
    upto: u64,
) -> Result<(Vec<UidRange>, After), Status> {
    let read = read_account(
        &context.shards,
        group,
        place.account,
        move |snapshot, space| {
            let row = place.row(snapshot, space)?;
            expunged(snapshot, space, place, from, upto, &row)
        },
    );
    read.await
}

/// UIDs that were expunged; all that are not there, where the tombstones from then are no longer.
fn expunged(
    rows: &impl Rows,
    space: Space,
    place: Place,
    (mod_seq, uid): (u64, u32),
    upto: u64,
    row: &MailboxRow,
) -> Result<(Vec<UidRange>, After), Status> {
    let Place { account, mailbox } = place;
    if mod_seq < row.tombstone_floor {
        let there = mailbox::uid_runs(rows, space, account, mailbox, row);
        return Ok((gaps(&there.map_err(broken)?, row.uid_next), None));
    }
    let range = mailbox::tombstones(space, account, mailbox, mod_seq.saturating_sub(1));
    let range = range.after(mailbox::expunged(space, account, mailbox, mod_seq, uid));
    let (mut expunged, mut after) = (Vec::new(), None);
    let visited = rows.visit(Family::Change, &range, &mut |key, value| {
        let (mod_seq, first) = mailbox::parse_change(key)?;
        if mod_seq > upto {
            return Ok(Flow::Break(()));
        }
        let last = last_u32(value)?;
        expunged.push(UidRange { first, last });
        if expunged.len() < TOMBSTONES_PAGE {
            return Ok(Flow::Continue(()));
        }
        after = Some((mod_seq, first));
        Ok(Flow::Break(()))
    });
    visited.map_err(broken)?;
    Ok((expunged, after))
}

/// The UIDs below `next` that are in none of these runs.
fn gaps(runs: &[UidRange], next: u32) -> Vec<UidRange> {
    let mut first = 1;
    let mut gaps = Vec::new();
    for (start, behind) in runs
        .iter()
        .map(|run| (run.first, run.last.saturating_add(1)))
        .chain([(next, next)])
    {
        if first < start {
            let last = start - 1;
            gaps.push(UidRange { first, last });
        }
        first = behind;
    }
    gaps
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;
    use crate::messages::{ROWS_PAGE, all_uids, message_page};
    use postino_store_db::{Db, DbSettings, WriteBatch};
    use postino_store_state::model::mailbox::KeywordRow;
    use postino_store_state::model::{encode, fixed};

    const PLACE: Place = Place {
        account: 1,
        mailbox: 1,
    };

    fn put(batch: &mut WriteBatch, space: Space, uid: u32, mod_seq: u64) {
        let row = Row {
            mod_seq,
            ..Row::default()
        };
        let key = message::message(space, PLACE.account, PLACE.mailbox, uid);
        batch.put(Family::Mailbox, key, row.encode());
        let key = mailbox::changed(space, PLACE.account, PLACE.mailbox, mod_seq, uid);
        batch.put(Family::Change, key, fixed(&[]));
    }

    /// The answer went only as far as the mailbox had come when it began. A new message that got a flag
    /// meanwhile was in no page, and never came into a session that was told of a later one.
    #[test]
    fn a_message_that_changes_while_pages_are_read_is_in_a_later_one() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let count = u32::try_from(ROWS_PAGE).unwrap() + 2;
        let mut batch = db.batch();
        for uid in 1..=count {
            put(&mut batch, space, uid, uid.into());
        }
        db.write(batch).unwrap();
        let row = MailboxRow::default();
        let (first, after) = changed(&db, space, PLACE, (0, u32::MAX), &row).unwrap();
        assert_eq!(first.len(), ROWS_PAGE);

        let (flagged, old) = (count - 1, u64::from(count - 1));
        let mut batch = db.batch();
        let key = mailbox::changed(space, PLACE.account, PLACE.mailbox, old, flagged);
        batch.delete(Family::Change, key);
        put(&mut batch, space, flagged, u64::from(count) + 1);
        db.write(batch).unwrap();
        let (rest, after) = changed(&db, space, PLACE, after.unwrap(), &row).unwrap();
        let uids: Vec<u32> = rest.iter().map(|row| row.uid).collect();
        assert_eq!((uids, after), (vec![count, flagged], None));
    }

    /// A thousand messages with all keywords were more than one gRPC message may have: nobody could read
    /// their flags.
    #[test]
    fn a_page_of_messages_with_many_long_keywords_is_shorter() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let keyword = KeywordRow {
            name: "k".repeat(100),
            count: 50,
        };
        let row = MailboxRow {
            keywords: vec![keyword; 256],
            ..MailboxRow::default()
        };
        let mut batch = db.batch();
        let key = mailbox::mailbox(space, PLACE.account, PLACE.mailbox);
        batch.put(Family::Mailbox, key, encode(&row));
        for uid in 1..=50 {
            put(&mut batch, space, uid, uid.into());
            let message = Row {
                mod_seq: uid.into(),
                keywords: (0..256).collect(),
                ..Row::default()
            };
            let key = message::message(space, PLACE.account, PLACE.mailbox, uid);
            batch.put(Family::Mailbox, key, message.encode());
        }
        db.write(batch).unwrap();
        let (first, after) = changed(&db, space, PLACE, (0, u32::MAX), &row).unwrap();
        assert_eq!((first.len(), after), (41, Some((41, 41))));
        let page = message_page(&db.snapshot(), space, PLACE, &all_uids(Vec::new()), 0);
        let (page, next) = page.unwrap();
        assert_eq!((page.messages.len(), next), (41, 42));
    }
}
