//! What `cluster status` and `upgrade check` say while stores fail.

use anyhow::{Context, Result};
use postino_tests::Cluster;
use postino_tests::status::{list, node, number, until_status};
use rustix::process::Signal;
use serde_json::Value;

const STATUS: &[&str] = &["cluster", "status"];
const CHECK: &[&str] = &["upgrade", "check"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_stores_are_named_with_and_without_a_quorum() -> Result<()> {
    let cluster = Cluster::builder().start().await?;
    let all_up = |status: &Value| {
        let nodes = list(status, "nodes").iter();
        nodes.filter(|node| node["health"] == "up").count() == 3
    };
    let status = until_status(&cluster, "store-1", "three stores are up", all_up).await?;
    let second = number(&cluster, &status, "store-2")?;
    let third = number(&cluster, &status, "store-3")?;
    let frozen = format!("http://{}", cluster.address("store-2", "admin")?);
    let killed = format!("http://{}", cluster.address("store-3", "admin")?);

    cluster.kill("store-3").await?;
    let is_down = |status: &Value| node(status, &third).is_some_and(|it| it["health"] == "down");
    let status = until_status(&cluster, "store-1", "store-3 is down", is_down).await?;
    let name = node(&status, &third).and_then(|it| it["name"].as_str());
    let down = format!("node {third} ({}) is down", name.context("a name")?);
    let shown = cluster.command_at("store-1", STATUS).await?.success()?;
    assert!(
        shown.contains(&down) && shown.contains("-> start it"),
        "{shown}"
    );
    let check = cluster.command_at("store-1", CHECK).await?;
    assert!(
        check.code == 1 && check.text().contains(&down),
        "{}",
        check.text()
    );

    cluster.signal("store-2", Signal::STOP)?;
    let two = |status: &Value| list(status, "unreachable").len() == 2;
    until_status(&cluster, "store-1", "two stores are unreachable", two).await?;
    let (shown, check, silent) = tokio::try_join!(
        cluster.command_at("store-1", STATUS),
        cluster.command_at("store-1", CHECK),
        cluster.command_at("store-2", STATUS),
    )?;
    assert_eq!((check.code, silent.code), (1, 1));
    for said in [shown.success()?, check.stderr] {
        for store in [
            format!("node {second} ({frozen})"),
            format!("node {third} ({killed})"),
        ] {
            assert!(said.contains(&store), "{said}");
        }
        assert!(said.contains("store-3 = node"), "{said}");
        assert!(said.contains("-> start these stores"), "{said}");
    }
    let unreachable = format!("the store at {frozen} is unreachable");
    assert!(silent.stderr.contains(&unreachable), "{}", silent.stderr);
    Ok(())
}
