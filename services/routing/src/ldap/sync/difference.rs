//! Compares a directory with the store, and decides whether the loss is plausible.

use postino_planner::Tolerance;
use postino_proto::store::v1::{ExternalEntry, ExternalKind};
use postino_types::EmailAddress;

use super::Linked;
use crate::ldap::snapshot::Object;

/// A sync may always disable this many accounts, and remove this many groups.
const ALWAYS_ALLOWED: u64 = 5;
/// The password stamp of an entry without one. OpenLDAP may first write its attribute at a reset.
const NO_STAMP: &str = "none";

/// Which release's rules a directory follows; see `LdapDirectory.current_rules`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Rules {
    #[default]
    Current,
    Former,
}

/// What a sync changes among one domain's users, or among its groups.
#[derive(Default)]
pub(super) struct Difference {
    kind: ExternalKind,
    rules: Rules,
    /// The number that the directory has.
    pub(super) found: u64,
    /// The entries to write, disabled ones first.
    pub(super) changed: Vec<ExternalEntry>,
    /// Only the locks and new passwords among them, which a stopped sync writes too.
    pub(super) urgent: Vec<ExternalEntry>,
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
        (kind, rules): (ExternalKind, Rules),
        objects: &[Object],
        mut own: Linked,
        is_linked: impl Fn(&str) -> bool,
    ) -> Self {
        let mut difference = Self {
            kind,
            rules,
            active: own.values().map(|entry| u64::from(!entry.disabled)).sum(),
            ..Self::default()
        };
        for object in objects.iter().filter(|object| object.kind == kind) {
            let Some(address) = &object.address else {
                continue;
            };
            let mut wanted = ExternalEntry {
                external_id: object.id.clone(),
                address: address.to_string(),
                display_name: object.name.clone(),
                aliases: object.aliases.clone(),
                disabled: object.disabled,
                ..ExternalEntry::default()
            };
            let stored = own.remove(&object.id);
            if kind == ExternalKind::User {
                wanted.password_stamp = password_stamp(object, stored.as_ref());
            }
            match stored {
                Some(stored) => {
                    if rules == Rules::Current {
                        keep_address(&stored, object, &mut wanted);
                    }
                    difference.note_urgent(&stored, &wanted);
                    difference.update(&stored, wanted);
                }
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

    fn note_urgent(&mut self, stored: &ExternalEntry, wanted: &ExternalEntry) {
        let is_locked = wanted.disabled && !stored.disabled;
        let is_urgent = is_locked && self.rules == Rules::Current;
        self.lost += u64::from(is_locked && !is_urgent);
        if is_urgent || wanted.password_stamp != stored.password_stamp {
            self.urgent.push(ExternalEntry {
                disabled: is_urgent || stored.disabled_at_source,
                password_stamp: wanted.password_stamp.clone(),
                ..stored.clone()
            });
        }
    }

    fn update(&mut self, stored: &ExternalEntry, wanted: ExternalEntry) {
        if (wanted.disabled && !stored.disabled)
            || wanted.password_stamp != stored.password_stamp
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
        self.lost += u64::from(!stored.disabled);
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
        let always = if is_empty { 0 } else { ALWAYS_ALLOWED };
        let tolerance = Tolerance { always, percent };
        tolerance.is_exceeded(lost, active).then(|| {
            format!("the sync would {verb} {lost} of {active} {noun}, more than {percent} %")
        })
    }
}

/// An attribute that is no longer readable is no new password.
fn password_stamp(user: &Object, stored: Option<&ExternalEntry>) -> String {
    let stored = stored.map(|it| it.password_stamp.as_str());
    let known = user.user.password_stamp.as_deref().or(stored);
    known
        .filter(|it| !it.is_empty())
        .unwrap_or(NO_STAMP)
        .to_owned()
}

/// An attribute's values have no order (RFC 4511 section 4.1.7), so the address stays while it is one of them.
fn keep_address(stored: &ExternalEntry, object: &Object, wanted: &mut ExternalEntry) {
    let (Ok(kept), Some(first)) = (stored.address.parse::<EmailAddress>(), &object.address) else {
        return;
    };
    let (kept, first) = (kept.folded(), first.folded());
    if kept != first && object.mail_values.contains(&kept) {
        wanted.address.clone_from(&stored.address);
        wanted.aliases.retain(|alias| *alias != kept);
        wanted.aliases.push(first);
        wanted.aliases.sort_unstable();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares the users u0 to u19, who have the stamp `stored`, with the first `found` of them.
    fn users(rules: Rules, stored: &str, found: usize, edit: fn(&mut Object)) -> Difference {
        let (mut own, mut objects) = (Linked::new(), Vec::new());
        for id in (0..20).map(|n| format!("u{n}")) {
            let entry = ExternalEntry {
                external_id: id.clone(),
                address: format!("{id}@a.test"),
                password_stamp: stored.to_owned(),
                ..ExternalEntry::default()
            };
            let mut object = Object::default();
            (object.id, object.address) = (id.clone(), entry.address.parse().ok());
            edit(&mut object);
            objects.push(object);
            own.insert(id, entry);
        }
        let kind = (ExternalKind::User, rules);
        Difference::new("a.test", kind, &objects[..found], own, |_| true)
    }

    #[test]
    fn locks_neither_stop_a_sync_nor_wait_for_it() {
        for (rules, found, stops, urgent) in [
            (Rules::Current, 20, false, 20),
            (Rules::Current, 10, true, 10),
            (Rules::Former, 20, true, 0),
        ] {
            let difference = users(rules, NO_STAMP, found, |it| it.disabled = true);
            assert_eq!(difference.excess(10).is_some(), stops);
            assert_eq!(difference.urgent.len(), urgent);
        }
    }

    #[test]
    fn a_stamp_that_vanishes_is_kept() {
        assert!(users(Rules::Current, "1", 20, |_| ()).changed.is_empty());
        let upgraded = users(Rules::Current, "", 20, |_| ());
        assert_eq!(upgraded.changed[0].password_stamp, NO_STAMP);
    }

    #[test]
    fn another_first_value_renames_only_under_the_former_rules() {
        let reorder: fn(&mut Object) = |it| {
            let own = format!("{}@a.test", it.id);
            it.address = "new@a.test".parse().ok();
            it.mail_values = vec!["new@a.test".to_owned(), own.clone()];
            it.aliases = vec![own];
        };
        for (rules, address, alias) in [
            (Rules::Current, "u0@a.test", "new@a.test"),
            (Rules::Former, "new@a.test", "u0@a.test"),
        ] {
            let changed = users(rules, NO_STAMP, 1, reorder).changed.pop().unwrap();
            assert_eq!(changed.address, address);
            assert_eq!(changed.aliases, [alias]);
        }
    }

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
