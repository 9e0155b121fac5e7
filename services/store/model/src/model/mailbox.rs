//! Rows of mailboxes.
//!
//! | key                                       | value                                   |
//! |-------------------------------------------|-----------------------------------------|
//! | Mailbox account, 3, mailbox               | [`MailboxRow`]                          |
//! | Mailbox account, 4, name                  | mailbox id                              |
//! | Mailbox account, 5, name                  | nothing: subscribed                     |
//! | Mailbox account, 7, mailbox, UID          | nothing: has \Deleted                   |
//! | Mailbox account, 8, mailbox, first UID    | closed runs of UIDs: see `runs`         |
//! | Change account, 1, mailbox, modseq, UID   | last changed then: see `changes`        |
//! | Change account, 2, mailbox, modseq, first | UIDs expunged then: see `runs`          |
//!
//! SELECT and STATUS read the mailbox row alone. The UIDs of a mailbox are the closed runs and the
//! open one, from `run_first` to the last UID; appending touches no run.

use bytes::Bytes;
use postino_proto::keywords::{self, is_well_known};
use postino_proto::store::v1::{Gap, UidRange};
use postino_store_db::{DbError, Family, Key, Space};

use super::keywords::{ENTRIES, KeywordSet};
use super::seen_runs::SeenRun;
use super::{Flow, Range, Rows, decode, fixed, last_u32, last_u64};
use crate::levels::EXTRA_KEYWORDS;

pub const MAILBOX: u8 = 3;
pub const NAME: u8 = 4;
pub(super) const SUBSCRIBED: u8 = 5;
pub const DELETED: u8 = 7;
pub const RUN: u8 = 8;
pub(super) const CHANGED: u8 = 1;
pub(super) const EXPUNGED: u8 = 2;

/// The id of every account's INBOX, which is never renamed away.
pub const INBOX: u64 = 1;

/// A mailbox: its counters and counts.
#[derive(Clone, PartialEq, prost::Message)]
pub struct MailboxRow {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub uid_validity: u32,
    #[prost(uint32, tag = "3")]
    pub uid_next: u32,
    #[prost(uint64, tag = "4")]
    pub highest_mod_seq: u64,
    #[prost(uint32, tag = "5")]
    pub exists: u32,
    #[prost(uint32, tag = "6")]
    pub unseen: u32,
    #[prost(uint32, tag = "7")]
    pub deleted: u32,
    #[prost(uint64, tag = "8")]
    pub size: u64,
    /// The first UID that no session has claimed as \Recent.
    #[prost(uint32, tag = "9")]
    pub recent_floor: u32,
    /// No message below this UID is unseen. From feature level 12, 0 in a mailbox that has never held a
    /// message marks it as provisional: the server has created it, and no client has asked for it.
    #[prost(uint32, tag = "10")]
    pub unseen_floor: u32,
    /// Where the open run of UIDs starts.
    #[prost(uint32, tag = "11")]
    pub run_first: u32,
    /// `SpecialUse` of the store's API.
    #[prost(int32, tag = "12")]
    pub special_use: i32,
    /// The keyword at each place of a [`KeywordSet`]; a place with count 0 is free.
    #[prost(message, repeated, tag = "13")]
    pub keywords: Vec<KeywordRow>,
    /// Tombstones of this mod-sequence and older may be missing.
    #[prost(uint64, tag = "14")]
    pub tombstone_floor: u64,
    /// The source whose UIDs it keeps; feature level 8.
    #[prost(message, optional, tag = "80")]
    pub import: Option<ImportRow>,
    /// Feature level 8, as are the fields below. 0: it is older.
    #[prost(uint64, tag = "210")]
    pub created_mod_seq: u64,
    /// The last change of its name, use, subscription or sort order.
    #[prost(uint64, tag = "211")]
    pub edited_mod_seq: u64,
    /// Its place among its siblings (RFC 8621 section 2).
    #[prost(uint32, tag = "212")]
    pub sort_order: u32,
    /// `Rise::skipped` of its account when its UIDs last rose; feature level 14.
    #[prost(uint64, tag = "700")]
    pub paid: u64,
    /// Of `highest_mod_seq`; feature level 14.
    #[prost(message, repeated, tag = "701")]
    pub gaps: Vec<Gap>,
    /// The UIDs that cold starts and the gap after an import have skipped; feature level 14.
    #[prost(uint32, tag = "702")]
    pub skipped_uids: u32,
    /// Ascending and disjoint; feature level 14.
    #[prost(message, repeated, tag = "703")]
    pub seen_runs: Vec<SeenRun>,
}

