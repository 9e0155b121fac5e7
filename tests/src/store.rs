//! The gRPC client that access processes use, for a cluster without TLS.

use anyhow::{Result, bail};
use postino_client::{Channels, StoreClient, StoreClientConfig};
use postino_config::GrpcConfig;
use postino_proto::store::v1::Account;
use postino_proto::store::v1::lookup_response::Entry;

use crate::Cluster;

/// A client of the stores, and the account that has this address.
pub async fn connect(cluster: &Cluster, address: &str) -> Result<(StoreClient, Account)> {
    let config = StoreClientConfig {
        endpoints: vec![format!("http://{}", cluster.address("store-1", "admin")?)],
        ..StoreClientConfig::default()
    };
    let store = StoreClient::new(config, Channels::new(GrpcConfig::default()));
    let found = store.cached_lookup(address.to_owned()).await?;
    let Some(Entry::Account(entry)) = &found.entry else {
        bail!("{address} has no account");
    };
    let account = Account {
        account: entry.account,
        shard: entry.shard,
    };
    Ok((store, account))
}
