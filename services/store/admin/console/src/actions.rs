//! The audit log as actions with their outcomes, newest first.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_proto::admin::v1::audit_event::Event;
use postino_proto::admin::v1::{AuditAct, AuditArgument, AuditEvent};
use postino_proto::calls::admin::ADMIN;
use postino_proto::calls::{Call, FieldPolicy, Reach};
use postino_proto::console::v1::{Action, ActionPage, ListActionsRequest};
use postino_store_admin_base::audit::argument;
use postino_store_admin_base::console::view::{Side, View};
use postino_store_admin_base::console::{bad_cursor, cut, page_size, until_past};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::names;
use postino_store_request::user_changes::METHOD_PREFIX;
use postino_store_state::model::{Flow, Rows, decode, directory};
use tonic::Status;

use super::Session;

/// How long after the end of a page the outcomes of its actions are looked for.
const OUTCOME_MS: u64 = 600_000;

/// Calls `each` with the id of each action up to `until_ms` and the action, newest first.
pub(crate) fn visit(
    (rows, space): (&impl Rows, Space),
    until_ms: u64,
    mut each: impl FnMut(u64, Action) -> Flow,
) -> Result<(), DbError> {
    let end = directory::audit(space, until_ms.saturating_add(OUTCOME_MS), 0);
    let range = directory::audits(space).below(end).reverse();
    let (mut outcomes, mut seen) = (HashMap::new(), HashSet::new());
    rows.visit(Family::Directory, &range, &mut |key, value| {
        let (at_ms, _) = directory::parse_audit(key)?;
        let event: AuditEvent = decode(Bytes::copy_from_slice(value))?;
        match event.event {
            Some(Event::Ended(outcome)) => {
                outcomes.insert(event.act, outcome);
            }
            // A record whose first write timed out may be there twice.
            Some(Event::Asked(act)) if seen.insert(event.act) && at_ms <= until_ms => {
                let action = Action {
                    at_ms,
                    act: Some(act),
                    outcome: outcomes.remove(&event.act),
                };
                return Ok(each(event.act, action));
            }
            _ => {}
        }
        Ok(Flow::Continue(()))
    })
}

/// The arguments that a domain administrator sees of another person's action; `None` unless it concerns
/// their domains. `address_of` gives an account's address.
fn own_arguments(
    view: &View,
    call: &Call,
    mut arguments: Vec<AuditArgument>,
    address_of: &dyn Fn(u64) -> Option<String>,
) -> Option<Vec<AuditArgument>> {
    if call.visible != Some(Reach::Domain) {
        return None;
    }
    // A call on mailboxes names only the account's id.
    if call.arguments.is_empty() {
        let id = arguments.iter().find(|it| it.name == "account")?;
        let address = address_of(id.value.parse().ok()?)?;
        return (view.side(&address) == Side::Own).then(|| vec![argument("address", &address)]);
    }
    let mut concerns_own = false;
    arguments.retain_mut(|argument| match call.policy_of(&argument.name) {
        FieldPolicy::Shown | FieldPolicy::Destination => true,
        FieldPolicy::Restricted => false,
        FieldPolicy::OwnDomain | FieldPolicy::OwnDomainAlias => {
            let is_own = view.side_of_domain(&argument.value) == Side::Own;
            concerns_own |= is_own;
            is_own
        }
        FieldPolicy::OwnAddress
        | FieldPolicy::OwnAlias
        | FieldPolicy::OwnAccount
        | FieldPolicy::OwnPrincipal
        | FieldPolicy::OwnGrantor => {
            keep(argument, |address| view.side(address) == Side::Own);
            concerns_own |= !argument.value.is_empty();
            !argument.value.is_empty()
        }
        FieldPolicy::Targets | FieldPolicy::Principals => {
            keep(argument, |address| view.side(address) != Side::Other);
            true
        }
    });
    concerns_own.then_some(arguments)
}

/// The same for a user's change of filters or shares.
fn users_arguments(view: &View, mut arguments: Vec<AuditArgument>) -> Option<Vec<AuditArgument>> {
    let account = arguments.iter().find(|it| it.name == "address")?;
    if view.side(&account.value) != Side::Own {
        return None;
    }
    for argument in arguments.iter_mut().filter(|it| it.name != "change") {
        keep(argument, |address| view.side(address) != Side::Other);
    }
    Some(arguments)
}

/// Filters a list of addresses. The domain of one that was cut off is not known.
fn keep(addresses: &mut AuditArgument, is_shown: impl Fn(&str) -> bool) {
    let all = addresses.value.split(' ');
    let shown = Vec::from_iter(all.filter(|it| is_shown(it) && !it.ends_with('…')));
    addresses.value = shown.join(" ");
}