/// The state of an import that keeps UIDs.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct ImportRow {
    /// The source's UIDVALIDITY.
    #[prost(uint32, tag = "1")]
    pub uid_validity: u32,
    /// Lower UIDs are the source's. More can be kept while this equals the mailbox's UIDNEXT.
    #[prost(uint32, tag = "2")]
    pub uid_next: u32,
    /// Clients may have seen the mailbox under the source's UIDVALIDITY, so it cannot get it again.
    #[prost(bool, tag = "3")]
    pub spent: bool,
    /// The mailbox has issued no UID of its own below this one. 0 until it leaves a gap for the source; feature level 14.
    #[prost(uint32, tag = "4")]
    pub own_from: u32,
}

/// A keyword and how many messages have it.
#[derive(Clone, PartialEq, prost::Message)]
pub struct KeywordRow {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub count: u32,
}

impl MailboxRow {
    /// A new, empty one.
    pub fn new(name: &str, uid_validity: u32, special_use: i32) -> Self {
        Self {
            name: name.to_owned(),
            uid_validity,
            uid_next: 1,
            recent_floor: 1,
            unseen_floor: 1,
            run_first: 1,
            special_use,
            ..Self::default()
        }
    }

    /// The keywords of a set.
    pub fn keyword_names(&self, set: KeywordSet) -> Vec<String> {
        let known = self.keywords.iter().enumerate();
        let named = known.filter(|(place, _)| set.contains(*place));
        named.map(|(_, keyword)| keyword.name.clone()).collect()
    }

    /// The keywords that some message has.
    pub fn keywords_in_use(&self) -> Vec<String> {
        let used = self.keywords.iter().filter(|keyword| keyword.count > 0);
        used.map(|keyword| keyword.name.clone()).collect()
    }

    /// Whether a keyword that no message has finds a place among this many.
    pub fn has_room_for_keyword(&self, room: usize) -> bool {
        self.keywords.len() < room || self.keywords.iter().any(|keyword| keyword.count == 0)
    }

    /// Keywords as messages here have them: they compare without case, and the first spelling
    /// stays. Two that were new at the same moment may both have stayed; then both are named.
    pub fn spelled(&self, names: Vec<String>) -> Vec<String> {
        let spelled = |name: String| {
            let used = self.keywords.iter().filter(|keyword| keyword.count > 0);
            let names = used.map(|keyword| &keyword.name);
            let same = names.filter(|known| known.eq_ignore_ascii_case(&name));
            let same: Vec<String> = same.cloned().collect();
            match same.is_empty() {
                true => vec![name],
                false => same,
            }
        };
        names.into_iter().flat_map(spelled).collect()
    }

    /// Those of these keywords that are known here; others no message has.
    pub fn known_keywords(&self, names: &[String]) -> KeywordSet {
        names.iter().filter_map(|name| self.place(name)).collect()
    }

    /// How many keywords can be in use in a shard of this feature level.
    pub fn keyword_limit(&self, level: u32) -> usize {
        match level >= EXTRA_KEYWORDS {
            true => keywords::limit(self.special_use),
            false => KeywordSet::room(level),
        }
    }

    /// How many more keywords can be used in a shard of this feature level.
    pub fn free_keywords(&self, level: u32) -> usize {
        let is_exempt = |name: &str| level >= EXTRA_KEYWORDS && is_well_known(name);
        let used = self
            .keywords
            .iter()
            .filter(|it| it.count > 0 && !is_exempt(&it.name));
        self.keyword_limit(level).saturating_sub(used.count())
    }

    /// These keywords, with new entries where needed; `None` if they exceed the limit.
    pub fn keyword_set(&mut self, names: &[String], level: u32) -> Option<KeywordSet> {
        let (set, is_complete) = self.fitting_keywords(names, level);
        is_complete.then_some(set)
    }

