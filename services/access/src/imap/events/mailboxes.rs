//! Turns the difference between two lists of an account's mailboxes into NOTIFY's responses.

use std::collections::{BTreeSet, HashMap};

use postino_imap::NameEncoding;
use postino_imap::command::{ListKind, Mailbox};
use postino_imap::request::{EventKind, MailboxFilter, Notify};
use postino_imap::response::{self, ListAttribute, ListData, ListLine};
use postino_proto::store::v1::{ListMailboxesResponse, MailboxState};
use postino_types::SEPARATOR;

use crate::imap::session::{CondStore, Session, Stage};
use crate::imap::sharing::{listing, namespace};
use crate::imap::tree::{self, Tree, ancestors};

/// What decides the responses for one session.
pub(super) struct Report<'a> {
    request: &'a Notify,
    /// The groups do not apply to its messages (RFC 5465 section 6.1).
    selected: Option<u64>,
    /// The personal mailboxes whose names look like those of shared ones.
    lookalikes: BTreeSet<String>,
    names: NameEncoding,
    cond_store: CondStore,
}

impl<'a> Report<'a> {
    pub(super) fn new(
        session: &Session,
        request: &'a Notify,
        lists: &[&ListMailboxesResponse],
    ) -> Self {
        let all = lists.iter().flat_map(|listed| &listed.mailboxes);
        let lookalikes =
            all.filter(|it| listing::is_personal(it) && namespace::split(&it.name).is_some());
        Self {
            request,
            selected: match &session.stage {
                Stage::Selected(_, selected) if selected.share.is_some() => {
                    Some(listing::key_of(selected.cache.account(), selected.mailbox))
                }
                Stage::Selected(_, selected) => Some(selected.mailbox),
                _ => None,
            },
            lookalikes: lookalikes.map(|it| it.name.clone()).collect(),
            names: session.names(),
            cond_store: session.cond_store,
        }
    }

