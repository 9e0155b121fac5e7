//! Names whose lookups get no answer do not harm other mail.

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::{ALICE, PASSWORD, Postino, smtp};

use crate::outbound::deferred;

const ZONES: &str = "server:
  local-zone: test. static
  local-zone: dead.test. deny
  local-zone: good.test. redirect
  local-data: 'good.test. MX 10 mx.test.'
  local-data: 'half.test. MX 10 mx.dead.test.'
  local-data: 'half.test. MX 20 mx.test.'
  local-data: 'mx.test. A 127.0.0.1'
";

#[tokio::test]
async fn waiting_for_a_lookup_costs_no_attempt() -> Result<()> {
    let (dns, hop) = (
        Dns::serve(ZONES).await?,
        NextHop::start(Mode::Accept).await?,
    );
    let postino = Postino::builder()
        .arguments(["--dns", &dns.address().to_string()])
        .set("routing.smtp_port", hop.address().port())
        .set("routing.max_lookups", 8)
        .set("routing.lookup_timeout", "2s")
        // No call lasts as long as a silent lookup.
        .set("routing_client.attempt_timeout", "1500ms")
        .set("queue.min_backoff", "5m")
        .start()
        .await?;
    let mut to = vec!["far@half.test".to_owned()];
    to.extend((0..9).map(|n| format!("far@a{n}.dead.test")));
    to.extend((0..9).map(|n| format!("far@b{n}.good.test")));
    let to: Vec<&str> = to.iter().map(String::as_str).collect();
    let message = letter(&fresh_id(), ALICE, to[0], 500);
    smtp::submit(
        postino.address("submission"),
        ALICE,
        PASSWORD,
        &to,
        &message,
    )
    .await?;
    deferred(&postino, "a0.dead.test", "4.4.3").await?;
    hop.until_accepted(10).await
}
