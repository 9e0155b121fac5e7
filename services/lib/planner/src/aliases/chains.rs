//! Follows the planned aliases together with the stored ones, as routing will.

use std::collections::HashMap;

use postino_types::EmailAddress;

use crate::{Change, Inventory, Report, Step, key};

/// The default of `routing.alias_depth`. The planner does not know routing's settings.
pub const ALIAS_DEPTH: usize = 10;
/// The most links that are followed from one entry, so that the cost stays linear.
const FOLLOWED: usize = 3000;

/// An alias, or an account that forwards.
struct Node {
    /// The nodes among its targets.
    next: Vec<usize>,
    /// Whether it can deliver without them.
    has_exit: bool,
    /// The last search that has met it.
    met_by: Option<usize>,
}

enum Fault {
    Loop,
    TooDeep,
}

/// Reports the entries whose mail routing would refuse, and drops those that would close a loop with stored aliases.
/// A deep chain is still written: the setting may be higher, and a catch-all must not take its mail.
pub(super) fn check(steps: &mut Vec<Step>, inventory: &Inventory, report: &mut Report) {
    let (places, mut nodes) = graph(steps, inventory);
    steps.retain(|step| {
        let start = targets_of(step).and_then(|_| places.get(&key(&step.name)));
        let Some(fault) = start.and_then(|it| search(&mut nodes, *it)) else {
            return true;
        };
        let why = match fault {
            Fault::Loop => "its targets lead only into a loop of aliases".to_owned(),
            Fault::TooDeep => format!(
                "it starts a chain of more than {ALIAS_DEPTH} aliases, so its mail is refused; \
                 shorten the chain, or raise routing.alias_depth"
            ),
        };
        report.skip(step.line, format!("{}: {why}", step.name));
        matches!(fault, Fault::TooDeep)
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
    let place_of = |target: &String| -> Option<usize> {
        let address = target.parse::<EmailAddress>().ok()?;
        let mut holders = inventory.holders(&address).into_iter();
        let holder = holders.find(|it| places.contains_key(it) || inventory.has(it))?;
        let is_sent_on = inventory.send_only.contains(address.domain().as_str());
        places.get(&holder).copied().filter(|_| !is_sent_on)
    };
    let mut nodes = Vec::new();
    for (name, targets) in &all {
        let next: Vec<usize> = targets.iter().filter_map(place_of).collect();
        // An account keeps the mail that its forwarding takes nowhere.
        let has_exit = next.len() < targets.len() || inventory.accounts.contains(name);
        nodes.push(Node {
            next,
            has_exit,
            met_by: None,
        });
    }
    (places, nodes)
}

/// Goes breadth first, and meets each node once.
fn search(nodes: &mut [Node], start: usize) -> Option<Fault> {
    let (mut level, mut has_exit, mut followed) = (vec![start], false, 0);
    nodes[start].met_by = Some(start);
    for _ in 0..ALIAS_DEPTH {
        let mut next = Vec::<usize>::new();
        for place in level {
            followed += nodes[place].next.len();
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
