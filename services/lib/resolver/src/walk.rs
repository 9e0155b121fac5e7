//! Follows an address through aliases, and records each step.

use std::collections::{HashSet, VecDeque};

use crate::name::Name;
use crate::search::{Answer, Form, Purpose, Search, Taker};

/// The longest chain of aliases that is followed to a holder: twice the default of `routing.alias_depth`.
/// A change needs a feature level.
pub const MAX_ALIASES: usize = 20;

/// How one address was resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The first address, or the target of an alias.
    pub address: Name,
    /// The index of the step whose alias first named the address.
    pub parent: Option<usize>,
    /// The number of aliases before it.
    pub depth: usize,
    /// The last name that was looked up. The earlier forms of the address had no taker.
    pub asked: Name,
    /// The form of that name.
    pub form: Form,
    /// The result.
    pub taker: Taker,
}

impl Step {
    /// The target of the catch-all, if that takes the address and has only one.
    pub fn sole_catch_all_target(&self) -> Option<&str> {
        match (self.form, &self.taker) {
            (Form::CatchAll, Taker::Alias(targets)) if targets.len() == 1 => {
                Some(targets[0].as_str())
            }
            _ => None,
        }
    }
}

#[derive(Debug, Clone)]
struct Open {
    search: Search,
    parent: Option<usize>,
    depth: usize,
}

/// The resolution of an address and of the targets behind it, breadth first. Each address is resolved once, so
/// a loop of aliases ends. The walk stops at accounts and groups: it follows neither forwarding nor members.
#[derive(Debug, Clone)]
pub struct Walk {
    purpose: Purpose,
    max_aliases: usize,
    open: VecDeque<Open>,
    seen: HashSet<Name>,
    steps: Vec<Step>,
}

impl Walk {
    /// Follows up to [`MAX_ALIASES`] aliases in a row. For delivery there is no limit, since that is a setting
    /// of routing.
    pub fn new(address: Name, purpose: Purpose) -> Self {
        let mut walk = Self {
            purpose,
            max_aliases: match purpose {
                Purpose::Delivery => usize::MAX,
                Purpose::Target | Purpose::Principal => MAX_ALIASES,
            },
            open: VecDeque::new(),
            seen: HashSet::new(),
            steps: Vec::new(),
        };
        walk.push(address, None, 0);
        walk
    }

    /// Sets another limit. With 0, the walk has one step.
    #[must_use]
    pub fn with_max_aliases(mut self, max_aliases: usize) -> Self {
        self.max_aliases = max_aliases;
        self
    }

    /// The name to look up next; `None` at the end.
    pub fn question(&self) -> Option<Name> {
        self.open.front().map(|open| open.search.question())
    }

    /// The address that this question is about.
    pub fn address(&self) -> Option<&Name> {
        self.open.front().map(|open| open.search.address())
    }

    /// Takes the answer to [`Self::question`].
    pub fn answer(&mut self, answer: Answer) {
        let open = self.open.front_mut();
        if let Some(taker) = open.and_then(|open| open.search.answer(answer)) {
            self.settle(taker);
        }
    }

    /// Instead of an answer, takes a result that the driver already knows for [`Self::address`].
    pub fn settle(&mut self, taker: Taker) {
        let Some(open) = self.open.pop_front() else {
            return;
        };
        if let Taker::Alias(targets) = &taker
            && open.depth < self.max_aliases
            && (self.purpose == Purpose::Delivery || targets.len() == 1)
        {
            let parent = Some(self.steps.len());
            for target in targets.iter().filter_map(|it| Name::of_stored(it)) {
                self.push(target, parent, open.depth + 1);
            }
        }
        self.steps.push(Step {
            address: open.search.address().clone(),
            parent: open.parent,
            depth: open.depth,
            asked: open.search.question(),
            form: open.search.form(),
            taker,
        });
    }

