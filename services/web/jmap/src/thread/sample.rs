//! A bounded sample of a long thread, for web mail.
//!
//! Web mail shows a thread in three parts: its emails in Trash, in Junk, and in other mailboxes. The
//! sample has the emails that decide each part's count, unread mark, star and reply.
//!
//! Emails with the same mailboxes and the same seen, flagged and draft flags form a group. The newest
//! email of each group is added while the size allows.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use postino_jmap::id::EMAIL;
use postino_jmap::{Arguments, MethodError};

use crate::index::{Email, Index, Mailbox, Role};

/// The bits of a thread's parts.
const TRASH: u8 = 1;
const JUNK: u8 = 2;
const OTHER: u8 = 4;

/// The arguments `sampleSize` and `sampleIncludes` of Thread/get.
pub(super) struct Sampling {
    size: usize,
    includes: HashSet<u64>,
}

pub(super) struct Sample {
    /// Oldest first.
    pub(super) email_ids: Vec<String>,
    /// The number of omitted emails, by the id of the email that represents them.
    pub(super) omitted: BTreeMap<String, usize>,
}

impl Sampling {
    /// `None` if the client wants whole threads.
    pub(super) fn take(arguments: &mut Arguments) -> Result<Option<Self>, MethodError> {
        let size = match arguments.optional::<usize>("sampleSize")? {
            None => return Ok(None),
            Some(0) => return Err(MethodError::invalid("sampleSize must be positive")),
            Some(size) => size,
        };
        let ids: Vec<String> = arguments.or_default("sampleIncludes")?;
        let includes = ids.iter().filter_map(|id| EMAIL.parse(id)).collect();
        Ok(Some(Self { size, includes }))
    }

    /// The sample of a thread's emails, which are oldest first. `None` if all of them fit.
    pub(super) fn sample(&self, index: &Index, emails: &[&Email]) -> Option<Sample> {
        if emails.len() <= self.size {
            return None;
        }
        let last = emails.len() - 1;
        let parts: Vec<u8> = emails.iter().map(|it| parts_of(index, it)).collect();
        let newest = newest_of_groups(index, emails);
        let included: Vec<usize> = (0..=last)
            .filter(|&at| self.includes.contains(&emails[at].id))
            .collect();
        // A list includes an email of its own mailbox. A reply from the list answers the newest one there.
        let listed: HashSet<u64> = included
            .iter()
            .flat_map(|&at| mailboxes(index, emails[at]).map(|it| it.number))
            .collect();
        let (near, far): (Vec<usize>, Vec<usize>) = (0..=last)
            .rev()
            .filter(|&at| newest[at] == at)
            .partition(|&at| mailboxes(index, emails[at]).any(|it| listed.contains(&it.number)));
        let by_priority = std::iter::once(last)
            .chain(included)
            .chain([0])
            .chain(deciding(emails, &parts))
            .chain(near)
            .chain(far)
            .chain((0..=last).rev());
        let mut chosen = BTreeSet::<usize>::new();
        for at in by_priority {
            if chosen.len() == self.size {
                break;
            }
            chosen.insert(at);
        }
        // A group that does not fit is counted with an email of the same parts, and if possible the same state.
        let kind = |at: usize| (parts[at], emails[at].keywords.is_unread());
        let by_kind: BTreeMap<(u8, bool), usize> =
            chosen.iter().map(|&at| (kind(at), at)).collect();
        let mut counts = BTreeMap::<usize, usize>::new();
        for at in (0..=last).filter(|at| !chosen.contains(at)) {
            let (own_parts, is_unread) = kind(at);
            let representative = chosen
                .get(&newest[at])
                .or_else(|| by_kind.get(&(own_parts, is_unread)))
                .or_else(|| by_kind.get(&(own_parts, !is_unread)))
                .copied();
            *counts.entry(representative.unwrap_or(last)).or_default() += 1;
        }
        let id = |at: usize| EMAIL.format(emails[at].id);
        Some(Sample {
            email_ids: chosen.iter().map(|&at| id(at)).collect(),
            omitted: counts.iter().map(|(&at, &count)| (id(at), count)).collect(),
        })
    }
}

/// The email's mailboxes that the user can see.
fn mailboxes<'a>(index: &'a Index, email: &'a Email) -> impl Iterator<Item = &'a Mailbox> {
    let locations = email.locations().iter();
    locations.filter_map(move |it| index.mailbox(it.mailbox))
}

/// The bits of the parts that show the email.
fn parts_of(index: &Index, email: &Email) -> u8 {
    mailboxes(index, email).fold(0, |parts, mailbox| match mailbox.role {
        Some(Role::Trash) => parts | TRASH,
        Some(Role::Junk) => parts | JUNK,
        _ => parts | OTHER,
    })
}

/// At most 16 positions: in each part the newest unread, flagged and non-draft email, and the newest email
/// of each combination of parts.
fn deciding(emails: &[&Email], parts: &[u8]) -> Vec<usize> {
    let tests: [fn(&Email) -> bool; 3] = [
        |email| email.keywords.is_unread(),
        |email| email.keywords.is_flagged(),
        |email| !email.keywords.is_draft(),
    ];
    let mut found = Vec::new();
    for test in tests {
        for part in [OTHER, JUNK, TRASH] {
            found.extend((0..emails.len()).rfind(|&at| parts[at] & part != 0 && test(emails[at])));
        }
    }
    for combination in 1..=(TRASH | JUNK | OTHER) {
        found.extend(parts.iter().rposition(|&it| it == combination));
    }
    found
}

/// For each email, the position of the newest email of its group.
fn newest_of_groups(index: &Index, emails: &[&Email]) -> Vec<usize> {
    let mut groups = BTreeMap::<(u32, Vec<u64>), usize>::new();
    let mut newest = vec![0; emails.len()];
    for (at, email) in emails.iter().enumerate().rev() {
        let mut numbers: Vec<u64> = mailboxes(index, email).map(|it| it.number).collect();
        numbers.sort_unstable();
        let group = (email.keywords.listed_flags(), numbers);
        newest[at] = *groups.entry(group).or_insert(at);
    }
    newest
}