    /// Those of these keywords that fit into the limit, the first ones first, and whether all do.
    pub fn fitting_keywords(&mut self, names: &[String], level: u32) -> (KeywordSet, bool) {
        let (mut set, mut is_complete) = (KeywordSet::default(), true);
        // Counted only if a keyword is new.
        let mut free: Option<usize> = None;
        for name in names {
            let known = self.place(name);
            let place = if level < EXTRA_KEYWORDS {
                known.or_else(|| self.new_place(name, set, KeywordSet::room(level)))
            } else if known.is_some_and(|place| self.is_used(place, set)) {
                known
            } else if is_well_known(name) {
                // Other spellings must not use up the entries that are left for these keywords.
                let is_same = |place: &usize| {
                    self.is_used(*place, set)
                        && self.keywords[*place].name.eq_ignore_ascii_case(name)
                };
                let same = (0..self.keywords.len()).find(is_same);
                same.or(known)
                    .or_else(|| self.new_place(name, set, ENTRIES))
            } else {
                let left = free.unwrap_or_else(|| self.free_keywords(level));
                free = Some(left.saturating_sub(1));
                match left {
                    0 => None,
                    _ => known.or_else(|| self.new_place(name, set, ENTRIES)),
                }
            };
            match place {
                Some(place) => set.insert(place),
                None => is_complete = false,
            }
        }
        (set, is_complete)
    }

    fn is_used(&self, place: usize, taken: KeywordSet) -> bool {
        self.keywords[place].count > 0 || taken.contains(place)
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.keywords.iter().position(|known| known.name == name)
    }

    /// A place that is free and not among `taken`.
    fn new_place(&mut self, name: &str, taken: KeywordSet, room: usize) -> Option<usize> {
        let new = KeywordRow {
            name: name.to_owned(),
            count: 0,
        };
        let mut places = self.keywords.iter().enumerate();
        let free = places.find(|(place, old)| old.count == 0 && !taken.contains(*place));
        match free.map(|(place, _)| place) {
            Some(place) => {
                self.keywords[place] = new;
                Some(place)
            }
            None if self.keywords.len() < room => {
                self.keywords.push(new);
                Some(self.keywords.len() - 1)
            }
            None => None,
        }
    }
}

pub fn mailbox(space: Space, account: u64, mailbox: u64) -> Key {
    space.key().u64(account).u8(MAILBOX).u64(mailbox)
}

pub fn mailboxes(space: Space, account: u64) -> Range {
    Range::prefix(space.key().u64(account).u8(MAILBOX))
}

/// Every mailbox of an account, by its id.
pub fn all(
    rows: &impl Rows,
    space: Space,
    account: u64,
) -> Result<Vec<(u64, MailboxRow)>, DbError> {
    let found = rows.page(Family::Mailbox, &mailboxes(space, account), usize::MAX)?;
    let found = found.into_iter();
    found
        .map(|(key, row)| Ok((last_u64(&key)?, decode(row)?)))
        .collect()
}

/// The oldest mailbox with a special use, and its id. Reads no mailbox after it.
pub fn with_special_use(
    rows: &impl Rows,
    space: Space,
    account: u64,
    special_use: i32,
) -> Result<Option<(u64, MailboxRow)>, DbError> {
    let (range, mut found) = (mailboxes(space, account), None);
    rows.visit(Family::Mailbox, &range, &mut |key, value| {
        let row: MailboxRow = decode(Bytes::copy_from_slice(value))?;
        if row.special_use != special_use {
            return Ok(Flow::Continue(()));
        }
        found = Some((last_u64(key)?, row));
        Ok(Flow::Break(()))
    })?;
    Ok(found)
}

pub fn name(space: Space, account: u64, name: &str) -> Key {
    space.key().u64(account).u8(NAME).text(name)
}

pub fn names(space: Space, account: u64) -> Range {
    Range::prefix(space.key().u64(account).u8(NAME))
}

pub fn subscribed(space: Space, account: u64, name: &str) -> Key {
    space.key().u64(account).u8(SUBSCRIBED).text(name)
}

pub fn subscriptions(space: Space, account: u64) -> Range {
    Range::prefix(space.key().u64(account).u8(SUBSCRIBED))
}

/// The name at the end of a key of names or subscriptions.
pub fn parse_name(space: Space, key: &[u8]) -> Result<String, DbError> {
    let start = space.key().u64(0).u8(NAME).as_slice().len();
    let text = key.get(start..key.len().saturating_sub(1));
    let text = text.and_then(|name| std::str::from_utf8(name).ok());
    text.map(str::to_owned)
        .ok_or_else(|| DbError::corrupt("a mailbox name in a key"))
}

pub fn deleted(space: Space, account: u64, mailbox: u64, uid: u32) -> Key {
    deleted_prefix(space, account, mailbox).u32(uid)
}

