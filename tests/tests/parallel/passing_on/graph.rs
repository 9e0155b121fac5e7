//! Addresses and where they lead. The graph knows nothing of how the product ends loops.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use fastrand::Rng;

use super::mail::{Mail, STRANGER};

/// Its server answers every message with 550.
pub(super) const DEAD: &str = "dead@dead.test";

/// An account's forwarding, or the redirects of its script.
#[derive(Debug, Default)]
pub(super) struct Onward {
    pub(super) targets: Vec<String>,
    pub(super) no_copy: bool,
}

impl Onward {
    pub(super) fn with_copy(target: &str) -> Self {
        Self {
            targets: vec![target.to_owned()],
            no_copy: false,
        }
    }

    pub(super) fn only(target: &str) -> Self {
        Self {
            no_copy: true,
            ..Self::with_copy(target)
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Account {
    pub(super) forward: Onward,
    pub(super) redirect: Onward,
    pub(super) vacation: bool,
}

#[derive(Debug)]
pub(super) enum Node {
    Account(Account),
    Alias(Vec<String>),
    Group(Vec<String>),
    Outside(Host),
}

impl Node {
    pub(super) fn forwarding(forward: Onward) -> Self {
        Self::Account(Account {
            forward,
            ..Account::default()
        })
    }

    pub(super) fn redirecting(redirect: Onward) -> Self {
        Self::Account(Account {
            redirect,
            ..Account::default()
        })
    }

    pub(super) fn alias(targets: &[&str]) -> Self {
        Self::Alias(targets.iter().map(ToString::to_string).collect())
    }

    pub(super) fn group(members: &[&str]) -> Self {
        Self::Group(members.iter().map(ToString::to_string).collect())
    }

    pub(super) fn back_to(target: &str) -> Self {
        Self::Outside(Host::Forwards(target.to_owned()))
    }
}

/// What another server does with an address's mail.
#[derive(Debug)]
pub(super) enum Host {
    Keeps,
    /// Detects no loops, and bounces what the target refuses.
    Forwards(String),
    /// Accepts the message, and then bounces it.
    Bounces,
    /// Writes to the return path in a third party's name.
    Answers,
}

/// Which edges a search follows.
#[derive(Clone, Copy)]
pub(super) enum Edges {
    /// Those of aliases, groups and forwarding.
    Directory,
    /// Also every redirect.
    Hosted,
    /// Those that a message must take, also through other servers. A script runs only if its account keeps a copy.
    Certain,
}

pub(super) struct Graph(pub(super) BTreeMap<String, Node>);

impl Graph {
    pub(super) fn of<'a>(nodes: impl IntoIterator<Item = (&'a str, Node)>) -> Self {
        Self(
            nodes
                .into_iter()
                .map(|(at, node)| (at.to_owned(), node))
                .collect(),
        )
    }

    pub(super) fn node(&self, address: &str) -> &Node {
        self.0.get(address).unwrap_or(&Node::Outside(Host::Keeps))
    }

    pub(super) fn accounts(&self) -> impl Iterator<Item = (&String, &Account)> {
        self.0.iter().filter_map(|(address, node)| match node {
            Node::Account(account) => Some((address, account)),
            _ => None,
        })
    }

    pub(super) fn next(&self, address: &str, edges: Edges) -> Vec<String> {
        match (self.node(address), edges) {
            (Node::Alias(targets) | Node::Group(targets), _) => targets.clone(),
            (Node::Account(it), Edges::Directory) => it.forward.targets.clone(),
            (Node::Account(it), Edges::Certain) if it.forward.no_copy => it.forward.targets.clone(),
            (Node::Account(it), _) => [&it.forward.targets[..], &it.redirect.targets].concat(),
            (Node::Outside(Host::Forwards(target)), Edges::Certain) => vec![target.clone()],
            (Node::Outside(_), _) => Vec::new(),
        }
    }

    /// These addresses, and all that they lead to.
    pub(super) fn reach(&self, from: &[String], edges: Edges) -> BTreeSet<String> {
        let (mut open, mut reached) = (from.to_vec(), BTreeSet::new());
        while let Some(address) = open.pop() {
            if reached.insert(address.clone()) {
                open.extend(self.next(&address, edges));
            }
        }
        reached
    }
}

impl fmt::Display for Graph {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(address, node)| writeln!(f, "{address}: {node:?}"))
    }
}

/// A graph whose addresses no other seed has, and a stranger's message to it.
pub(super) fn random(seed: u64) -> (Graph, Mail) {
    let rng = &mut postino_tests::seed::case(seed);
    let names = |kind: &str, count: usize, domain: &str| {
        Vec::from_iter((0..count).map(|n| format!("{kind}{n}.{seed}@{domain}")))
    };
    let accounts = names("user", rng.usize(2..=6), "example.org");
    let aliases = names("alias", rng.usize(1..=3), "example.org");
    let groups = names("group", rng.usize(1..=3), "example.org");
    let outside = names("far", rng.usize(2..=5), "other.test");
    let hosted = [&accounts[..], &aliases, &groups].concat();
    let members = [&accounts[..], &groups, &outside, &[DEAD.to_owned()]].concat();
    let all = [&members[..], &aliases].concat();
    // Narrow graphs have circles without an exit, and wide ones have many ways to one address.
    let width = rng.usize(1..=4);
    let some = |rng: &mut Rng, among: &[String], except: &str| {
        let count = rng.usize(1..=width);
        rng.choose_multiple(among.iter().filter(|it| *it != except).cloned(), count)
    };
    let mut nodes = BTreeMap::new();
    for address in &accounts {
        let [forward, redirect] = [40, 60].map(|percent| match rng.u8(..100) < percent {
            true => Onward {
                targets: some(rng, &all, address),
                no_copy: rng.bool(),
            },
            false => Onward::default(),
        });
        let account = Account {
            forward,
            redirect,
            vacation: rng.u8(..3) == 0,
        };
        nodes.insert(address.clone(), Node::Account(account));
    }
    for address in &aliases {
        nodes.insert(address.clone(), Node::Alias(some(rng, &all, address)));
    }
    for address in &groups {
        nodes.insert(address.clone(), Node::Group(some(rng, &members, address)));
    }
    for address in &outside {
        let host = match rng.u8(..6) {
            0 => Host::Keeps,
            1 => Host::Bounces,
            2 => Host::Answers,
            _ => Host::Forwards(hosted[rng.usize(..hosted.len())].clone()),
        };
        nodes.insert(address.clone(), Node::Outside(host));
    }
    // A sender in the graph may forward its replies and bounces back.
    let sender = match rng.u8(..8) {
        0 => "",
        1 | 2 => &outside[0],
        _ => STRANGER,
    };
    // Only an account that the header names sends a vacation reply.
    let mail = Mail::new(sender, &some(rng, &hosted, "")).with_field("To", &accounts.join(", "));
    (Graph(nodes), mail)
}
