use anyhow::Result;
use postino_tests::load::cost::{get, metric};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, Postino};
use serde_json::{Value, json};

use crate::queue_control::{queue, submit, submit_as, tried};

/// Routes a.test and b.test to `hop`, over one connection.
async fn start(hop: &NextHop) -> Result<Postino> {
    let routes = ["a", "b"].map(|name| format!("{name}.test={}", hop.address()));
    let builder = Postino::builder().set("routing.routes", json!(routes));
    let postino = builder.set("queue.remote.site_limit", 1).start().await?;
    postino.until_risen().await?;
    Ok(postino)
}

async fn until_metric(postino: &Postino, name: &str, value: f64) -> Result<()> {
    let reached = async || {
        let (_, page) = get(postino.address("http"), "/metrics").await.ok()?;
        (metric(&page, name)? == value).then_some(())
    };
    until(&format!("{name} is {value}"), seconds(30), reached).await
}

#[tokio::test]
async fn a_hold_outlasts_an_attempt_and_a_retry() -> Result<()> {
    let hop = NextHop::start(Mode::Stall).await?;
    let postino = start(&hop).await?;
    let id = submit(&postino, &["x@a.test"]).await?;
    let begun = async || hop.seen().arrivals.pop();
    until("the attempt is under way", seconds(30), begun).await?;
    assert_eq!(queue(&postino, &format!("hold {id}")).await?["messages"], 1);
    hop.set(Mode::Defer);
    assert_eq!(tried(&postino, &id, "x@a.test", 1).await?["status"], "held");

    let other = submit(&postino, &["y@b.test"]).await?;
    tried(&postino, &other, "y@b.test", 1).await?;
    let held = postino
        .done(&["queue", "list", "--domain", "a.test"])
        .await?;
    assert!(held.contains("held") && !held.contains(&other), "{held}");
    let stats = queue(&postino, "stats --reply LATER").await?;
    let expected = json!({
        "domain": "a.test", "total": 1, "held": 1, "suspended": 0,
        "by_age": [1, 0, 0, 0, 0, 0, 0, 0, 0, 0],
    });
    assert_eq!(
        (&stats["total"], &stats["destinations"][0]),
        (&json!(2), &expected)
    );
    let table = postino.done(&["queue", "stats"]).await?;
    assert!(
        table.contains("1280+") && table.contains("b.test"),
        "{table}"
    );
    assert_eq!(
        queue(&postino, "hold --older-than 1h").await?["messages"],
        0
    );
    for refused in [&["hold"][..], &["hold", "x"], &["retry", &id], &["suspend"]] {
        let output = postino.command(&[&["queue"], refused].concat()).await?;
        assert_ne!(output.code, 0, "{refused:?}");
    }

    // A bare release is for restores, and retries the other message.
    hop.set(Mode::Accept);
    assert_eq!(queue(&postino, "release").await?["letters"], 1);
    hop.until_accepted(1).await?;
    assert_eq!(queue(&postino, &format!("show {id}")).await?["held"], true);
    assert_eq!(
        queue(&postino, "release --reply 4.3.0").await?["messages"],
        1
    );
    postino.until_queue_is_empty(seconds(30)).await?;
    assert_eq!(hop.accepted(), 2);
    let audit = postino.done(&["audit", "list", "--json"]).await?;
    for text in ["HoldMessages", "ReleaseMessages", "reply:4.3.0"] {
        assert!(audit.contains(text), "{text}: {audit}");
    }
    Ok(())
}

#[tokio::test]
async fn only_the_selected_recipients_are_rerouted() -> Result<()> {
    let (hop, spare) = (
        NextHop::start(Mode::Defer).await?,
        NextHop::start(Mode::Accept).await?,
    );
    let postino = start(&hop).await?;
    let id = submit(&postino, &["x@a.test", "y@b.test"]).await?;
    tried(&postino, &id, "x@a.test", 1).await?;
    tried(&postino, &id, "y@b.test", 1).await?;
    let portless = ["queue", "reroute", &id, "--to", "mx.a.test"];
    assert!(
        postino
            .command(&portless)
            .await?
            .stderr
            .contains("HOST:PORT")
    );

    queue(&postino, "reroute --domain a.test --to typo").await?;
    let state = tried(&postino, &id, "x@a.test", 2).await?;
    assert_eq!(
        (&state["status"], &state["next_hop"]),
        (&json!("pending"), &json!("typo"))
    );
    assert!(
        state["last_reply"]
            .to_string()
            .contains("no such smart host"),
        "{state}"
    );
    queue(&postino, "reroute --all --undo").await?;
    let state = tried(&postino, &id, "x@a.test", 3).await?;
    assert_eq!(state["last_reply"], "451 4.3.0 try later");

    let reroute = format!("reroute --domain a.test --to {}", spare.address());
    assert_eq!(queue(&postino, &reroute).await?["recipients"], 1);
    assert_eq!(
        tried(&postino, &id, "x@a.test", 4).await?["status"],
        "delivered"
    );
    assert_eq!(
        tried(&postino, &id, "y@b.test", 1).await?["status"],
        "pending"
    );
    assert_eq!(spare.accepted(), 1);
    Ok(())
}

