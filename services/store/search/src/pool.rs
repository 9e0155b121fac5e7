//! The pool: one index for all small mailboxes of an account.
//!
//! A segment of a pool covers a range of mailbox ids, and lists the messages that it has of each
//! mailbox. Callers scan all others. A segment is written again once that costs too much.

use std::ops::RangeInclusive;

use postino_proto::store::v1::{FindTextResponse, SmallMailbox};
use postino_store_db::{DbError, Family, Snapshot};
use postino_store_state::model::mailbox::{self, MailboxRow};
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::{Flow, Rows, last_u32};
use roaring::RoaringBitmap;
use tokio_util::sync::CancellationToken;

use super::build;
use super::files::{Files, Name, Source};
use super::plan::{MIN_MESSAGES, Plan};
use super::query::{Found, Needle};
use super::segment::{Member, SegmentWriter};

/// A mailbox below both limits is small. So is one with too few messages for an index of its own.
const SMALL_MESSAGES: u32 = 256;
const SMALL_SIZE: u64 = 16 << 20;

/// A segment ends after the mailbox with which it reaches one of these limits.
const MAX_MESSAGES: u32 = 2048;
const MAX_TEXT: u64 = 8 << 20;
const MAX_WORDS: usize = 100_000;

/// The call that a scan makes for each mailbox counts as this many messages.
const CALL: u32 = 16;

/// The highest mailbox id in a pool.
const LAST: u32 = u32::MAX - 1;

/// A small mailbox that is not empty.
pub(super) struct Small {
    id: u32,
    uid_validity: u32,
    uid_next: u32,
    exists: u32,
}

/// The mailboxes of a pool, in order of id.
pub(super) fn mailboxes(snapshot: &Snapshot<'_>, pool: Source) -> Result<Vec<Small>, DbError> {
    let small = |(id, row): (u64, MailboxRow)| {
        let id = u32::try_from(id).ok().filter(|id| *id <= LAST)?;
        let limit = match row.size < SMALL_SIZE {
            true => SMALL_MESSAGES,
            false => MIN_MESSAGES,
        };
        (1..limit).contains(&row.exists).then_some(Small {
            id,
            uid_validity: row.uid_validity,
            uid_next: row.uid_next,
            exists: row.exists,
        })
    };
    let all = mailbox::all(snapshot, pool.space, pool.account)?;
    Ok(all.into_iter().filter_map(small).collect())
}

/// A segment for the start of a non-empty range of mailbox ids.
pub(super) fn segment(
    snapshot: &Snapshot<'_>,
    pool: Source,
    ids: RangeInclusive<u32>,
    stop: &CancellationToken,
) -> Result<(Name, SegmentWriter), DbError> {
    let mut writer = SegmentWriter::default();
    let mut last = *ids.end();
    let all = mailboxes(snapshot, pool)?;
    for small in all.iter().filter(|small| ids.contains(&small.id)) {
        add_mailbox(snapshot, pool, small, &mut writer)?;
        let is_full = writer.messages() >= MAX_MESSAGES
            || writer.text >= MAX_TEXT
            || writer.words() >= MAX_WORDS;
        if is_full || stop.is_cancelled() {
            last = small.id;
            break;
        }
    }
    let name = Name {
        first: *ids.start(),
        last,
        messages: writer.messages(),
        text: writer.text,
    };
    Ok((name, writer))
}

fn add_mailbox(
    snapshot: &Snapshot<'_>,
    pool: Source,
    small: &Small,
    writer: &mut SegmentWriter,
) -> Result<(), DbError> {
    let (mut uids, mut text) = (Vec::new(), String::new());
    let range = message::all(pool.space, pool.account, u64::from(small.id));
    snapshot.visit(Family::Mailbox, &range, &mut |key, value| {
        let id = MessageRow::decode(value)?.email;
        // A mailbox is never split, so the text beyond the indexer's memory is left to scans.
        if build::is_full(writer)
            || build::add_email(snapshot, pool.space, id, writer, &mut text)?.is_none()
        {
            writer.add_unknown_text();
        }
        let number = writer.messages();
        writer.end_message(number);
        uids.push(last_u32(key)?);
        Ok(Flow::Continue(()))
    })?;
    writer.members.push(Member {
        mailbox: small.id,
        uid_validity: small.uid_validity,
        uid_next: small.uid_next,
        uids,
    });
    Ok(())
}

