//! A file that still names a removed target must not give its mail to the next holder of the address.

use std::collections::HashSet;

use postino_types::EmailAddress;

use crate::inventory::same_targets;
use crate::{Change, Inventory, Outcome, Planner, Report, Step, key};

impl Planner {
    /// Narrows the steps so that gone targets stay gone, except declared ones. Call it after all entries.
    pub fn keep_gone_targets(&self, steps: &mut [Step], report: &mut Report) {
        for step in steps {
            keep(step, &self.inventory, &self.declared, report);
        }
    }
}

fn keep(step: &mut Step, inventory: &Inventory, declared: &HashSet<String>, report: &mut Report) {
    let name = key(&step.name);
    let (targets, live, command) = match &step.change {
        Change::Alias(targets) => (targets, inventory.aliases.get(&name), "alias member add"),
        Change::Forward { targets, .. } => {
            let live = inventory.forwards.get(&name).map(|it| &it.targets);
            (targets, live, "account forward set")
        }
        _ => return,
    };
    let live = live.map_or(&[][..], Vec::as_slice);
    let is_declared = |target: &str| {
        let address = target.parse::<EmailAddress>().ok();
        let untagged = address.and_then(|it| it.without_tag());
        declared.contains(&key(target))
            || untagged.is_some_and(|it| declared.contains(&it.folded()))
    };
    let keys = |all: &[String]| -> HashSet<String> { all.iter().map(|it| key(it)).collect() };
    let gone = inventory.gone_targets.get(&name);
    let gone = gone.map_or(&[][..], Vec::as_slice);
    let (wanted, present, removed) = (keys(targets), keys(live), keys(gone));
    let is_kept =
        |it: &String| !present.contains(&key(it)) && removed.contains(&key(it)) && !is_declared(it);
    let (kept, mut add): (Vec<String>, Vec<String>) = targets.iter().cloned().partition(is_kept);
    if kept.is_empty() {
        return;
    }
    for target in kept {
        let why = format!(
            "target {target}: it was removed, and gets no mail; postino {command} sets it again"
        );
        report.warn(step.line, why);
    }
    // A forwarding is written as a whole, which would forget the gone target until the next run sets it.
    if let Change::Forward { no_copy, .. } = &step.change {
        let old = inventory.forwards.get(&name);
        if !same_targets(live, &add) || old.is_some_and(|it| it.no_copy != *no_copy) {
            let why = "stays as it is; take the removed target out of the file";
            report.skip(step.line, format!("the forwarding of {} {why}", step.name));
        }
        step.subject = format!("forwarding {}", step.name);
        step.outcome = Outcome::Unchanged;
        return;
    }
    add.retain(|it| !present.contains(&key(it)));
    let old = live.iter().chain(gone);
    let remove = Vec::from_iter(old.filter(|it| !wanted.contains(&key(it))).cloned());
    if add.is_empty() && remove.is_empty() {
        step.subject = format!("alias {} -> {}", step.name, targets.join(", "));
        step.outcome = Outcome::Unchanged;
    }
    step.change = Change::Members { add, remove };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_successor_gets_no_forwarded_mail_from_an_old_file() {
        let (ann, kim) = ("ann@example.org", "kim@example.org".to_owned());
        let mut inventory = Inventory::with_accounts(&["ann", "kim"]);
        inventory.gone_targets.insert(ann.into(), vec![kim.clone()]);
        for (targets, skipped) in [(vec![kim.clone()], 0), (vec![kim, "a@b.test".into()], 1)] {
            let no_copy = false;
            let mut step = Step {
                line: 1,
                name: ann.to_owned(),
                change: Change::Forward { targets, no_copy },
                outcome: Outcome::Added,
                subject: String::new(),
            };
            let mut report = Report::new("entries", true);
            keep(&mut step, &inventory, &HashSet::new(), &mut report);
            let found = (step.outcome, report.warnings.len(), report.skipped.len());
            assert_eq!(found, (Outcome::Unchanged, 1, skipped));
        }
    }
}