    /// The steps so far. A step comes after its parent.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// The taker of the latest step.
    pub fn last_taker(&self) -> Option<&Taker> {
        self.steps.last().map(|step| &step.taker)
    }

    /// The id of the account or group at which a walk for a target or a principal has ended.
    pub fn holder(&self) -> Option<u64> {
        match self.last_taker()? {
            Taker::Account(id) | Taker::Group(id) => Some(*id),
            _ => None,
        }
    }

    fn push(&mut self, address: Name, parent: Option<usize>, depth: usize) {
        if self.seen.insert(address.clone()) {
            self.open.push_back(Open {
                search: Search::new(address, self.purpose),
                parent,
                depth,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Entry;

    /// `a.test` has a catch-all and `split.test` is split. `nN` is the top of a chain of N aliases.
    fn look_up(name: &Name) -> Answer {
        let alias = |targets: &str| Entry::Alias(targets.split(' ').map(str::to_owned).collect());
        let number = name.local_part.strip_prefix('n');
        let number = number.and_then(|it| it.parse::<usize>().ok());
        let entry = match (name.to_string().as_str(), number) {
            ("bob@a.test", _) | (_, Some(0)) => Entry::Account(1),
            ("@a.test", _) => alias("bob@a.test"),
            ("cron@a.test", _) => alias("Bob+cron@a.test"),
            ("team@a.test", _) => alias("cron@a.test team@a.test x@split.test x@far.test"),
            (_, Some(number)) => Entry::Alias(vec![format!("n{}@a.test", number - 1)]),
            _ if name.domain == "far.test" => Entry::Outside,
            _ => Entry::Absent,
        };
        let is_split = name.domain == "split.test";
        Answer { entry, is_split }
    }

    fn walked(address: &str, purpose: Purpose) -> Walk {
        let mut walk = Walk::new(Name::of_stored(address).unwrap(), purpose);
        while let Some(name) = walk.question() {
            walk.answer(look_up(&name));
        }
        walk
    }

    #[test]
    fn steps_name_their_parent_and_the_form_that_matched() {
        let walk = walked("team@a.test", Purpose::Delivery);
        let line = |it: &Step| format!("{:?} {} {}", it.parent, it.address, it.asked);
        let expected = [
            "None team@a.test team@a.test",
            "Some(0) cron@a.test cron@a.test",
            "Some(0) x@split.test @split.test",
            "Some(0) x@far.test x@far.test",
            "Some(1) bob+cron@a.test bob@a.test",
        ];
        assert_eq!(Vec::from_iter(walk.steps().iter().map(line)), expected);
    }

    #[test]
    fn purposes_differ_as_intended() {
        let (bob, nobody) = (&Taker::Account(1), &Taker::Nobody);
        for (address, expected) in [
            ("\"Bob\"@A.test", [bob, bob, bob]),
            ("bob+x@a.test", [bob, bob, nobody]),
            ("cron@a.test", [bob, bob, nobody]),
            ("typo@a.test", [bob, nobody, nobody]),
            ("x@split.test", [&Taker::OldServer, nobody, nobody]),
            ("x%y@split.test", [nobody, nobody, nobody]),
            (
                "postmaster+x@split.test",
                [&Taker::Postmaster, nobody, nobody],
            ),
        ] {
            let purposes = [Purpose::Delivery, Purpose::Target, Purpose::Principal];
            for (purpose, expected) in purposes.into_iter().zip(expected) {
                let walk = walked(address, purpose);
                assert_eq!(walk.last_taker(), Some(expected), "{address} {purpose:?}");
            }
        }
    }

    #[test]
    fn a_list_or_a_longer_chain_has_no_holder() {
        let holder = |address: &str| walked(address, Purpose::Target).holder();
        assert_eq!(holder("n20@a.test"), Some(1));
        assert_eq!(holder("n21@a.test"), None);
        assert_eq!(holder("team@a.test"), None);
    }
}
