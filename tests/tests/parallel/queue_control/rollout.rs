//! Queue processes stop, start and are killed while messages wait for a site.

use anyhow::Result;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::{get, metric};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Cluster, PASSWORD, smtp};
use serde_json::Value;
use tokio::net::TcpListener;

const QUEUES: [&str; 2] = ["queue-1", "queue-2"];
/// Messages for a.test in each round.
const ROUND: usize = 12;

async fn send(cluster: &Cluster, to: &str, count: usize) -> Result<()> {
    let submission = cluster.address("ingress-1", "submission")?;
    for _ in 0..count {
        let message = letter(&fresh_id(), ALICE, to, 500);
        smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await?;
    }
    Ok(())
}

/// Sends a round, and waits until the server withholds its reply to a final dot.
async fn stall(cluster: &Cluster, hop: &NextHop) -> Result<()> {
    let before = hop.seen().arrivals.len();
    hop.set(Mode::Stall);
    send(cluster, "x@a.test", ROUND).await?;
    let arrived = async || (hop.seen().arrivals.len() > before).then_some(());
    until("a final dot is sent", seconds(60), arrived).await
}

/// Waits until at most `most` messages for a.test are queued. A deferred one would stay for 5 minutes.
async fn until_left(cluster: &Cluster, most: usize) -> Result<()> {
    let few = async || {
        let list = ["queue", "list", "--domain", "a.test", "--json"];
        let list = cluster.command(&list).await.ok()?.success().ok()?;
        let list: Vec<Value> = serde_json::from_str(&list).ok()?;
        (list.len() <= most).then_some(())
    };
    until("the messages are delivered", seconds(90), few).await
}

/// The process at which most of a round waits for a connection.
async fn site_owner(cluster: &Cluster) -> Option<&'static str> {
    for name in QUEUES {
        let http = cluster.address(name, "http").ok()?;
        let (_, page) = get(http, "/metrics").await.ok()?;
        if metric(&page, "postino_queue_site_waiting_letters")? >= 3.0 {
            return Some(name);
        }
    }
    None
}

#[tokio::test]
async fn a_rollout_repeats_nothing_and_a_kill_defers_only_what_had_started() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    // The kernel accepts its connections, and no greeting follows.
    let silent = TcpListener::bind("127.0.0.1:0").await?;
    let healthy = format!("a.test={}", hop.address());
    let dead = format!("silent.test={}", silent.local_addr()?);
    let limits = "{ one = { recipients = ['a.test'], connections = 1 } }";
    let cluster = Cluster::builder()
        .stores(1)
        .queues(2)
        .set("store.shards", 8)
        .set("queue.announce_interval", "500ms")
        .set("queue.remote.destinations", limits)
        .arguments(["--route", &healthy, "--route", &dead])
        .start()
        .await?;
    // Too few to wait for a connection.
    send(&cluster, "x@silent.test", 2).await?;

    for (round, name) in QUEUES.into_iter().enumerate() {
        stall(&cluster, &hop).await?;
        let answer = async {
            let stops = async || cluster.log(name).contains("the queue stops").then_some(());
            let stops = until("the queue stops", seconds(60), stops).await;
            hop.set(Mode::Accept);
            stops
        };
        tokio::try_join!(cluster.stop(name), answer)?;
        // No handover has waited for the silent server.
        for log in QUEUES.map(|name| cluster.log(name)) {
            assert!(!log.contains("were aborted"), "{log}");
            assert!(!log.contains("the handover has timed out"), "{log}");
        }
        cluster.start(name).await?;
        until_left(&cluster, 0).await?;
        assert_eq!(hop.seen().arrivals.len(), (round + 1) * ROUND);
    }

    stall(&cluster, &hop).await?;
    let owner = async || site_owner(&cluster).await;
    let owner = until("messages wait at the site", seconds(60), owner).await?;
    cluster.kill(owner).await?;
    hop.set(Mode::Accept);
    // The outcome of the message on the one connection is unknown.
    until_left(&cluster, 1).await
}