#[tokio::test]
async fn only_the_selected_recipients_are_retried() -> Result<()> {
    let hop = NextHop::start(Mode::Defer).await?;
    let postino = start(&hop).await?;
    let id = submit(&postino, &["x@a.test", "y@b.test"]).await?;
    tried(&postino, &id, "x@a.test", 1).await?;
    let other = tried(&postino, &id, "y@b.test", 1).await?;
    hop.set(Mode::Accept);
    let none = queue(&postino, "retry --domain c.test").await?;
    assert_eq!(none["letters"], 0);
    let one = queue(&postino, "retry --domain a.test").await?;
    assert_eq!(one, json!({ "letters": 1, "messages": 1, "recipients": 1 }));
    let state = tried(&postino, &id, "x@a.test", 2).await?;
    assert_eq!(state["status"], "delivered");
    let state = tried(&postino, &id, "y@b.test", 1).await?;
    assert_eq!(state["next_attempt_ms"], other["next_attempt_ms"]);
    assert_eq!(queue(&postino, "retry").await?["letters"], 1);
    postino.until_queue_is_empty(seconds(30)).await?;
    assert_eq!(hop.accepted(), 2);
    Ok(())
}

#[tokio::test]
async fn a_suspension_stops_new_mail_and_survives_a_restart() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let mut postino = start(&hop).await?;
    queue(&postino, "suspend --domain A.test").await?;
    queue(&postino, &format!("suspend --sender {BOB}")).await?;
    let first = submit(&postino, &["x@a.test", "y@b.test"]).await?;
    assert_eq!(
        tried(&postino, &first, "y@b.test", 1).await?["status"],
        "delivered"
    );
    postino.stop().await?;
    postino.start_again().await?;
    let second = submit_as(&postino, BOB, &["y@b.test"]).await?;
    // The queue keeps no suspended message in memory.
    until_metric(&postino, "postino_queue_active_letters", 0.0).await?;
    until_metric(&postino, "postino_queue_waiting_letters", 0.0).await?;
    submit_as(&postino, ALICE, &["z@b.test"]).await?;
    hop.until_accepted(2).await?;
    for (id, address) in [(&first, "x@a.test"), (&second, "y@b.test")] {
        assert_eq!(
            tried(&postino, id, address, 0).await?["status"],
            "suspended"
        );
    }
    let stats = queue(&postino, "stats --domain a.test").await?;
    assert_eq!(stats["destinations"][0]["suspended"], 1);
    assert_eq!(stats["suspensions"][1]["domain"], "a.test");

    let unknown = postino
        .command(&["queue", "resume", "--domain", "b.test"])
        .await?;
    assert!(
        unknown.stderr.contains("no such suspension"),
        "{}",
        unknown.stderr
    );
    assert_eq!(
        queue(&postino, "resume --domain a.test").await?["messages"],
        1
    );
    hop.until_accepted(3).await?;
    assert_eq!(
        tried(&postino, &second, "y@b.test", 0).await?["status"],
        "suspended"
    );
    queue(&postino, &format!("resume --sender {BOB}")).await?;
    postino.until_queue_is_empty(seconds(30)).await?;
    assert_eq!(hop.accepted(), 4);
    assert_eq!(queue(&postino, "stats").await?["suspensions"], json!([]));
    let audit = postino.done(&["audit", "list", "--json"]).await?;
    assert!(audit.contains("SuspendDelivery") && audit.contains("ResumeDelivery"));
    suspend_a_customer(&postino, &hop).await
}

/// An organisation and its domain select the mail of all their accounts. A domain with the organisation's name does not.
async fn suspend_a_customer(postino: &Postino, hop: &NextHop) -> Result<()> {
    postino
        .done(&["organisation", "add", "acme.test", "example.org"])
        .await?;
    queue(postino, "suspend --sender org:Acme.test").await?;
    let before = hop.accepted();
    for from in [ALICE, BOB] {
        let id = submit_as(postino, from, &["x@a.test", "y@a.test"]).await?;
        assert_eq!(
            tried(postino, &id, "x@a.test", 0).await?["status"],
            "suspended"
        );
    }
    let acme = json!([{ "customer": "org:acme.test", "messages": 2, "recipients": 4 }]);
    for (sender, expected) in [
        ("org:acme.test", &acme),
        ("acme.test", &json!([])),
        ("example.org", &acme),
        ("a.test", &json!([])),
    ] {
        let stats = queue(postino, &format!("stats --sender {sender}")).await?;
        assert_eq!(&stats["customers"], expected, "{sender}");
    }
    assert_eq!(
        queue(postino, "resume --sender org:acme.test").await?["messages"],
        2
    );
    postino.until_queue_is_empty(seconds(30)).await?;
    assert_eq!(hop.accepted(), before + 2);
    Ok(())
}

