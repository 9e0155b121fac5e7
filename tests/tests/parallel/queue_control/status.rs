//! What operators see of sites, and of the messages that wait for them.

use anyhow::Result;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Cluster, PASSWORD, smtp};
use rustix::process::Signal;
use serde_json::{Value, json};

/// The JSON of a command that succeeds.
async fn json_at(cluster: &Cluster, store: &str, words: &str) -> Option<Value> {
    let arguments: Vec<&str> = words.split(' ').chain(["--json"]).collect();
    let output = cluster.command_at(store, &arguments).await.ok()?;
    serde_json::from_str(&output.success().ok()?).ok()
}

#[tokio::test]
async fn operators_see_limits_replies_waiting_messages_and_missing_processes() -> Result<()> {
    let limited = NextHop::start(Mode::Accept).await?;
    let closed = NextHop::start(Mode::Closed).await?;
    let routes = [
        format!("a.test={}", limited.address()),
        format!("b.test={}", closed.address()),
    ];
    let limits = "{ hourly = { recipients = ['a.test'], messages = 1, period = '1h' } }";
    let builder = Cluster::builder().stores(3).queues(2).tls();
    let builder = builder
        .set("store.shards", 2)
        .set("routing.routes", json!(routes))
        // One refused greeting pauses a site, for longer than the test waits.
        .set("queue.remote.site_initial", 1)
        .set("queue.remote.site_min_pause", "10m")
        .set("queue.min_backoff", "10m")
        .set("queue.remote.destinations", limits);
    let cluster = builder.start().await?;
    let submission = cluster.address("ingress-1", "submission")?;
    let message = format!("From: <{ALICE}>\r\n\r\nText\r\n");
    for _ in 0..8 {
        let to = ["x@a.test", "x@b.test"];
        smtp::submit(submission, ALICE, PASSWORD, &to, message.as_bytes()).await?;
    }

    // At least two of the stores forward the call.
    for store in ["store-1", "store-2", "store-3"] {
        let counted = async || {
            let answer = json_at(&cluster, store, "queue sites").await?;
            let mut sites = answer["sites"].as_array()?.iter();
            let site = sites.find(|site| site["messages_per_minute"] == 0.0167)?;
            let is_whole = site["waiting"] == 8 - limited.accepted();
            (is_whole && answer["answered_processes"] == 2).then_some(())
        };
        until("the waiting messages are counted", seconds(60), counted).await?;
    }
    let quoted = async || {
        let output = cluster.command(&["queue", "sites"]).await.ok()?;
        let table = output.success().ok()?;
        (table.contains(" 421 ") && table.contains("0.0167")).then_some(())
    };
    until("the table quotes the reply", seconds(60), quoted).await?;
    let explained = async || {
        let list = json_at(&cluster, "store-1", "queue list --domain a.test").await?;
        let mut rows = list.as_array()?.iter();
        let row = rows.find(|row| row["waits_for"].to_string().contains("to hourly"))?;
        let trace = ["trace", row["queue_id"].as_str()?];
        let text = cluster.command(&trace).await.ok()?.success().ok()?;
        let mut lines = text
            .lines()
            .filter(|it| it.starts_with("waits for its turn"));
        lines
            .any(|it| it.contains("0.0167 per minute"))
            .then_some(())
    };
    until("a message says what it waits for", seconds(60), explained).await?;

    let removed = async || {
        let remove = ["queue", "remove", "--domain", "a.test", "--yes"];
        cluster.command(&remove).await.ok()?;
        let answer = json_at(&cluster, "store-1", "queue sites").await?;
        let sites = answer["sites"].as_array()?.iter();
        let mut hourly = sites.filter(|site| site["messages_per_minute"] == 0.0167);
        let is_empty = hourly.all(|site| site["waiting"] == 0);
        (is_empty && answer["answered_processes"] == 2).then_some(())
    };
    until("removed messages leave the line", seconds(60), removed).await?;

    // The process runs again between the tries, so that its announcement does not expire for good.
    for (command, code) in [("sites", 1), ("list", 0)] {
        let missing = async || {
            cluster.signal("queue-1", Signal::STOP).ok()?;
            let output = cluster.command(&["queue", command]).await;
            cluster.signal("queue-1", Signal::CONT).ok()?;
            let output = output.ok()?;
            (output.stderr.contains("is missing: ") && output.code == code).then_some(())
        };
        until("the stopped process is named", seconds(60), missing).await?;
    }
    Ok(())
}
