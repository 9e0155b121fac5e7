//! Decides among several entries for one name, as Postfix does.
//!
//! Postfix applies the first virtual(5) entry, and then the first aliases(5) entry to mail for a local user.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use postino_roster::{AliasEntry as Entry, AliasKind, alias_address};
use postino_types::{Domain, EmailAddress};

use super::names::readings;
use super::qualified;
use super::targets::is_localhost;
use crate::{Report, key};

/// Where the lines of a table come from.
#[derive(Debug, Default)]
pub(super) struct Origins {
    /// The last line of each file.
    pub(super) file_ends: Vec<u64>,
    /// The lines of the aliases(5) entries.
    pub(super) local_lines: HashSet<u64>,
}

impl Origins {
    pub(super) fn is_local(&self, entry: &Entry) -> bool {
        self.local_lines.contains(&entry.line)
    }

    /// Whether an earlier file hides the entry. `first` is the line of the name's first entry in the same format.
    pub(super) fn is_hidden(&self, entry: &Entry, first: u64) -> bool {
        let file = |line: u64| self.file_ends.partition_point(|end| *end < line);
        entry.kind == AliasKind::Any && file(first) != file(entry.line)
    }
}

/// One entry for each name. The report gets the others, unless they have the same targets or are joined with it.
pub(super) fn resolve<'a>(
    entries: &'a [Entry],
    origins: &Origins,
    default: Option<&Domain>,
    report: &mut Report,
) -> Vec<Cow<'a, Entry>> {
    let mut kept = Vec::<Cow<'a, Entry>>::new();
    let mut places = HashMap::<String, usize>::new();
    // The first entry of a name in the format that its kept entry does not have.
    let mut seconds = HashMap::<usize, &Entry>::new();
    let (mut firsts, mut users) = (Vec::<&Entry>::new(), None);
    for entry in entries {
        let own = own_key(entry, default);
        let place = *places.entry(own.clone()).or_insert(kept.len());
        let Some(mut first) = firsts.get(place).copied() else {
            kept.push(Cow::Borrowed(entry));
            firsts.push(entry);
            continue;
        };
        let is_local = origins.is_local(entry);
        if origins.is_local(first) != is_local
            && let Some(second) = seconds.get(&place).copied()
        {
            first = second;
        }
        let is_same_format = origins.is_local(first) == is_local;
        if !is_same_format {
            seconds.insert(place, entry);
        }
        let wanted = target_keys(entry, default);
        if wanted == target_keys(first, default) {
            continue;
        }
        let known = format!("{} is already in {}", entry.name, report.place(first.line));
        let ignored = format!("{known}, which applies");
        if is_same_format {
            match origins.is_hidden(entry, first.line) {
                true => report.warn(entry.line, ignored),
                false => report.skip(entry.line, known),
            }
        } else if !is_local {
            let why = "but Postfix applies this entry first; pass the aliases file last";
            report.skip(entry.line, format!("{known}, {why}"));
        } else {
            let joined = joined(first, entry, default);
            let effective = target_keys(joined.as_ref().unwrap_or(first), default);
            let users = users.get_or_insert_with(|| local_users(entries, origins, default));
            // Whether an address that leads to itself reaches aliases(5) depends on `mydestination`.
            let may_apply = users.contains(&own) || (joined.is_none() && effective.contains(&own));
            if may_apply && effective != wanted {
                let why = "but Postfix may apply this entry to some mail; give both the same targets in a copy of the files";
                report.skip(entry.line, format!("{known}, {why}"));
            } else if joined.is_none() {
                report.warn(entry.line, ignored);
            }
            if let Some(joined) = joined {
                kept[place] = Cow::Owned(joined);
            }
        }
    }
    kept
}

fn own_key(entry: &Entry, default: Option<&Domain>) -> String {
    let name = qualified(&entry.name, default);
    key(name.as_deref().unwrap_or(&entry.name))
}

/// Each target with its address, if it has one.
fn addresses<'a>(
    entry: &'a Entry,
    default: Option<&Domain>,
) -> Vec<(&'a String, Option<EmailAddress>)> {
    let name = qualified(&entry.name, default).and_then(|it| alias_address(&it).ok());
    let address = |text: &str| -> Option<EmailAddress> {
        let (name, domain) = name.as_ref()?;
        let all = readings(text, (name.as_str(), domain), default);
        all.into_iter().next()
    };
    entry.targets.iter().map(|it| (it, address(it))).collect()
}

fn target_keys(entry: &Entry, default: Option<&Domain>) -> HashSet<String> {
    let all = addresses(entry, default).into_iter();
    all.map(|(text, address)| address.map_or_else(|| text.clone(), |it| it.folded()))
        .collect()
}

/// Whether a target names a user of the old server itself.
fn is_user(text: &str) -> bool {
    let address = text.parse::<EmailAddress>();
    !text.contains('@') || address.is_ok_and(|it| is_localhost(it.domain()))
}

/// A virtual(5) entry with the targets of `local` in place of its own user, if it has that target.
fn joined(first: &Entry, local: &Entry, default: Option<&Domain>) -> Option<Entry> {
    let own = own_key(first, default);
    let (mut targets, mut is_reached) = (Vec::new(), false);
    for (text, address) in addresses(first, default) {
        if !is_user(text) || address.is_none_or(|it| it.folded() != own) {
            targets.push(text.clone());
        } else if !is_reached {
            targets.extend(local.targets.iter().cloned());
            is_reached = true;
        }
    }
    is_reached.then(|| Entry {
        targets,
        ..first.clone()
    })
}

/// The keys of the names whose aliases(5) entry a target may reach without passing virtual(5).
fn local_users(entries: &[Entry], origins: &Origins, default: Option<&Domain>) -> HashSet<String> {
    let mut users = HashSet::new();
    for entry in entries {
        let own = own_key(entry, default);
        for (text, address) in addresses(entry, default) {
            if let Some(address) = address
                && (origins.is_local(entry) || is_user(text))
                && address.folded() != own
            {
                users.extend(address.without_tag().map(|it| it.folded()));
                users.insert(address.folded());
            }
        }
    }
    users
}
