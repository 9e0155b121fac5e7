//! Processes that are frozen with SIGSTOP. Failures are detected with the default timeouts.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::get;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::smtp::Smtp;
use postino_tests::status::{is_settled, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, imap, smtp};
use rustix::process::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const SHARDS: usize = 4;

/// Logs in to POP3. The session holds the maildrop's lock until it is dropped.
async fn pop3(server: SocketAddr) -> Result<BufReader<TcpStream>> {
    let mut session = BufReader::new(TcpStream::connect(server).await?);
    let (user, password) = (format!("USER {BOB}\r\n"), format!("PASS {PASSWORD}\r\n"));
    for command in ["", &user, &password] {
        session.write_all(command.as_bytes()).await?;
        let mut reply = String::new();
        session.read_line(&mut reply).await?;
        ensure!(reply.starts_with("+OK"), "{reply}");
    }
    Ok(session)
}

/// The value of the metric whose line starts with `series`.
async fn metric(cluster: &Cluster, process: &str, series: &str) -> Option<usize> {
    let http = cluster.address(process, "http").ok()?;
    let (_, page) = get(http, "/metrics").await.ok()?;
    let line = page.lines().find(|line| line.starts_with(series))?;
    line.rsplit_once(' ')?.1.parse().ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_routing_queue_and_access_processes_hold_up_nothing() -> Result<()> {
    const MESSAGES: usize = 20;
    let cluster = Cluster::builder().stores(1).routings(2);
    let cluster = cluster.set("access.pop3.lock_wait", "0s");
    let cluster = cluster.set("store.shards", SHARDS).start().await?;
    let leases = async |queue| metric(&cluster, queue, "postino_queue_shards").await;
    let has_all = async |queue| (leases(queue).await? == SHARDS).then_some(());
    until("queue-1 has all shards", seconds(30), async || {
        has_all("queue-1").await
    })
    .await?;
    cluster.add("access", 2).await?;
    let _locked = pop3(cluster.address("access-2", "pop3")?).await?;
    let other = cluster.address("access-1", "pop3")?;
    let refused = pop3(other).await.err().context("a second lock")?;
    ensure!(refused.to_string().contains("[IN-USE]"), "{refused}");

    let frozen = ["routing-1", "queue-1", "access-2"];
    for process in frozen {
        cluster.signal(process, Signal::STOP)?;
    }
    cluster.add("queue", 2).await?;
    for _ in 0..MESSAGES {
        let message = letter(&fresh_id(), ALICE, BOB, 1000);
        smtp::send(cluster.smtp()?, ALICE, &[ALICE, BOB], &message).await?;
    }
    until("the maildrop is free", seconds(30), async || {
        pop3(other).await.ok()
    })
    .await?;
    until("queue-2 has all shards", seconds(30), async || {
        has_all("queue-2").await
    })
    .await?;
    cluster.until_queue_is_empty(seconds(30)).await?;

    let routing = format!("http://{}", cluster.address("routing-1", "admin")?);
    let series = format!("postino_client_endpoint_down{{role=\"routing\",endpoint=\"{routing}\"}}");
    let logged = |text: &str| {
        let log = cluster.log("ingress-1");
        let lines = log.lines();
        lines
            .filter(|it| it.contains(text) && it.contains(&routing))
            .count()
    };
    let warned = async || (logged("does not answer") > 0).then_some(());
    until("a warning names the endpoint", seconds(30), warned).await?;
    assert_eq!(metric(&cluster, "ingress-1", &series).await, Some(1));
    for process in frozen {
        cluster.signal(process, Signal::CONT)?;
    }
    let is_back = async || (logged("answers again") > 0).then_some(());
    until("the endpoint is used again", seconds(30), is_back).await?;
    assert_eq!(metric(&cluster, "ingress-1", &series).await, Some(0));
    assert_eq!(logged("does not answer"), 1);
    let has_lost = async || cluster.log("queue-1").contains("lease lost").then_some(());
    until("queue-1 knows its loss", seconds(30), has_lost).await?;
    for user in [ALICE, BOB] {
        let inbox = imap::inbox(cluster.imap()?, user, PASSWORD, MESSAGES).await?;
        assert_eq!(inbox.len(), MESSAGES, "{user}");
    }
    cluster.down().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_followers_neither_tie_a_message_nor_repeat_a_delivery() -> Result<()> {
    let hop = async || NextHop::start(Mode::Stall).await;
    let (accepts, refuses, slow) = (hop().await?, hop().await?, hop().await?);
    let hops = [
        ("a.test", &accepts),
        ("b.test", &refuses),
        ("c.test", &slow),
    ];
    let routes = hops.map(|(domain, hop)| format!("--route={domain}={}", hop.address()));
    let arrivals = || hops.map(|(_, hop)| hop.seen().arrivals.len());
    // The test's SMTP client waits for one minute.
    let cluster = Cluster::builder().set("ingress.hand_over_timeout", "10m");
    let cluster = cluster.set("net.drain", "2m").arguments(routes);
    let cluster = cluster.set("store.shards", 1).start().await?;
    let is_ready = |status: &_| is_settled(status, 2, 3);
    until_status(&cluster, "store-1", "the shards are settled", is_ready).await?;
    let submission = cluster.address("ingress-1", "submission")?;
    let submit = async |to: &[&str]| {
        let message = letter(&fresh_id(), ALICE, to[0], 500);
        smtp::submit(submission, ALICE, PASSWORD, to, &message).await
    };
    submit(&["x@a.test", "x@b.test", "x@c.test"]).await?;
    let are_sent = async || (arrivals() == [1, 1, 1]).then_some(());
    until("the final dots are sent", seconds(30), are_sent).await?;
    let mut session = Smtp::greet(cluster.smtp()?).await?;
    let leader = cluster.leader(1).await?;
    // Fills the caches of the next message. They last a second, so no command may come between the two.
    let first = letter(&fresh_id(), ALICE, BOB, 1000);
    assert_eq!(session.transaction(ALICE, &[BOB], &first).await?.code, 250);
    session.expect(&format!("MAIL FROM:<{ALICE}>"), 250).await?;
    session.expect(&format!("RCPT TO:<{BOB}>"), 250).await?;
    session.expect("DATA", 354).await?;
    let mut followers = vec!["store-1", "store-2", "store-3"];
    followers.retain(|store| *store != leader);
    for store in &followers {
        cluster.signal(store, Signal::STOP)?;
    }
    accepts.set(Mode::Accept);
    refuses.set(Mode::Refuse);
    let stalled = fresh_id();
    let reply = session.data(&letter(&stalled, ALICE, BOB, 1000)).await?;
    assert_eq!(reply.code, 451, "{reply:?}");
    let logs = async |queue, text| cluster.log(queue).contains(text).then_some(());
    let has_lost = async || logs("queue-1", "lease lost").await;
    until("the lease ends", seconds(30), has_lost).await?;
    for store in &followers {
        cluster.signal(store, Signal::CONT)?;
    }
    // The slow reply comes only when another process works the shard.
    cluster.add("queue", 2).await?;
    let answer = async {
        let has_shard = async || logs("queue-2", "shard lease acquired").await;
        until("queue-2 has the shard", seconds(60), has_shard).await?;
        submit(&["y@a.test"]).await?;
        accepts.until_accepted(2).await?;
        slow.set(Mode::Accept);
        anyhow::Ok(())
    };
    tokio::try_join!(cluster.stop("queue-1"), answer)?;
    cluster.until_queue_is_empty(seconds(30)).await?;
    assert_eq!(arrivals(), [2, 1, 1]);
    let dsns = imap::inbox(cluster.imap()?, ALICE, PASSWORD, 1).await?;
    assert_eq!(dsns.len(), 1);
    assert_stalled_history(&cluster, &stalled).await?;
    cluster.down().await
}

/// The output of `postino trace --json`.
async fn trace(cluster: &Cluster, arguments: &[&str]) -> Result<Value> {
    let arguments = [&["trace", "--json"], arguments].concat();
    let output = cluster.command(&arguments).await?.success()?;
    Ok(serde_json::from_str(&output)?)
}

/// Checks the history of Bob's second message, which has got 451 from a shard without quorum. Its outcome was unknown
/// unless the leader had stepped down before, and the next leader may or may not have committed it.
async fn assert_stalled_history(cluster: &Cluster, message_id: &str) -> Result<()> {
    let refused = async || {
        let found = trace(cluster, &["--message-id", message_id]).await.ok()?;
        found.to_string().contains("451 4.").then_some(found)
    };
    let found = until("the history has the refusal", seconds(30), refused).await?;
    assert!(!found.to_string().contains("250 2.0.0"), "{found}");
    let is_unknown = cluster.log("ingress-1").contains("it is unknown whether");
    let conditions = ["--outcome", "unknown", "--message-id", message_id];
    let listed = trace(cluster, &conditions).await?;
    assert_eq!(listed[0]["outcome_unknown"] == true, is_unknown, "{found}");
    let inbox = imap::inbox(cluster.imap()?, BOB, PASSWORD, 1).await?;
    let state = match (is_unknown, inbox.len()) {
        (true, 2) => "delivered",
        (true, 1) => "unknown",
        (false, 1) => "refused",
        other => bail!("{other:?}: {found}"),
    };
    assert_eq!(found[0]["state"], state, "{found}");
    if is_unknown {
        let id = listed[0]["queue_id"].as_str().context("a queue id")?;
        for arguments in [vec![id], vec![id, "--outcome", "unknown"]] {
            let history = trace(cluster, &arguments).await?;
            assert_eq!(
                history["state"] == "unknown",
                state == "unknown",
                "{history}"
            );
            let history = history.to_string();
            assert!(history.contains("outcome unknown: shard 1: "), "{history}");
        }
    }
    Ok(())
}

/// A large message is streamed once, so ingress must find the new leader first, with its own certificate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_message_finds_the_successor_of_a_frozen_leader_under_mutual_tls() -> Result<()> {
    let cluster = Cluster::builder().tls().set("store.shards", 1);
    let cluster = cluster.start().await?;
    let send = async || {
        let message = letter(&fresh_id(), ALICE, BOB, 3 << 20);
        smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await
    };
    until_status(&cluster, "store-1", "the cluster is settled", |it| {
        is_settled(it, 2, 3)
    })
    .await?;
    send().await?;
    let leader = cluster.leader(1).await?;
    cluster.signal(&leader, Signal::STOP)?;
    send().await?;
    cluster.signal(&leader, Signal::CONT)?;
    for store in ["store-1", "store-2", "store-3"] {
        let log = cluster.log(store);
        assert!(!log.contains("lacks the required role"), "{log}");
    }
    Ok(())
}
