//! A bounded sample of a long thread, for web mail.
//!
//! Emails with the same mailboxes and the same seen, flagged and draft flags form a group. The sample
//! has the newest email of each group, so a client can derive a conversation's state in any folder from
//! it, as it does from a whole thread.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use postino_jmap::id::EMAIL;
use postino_jmap::{Arguments, MethodError};

use crate::index::Email;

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
    pub(super) fn sample(&self, emails: &[&Email]) -> Option<Sample> {
        if emails.len() <= self.size {
            return None;
        }
        let last = emails.len() - 1;
        let newest = newest_of_groups(emails);
        let included = (0..=last).filter(|&at| self.includes.contains(&emails[at].id));
        let representatives = (0..=last).rev().filter(|&at| newest[at] == at);
        let by_priority = std::iter::once(last)
            .chain(included)
            .chain([0])
            .chain(representatives)
            .chain((0..=last).rev());
        let mut chosen = BTreeSet::new();
        for at in by_priority {
            if chosen.len() == self.size {
                break;
            }
            chosen.insert(at);
        }
        let mut counts = BTreeMap::<usize, usize>::new();
        for (at, group) in newest.iter().enumerate() {
            if !chosen.contains(&at) {
                // The thread's newest email represents the groups that do not fit.
                let representative = chosen.get(group).copied().unwrap_or(last);
                *counts.entry(representative).or_default() += 1;
            }
        }
        let id = |at: usize| EMAIL.format(emails[at].id);
        Some(Sample {
            email_ids: chosen.iter().map(|&at| id(at)).collect(),
            omitted: counts.iter().map(|(&at, &count)| (id(at), count)).collect(),
        })
    }
}

/// For each email, the position of the newest email of its group.
fn newest_of_groups(emails: &[&Email]) -> Vec<usize> {
    let mut groups = BTreeMap::<(u32, Vec<u64>), usize>::new();
    let mut newest = vec![0; emails.len()];
    for (at, email) in emails.iter().enumerate().rev() {
        let mut mailboxes: Vec<u64> = email.locations().iter().map(|it| it.mailbox).collect();
        mailboxes.sort_unstable();
        let group = (email.keywords.listed_flags(), mailboxes);
        newest[at] = *groups.entry(group).or_insert(at);
    }
    newest
}
