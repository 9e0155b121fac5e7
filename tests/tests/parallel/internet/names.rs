//! The DNS: signed zones in Knot, and the validating resolver that every program uses.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::zones::Zones;

use crate::internet::network::LOOPBACK;

pub(crate) struct Names {
    zones: Zones,
    /// The resolver and Knot.
    servers: Option<(Dns, Dns)>,
    anchor: PathBuf,
}

impl Names {
    /// Serves a root zone without delegations.
    pub(crate) async fn start() -> Result<Self> {
        let mut names = Self {
            zones: Zones::new()?,
            servers: None,
            anchor: PathBuf::new(),
        };
        names.publish(&[]).await?;
        Ok(names)
    }

    /// Adds or replaces zones, each a name and its records.
    pub(crate) async fn publish(&mut self, zones: &[(&str, Vec<String>)]) -> Result<()> {
        for (zone, records) in zones {
            self.zones.signed(&format!("{zone}."), records).await?;
        }
        let (knot, anchor) = self.zones.serve().await?;
        self.servers = None;
        let resolver = Dns::validating(SocketAddr::new(LOOPBACK, 53), &knot, &anchor).await?;
        (self.servers, self.anchor) = (Some((resolver, knot)), anchor);
        Ok(())
    }

    pub(crate) fn resolver(&self) -> Result<&Dns> {
        Ok(&self.servers.as_ref().context("no resolver runs")?.0)
    }

    /// The file with the root's key.
    pub(crate) fn anchor(&self) -> &Path {
        &self.anchor
    }
}
