//! Salvage from the survivors of three stores.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::{Process, binary, read_ports};
use postino_tests::replicas::agree;
use postino_tests::status::{is_settled, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use super::{append, copy, files, json, mail, postino, refused, uid_validity};

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];
const CAROL: &str = "carol@example.org";

async fn start() -> Result<Cluster> {
    let cluster = Cluster::builder().set("store.shards", 2).start().await?;
    let settled = |status: &Value| is_settled(status, 3, 3);
    until_status(&cluster, "store-1", "all is in place", settled).await?;
    Ok(cluster)
}

fn data(cluster: &Cluster, store: &str) -> String {
    cluster.path().join(store).display().to_string()
}

/// A number of a shard in the status of one store.
fn own(status: &Value, shard: u32, field: &str) -> Option<u64> {
    list(status, "groups").get(shard as usize)?[field].as_u64()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_three_stores_gives_all_that_its_log_has() -> Result<()> {
    let (cluster, backups) = (start().await?, TempDir::new()?);
    let [alone, both, old] = ["alone", "both", "old"].map(|it| backups.path().join(it));
    let [alone, both, old] = [alone, both, old].map(|it| it.display().to_string());
    let imap = cluster.imap()?;
    let mut sent = vec![append(imap, ALICE).await?];
    let bobs = vec![append(imap, BOB).await?];
    agree(&cluster, "store-1").await?;

    // The third store lags from here on.
    cluster.stop("store-3").await?;
    let accounts = backups.path().join("accounts.csv");
    fs::write(&accounts, format!("{CAROL}:{{PLAIN}}{PASSWORD}\n"))?;
    let import = ["account", "import", &accounts.to_string_lossy()];
    cluster.command(&import).await?.success()?;
    let carols = vec![append(imap, CAROL).await?];
    sent.push(append(imap, ALICE).await?);
    let accounts = cluster.command(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts.success()?)?;
    let alice = accounts.iter().find(|it| it["address"] == ALICE);
    let shard = u32::try_from(
        alice
            .and_then(|it| it["shard"].as_u64())
            .context("a shard")?,
    )?;

    // The last message reaches the leader's log, and is never applied.
    let survivor = cluster.leader(shard).await?;
    let lost = if survivor == "store-1" {
        "store-2"
    } else {
        "store-1"
    };
    let (survivor_data, lagging_data) = (data(&cluster, &survivor), data(&cluster, "store-3"));
    let salvage = format!("backup salvage {alone} --data {survivor_data}");
    refused(&salvage, "is running").await?;
    let message = letter(&fresh_id(), BOB, ALICE, 2000);
    let mut client = Imap::login(imap, ALICE, PASSWORD).await?;
    let command = format!("APPEND INBOX {{{}}}", message.len());
    client.begin(&command).await?;
    client.line().await?;
    cluster.signal(lost, Signal::STOP)?;
    client.send(&[&message[..], b"\r\n"].concat()).await?;
    sent.push(message);
    let waits = |it: &Value| own(it, shard, "last_index") > own(it, shard, "applied_index");
    until_status(&cluster, &survivor, "an entry is not applied", waits).await?;
    cluster.kill(lost).await?;
    // An empty store takes its address.
    let (empty, mut serve) = (backups.path().join("empty"), Command::new(binary()?));
    serve.args(["serve", "--roles", "store", "--http", "127.0.0.1:0"]);
    serve.args(["--admin", &cluster.address(lost, "admin")?.to_string()]);
    serve.arg("--data").arg(&empty);
    let mut emptied = Process::start(&mut serve, &empty.with_extension("log"))?;
    until("it listens", seconds(60), async || read_ports(&empty)).await?;
    let status = cluster
        .command_at(&survivor, &["cluster", "status"])
        .await?;
    let status = status.success()?;
    assert!(status.contains("stores without data: "), "{status}");
    assert!(status.contains("postino backup salvage"), "{status}");
    assert!(!status.contains("cluster init"), "{status}");
    emptied.kill()?;
    cluster.kill(&survivor).await?;

    let before = files(survivor_data.as_ref())?;
    let report = json(&salvage).await?;
    assert!(before == files(survivor_data.as_ref())?);
    let of_alice = &report["shards"][shard as usize];
    assert!(of_alice["replayed"].as_u64() > Some(0), "{report}");
    assert_eq!(of_alice["complete"], false);
    assert!(list(of_alice, "accounts").contains(&ALICE.into()));
    assert_eq!(
        json(&format!("backup verify {alone}")).await?["salvaged"],
        true
    );

    // Two of three are in every quorum. An empty directory is left out.
    let all = format!("{lagging_data} {} --data {survivor_data}", empty.display());
    let report = json(&format!("backup salvage {both} --data {all}")).await?;
    assert!(
        list(&report, "shards")
            .iter()
            .all(|it| it["complete"] == true)
    );
    assert_eq!(report["shards"][shard as usize]["directory"], survivor_data);
    assert_eq!(list(&report, "warnings").len(), 1, "{report}");
    let shown = postino(&format!("backup salvage {old} --data {lagging_data}")).await?;
    assert!(shown.success()?.contains("may lack changes"));

    drop(cluster);
    let restored = Cluster::builder().restore(alone.as_ref()).start().await?;
    let imap = restored.imap()?;
    assert!(mail(imap, ALICE, "INBOX").await? == sent);
    assert!(mail(imap, BOB, "INBOX").await? == bobs);
    assert!(mail(imap, CAROL, "INBOX").await? == carols);
    agree(&restored, "store-1").await?;
    let lagging = ["restore", &old, "--account", ALICE, "--into", "Old"];
    restored.command(&lagging).await?.success()?;
    assert!(mail(imap, ALICE, "Old/INBOX").await? == sent[..1]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mail_that_the_others_went_on_without_comes_back_and_the_cluster_is_renewed() -> Result<()>
{
    let (cluster, aside) = (start().await?, TempDir::new()?);
    let path = |name: &str| aside.path().join(name);
    let [witness, backup, next] =
        ["witness", "backup", "next"].map(|it| path(it).display().to_string());
    let first = append(cluster.imap()?, ALICE).await?;
    cluster.down().await?;
    for store in STORES {
        copy(&cluster.path().join(store).join("store"), &path(store)).await?;
    }
    cluster.up(&[]).await?;
    let forgotten = append(cluster.imap()?, ALICE).await?;
    agree(&cluster, "store-1").await?;
    cluster.down().await?;
    copy(&cluster.path().join("store-1"), witness.as_ref()).await?;
    for store in STORES {
        let own = cluster.path().join(store).join("store");
        fs::remove_dir_all(&own)?;
        fs::rename(path(store), own)?;
    }
    cluster.up(&[]).await?;
    let later = append(cluster.imap()?, ALICE).await?;

    json(&format!("backup salvage {backup} --data {witness}")).await?;
    let merge = ["restore", &backup, "--account", ALICE];
    cluster.command(&merge).await?.success()?;
    let all = [first, later, forgotten];
    assert!(mail(cluster.imap()?, ALICE, "INBOX").await? == all);
    let incremental = ["backup", "create", &next, "--incremental", &backup];
    let created = cluster.command(&incremental).await?;
    assert!(
        created.stderr.contains("taking a full backup"),
        "{}",
        created.stderr
    );
    created.success()?;

    let before = uid_validity(cluster.imap()?, ALICE).await?;
    let stores = STORES.map(|store| data(&cluster, store));
    let renew = format!("cluster renew --data {}", stores.join(" "));
    refused(&renew, "is running").await?;
    cluster.down().await?;
    let mixed = format!("backup salvage {next}-mixed --data {witness} {}", stores[0]);
    refused(&mixed, "of the same node").await?;
    let forked = format!("backup salvage {next}-mixed --data {witness} {}", stores[1]);
    refused(&forked, "different histories").await?;
    let renewed = json(&renew).await?;
    cluster.up(&[]).await?;
    let status = cluster.status_at("store-2").await?;
    assert_eq!(status["identity"]["cluster"], renewed["cluster"]);
    assert!(mail(cluster.imap()?, ALICE, "INBOX").await? == all);
    assert_ne!(uid_validity(cluster.imap()?, ALICE).await?, before);
    agree(&cluster, "store-1").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_without_a_quorum_ends_and_names_salvage() -> Result<()> {
    let (cluster, backup) = (start().await?, TempDir::new()?);
    for node in cluster.nodes()?.iter().filter(|it| it.name != "store-1") {
        cluster.kill(&node.name).await?;
    }
    let endpoint = format!("http://{}", cluster.address("store-1", "admin")?);
    let mut create = Command::new(binary()?);
    create.args(["backup", "create", "--endpoint", &endpoint]);
    create.arg(backup.path().join("backup"));
    let mut create = Process::start(&mut create, &backup.path().join("log"))?;
    let ended = until("the command ends", seconds(240), async || create.ended()).await?;
    let output = create.output();
    assert!(
        ended.code() == Some(1) && output.contains("postino backup salvage"),
        "{output}"
    );
    Ok(())
}
