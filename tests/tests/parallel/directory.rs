//! Alias members, dead targets, usage and quota warnings, on three stores with mutual TLS.

mod subaddresses;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use postino_tests::imap::{Imap, inbox};
use postino_tests::letter::named_letter;
use postino_tests::smtp::{self, Smtp};
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];
const FAR: &str = "x@far.test";
const TEAM: &str = "team@example.org";

async fn start() -> Result<Cluster> {
    let builder = Cluster::builder().tls().set("store.shards", 2);
    let builder = builder.set("store.census_interval", "200ms");
    let builder = builder.set("directory.recipient_delimiters", "+-");
    let cluster = builder.start().await?;
    until_status(&cluster, "store-1", "the newest level", |status| {
        let shards = list(status, "shards");
        let is_up = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
        !shards.is_empty() && shards.iter().all(is_up)
    })
    .await?;
    Ok(cluster)
}

async fn json_at(cluster: &Cluster, store: &str, command: &[&str]) -> Result<Value> {
    let command = [command, &["--json"]].concat();
    let output = cluster.command_at(store, &command).await?;
    Ok(serde_json::from_str(&output.success()?)?)
}

/// Runs a command that succeeds, and returns its warnings.
async fn warnings(cluster: &Cluster, command: &[&str]) -> Result<String> {
    let output = cluster.command(command).await?;
    anyhow::ensure!(output.code == 0, "{output:?}");
    Ok(output.stderr)
}

async fn send(cluster: &Cluster, to: &str, size: usize) -> Result<()> {
    let (_, message) = named_letter(FAR, to, size);
    smtp::send(cluster.smtp()?, FAR, &[to], &message).await?;
    Ok(())
}