/// The matches of each needle in the pool, and what to index next. Reads files.
pub(super) fn find(
    files: &Files,
    pool: Source,
    mailboxes: &[Small],
    needles: &[Needle],
) -> (FindTextResponse, Plan) {
    let unindexed = |small: &Small| SmallMailbox {
        mailbox: u64::from(small.id),
        ..SmallMailbox::default()
    };
    let mut answers: Vec<SmallMailbox> = mailboxes.iter().map(unindexed).collect();
    let mut backlog: Vec<(u32, u32)> = mailboxes.iter().map(|it| (it.id, it.exists)).collect();
    let (mut found, mut names, mut number) = (Found::new(needles), Vec::new(), 0_u32);
    for name in files.list(pool) {
        let Some(segment) = files.load(pool, name) else {
            continue;
        };
        names.push(name);
        found.add(&segment, number);
        for member in &segment.members {
            if let Ok(at) = mailboxes.binary_search_by_key(&member.mailbox, |small| small.id)
                && mailboxes[at].uid_validity == member.uid_validity
            {
                answers[at].first_number = number;
                answers[at].uids.clone_from(&member.uids);
                let added = mailboxes[at].uid_next.saturating_sub(member.uid_next);
                backlog[at].1 = added.min(mailboxes[at].exists);
            }
            number += member.uids.len() as u32;
        }
    }
    let response = FindTextResponse {
        matches: found.finish(&RoaringBitmap::new()),
        indexing: false,
        small_mailboxes: answers,
    };
    (response, plan(&names, &backlog))
}

/// The plan for a pool with these sorted segments. `backlog` has the id of each mailbox, and an upper
/// bound of its unindexed messages.
fn plan(segments: &[Name], backlog: &[(u32, u32)]) -> Plan {
    // The segments and the gaps between them, each with whether it is less than half full.
    let (mut spans, mut next) = (Vec::new(), 1_u32);
    for segment in segments {
        if segment.first > next {
            spans.push((next, segment.first - 1, true));
        }
        let is_short = segment.messages < MAX_MESSAGES / 2 && segment.text < MAX_TEXT / 2;
        spans.push((segment.first, segment.last, is_short));
        next = next.max(segment.last.saturating_add(1));
    }
    if next <= LAST {
        spans.push((next, LAST, true));
    }
    let (mut plan, mut follows_due) = (Plan::default(), false);
    for (first, last, is_short) in spans {
        let own = backlog
            .iter()
            .filter(|(id, messages)| *messages > 0 && (first..=last).contains(id));
        let cost: u32 = own.map(|(_, messages)| CALL + messages).sum();
        let is_due = cost >= MIN_MESSAGES;
        // A short successor takes what no longer fits, so that growth leaves no trail of tiny segments.
        if is_due || (follows_due && is_short) {
            plan.unindexed += cost;
            match plan.ranges.last_mut() {
                Some(range) if *range.end() == first - 1 => *range = *range.start()..=last,
                _ => plan.ranges.push(first..=last),
            }
        }
        follows_due = is_due;
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_is_written_again_when_scanning_costs_too_much() {
        let name = |first, last, messages| Name {
            first,
            last,
            messages,
            text: 0,
        };
        let all = [name(1, 9, 2048), name(10, 19, 2048), name(20, LAST, 30)];
        let gap = [all[0], all[2]];
        for (segments, backlog, expected) in [
            (&all[..0], vec![(1, 47)], vec![]),
            (&all[..0], vec![(1, 48)], vec![(1, LAST)]),
            (
                &all[..],
                vec![(1, 1), (2, 1), (3, 1), (4, 0), (10, 1)],
                vec![],
            ),
            (&all[..], vec![(1, 1), (2, 1), (3, 1), (4, 1)], vec![(1, 9)]),
            (&all[..], vec![(10, 50)], vec![(10, LAST)]),
            (&all[..], vec![(9, 50), (500, 50)], vec![(1, 9), (20, LAST)]),
            (&gap[..], vec![(15, 50)], vec![(10, LAST)]),
        ] {
            let ranges = plan(segments, &backlog).ranges.into_iter();
            let ranges: Vec<(u32, u32)> = ranges.map(RangeInclusive::into_inner).collect();
            assert_eq!(ranges, expected, "{backlog:?}");
        }
    }
}
