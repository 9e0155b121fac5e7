//! A refusal delays only the mail that it concerns.

mod receiver;
mod senders;
mod world;

use anyhow::{Context, Result, ensure};
use futures::FutureExt as _;
use futures::future::join_all;
use postino_tests::{ALICE, BOB};

use receiver::{CLOSE, CRASH, Receiver, Stage};
use world::{SOURCES, World};

/// Longer than any test, so that a message that is wrongly deferred or paused never arrives.
const LONG_WAITS: [&str; 4] = [
    "--set",
    "queue.min_backoff=30m",
    "--set",
    "queue.remote.site_min_pause=10m",
];
/// Stalwart's limit per recipient.
const RATE: &str = "452 4.4.5 Rate limit exceeded, try again later.";
/// iCloud's.
const VOLUME: &str = "421 4.7.1 Messages to hot@volume.test deferred due to excessive volume";

fn users(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("u{number}")).collect()
}

#[tokio::test]
async fn a_refusal_delays_only_the_mail_in_its_scope() -> Result<()> {
    let world = &World::start().await?;
    let cases = [
        one_recipient_is_refused(world, "rate", RATE).boxed_local(),
        one_recipient_is_refused(world, "volume", VOLUME).boxed_local(),
        one_recipient_is_refused(world, "closing", CLOSE).boxed_local(),
        one_recipient_is_refused(world, "crashing", CRASH).boxed_local(),
        many_recipients_close_the_connection(world).boxed_local(),
        every_tenth_message_is_refused(world).boxed_local(),
        a_session_is_full_at_data(world).boxed_local(),
        too_many_connections_at_the_dot(world).boxed_local(),
        one_source_address_is_blocked(world).boxed_local(),
        five_hosts_refuse_the_content(world).boxed_local(),
        senders::one_address_is_refused(world).boxed_local(),
        senders::one_sender_is_too_fast(world).boxed_local(),
    ];
    let failures = join_all(cases).await.into_iter().filter_map(Result::err);
    let failures: Vec<String> = failures.map(|error| format!("{error:#}")).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}

async fn one_recipient_is_refused(world: &World, name: &str, refusal: &'static str) -> Result<()> {
    let receiver = Receiver::new(refusal, |it| it.stage == Stage::Rcpt && it.user == "hot");
    let site = world.site(name, &receiver).await?;
    let ids = site.send(BOB, &["hot"; 8]).await?;
    site.until_deferred(8).await?;
    site.send(BOB, &["a"]).await?;
    world
        .submit(ALICE, &[&format!("b@other.{name}.test")])
        .await?;
    receiver.until_delivered(&["a", "b"]).await?;

    let [before, hot, after] = ["c", "hot", "d"].map(|user| format!("{user}@{name}.test"));
    world.submit(BOB, &[&before, &hot, &after]).await?;
    receiver.until_delivered(&["a", "b", "c", "d"]).await?;
    site.until_deferred(9).await?;
    let reason = site.limits_only("recipient").await?;
    ensure!(refusal != RATE || reason["address"] == hot, "{reason}");
    world.until_traced(&ids[7], "recipient").await
}

async fn many_recipients_close_the_connection(world: &World) -> Result<()> {
    let receiver = Receiver::new(CLOSE, |it| it.stage == Stage::Rcpt && it.user != "a");
    let site = world.site("many", &receiver).await?;
    let to: Vec<String> = users(12).into_iter().map(|it| it + "@many.test").collect();
    let to: Vec<&str> = to.iter().map(String::as_str).collect();
    world.submit(BOB, &to).await?;
    site.until_deferred(1).await?;
    site.send(BOB, &["a"]).await?;
    receiver.until_delivered(&["a"]).await
}

async fn every_tenth_message_is_refused(world: &World) -> Result<()> {
    let rspamd = r#"451 4.7.1 Ratelimit "to" exceeded"#;
    let receiver = Receiver::new(rspamd, |it| {
        it.stage == Stage::Dot && it.user.ends_with('0')
    });
    let site = world.site("filter", &receiver).await?;
    let mut users = users(40);
    let ids = site.send(BOB, &users).await?;
    users.retain(|user| !user.ends_with('0'));
    receiver.until_delivered(&users).await?;
    site.until_deferred(4).await?;
    // Each is repeated at most once.
    ensure!(receiver.refusals() <= 8);
    let reason = site.limits_only("message").await?;
    ensure!(reason["limit"] == "recipient", "{reason}");
    world.until_traced(&ids[30], "message").await
}

async fn a_session_is_full_at_data(world: &World) -> Result<()> {
    let stalwart = "452 4.4.5 Maximum number of messages per session exceeded.";
    let receiver = Receiver::new(stalwart, |it| it.stage == Stage::Data && it.messages == 3);
    let site = world.site("session", &receiver).await?;
    let users = users(12);
    // One at a time, so that they share a connection.
    for last in 0..users.len() {
        site.send(BOB, &[&users[last]]).await?;
        receiver.until_delivered(&users[..=last]).await?;
    }
    let status = site.status().await?;
    ensure!(status["messages_per_connection"] == 3, "{status}");
    Ok(())
}

async fn too_many_connections_at_the_dot(world: &World) -> Result<()> {
    let microsoft = "432 4.3.2 Concurrent connections limit exceeded";
    let receiver = Receiver::new(microsoft, |it| it.stage == Stage::Dot && it.busy == 3);
    receiver.wait_for_refusal();
    let site = world.site("load", &receiver).await?;
    site.send(BOB, &users(12)).await?;
    receiver.until_delivered(&users(12)).await?;
    let status = site.status().await?;
    // The limit starts at five, and would grow with these deliveries.
    let is_bounded = matches!(status["connections"].as_u64(), Some(1..=5));
    ensure!(
        is_bounded && status["reasons"][0]["limit"] == "connections",
        "{status}"
    );
    Ok(())
}

async fn one_source_address_is_blocked(world: &World) -> Result<()> {
    let receiver = Receiver::new("554 Blocked", |it| it.client.to_string() == SOURCES[0]);
    let site = world.site("pool", &receiver).await?;
    // A message's id chooses its first source, so the number of messages until the pause varies.
    let users = users(120);
    let mut ends = (10..users.len()).step_by(10);
    let (sent, reason) = loop {
        let end = ends.next().context("the blocked source is not paused")?;
        site.send(BOB, &users[end - 10..end]).await?;
        receiver.until_delivered(&users[..end]).await?;
        let reason = site.limits_only("source").await?;
        if reason["limit"] == "pause" {
            break (end, reason);
        }
    };
    ensure!(reason["source"] == SOURCES[0], "{reason}");
    let table = world.command("queue sites").await?;
    let shown = ["some sources only", "SCOPE", "SOURCE", SOURCES[0]];
    ensure!(shown.iter().all(|text| table.contains(text)), "{table}");
    let refusals = receiver.refusals();
    site.send(ALICE, &users[sent..sent + 9]).await?;
    receiver.until_delivered(&users[..sent + 9]).await?;
    ensure!(receiver.refusals() == refusals);
    Ok(())
}

async fn five_hosts_refuse_the_content(world: &World) -> Result<()> {
    let gmail = "421 4.7.27 Your email has been rate limited because SPF authentication didn't pass for this message.";
    let receiver = Receiver::new(gmail, |it| it.stage == Stage::Dot);
    let site = world.site("five", &receiver).await?;
    site.send(BOB, &users(3)).await?;
    site.until_deferred(3).await?;
    let transfers = receiver.refusals();
    ensure!(
        (3..=6).contains(&transfers),
        "{transfers} transfers of three messages"
    );
    Ok(())
}
