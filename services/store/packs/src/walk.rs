//! Finds the local bodies of old messages, mailbox by mailbox and in UID order.

use std::collections::{HashMap, HashSet, VecDeque};

use postino_store_db::{BodyId, DbError, Family, Snapshot, Space};
use postino_store_raft::applied_index;
use postino_store_state::model::account::{self, Standing};
use postino_store_state::model::archive::{self, UndoRow};
use postino_store_state::model::email::{self, BodyPart};
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::recovery::{self, KeptRow};
use postino_store_state::model::spool::{self, LetterRow};
use postino_store_state::model::{Flow, Range, Rows, decode, last_u32, last_u64, mailbox, packs};

/// Accounts, mailboxes and messages that one step reads.
const STEP: usize = 512;

/// The mailbox id under which a held account's kept messages are read, with their ids as UIDs. Those of
/// other accounts expire soon, and are not worth an upload.
const KEPT: u64 = 0;

/// For each account and mailbox, the UID below which all bodies are known to be in packs.
pub(crate) type Marks = HashMap<(u64, u64), u64>;

/// A message with local bodies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) email: u64,
    /// Each with the bytes that the message uses of it.
    pub(crate) bodies: Vec<(BodyId, u64)>,
}

/// One pass over a shard, in steps that each have their own snapshot.
pub(crate) struct Walk {
    cutoff_ms: i64,
    /// The queue's bodies stay local, so that it never depends on the bucket.
    queued: HashSet<BodyId>,
    /// The log index at which `queued` was read. Later bodies stay local too.
    index: u64,
    known: Marks,
    marks: Marks,
    next_account: Option<u64>,
    /// The mailboxes left of the current account.
    open: VecDeque<Place>,
}

struct Place {
    mailbox: (u64, u64),
    from: u64,
    /// Whether all bodies below `from` are in packs.
    is_packed: bool,
}

fn id_of(part: &BodyPart) -> BodyId {
    BodyId::new(part.index, part.number)
}

impl Walk {
    /// A pass that skips the messages below the marks of an earlier one.
    pub(crate) fn start(
        view: &Snapshot<'_>,
        space: Space,
        cutoff_ms: i64,
        known: Marks,
    ) -> Result<Self, DbError> {
        let mut queued = HashSet::new();
        view.visit(Family::Spool, &spool::letters(space), &mut |_, row| {
            let row: LetterRow = decode(row.to_vec().into())?;
            queued.extend(row.body.iter().map(id_of));
            Ok(Flow::Continue(()))
        })?;
        // A restore or promotion queues these again.
        view.visit(Family::Spool, &archive::undos(space), &mut |_, row| {
            let row: UndoRow = decode(row.to_vec().into())?;
            queued.extend(row.letter.iter().flat_map(|it| &it.body).map(id_of));
            Ok(Flow::Continue(()))
        })?;
        let chunks = Range::prefix(space.key().u8(spool::CHUNK));
        view.visit(Family::Spool, &chunks, &mut |_, row| {
            queued.insert(id_of(&decode(row.to_vec().into())?));
            Ok(Flow::Continue(()))
        })?;
        Ok(Self {
            cutoff_ms,
            queued,
            index: applied_index(view, space)?,
            known,
            marks: Marks::new(),
            next_account: Some(0),
            open: VecDeque::new(),
        })
    }

    pub(crate) fn is_over(&self) -> bool {
        self.next_account.is_none() && self.open.is_empty()
    }

    /// The marks for the next pass. Those of accounts that have left the shard are dropped.
    pub(crate) fn into_marks(self) -> Marks {
        self.marks
    }

    pub(crate) fn step(
        &mut self,
        view: &Snapshot<'_>,
        space: Space,
    ) -> Result<Vec<Candidate>, DbError> {
        let (mut found, mut left) = (Vec::new(), STEP);
        while left > 0 && !self.is_over() {
            left -= 1;
            match self.open.pop_front() {
                Some(place) => {
                    left -= self
                        .read(view, space, place, left.max(1), &mut found)?
                        .min(left)
                }
                None => self.open_account(view, space)?,
            }
        }
        Ok(found)
    }

