//! A cluster that follows a log archive, and its promotion.

use anyhow::{Context, Result};
use serde_json::Value;

use crate::Cluster;
use crate::load::cost::get;
use crate::program::Output;
use crate::wait::{seconds, until};

impl Cluster {
    /// The names of the stores.
    fn standby_stores(&self) -> Result<Vec<String>> {
        let stores = self.nodes()?.into_iter().filter(|node| node.is_store());
        Ok(stores.map(|node| node.name).collect())
    }

    /// Waits until every store has all that the primary committed before `time_ms`.
    pub async fn await_standby(&self, time_ms: u64) -> Result<()> {
        for store in self.standby_stores()? {
            let mut last = Value::Null;
            let has_reached = async || {
                last = self.status_at(&store).await.ok()?;
                (last["standby"]["reach_ms"].as_u64()? >= time_ms).then_some(())
            };
            let reached = until(&format!("{store} follows"), seconds(120), has_reached).await;
            reached.with_context(|| last.to_string())?;
        }
        Ok(())
    }

    /// Runs `postino cluster promote --json` for all stores, with these further arguments.
    pub async fn try_promote(&self, more: &[&str]) -> Result<Output> {
        let mut others = Vec::new();
        for store in self.standby_stores()?.iter().filter(|it| *it != "store-1") {
            others.push(format!("http://{}", self.address(store, "admin")?));
        }
        let mut arguments = vec!["cluster", "promote", "--json"];
        arguments.extend(others.iter().map(String::as_str));
        arguments.extend(more);
        self.command(&arguments).await
    }

    /// Promotes the standby, and waits until all its processes are ready. Returns the command's report.
    pub async fn promote(&self, more: &[&str]) -> Result<Value> {
        let report = self.try_promote(more).await?.success()?;
        for node in self.nodes()? {
            let http = self.address(&node.name, "http")?;
            let is_ready = async || (get(http, "/readyz").await.ok()?.0 == 200).then_some(());
            until(&format!("{} is ready", node.name), seconds(60), is_ready).await?;
        }
        Ok(serde_json::from_str(&report)?)
    }
}
