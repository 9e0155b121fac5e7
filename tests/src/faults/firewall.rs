//! Firewall rules that drop packets to a store's gRPC port. Needs root, and a network namespace other
//! than the machine's.
//!
//! A rule sits where the packets are sent, ahead of the diversion to the proxy. Processes that share a
//! namespace are told apart by their group id.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};

use super::network::ip;
use crate::Cluster;
use crate::cluster::ROLES;

/// The group ids of processes begin here.
const GROUPS: usize = 61_000;

/// The firewalls of a cluster's hosts.
#[derive(Debug)]
pub struct Firewall {
    /// By process name. The other processes share the namespace of this one.
    namespaces: BTreeMap<String, String>,
    tables: AtomicUsize,
}

/// Rules that are in force.
#[derive(Debug, Default)]
#[must_use = "the packets are dropped until it is healed"]
pub struct Cut(Vec<(Option<String>, String)>);

impl Cut {
    /// Removes the rules.
    pub fn heal(self) -> Result<()> {
        let delete = |(namespace, table): &(Option<String>, String)| {
            nft(namespace.as_deref(), &format!("delete table ip {table}"))
        };
        self.0.iter().try_for_each(delete)
    }

    fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }
}

impl Firewall {
    /// `namespaces` has the processes that run in a namespace of their own.
    pub fn new(namespaces: BTreeMap<String, String>) -> Result<Self> {
        let parent = rustix::process::getppid().context("no parent process")?;
        let of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net"));
        ensure!(
            of("self")? != of(&parent.as_raw_nonzero().to_string())?,
            "firewall rules need a network namespace of their own: see rig::isolated"
        );
        Ok(Self {
            namespaces,
            tables: AtomicUsize::new(0),
        })
    }

    /// The prefix for the command of a process, so that rules can name it.
    pub fn command(name: &str) -> Result<String> {
        Ok(format!("setpriv --regid {} --keep-groups", group(name)?))
    }

    /// Drops all packets to the port of a store. Its own connections to others still work.
    pub fn block_port(&self, cluster: &Cluster, store: &str) -> Result<Cut> {
        let hosts: BTreeSet<&str> = self.namespaces.values().map(String::as_str).collect();
        let mut cut = Cut::default();
        for namespace in hosts.into_iter().map(Some).chain([None]) {
            cut = cut.and(self.add(namespace, "", cluster, store)?);
        }
        Ok(cut)
    }

    /// Drops the packets of one process to the port of a store.
    pub fn cut(&self, cluster: &Cluster, from: &str, store: &str) -> Result<Cut> {
        match self.namespaces.get(from) {
            Some(namespace) => self.add(Some(namespace), "", cluster, store),
            None => {
                let sender = format!("meta skgid {}", group(from)?);
                self.add(None, &sender, cluster, store)
            }
        }
    }

    /// Cuts all routing, queue, ingress and access processes off from a store.
    pub fn cut_clients(&self, cluster: &Cluster, store: &str) -> Result<Cut> {
        let mut cut = Cut::default();
        for client in cluster.nodes()?.iter().filter(|node| !node.is_store()) {
            cut = cut.and(self.cut(cluster, &client.name, store)?);
        }
        Ok(cut)
    }

    /// Cuts the link between two stores, in both directions.
    pub fn cut_link(&self, cluster: &Cluster, one: &str, other: &str) -> Result<Cut> {
        let forth = self.cut(cluster, one, other)?;
        Ok(forth.and(self.cut(cluster, other, one)?))
    }

    /// Cuts a store off from all other processes.
    pub fn isolate(&self, cluster: &Cluster, store: &str) -> Result<Cut> {
        let mut cut = self.block_port(cluster, store)?;
        for peer in cluster.nodes()?.iter().filter(|node| node.is_store()) {
            cut = cut.and(self.cut(cluster, store, &peer.name)?);
        }
        Ok(cut)
    }

    /// Each rule has a table of its own, so that faults can overlap.
    fn add(&self, at: Option<&str>, sender: &str, cluster: &Cluster, store: &str) -> Result<Cut> {
        let port = cluster.address(store, "admin")?;
        let table = format!("cut{}", self.tables.fetch_add(1, Ordering::Relaxed));
        let rule = format!("{sender} ip daddr {} tcp dport {}", port.ip(), port.port());
        let chain = format!("chain out {{ type filter hook output priority -150; {rule} drop; }}");
        nft(at, &format!("table ip {table} {{ {chain}; }}"))?;
        Ok(Cut(vec![(at.map(str::to_owned), table)]))
    }
}

fn group(name: &str) -> Result<usize> {
    let (role, number) = name.split_once('-').context("a name such as store-1")?;
    let role = ROLES.iter().position(|known| *known == role);
    let role = role.with_context(|| format!("{name} has no known role"))?;
    Ok(GROUPS + 100 * role + number.parse::<usize>()?)
}

fn nft(namespace: Option<&str>, script: &str) -> Result<()> {
    if let Some(namespace) = namespace {
        return ip(&["netns", "exec", namespace, "nft", script]);
    }
    let output = std::process::Command::new("nft").arg(script).output();
    let output = output.context("nft")?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "nft {script}: {said}");
    Ok(())
}