    fn open_account(&mut self, view: &Snapshot<'_>, space: Space) -> Result<(), DbError> {
        let from = self.next_account.take().unwrap_or(u64::MAX);
        let Some(id) = account::next_id(view, space, from)? else {
            return Ok(());
        };
        self.next_account = id.checked_add(1);
        if !matches!(account::standing(view, space, id)?, Standing::Here(_)) {
            return Ok(());
        }
        let mailboxes = mailbox::all(view, space, id)?.into_iter();
        let mailboxes =
            mailboxes.map(|(number, row)| (number, row.exists.into(), row.uid_next.into()));
        let kept = recovery::state(view, space, id)?;
        let kept = kept.held.then_some((KEPT, kept.messages, kept.last_id + 1));
        for (number, messages, end) in mailboxes.chain(kept) {
            let mailbox = (id, number);
            let from = self.known.remove(&mailbox).unwrap_or(1);
            if from > 1 {
                self.marks.insert(mailbox, from);
            }
            if messages > 0 && from < end {
                self.open.push_back(Place {
                    mailbox,
                    from,
                    is_packed: true,
                });
            }
        }
        Ok(())
    }

    /// Reads up to `limit` messages, and returns how many there were.
    fn read(
        &mut self,
        view: &Snapshot<'_>,
        space: Space,
        mut place: Place,
        limit: usize,
        found: &mut Vec<Candidate>,
    ) -> Result<usize, DbError> {
        let (account, mailbox) = place.mailbox;
        let range = match mailbox {
            KEPT => recovery::state(view, space, account)?
                .range(space, account)
                .from(recovery::kept(space, account, place.from)),
            _ => {
                let first = u32::try_from(place.from).unwrap_or(u32::MAX);
                message::between(space, account, mailbox, first, u32::MAX)
            }
        };
        let rows = view.page(Family::Mailbox, &range, limit)?;
        let mut has_more = rows.len() == limit;
        for (key, row) in &rows {
            let (email, date_ms, saved_ms) = match mailbox {
                KEPT => decode(row.clone())
                    .map(|row: KeptRow| (row.email, row.date_ms, row.deleted_ms.try_into().ok()))?,
                _ => MessageRow::decode(row).map(|row| (row.email, row.date_ms, row.saved_ms))?,
            };
            // A client can set a date in the future, but not the save date.
            let date_ms = date_ms.min(saved_ms.unwrap_or(i64::MAX));
            place.is_packed &=
                date_ms <= self.cutoff_ms && self.examine(view, space, email, found)?;
            let next = match mailbox {
                KEPT => last_u64(key)?.checked_add(1),
                _ => last_u32(key)?.checked_add(1).map(u64::from),
            };
            has_more &= next.is_some();
            place.from = next.unwrap_or(u64::MAX);
            if place.is_packed {
                self.marks.insert(place.mailbox, place.from);
            }
        }
        if has_more {
            self.open.push_front(place);
        }
        Ok(rows.len())
    }

    /// Adds an old email to `found` if it can move. Returns whether all of it is in packs already.
    fn examine(
        &self,
        view: &Snapshot<'_>,
        space: Space,
        email: u64,
        found: &mut Vec<Candidate>,
    ) -> Result<bool, DbError> {
        let parts = email::find(view, space, email)?.map(|row| row.body);
        let mut bodies = Vec::new();
        for part in parts.iter().flatten().filter(|part| part.length > 0) {
            if packs::find_packed(view, space, id_of(part))?.is_none() {
                bodies.push((id_of(part), part.length));
            }
        }
        let is_packed = bodies.is_empty();
        let may_move =
            |(id, _): &(BodyId, u64)| id.index <= self.index && !self.queued.contains(id);
        if !is_packed && bodies.iter().all(may_move) {
            found.push(Candidate { email, bodies });
        }
        Ok(is_packed)
    }
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn held_messages_with_the_long_ids_of_a_restored_cluster_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let (space, id) = (db.space(ShardId::new(1)).unwrap(), 1 << 42);
        let mut state = recovery::KeptState::default();
        (state.held, state.messages, state.last_id) = (true, 1, id);
        let mut batch = db.batch();
        for (key, row) in [
            (
                account::account(space, 7),
                encode(&account::AccountRow::default()),
            ),
            (recovery::kept(space, 7, id), encode(&KeptRow::default())),
            (space.key().u64(7).u8(45), encode(&state)),
        ] {
            batch.put(Family::Mailbox, key, row);
        }
        db.write(batch).unwrap();
        let view = db.snapshot();
        let mut walk = Walk::start(&view, space, i64::MAX, Marks::new()).unwrap();
        walk.step(&view, space).unwrap();
        assert_eq!(walk.into_marks(), Marks::from([((7, KEPT), id + 1)]));
    }
}