/// What the administrator `reader` sees of an action: all that administrators of the same domains asked
/// for, and what others changed in these domains.
fn visible(
    view: &View,
    reader: &str,
    mut action: Action,
    address_of: &dyn Fn(u64) -> Option<String>,
) -> Option<Action> {
    if view.domains().is_none() {
        return Some(action);
    }
    let act = action.act.take()?;
    let is_own = |domain: &String| view.side_of_domain(domain) == Side::Own;
    let is_peer = !act.domains.is_empty() && act.domains.iter().all(is_own);
    let mut arguments = act.arguments;
    if act.method.starts_with(METHOD_PREFIX) {
        arguments = users_arguments(view, arguments)?;
    } else if !is_peer {
        let is_done = action.outcome.as_ref().is_some_and(|it| it.code == 0);
        let call = Call::recorded_as(&act.method).filter(|_| is_done)?;
        arguments = own_arguments(view, call, arguments, address_of)?;
    }
    let mut shown = AuditAct {
        method: act.method,
        arguments,
        ..AuditAct::default()
    };
    if act.administrator == reader || view.side(&act.administrator) == Side::Own {
        (shown.administrator, shown.from) = (act.administrator, act.from);
        shown.program = act.program;
    }
    action.act = Some(shown);
    Some(action)
}

/// The domain that an action has removed, or may have.
fn removed_domain(action: &Action) -> Option<String> {
    let is_refused = action.outcome.as_ref().is_some_and(|it| it.code != 0);
    let act = action.act.as_ref().filter(|_| !is_refused)?;
    let is_removal = act.method == ADMIN.remove_domain.name;
    names::domain(&act.arguments.first().filter(|_| is_removal)?.value).ok()
}

/// Whether an action has a text, which is in lower case.
fn has_text(action: &Action, text: &str) -> bool {
    let has = |value: &String| value.to_lowercase().contains(text);
    action.act.as_ref().is_some_and(|act| {
        let values = act.arguments.iter().map(|it| &it.value);
        let own = [&act.method, &act.administrator, &act.from, &act.program];
        own.into_iter().chain(values).any(has)
    })
}

/// The time and the id of the previous page's last action.
fn parse_cursor(text: &str) -> Option<(u64, u64)> {
    let (at_ms, id) = text.split_once('-')?;
    Some((at_ms.parse().ok()?, u64::from_str_radix(id, 16).ok()?))
}

impl Session {
    /// The work is bounded by `store.audit.records`.
    pub(crate) async fn list_actions(
        &self,
        request: ListActionsRequest,
    ) -> Result<ActionPage, Status> {
        let mut after = match request.after.as_str() {
            "" => None,
            text => Some(parse_cursor(text).ok_or_else(bad_cursor)?),
        };
        let until_ms = match (after, request.until_ms) {
            (Some((at_ms, _)), _) => at_ms,
            (None, 0) => u64::MAX,
            (None, until_ms) => until_ms,
        };
        let (mut view, reader) = (self.view("").await?, self.person.address.clone());
        let (text, limit) = (request.text.to_lowercase(), page_size(request.limit));
        let shards = &self.context.shards;
        let page = shards.read(&self.group, move |snapshot, space| {
            let mut found = Vec::new();
            let address_of = |id| Some(directory::find_account(snapshot, space, id).ok()??.address);
            // A domain that was removed and added again may have had another owner. So a domain
            // administrator's view ends at the removal, also on later pages.
            let start_ms = view.domains().map_or(until_ms, |_| u64::MAX);
            let visited = visit((snapshot, space), start_ms, |id, action| {
                if let Some(domain) = removed_domain(&action)
                    && view.domains().is_some_and(|own| own.contains(&domain))
                {
                    view = view.without(&domain);
                }
                if action.at_ms > until_ms {
                    return Flow::Continue(());
                }
                if action.at_ms < request.since_ms {
                    return Flow::Break(());
                }
                if let Some((_, last)) = after.filter(|(at_ms, _)| *at_ms == action.at_ms) {
                    after = after.filter(|_| id != last);
                    return Flow::Continue(());
                }
                let action = visible(&view, &reader, action, &address_of);
                let action = action.filter(|it| has_text(it, &text));
                found.extend(action.map(|action| (id, action)));
                until_past(found.len(), limit)
            });
            visited.map_err(broken)?;
            let next = cut(&mut found, limit, |(id, it)| format!("{}-{id:x}", it.at_ms));
            let actions = found.into_iter().map(|(_, action)| action).collect();
            Ok(ActionPage { actions, next })
        });
        page.await
    }
}
