//! `postino cluster status` and the console list the processes of each role.

use anyhow::{Context, Result};
use postino_tests::jmap::http;
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Cluster};
use serde_json::Value;

use crate::operator::{settings, telemetry};

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];

/// The state and the number of processes of routing, the queue, ingress and access.
fn summary(status: &Value) -> String {
    let role = |role: &Value| {
        let state = role["state"].as_str().unwrap_or_default();
        format!("{state} {}", list(role, "processes").len())
    };
    let roles: Vec<String> = list(status, "roles").iter().map(role).collect();
    roles.join(", ")
}

async fn until_roles(cluster: &Cluster, expected: &str) -> Result<Value> {
    until_status(cluster, "store-1", expected, |it| summary(it) == expected).await
}

/// The console's cluster page, once it shows this health.
async fn until_health(cluster: &Cluster, token: &str, health: &str) -> Result<Value> {
    let web = cluster.address("access-1", "web")?;
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("Authorization", bearer.as_str())];
    let has_it = async || {
        let reply = http(web, "GET", "/api/admin/cluster", &headers, b"").await;
        let page: Value = serde_json::from_str(&reply.ok()?.text()).ok()?;
        (page["health"] == health).then_some(page)
    };
    until(health, seconds(90), has_it).await
}

#[tokio::test]
async fn a_role_without_processes_is_named_until_it_returns_or_is_forgotten() -> Result<()> {
    let builder = Cluster::builder().tls().ingresses(2);
    let builder = builder.set("listen.web", "127.0.0.1:0");
    let cluster = builder.set("web.console", true).start().await?;
    let has_risen = |status: &Value| status["shards"][0]["level"] == HIGHEST;
    until_status(&cluster, "store-1", "the level has risen", has_risen).await?;
    let status = until_roles(&cluster, "running 1, running 1, running 2, running 1").await?;
    assert!(settings::differences(&status).is_empty(), "{status}");
    let queue = &status["roles"][1]["processes"][0];
    assert_eq!(queue["pid"], cluster.node("queue-1")?.pid);
    assert_eq!(queue["version"], env!("CARGO_PKG_VERSION"));
    telemetry::overrides_apply_expire_and_are_audited(&cluster).await?;
    let grant = ["admin", "grant", ALICE, "--global"];
    cluster.command(&grant).await?.success()?;
    let token = cluster.command(&["admin", "token", ALICE, "test"]).await?;
    let token = token.success()?;
    until_health(&cluster, &token, "healthy").await?;
    let forget = ["cluster", "forget", "queue"];
    // A new leader of shard 0 knows no process until the next report.
    let is_refused = async || {
        let refusal = cluster.command(&forget).await.ok()?.stderr;
        refusal.contains("still has a process").then_some(())
    };
    until("a running role stays", seconds(60), is_refused).await?;

    cluster.stop("ingress-2").await?;
    cluster.kill("queue-1").await?;
    cluster.kill("routing-1").await?;
    let lost = "lost 0, lost 0, running 1, running 1";
    until_roles(&cluster, lost).await?;
    let shown = cluster.command(&["cluster", "status"]).await?.success()?;
    assert!(
        shown.contains("the role queue has lost its last process"),
        "{shown}"
    );
    assert!(!shown.contains("the role ingress"), "{shown}");
    let page = until_health(&cluster, &token, "unavailable").await?;
    assert_eq!(summary(&page), lost);

    for store in STORES {
        cluster.kill(store).await?;
    }
    let [first, second] = ["store-1", "store-2"].map(|store| cluster.start(store));
    let third = settings::start_with_others(&cluster, "store-3");
    tokio::try_join!(first, second, third)?;
    until_roles(&cluster, lost).await?;

    settings::start_with_others(&cluster, "routing-1").await?;
    // At least two of the stores forward the call.
    for store in STORES {
        let forgotten = cluster.command_at(store, &forget).await?;
        forgotten.success().context(store)?;
    }
    until_roles(&cluster, "running 1, unknown 0, running 1, running 1").await?;
    until_health(&cluster, &token, "healthy").await?;
    settings::others_are_shown(&cluster).await
}
