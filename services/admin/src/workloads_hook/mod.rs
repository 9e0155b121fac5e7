//! `postino workloads-hook`: what the chart's hook does through the Kubernetes API server.

mod api;
mod replicas;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::api::{Api, Failure};
use self::replicas::Autoscaled;
use crate::AdminError;

/// The options of `postino workloads-hook`. A workload is a path such as `deployments/mail-postino-ingress`.
#[derive(Debug, Args)]
pub struct WorkloadsHookArgs {
    /// Leave the workload's count without an owner.
    #[arg(long, value_name = "WORKLOAD")]
    disown: Vec<String>,
    /// Record the workload's count for a later --restore.
    #[arg(long, value_name = "WORKLOAD")]
    record: Vec<String>,
    /// Restore the recorded count, if the workload has the count that Helm writes.
    #[arg(long, value_name = "WORKLOAD=COUNT")]
    restore: Vec<Autoscaled>,
    /// Make the kubelets update the settings files of the pods with these labels.
    #[arg(long, value_name = "SELECTOR")]
    refresh: Option<String>,
    /// The directory with the files token, ca.crt and namespace.
    #[arg(long, value_name = "DIR", env = "ACCOUNT")]
    account: PathBuf,
    /// The API server's address.
    #[arg(long, env = "KUBERNETES_SERVICE_HOST")]
    host: String,
    /// The API server's port.
    #[arg(long, env = "KUBERNETES_SERVICE_PORT")]
    port: u16,
    /// Seconds for which failures are retried, while a new Role and network policy take effect.
    #[arg(long, value_name = "SECONDS", env = "RETRY_FOR", default_value_t = 60)]
    retry_for: u64,
}

/// Does what the options ask. Every step can be repeated.
pub async fn run(arguments: WorkloadsHookArgs) -> Result<(), AdminError> {
    let api = Api::new(&arguments.account, &arguments.host, arguments.port)?;
    let deadline = Instant::now() + Duration::from_secs(arguments.retry_for);
    while let Err(failure) = attempt(&api, &arguments).await {
        if Instant::now() >= deadline {
            return Err(AdminError::Unreachable(failure.0));
        }
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

async fn attempt(api: &Api, arguments: &WorkloadsHookArgs) -> Result<(), Failure> {
    for workload in &arguments.disown {
        replicas::disown(api, workload).await?;
    }
    for workload in &arguments.record {
        replicas::record(api, workload).await?;
    }
    for autoscaled in &arguments.restore {
        replicas::restore(api, autoscaled).await?;
    }
    if let Some(selector) = &arguments.refresh {
        refresh(api, selector).await?;
    }
    Ok(())
}

/// A kubelet updates a pod's ConfigMap volumes every 60 to 90 seconds, and whenever the pod changes.
async fn refresh(api: &Api, selector: &str) -> Result<(), Failure> {
    let now = jiff::Timestamp::now().to_string();
    let patch = json!({"metadata": {"annotations": {"postino/settings-refreshed": now}}});
    let mut list = api.pod("");
    list.query_pairs_mut()
        .append_pair("labelSelector", selector);
    let pods = api.get(list).await?.unwrap_or_default();
    let pods = pods["items"].as_array().into_iter().flatten();
    for name in pods.filter_map(|pod| pod["metadata"]["name"].as_str()) {
        api.patch(api.pod(name), &patch).await?;
    }
    Ok(())
}