async fn activate(cluster: &Cluster, account: &str, script: &str) -> Result<()> {
    let file = cluster.path().join("main.sieve");
    std::fs::write(&file, script)?;
    let put = [
        "sieve",
        "put",
        account,
        &file.to_string_lossy(),
        "--activate",
    ];
    cluster.command(&put).await?.success()?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn alias_changes_lose_no_member_and_name_dead_targets() -> Result<()> {
    let cluster = start().await?;
    assert_eq!(
        warnings(&cluster, &["alias", "add", TEAM, ALICE]).await?,
        ""
    );
    let members: Vec<String> = (0..6).map(|number| format!("m{number}@far.test")).collect();
    let add = async |(member, store): (&String, &&str)| {
        json_at(&cluster, store, &["alias", "member", "add", TEAM, member]).await
    };
    try_join_all(members.iter().zip(STORES.iter().cycle()).map(add)).await?;
    let remove = ["alias", "member", "remove", TEAM, "M0@far.test"];
    let changed = json_at(&cluster, "store-2", &remove).await?;
    assert_eq!(changed["removed"], json!(["m0@far.test"]));
    assert_eq!(list(&changed, "targets").len(), 6, "{changed}");

    let told = warnings(&cluster, &["alias", "add", TEAM, ALICE, "bbo@example.org"]).await?;
    assert!(members[1..].iter().all(|it| told.contains(it)), "{told}");
    assert!(told.contains("bbo@example.org: no such account"), "{told}");
    send(&cluster, TEAM, 300).await?;
    let event = until("the dead target's event", seconds(30), async || {
        let search = ["trace", "--to", "bbo@example.org", "--json"];
        let found = cluster.command(&search).await.ok()?.text();
        found.contains("dead alias target").then_some(found)
    });
    assert!(event.await?.contains(TEAM));

    let many: Vec<String> = (0..1001)
        .map(|number| format!("m{number}@far.test"))
        .collect();
    let mut add = vec!["alias", "add", "all@example.org"];
    add.extend(many.iter().map(String::as_str));
    assert!(warnings(&cluster, &add).await?.contains("1001 recipients"));

    warnings(&cluster, &["alias", "add", "one@example.org", TEAM]).await?;
    let last = ["alias", "member", "remove", "one@example.org", TEAM];
    let refused = cluster.command(&last).await?;
    assert!(refused.code == 1 && refused.stderr.contains("needs a target"));
    let told = warnings(&cluster, &["alias", "remove", TEAM]).await?;
    assert!(
        told.contains("one@example.org has no working target"),
        "{told}"
    );
    let mut client = Smtp::greet(cluster.smtp()?).await?;
    client.expect("MAIL FROM:<>", 250).await?;
    let reply = client.expect("RCPT TO:<one@example.org>", 550).await?;
    assert!(!reply.text().contains(TEAM), "clients learn of no targets");

    let script = r#"require ["envelope", "subaddress", "fileinto", "mailbox"];
        if envelope :detail "to" "host1" { fileinto :create "Host1"; }"#;
    activate(&cluster, BOB, script).await?;
    for (alias, target) in [
        ("cron@example.org", "bob+host1@example.org"),
        ("bob+orders@example.org", ALICE),
    ] {
        assert_eq!(
            warnings(&cluster, &["alias", "add", alias, target]).await?,
            ""
        );
        send(&cluster, alias, 300).await?;
    }
    inbox(cluster.imap()?, ALICE, PASSWORD, 2).await?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let is_filed = async || (bob.count("Host1").await.ok()? == 1).then_some(());
    until("the message in Host1", seconds(30), is_filed).await?;
    assert_eq!(bob.count("INBOX").await?, 0);
    let told = warnings(&cluster, &["account", "remove", BOB]).await?;
    assert!(
        told.contains("cron@example.org has no working target"),
        "{told}"
    );
    subaddresses::a_hyphen_gives_nobody_anothers_mail(&cluster).await
}

/// The subjects of the warnings in INBOX, once it has `count` messages.
async fn warned(cluster: &Cluster, account: &str, count: usize) -> Result<Vec<String>> {
    let messages = inbox(cluster.imap()?, account, PASSWORD, count).await?;
    let text = String::from_utf8(messages.concat())?;
    let subjects = text
        .lines()
        .filter_map(|line| line.strip_prefix("Subject: Your mailbox is "));
    Ok(subjects.map(str::to_owned).collect())
}

async fn listed(cluster: &Cluster, store: &str, account: &str) -> Result<Value> {
    let all = json_at(cluster, store, &["account", "list"]).await?;
    let mut rows = all.as_array().into_iter().flatten();
    let row = rows.find(|row| row["address"] == account);
    row.cloned().context("the account")
}

#[tokio::test(flavor = "multi_thread")]
async fn usage_is_listed_and_each_crossing_of_a_threshold_warns_once() -> Result<()> {
    let cluster = start().await?;
    let limit = async |account: &str, size: &str| {
        warnings(&cluster, &["account", "quota", account, size]).await
    };
    for account in [ALICE, BOB] {
        send(&cluster, account, 84 << 10).await?;
        inbox(cluster.imap()?, account, PASSWORD, 1).await?;
    }
    activate(&cluster, BOB, "discard;").await?;
    limit(BOB, "100KiB").await?;
    assert_eq!(warned(&cluster, BOB, 2).await?, ["84% full"]);
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let bytes = bob.messages("INBOX").await?.concat().len();
    for store in STORES {
        let row = listed(&cluster, store, BOB).await?;
        let usage = [
            &row["used_bytes"],
            &row["used_messages"],
            &row["used_percent"],
        ];
        assert_eq!(json!(usage), json!([bytes, 2, bytes / 1024]));
    }

    // Bob moves to Alice's shard, or away from it, and that shard gets a new leader.
    let to = if listed(&cluster, "store-1", BOB).await?["shard"] == 1 {
        2
    } else {
        1
    };
    let command = ["account", "move", BOB, "--to", &to.to_string(), "--wait"];
    cluster.command(&command).await?.success()?;
    let leader = cluster.leader(to).await?;
    cluster.stop(&leader).await?;
    cluster.start(&leader).await?;
    // Alice's warning shows that passes have run since.
    limit(ALICE, "50KiB").await?;
    assert_eq!(warned(&cluster, ALICE, 2).await?, ["full"]);
    limit(BOB, "50KiB").await?;
    assert_eq!(warned(&cluster, BOB, 3).await?, ["84% full", "full"]);
    Ok(())
}