    pub(super) fn wants(&self, event: EventKind, name: &str, subscribed: bool) -> bool {
        let is_below = |root: &Mailbox| {
            let rest = name.strip_prefix(root.as_str());
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATOR))
        };
        let groups = self.request.groups.iter();
        let mut filters = groups.filter(|(_, events)| events.contains(&event));
        filters.any(|(filter, _)| match filter {
            MailboxFilter::Personal => {
                namespace::split(name).is_none() || self.lookalikes.contains(name)
            }
            MailboxFilter::Subscribed => subscribed,
            MailboxFilter::Subtree(roots) => roots.iter().any(is_below),
            MailboxFilter::Mailboxes(names) => names.iter().any(|it| it.as_str() == name),
        })
    }

    fn monitors(&self, event: EventKind, state: &MailboxState) -> bool {
        self.selected != Some(state.mailbox)
            && listing::is_readable(state)
            && self.wants(event, &state.name, state.subscribed)
    }

    /// The responses to `NOTIFY SET STATUS` (section 3.1).
    pub(super) fn put_initial(&self, out: &mut Vec<u8>, listed: &ListMailboxesResponse) {
        for state in tree::of(listed).values().filter_map(|node| node.mailbox) {
            if self.monitors(EventKind::MessageNew, state) {
                let flags = self.monitors(EventKind::FlagChange, state);
                self.put_status(out, state, flags.then_some(state.highest_mod_seq));
            }
        }
    }

    fn put_status(&self, out: &mut Vec<u8>, state: &MailboxState, mod_seq: Option<u64>) {
        let mut items = format!(
            "MESSAGES {} UIDNEXT {} UIDVALIDITY {} UNSEEN {}",
            state.exists, state.uid_next, state.uid_validity, state.unseen
        );
        items.extend(mod_seq.map(|value| format!(" HIGHESTMODSEQ {value}")));
        response::put_status_items(out, &state.name, self.names, &items);
    }

    pub(super) fn put_changes(
        &self,
        out: &mut Vec<u8>,
        old: &ListMailboxesResponse,
        new: &ListMailboxesResponse,
    ) {
        // Most changes concern only messages, and need no trees.
        if has_same_names(old, new) {
            let pairs = old.mailboxes.iter().zip(&new.mailboxes);
            let mut changed: Vec<_> = pairs.filter(|(old, new)| old != new).collect();
            changed.sort_by_key(|&(_, new)| &new.name);
            for (old, new) in changed {
                self.put_messages(out, Some(old), new);
            }
            return;
        }
        let (old, new) = (tree::of(old), tree::of(new));
        let before = by_id(&old);
        self.put_names(out, &old, &new);
        let names: BTreeSet<&str> = old.keys().chain(new.keys()).copied().collect();
        for name in names {
            // Section 5.5.
            if is_subscribed(&old, name) != is_subscribed(&new, name)
                && self.wants(EventKind::SubscriptionChange, name, true)
            {
                self.put_list(out, &new, name, None);
            }
        }
        for state in new.values().filter_map(|node| node.mailbox) {
            self.put_messages(out, before.get(&state.mailbox).copied(), state);
        }
    }

    /// Sections 5.1 to 5.3. `old` is `None` for a new mailbox.
    fn put_messages(&self, out: &mut Vec<u8>, old: Option<&MailboxState>, new: &MailboxState) {
        let cond_store = self.cond_store == CondStore::On;
        let counts = |it: &MailboxState| (it.exists, it.uid_next, it.uid_validity);
        let event = match old {
            None if new.exists > 0 => EventKind::MessageNew,
            Some(old) if counts(old) != counts(new) => EventKind::MessageNew,
            Some(old) if old.unseen != new.unseen => EventKind::FlagChange,
            Some(old) if cond_store && old.highest_mod_seq != new.highest_mod_seq => {
                EventKind::FlagChange
            }
            _ => return,
        };
        if self.monitors(event, new) {
            self.put_status(out, new, cond_store.then_some(new.highest_mod_seq));
        }
    }

    /// Section 5.4: deleted, renamed and created mailboxes, and the parents of the first and the last.
    fn put_names(&self, out: &mut Vec<u8>, old: &Tree<'_>, new: &Tree<'_>) {
        let wants = |name: &str| {
            let subscribed = is_subscribed(old, name) || is_subscribed(new, name);
            self.wants(EventKind::MailboxName, name, subscribed)
        };
        let (before, after) = (by_id(old), by_id(new));
        let mut affected = BTreeSet::new();
        let deleted = old.values().filter_map(|node| node.mailbox);
        let deleted = deleted.filter(|state| !after.contains_key(&state.mailbox));
        let created = new.values().filter_map(|node| node.mailbox);
        let created = created.filter(|state| !before.contains_key(&state.mailbox));
        for state in deleted.chain(created) {
            affected.insert(state.name.as_str());
            affected.extend(ancestors(&state.name).last());
        }
        // Parents come first; their new names imply those of their children.
        let mut renamed: Vec<(&str, &str)> = Vec::new();
        for state in new.values().filter_map(|node| node.mailbox) {
            let Some(was) = before
                .get(&state.mailbox)
                .filter(|was| was.name != state.name)
            else {
                continue;
            };
            let (from, to) = (was.name.as_str(), state.name.as_str());
            let is_implied = renamed.iter().any(|&(parent_from, parent_to)| {
                let rest = from
                    .strip_prefix(parent_from)
                    .filter(|rest| rest.starts_with(SEPARATOR));
                rest.is_some() && rest == to.strip_prefix(parent_to)
            });
            if !is_implied && (wants(from) || wants(to)) {
                self.put_list(out, new, to, Some(ListData::OldName(from)));
                renamed.push((from, to));
            }
        }
        for name in affected.into_iter().filter(|name| wants(name)) {
            self.put_list(out, new, name, None);
        }
    }

    fn put_list(&self, out: &mut Vec<u8>, tree: &Tree<'_>, name: &str, data: Option<ListData<'_>>) {
        let node = tree.get(name).copied().unwrap_or_default();
        let mut attributes = node.attributes(ListAttribute::NonExistent);
        attributes.extend(node.subscribed.then_some(ListAttribute::Subscribed));
        let line = ListLine {
            name,
            attributes: &attributes,
            data,
        };
        line.put(out, ListKind::List, self.names);
    }
}

/// Whether both lists have the same mailboxes, names and subscriptions, in the same order.
fn has_same_names(old: &ListMailboxesResponse, new: &ListMailboxesResponse) -> bool {
    let mut pairs = old.mailboxes.iter().zip(&new.mailboxes);
    old.mailboxes.len() == new.mailboxes.len()
        && old.subscribed == new.subscribed
        && pairs.all(|(old, new)| old.mailbox == new.mailbox && old.name == new.name)
}

fn is_subscribed(tree: &Tree<'_>, name: &str) -> bool {
    tree.get(name).is_some_and(|node| node.subscribed)
}

fn by_id<'a>(tree: &Tree<'a>) -> HashMap<u64, &'a MailboxState> {
    let mailboxes = tree.values().filter_map(|node| node.mailbox);
    mailboxes.map(|state| (state.mailbox, state)).collect()
}
