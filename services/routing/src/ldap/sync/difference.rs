//! Compares a directory with the store, and decides whether the loss is plausible.

use postino_proto::store::v1::{ExternalEntry, ExternalKind};

use super::Linked;
use crate::ldap::snapshot::Object;

/// A sync may always disable this many accounts, and remove this many groups.
const ALWAYS_ALLOWED: u64 = 5;

/// What a sync changes among one domain's users, or among its groups.
#[derive(Default)]
pub(super) struct Difference {
    kind: ExternalKind,
    /// The number that the directory has.
    pub(super) found: u64,
    /// The entries to write, disabled ones first.
    pub(super) changed: Vec<ExternalEntry>,
    /// The groups that have vanished.
    pub(super) removed: Vec<ExternalEntry>,
    /// The store's enabled accounts or its groups, and how many of them the sync takes away.
    active: u64,
    lost: u64,
}

impl Difference {
    /// `own` has the domain's principals. `is_linked` also knows those of the other domains, each of
    /// which renames its own.
    pub(super) fn new(
        domain: &str,
        kind: ExternalKind,
        objects: &[Object],
        mut own: Linked,
        is_linked: impl Fn(&str) -> bool,
    ) -> Self {
        let mut difference = Self {
            kind,
            active: own.values().map(|entry| u64::from(!entry.disabled)).sum(),
            ..Self::default()
        };
        for object in objects.iter().filter(|object| object.kind == kind) {
            let Some(address) = &object.address else {
                continue;
            };
            let wanted = ExternalEntry {
                external_id: object.id.clone(),
                address: address.to_string(),
                display_name: object.name.clone(),
                aliases: object.aliases.clone(),
                disabled: object.disabled,
                ..ExternalEntry::default()
            };
            match own.remove(&object.id) {
                Some(stored) => difference.update(&stored, wanted),
                None if address.domain().as_str() != domain || is_linked(&object.id) => continue,
                None => difference.changed.push(wanted),
            }
            difference.found += 1;
        }
        own.into_values().for_each(|it| difference.vanish(it));
        let changed = &mut difference.changed;
        changed.sort_unstable_by(|a, b| (!a.disabled, &a.address).cmp(&(!b.disabled, &b.address)));
        difference
    }

    fn update(&mut self, stored: &ExternalEntry, wanted: ExternalEntry) {
        let is_lost = wanted.disabled && !stored.disabled;
        self.lost += u64::from(is_lost);
        if is_lost
            || wanted.disabled != stored.disabled_at_source
            || !wanted.address.eq_ignore_ascii_case(&stored.address)
            || wanted.display_name != stored.display_name
            || wanted.aliases != stored.aliases
        {
            self.changed.push(wanted);
        }
    }

    /// A vanished user keeps the mailbox and its address, but frees the aliases for others.
    fn vanish(&mut self, stored: ExternalEntry) {
        if self.kind == ExternalKind::Group {
            self.lost += 1;
            return self.removed.push(stored);
        }
        let wanted = ExternalEntry {
            disabled: true,
            aliases: Vec::new(),
            ..stored.clone()
        };
        self.update(&stored, wanted);
    }

    /// Why the sync must stop, if it takes away more than `percent`.
    pub(super) fn excess(&self, percent: u32) -> Option<String> {
        let (lost, active) = (self.lost, self.active);
        let (verb, noun, is_empty) = match self.kind {
            ExternalKind::User => ("disable", "accounts", self.found == 0),
            ExternalKind::Group => ("remove", "groups", self.found == 0 && lost > 1),
        };
        let is_many = lost > ALWAYS_ALLOWED || is_empty;
        (is_many && lost * 100 > active * u64::from(percent)).then(|| {
            format!(
                "the sync would {verb} {lost} of {active} {noun}, more than {percent} %; nothing \
                 was changed"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_stops_if_several_groups_vanish_and_none_is_left() {
        for (active, lost, stops) in [(1, 1, false), (2, 2, true), (3, 2, false)] {
            let difference = Difference {
                kind: ExternalKind::Group,
                found: active - lost,
                active,
                lost,
                ..Difference::default()
            };
            assert_eq!(difference.excess(10).is_some(), stops, "{lost} of {active}");
        }
    }

    #[test]
    fn a_sync_stops_if_it_loses_many_users_or_finds_none() {
        for (active, lost, percent, stops) in [
            (6, 5, 10, false),
            (60, 6, 10, false),
            (59, 6, 10, true),
            (2, 2, 10, true),
            (0, 0, 0, false),
            (60, 60, 100, false),
        ] {
            let difference = Difference {
                found: active - lost,
                active,
                lost,
                ..Difference::default()
            };
            let excess = difference.excess(percent);
            assert_eq!(excess.is_some(), stops, "{lost} of {active}");
        }
    }
}
