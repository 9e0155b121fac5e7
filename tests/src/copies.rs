//! Clones and rollbacks of a whole cluster's stores. The cluster must be down.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use crate::Cluster;
use crate::program::run;

/// The directory that a store runs on.
const LIVE: &str = "store";

/// The data directories of the stores.
fn stores(cluster: &Cluster) -> Vec<PathBuf> {
    let all = (1..).map(|number| cluster.path().join(format!("store-{number}")));
    all.take_while(|path| path.is_dir()).collect()
}

/// Keeps a copy of each store's directory under a name.
pub async fn keep(cluster: &Cluster, name: &str) -> Result<()> {
    for store in stores(cluster) {
        let [from, to] = [LIVE, name].map(|name| store.join(name).display().to_string());
        run("cp", &["-a", &from, &to]).await?.success()?;
    }
    Ok(())
}

/// Renames each store's directory to `aside`, and puts the one called `name` in its place.
pub fn switch(cluster: &Cluster, name: &str, aside: &str) -> Result<()> {
    for store in stores(cluster) {
        fs::rename(store.join(LIVE), store.join(aside))?;
        fs::rename(store.join(name), store.join(LIVE))?;
    }
    Ok(())
}

/// Returns to a copy as a disk snapshot does, so that the volumes keep their ids.
pub fn roll_back(cluster: &Cluster, name: &str) -> Result<()> {
    for store in stores(cluster) {
        let [live, kept] = [LIVE, name].map(|name| store.join(name));
        fs::rename(live.join("db/volume"), kept.join("db/volume"))?;
        fs::remove_dir_all(&live)?;
        fs::rename(kept, live)?;
    }
    Ok(())
}