fn deleted_prefix(space: Space, account: u64, mailbox: u64) -> Key {
    space.key().u64(account).u8(DELETED).u64(mailbox)
}

pub fn deleted_all(space: Space, account: u64, mailbox: u64) -> Range {
    Range::prefix(deleted_prefix(space, account, mailbox))
}

fn run_prefix(space: Space, account: u64, mailbox: u64) -> Key {
    space.key().u64(account).u8(RUN).u64(mailbox)
}

pub fn run(space: Space, account: u64, mailbox: u64, first: u32) -> Key {
    run_prefix(space, account, mailbox).u32(first)
}

/// The row that closes a mailbox's open run before UIDs are skipped; `None` if the run is empty.
pub fn open_run(space: Space, account: u64, id: u64, row: &MailboxRow) -> Option<(Key, Bytes)> {
    let value = || fixed(&[&(row.uid_next - 1).to_be_bytes()]);
    (row.run_first < row.uid_next).then(|| (run(space, account, id, row.run_first), value()))
}

pub fn runs(space: Space, account: u64, mailbox: u64) -> Range {
    Range::prefix(run_prefix(space, account, mailbox))
}

pub fn changed(space: Space, account: u64, mailbox: u64, mod_seq: u64, uid: u32) -> Key {
    changed_prefix(space, account, mailbox)
        .u64(mod_seq)
        .u32(uid)
}

fn changed_prefix(space: Space, account: u64, mailbox: u64) -> Key {
    space.key().u64(account).u8(CHANGED).u64(mailbox)
}

pub fn changed_all(space: Space, account: u64, mailbox: u64) -> Range {
    Range::prefix(changed_prefix(space, account, mailbox))
}

/// Mod-sequence and UID of a key of changes.
pub fn parse_change(key: &[u8]) -> Result<(u64, u32), DbError> {
    let uid = last_u32(key)?;
    Ok((last_u64(&key[..key.len() - 4])?, uid))
}

fn expunged_prefix(space: Space, account: u64, mailbox: u64) -> Key {
    space.key().u64(account).u8(EXPUNGED).u64(mailbox)
}

pub fn expunged(space: Space, account: u64, mailbox: u64, mod_seq: u64, first: u32) -> Key {
    expunged_prefix(space, account, mailbox)
        .u64(mod_seq)
        .u32(first)
}

pub fn expunged_all(space: Space, account: u64, mailbox: u64) -> Range {
    Range::prefix(expunged_prefix(space, account, mailbox))
}

/// The tombstones after a mod-sequence.
pub fn tombstones(space: Space, account: u64, mailbox: u64, since: u64) -> Range {
    let from = expunged_prefix(space, account, mailbox).u64(since.saturating_add(1));
    expunged_all(space, account, mailbox).from(from)
}

/// The tombstones of a mod-sequence and those before.
pub fn tombstones_upto(space: Space, account: u64, mailbox: u64, upto: u64) -> Range {
    let end = expunged_prefix(space, account, mailbox).u64(upto.saturating_add(1));
    expunged_all(space, account, mailbox).below(end)
}

/// The mailbox with this id.
pub fn find(
    rows: &impl Rows,
    space: Space,
    account: u64,
    id: u64,
) -> Result<Option<MailboxRow>, DbError> {
    rows.row(Family::Mailbox, mailbox(space, account, id))
}

/// The id of the mailbox with this name.
pub fn find_named(
    rows: &impl Rows,
    space: Space,
    account: u64,
    text: &str,
) -> Result<Option<u64>, DbError> {
    let row = rows.get(Family::Mailbox, name(space, account, text))?;
    row.map(|row| last_u64(&row)).transpose()
}

/// All UIDs of a mailbox.
pub fn uid_runs(
    rows: &impl Rows,
    space: Space,
    account: u64,
    id: u64,
    row: &MailboxRow,
) -> Result<Vec<UidRange>, DbError> {
    let mut found = Vec::new();
    rows.visit(
        Family::Mailbox,
        &runs(space, account, id),
        &mut |key, value| {
            super::runs::decode(key, value, &mut found)?;
            Ok(super::Flow::Continue(()))
        },
    )?;
    if row.run_first < row.uid_next {
        found.push(UidRange {
            first: row.run_first,
            last: row.uid_next - 1,
        });
    }
    Ok(found)
}
