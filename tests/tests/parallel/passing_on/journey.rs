//! One message, with every return from the servers that forward it back.

use anyhow::{Result, ensure};

use super::graph::{Graph, Host, Node};
use super::mail::{Arrival, Mail};
use super::site::{Outcome, Site};

/// Each transaction with its outcome, the sender's own first.
pub(super) struct Journey(pub(super) Vec<(Mail, Outcome)>);

impl Journey {
    /// Fails if a copy returns more often than the graph has addresses.
    pub(super) async fn of(site: &mut Site, graph: &Graph, mail: Mail) -> Result<Self> {
        let (mut open, mut rounds) = (vec![(mail, Vec::new())], Vec::new());
        while let Some((mail, way)) = open.pop() {
            let way = [way, vec![mail.recipients.join(" ")]].concat();
            ensure!(way.len() <= graph.0.len(), "the loop does not end: {way:?}");
            let outcome = site.send(&mail).await?;
            for copy in &outcome.copies {
                if let Node::Outside(Host::Forwards(target)) = graph.node(&copy.at) {
                    open.push((copy.forwarded_to(target).by(mail.client), way.clone()));
                }
            }
            rounds.push((mail, outcome));
        }
        Ok(Self(rounds))
    }

    pub(super) fn copies(&self) -> impl Iterator<Item = &Arrival> {
        self.0.iter().flat_map(|(_, it)| &it.copies)
    }

    pub(super) fn notices(&self) -> impl Iterator<Item = &Arrival> {
        self.0.iter().flat_map(|(_, it)| &it.notices)
    }

    /// The returns that the cluster has refused.
    pub(super) fn refused(&self) -> impl Iterator<Item = &(Mail, Outcome)> {
        self.0[1..].iter().filter(|(_, it)| it.reply.code != 250)
    }
}
