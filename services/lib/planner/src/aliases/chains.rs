//! Follows the planned aliases together with the stored ones, as routing will.

use std::collections::HashMap;

use postino_types::EmailAddress;

use crate::{Change, Inventory, Report, Step, key};

/// The default of `routing.alias_depth`. The planner does not know routing's settings.
pub const ALIAS_DEPTH: usize = 10;
/// The default of `routing.alias_targets`.
pub(super) const ALIAS_TARGETS: usize = 1000;
/// The most links that are followed from one entry, so that the cost stays linear.
const FOLLOWED: usize = 3000;

/// An alias, or an account that forwards.
struct Node {
    /// The nodes among its targets.
    next: Vec<usize>,
    /// The other targets, each as the number of its recipient.
    recipients: Vec<usize>,
    /// Whether it can deliver without them.
    has_exit: bool,
    /// The last search that has met it.
    met_by: Option<usize>,
}

enum Fault {
    Loop,
    TooDeep,
    TooWide,
}

pub(super) fn too_wide() -> String {
    format!(
        "it leads to more than {ALIAS_TARGETS} targets, so its mail is refused; \
         remove some, or raise routing.alias_targets"
    )
}

/// Reports the entries whose mail routing would refuse, and drops those that would close a loop with stored aliases.
/// A deep or wide alias is still written: the setting may be higher, and a catch-all must not take its mail.
pub(super) fn check(steps: &mut Vec<Step>, inventory: &Inventory, report: &mut Report) {
    let (places, mut nodes) = graph(steps, inventory);
    let last = nodes.iter().flat_map(|it| &it.recipients).max();
    let mut counted_by = vec![None; last.map_or(0, |it| it + 1)];
    steps.retain(|step| {
        let start = targets_of(step).and_then(|_| places.get(&key(&step.name)));
        let Some(fault) = start.and_then(|it| search(&mut nodes, &mut counted_by, *it)) else {
            return true;
        };
        let why = match fault {
            Fault::Loop => "its targets lead only into a loop of aliases".to_owned(),
            Fault::TooWide => too_wide(),
            Fault::TooDeep => format!(
                "it starts a chain of more than {ALIAS_DEPTH} aliases, so its mail is refused; \
                 shorten the chain, or raise routing.alias_depth"
            ),
        };
        report.skip(step.line, format!("{}: {why}", step.name));
        !matches!(fault, Fault::Loop)
    });
}

fn targets_of(step: &Step) -> Option<&Vec<String>> {
    match &step.change {
        Change::Alias(targets) | Change::Forward { targets, .. } => Some(targets),
        _ => None,
    }
}

/// The nodes after the steps, and the place of each key among them.
fn graph(steps: &[Step], inventory: &Inventory) -> (HashMap<String, usize>, Vec<Node>) {
    let mut all = HashMap::<String, &Vec<String>>::new();
    all.extend((inventory.aliases.iter()).map(|(name, it)| (name.clone(), it)));
    all.extend((inventory.forwards.iter()).map(|(name, it)| (name.clone(), &it.targets)));
    for step in steps {
        all.extend(targets_of(step).map(|it| (key(&step.name), it)));
    }
    let all = Vec::from_iter(all.into_iter().filter(|(_, it)| !it.is_empty()));
    let places = all.iter().enumerate();
    let places: HashMap<String, usize> = places.map(|(at, it)| (it.0.clone(), at)).collect();
    let holder_of = |target: &String| -> Option<String> {
        let address = target.parse::<EmailAddress>().ok()?;
        let is_sent_on = inventory.send_only.contains(address.domain().as_str());
        let mut holders = inventory.holders(&address).into_iter();
        holders.find(|it| !is_sent_on && (places.contains_key(it) || inventory.has(it)))
    };
    let (mut nodes, mut numbers) = (Vec::new(), HashMap::<String, usize>::new());
    for (name, targets) in &all {
        let (mut next, mut recipients) = (Vec::new(), Vec::new());
        for target in *targets {
            let holder = holder_of(target);
            if let Some(place) = holder.as_ref().and_then(|it| places.get(it)) {
                next.push(*place);
            } else {
                let (recipient, new) = (holder.unwrap_or_else(|| key(target)), numbers.len());
                recipients.push(*numbers.entry(recipient).or_insert(new));
            }
        }
        // An account keeps the mail that its forwarding takes nowhere.
        let has_exit = !recipients.is_empty() || inventory.accounts.contains(name);
        nodes.push(Node {
            next,
            recipients,
            has_exit,
            met_by: None,
        });
    }
    (places, nodes)
}

/// Goes breadth first, and meets each node once. `counted_by` has the last search that has met each recipient.
fn search(nodes: &mut [Node], counted_by: &mut [Option<usize>], start: usize) -> Option<Fault> {
    let (mut level, mut has_exit, mut followed, mut reached) = (vec![start], false, 0, 0);
    nodes[start].met_by = Some(start);
    for _ in 0..ALIAS_DEPTH {
        let mut next = Vec::<usize>::new();
        for place in level {
            let width = nodes[place].next.len() + nodes[place].recipients.len();
            if width > ALIAS_TARGETS {
                return Some(Fault::TooWide);
            }
            for recipient in &nodes[place].recipients {
                reached += usize::from(counted_by[*recipient].replace(start) != Some(start));
            }
            if reached > ALIAS_TARGETS {
                return Some(Fault::TooWide);
            }
            followed += width;
            if followed > FOLLOWED {
                return None;
            }
            has_exit |= nodes[place].has_exit;
            next.extend(&nodes[place].next);
        }
        next.retain(|it| nodes[*it].met_by.replace(start) != Some(start));
        if next.is_empty() {
            return (!has_exit).then_some(Fault::Loop);
        }
        level = next;
    }
    Some(Fault::TooDeep)
}
