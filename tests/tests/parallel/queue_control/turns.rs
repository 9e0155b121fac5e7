use anyhow::{Result, ensure};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

/// Submits messages with these header fields over one connection.
async fn submit_many(cluster: &Cluster, from: &str, fields: &str, count: usize) -> Result<()> {
    let mut smtp = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    let reply = smtp.authenticate(from, PASSWORD).await?;
    ensure!(reply.code == 235, "AUTH: {reply:?}");
    let message = format!("From: <{from}>\r\n{fields}\r\nText\r\n");
    for _ in 0..count {
        let sent = smtp.transaction(from, &["x@a.test"], message.as_bytes());
        let reply = sent.await?;
        ensure!(reply.code == 250, "not accepted: {reply:?}");
    }
    Ok(())
}

#[tokio::test]
async fn resets_pass_a_newsletter_within_the_same_limit() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let limits = "{ slow = { recipients = ['a.test'], messages = 60, connections = 1 } }";
    let route = format!("a.test={}", hop.address());
    let builder = Cluster::builder().stores(3).queues(2);
    let builder = builder.set("queue.remote.destinations", limits);
    let cluster = builder.arguments(["--route", &route]).start().await?;
    let submit = async |from: &str, fields: &str, count: usize| {
        let sent = async || submit_many(&cluster, from, fields, count).await.ok();
        until("the messages are accepted", seconds(90), sent).await
    };
    let bulk = "List-Id: <news.example.org>\r\nPrecedence: bulk\r\n";
    submit(BOB, bulk, 80).await?;
    submit(ALICE, "Subject: Your password\r\n", 3).await?;
    let before = hop.seen().arrivals.len();

    let third_reset = async || {
        let arrivals = hop.seen().arrivals.into_iter().enumerate();
        let mut resets = arrivals.filter(|(_, it)| it.mail.contains(ALICE));
        resets.nth(2).map(|(position, _)| position)
    };
    let position = until("the resets arrive", seconds(60), third_reset).await?;
    assert!(position <= before + 20, "{position} after {before}");
    Ok(())
}