#[tokio::test]
async fn a_cluster_suspends_everywhere_and_names_shards_without_a_quorum() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let builder = Cluster::builder()
        .stores(3)
        .queues(2)
        .tls()
        .set("store.shards", 4);
    let route = format!("a.test={}", hop.address());
    let cluster = builder.arguments(["--route", &route]).start().await?;
    let suspend = async || {
        let output = cluster
            .command(&["queue", "suspend", "--domain", "a.test"])
            .await;
        output.ok()?.success().ok()
    };
    until("the feature level allows it", seconds(30), suspend).await?;
    let submission = cluster.address("ingress-1", "submission")?;
    for _ in 0..8 {
        let (to, message) = (["x@a.test"], format!("From: <{ALICE}>\r\n\r\nText\r\n"));
        let password = postino_tests::PASSWORD;
        postino_tests::smtp::submit(submission, ALICE, password, &to, message.as_bytes()).await?;
    }
    let stats = cluster
        .command_at("store-2", &["queue", "stats", "--json"])
        .await?;
    let stats: Value = serde_json::from_str(&stats.success()?)?;
    assert_eq!(stats["destinations"][0]["suspended"], 8);
    assert_eq!(hop.seen().connections, 0);
    let resume = ["queue", "resume", "--domain", "a.test"];
    cluster.command_at("store-3", &resume).await?.success()?;
    hop.until_accepted(8).await?;

    cluster.kill("store-2").await?;
    cluster.kill("store-3").await?;
    let incomplete = async || {
        let list = cluster.command(&["queue", "list", "--json"]).await.ok()?;
        let is_named = |shard| {
            list.stderr
                .contains(&format!("shard {shard} does not answer"))
        };
        (1..=4).all(is_named).then_some(list)
    };
    let list = until("the shards are named", seconds(40), incomplete).await?;
    assert_eq!((list.code, list.text().trim()), (1, "[]"));
    Ok(())
}

#[tokio::test]
async fn trace_shows_held_suspended_and_removed_mail() -> Result<()> {
    let hop = NextHop::start(Mode::Defer).await?;
    let postino = start(&hop).await?;
    let shows = async |to: &str, state: &str| -> Result<()> {
        let found = async || {
            let output = postino.done(&["trace", "--json", "--to", to]).await.ok()?;
            let found: Value = serde_json::from_str(&output).ok()?;
            (found[0]["state"] == state).then_some(found)
        };
        let found = until(state, seconds(30), found).await?;
        assert_eq!(
            found[0]["stopped"],
            json!([{ "recipient": to, "state": state }])
        );
        let text = postino.done(&["trace", "--to", to]).await?;
        assert!(
            text.trim_end().ends_with(&format!("now {state}: <{to}>")),
            "{text}"
        );
        assert!(!text.contains("next retry"), "{text}");
        Ok(())
    };
    let id = submit(&postino, &["x@a.test"]).await?;
    tried(&postino, &id, "x@a.test", 1).await?;
    queue(&postino, &format!("hold {id}")).await?;
    let bare = postino.command(&["queue", "release"]).await?;
    assert!(bare.text().starts_with("released; "));
    assert!(bare.stderr.contains("give a selection"), "{}", bare.stderr);
    shows("x@a.test", "held").await?;
    let text = postino.done(&["trace", &id]).await?;
    assert!(text.contains(&format!("queue release {id}")), "{text}");
    queue(&postino, &format!("remove {id}")).await?;
    shows("x@a.test", "removed").await?;

    let text = postino
        .done(&["queue", "suspend", "--domain", "b.test"])
        .await?;
    assert!(text.contains("queue resume --domain 'b.test'"), "{text}");
    let id = submit(&postino, &["y@b.test"]).await?;
    shows("y@b.test", "suspended").await?;
    let text = postino.done(&["trace", &id]).await?;
    let hint = "queue resume (with the sender and domain from postino queue stats)";
    assert!(text.contains(hint), "{text}");

    let wrong = postino.command(&["trace", BOB]).await?;
    assert!(
        wrong.code != 0 && wrong.stderr.contains("trace --to"),
        "{}",
        wrong.stderr
    );
    Ok(())
}
