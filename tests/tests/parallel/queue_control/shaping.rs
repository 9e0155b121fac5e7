use std::time::{Duration, Instant};

use anyhow::Result;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Postino};
use serde_json::json;

use crate::queue_control::{queue, submit, submit_as, tried};

fn routed(hop: &NextHop) -> postino_tests::single::Builder {
    let routes = ["a", "b", "c"].map(|name| format!("{name}.test={}", hop.address()));
    Postino::builder().set("routing.routes", json!(routes))
}

/// The messages that wait for their turn at a site.
async fn waiting(postino: &Postino) -> Option<f64> {
    let http = postino.address("http");
    let (_, page) = postino_tests::load::cost::get(http, "/metrics")
        .await
        .ok()?;
    postino_tests::load::cost::metric(&page, "postino_queue_site_waiting_letters")
}

#[tokio::test]
async fn a_rate_delays_messages_without_an_attempt() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let limits = "{ hourly = { recipients = ['a.test'], messages = 1, period = '1h' }, \
                  slow = { recipients = ['b.test'], messages = 5, period = '1s', connections = 1 } }";
    let postino = routed(&hop)
        .set("queue.remote.destinations", limits)
        .start()
        .await?;
    submit(&postino, &["x@a.test"]).await?;
    hop.until_accepted(1).await?;
    let waiting = submit(&postino, &["x@a.test"]).await?;
    queue(&postino, &format!("retry {waiting}")).await?;

    let began = Instant::now();
    for _ in 0..6 {
        submit(&postino, &["x@b.test"]).await?;
    }
    hop.until_accepted(7).await?;
    let seen = hop.seen();
    // A slow machine only makes it later.
    assert!(seen.arrivals[6].at - began >= Duration::from_secs(1));
    assert_eq!(seen.accepted, 7);
    assert_eq!(
        tried(&postino, &waiting, "x@a.test", 0).await?["last_reply"],
        ""
    );
    Ok(())
}

#[tokio::test]
async fn a_connection_limit_holds_for_its_destination_only() -> Result<()> {
    let hop = NextHop::start(Mode::Stall).await?;
    let limits = "{ one = { recipients = ['a.test'], connections = 1 } }";
    let postino = routed(&hop)
        .set("queue.remote.destinations", limits)
        .start()
        .await?;
    for to in ["x@a.test", "y@a.test", "z@a.test", "x@b.test", "y@b.test"] {
        submit(&postino, &[to]).await?;
    }
    let stalled = async || {
        let waiting = waiting(&postino).await;
        (waiting == Some(2.0) && hop.seen().arrivals.len() == 3).then_some(())
    };
    until("two messages wait and three are sent", seconds(30), stalled).await?;
    hop.set(Mode::Accept);
    hop.until_accepted(5).await
}

#[tokio::test]
async fn sites_that_match_by_mx_share_one_limit() -> Result<()> {
    let a = NextHop::start(Mode::Stall).await?;
    let b = NextHop::start(Mode::Stall).await?;
    let routes = [
        format!("a.test={}", a.address()),
        format!("b.test={}", b.address()),
    ];
    let limits = "{ shared = { mx = ['*'], connections = 1 } }";
    let postino = Postino::builder()
        .set("routing.routes", json!(routes))
        .set("queue.remote.destinations", limits)
        .start()
        .await?;
    submit(&postino, &["x@a.test"]).await?;
    let sent = async || (a.seen().arrivals.len() == 1).then_some(());
    until("the first message is sent", seconds(30), sent).await?;
    submit(&postino, &["x@b.test"]).await?;
    let waits = async || (waiting(&postino).await == Some(1.0)).then_some(());
    until("the second message waits", seconds(30), waits).await?;
    assert_eq!(b.seen().connections, 0);
    a.set(Mode::Accept);
    b.set(Mode::Accept);
    b.until_accepted(1).await
}

#[tokio::test]
async fn a_pool_sets_the_source_address_and_the_helo_name() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let pools = "{ ours = { senders = ['example.org'], sources = [{ address = '127.0.0.2', helo = 'out.test' }] }, \
                 b = { recipients = ['b.test'], sources = [{ address = '::1' }, { address = '127.0.0.3' }] }, \
                 c = { recipients = ['c.test'], sources = [{ address = '::1' }] } }";
    let builder = routed(&hop).set("queue.remote.source_pools", pools);
    let postino = builder.set("hostname", "mail.test").start().await?;
    submit_as(&postino, BOB, &["x@a.test"]).await?;
    hop.until_accepted(1).await?;
    submit(&postino, &["x@b.test"]).await?;
    hop.until_accepted(2).await?;
    let arrivals = hop.seen().arrivals.into_iter();
    let clients: Vec<_> = arrivals
        .map(|one| format!("{} {}", one.client, one.helo))
        .collect();
    assert_eq!(clients, ["127.0.0.2 out.test", "127.0.0.3 mail.test"]);

    let id = submit(&postino, &["x@c.test"]).await?;
    let state = tried(&postino, &id, "x@c.test", 1).await?;
    assert!(
        state["last_reply"].to_string().contains("source pool c"),
        "{state}"
    );
    assert_eq!(hop.accepted(), 2);
    Ok(())
}
