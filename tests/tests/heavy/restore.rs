//! Restores that send each shard straight to its nodes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use postino_tests::faults::disk::Disk;
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::port::Port;
use postino_tests::process::{Process, binary, read_ports};
use postino_tests::program::{Output, run};
use postino_tests::replicas::agree;
use postino_tests::status::{is_settled, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Cluster, PASSWORD, imap, smtp};
use serde_json::Value;
use tempfile::TempDir;

const MIB: usize = 1 << 20;

/// Each account's INBOX.
type Mail = BTreeMap<String, Vec<Vec<u8>>>;

/// Backs up one store with an account on each shard, each with this many messages of this size.
async fn back_up(to: &Path, shards: usize, (messages, size): (usize, usize)) -> Result<Mail> {
    let old = Cluster::builder().stores(1).set("store.shards", shards);
    let old = old.start().await?;
    let addresses: Vec<_> = (0..shards).map(|n| format!("u{n}@example.org")).collect();
    let accounts = old.path().join("accounts.csv");
    let line = |address| format!("{address}:{{PLAIN}}{PASSWORD}\n");
    fs::write(&accounts, addresses.iter().map(line).collect::<String>())?;
    let import = ["account", "import", &accounts.to_string_lossy()];
    old.command(&import).await?.success()?;
    let mut mail = Mail::new();
    for address in addresses {
        let mut client = Imap::login(old.imap()?, &address, PASSWORD).await?;
        for _ in 0..messages {
            let mut message = letter(&fresh_id(), ALICE, &address, size);
            // Not Base64, so that it takes its whole size on a disk.
            for byte in message.iter_mut().filter(|byte| b"/XYZ".contains(byte)) {
                *byte = b'-';
            }
            let appended = client.append("INBOX", &message).await?;
            ensure!(appended.tagged.contains("OK"), "{}", appended.tagged);
            mail.entry(address.clone()).or_default().push(message);
        }
    }
    let create = ["backup", "create", &to.to_string_lossy()];
    old.command(&create).await?.success()?;
    Ok(mail)
}

async fn check(cluster: &Cluster, mail: &Mail) -> Result<()> {
    for (address, messages) in mail {
        let found = imap::inbox(cluster.imap()?, address, PASSWORD, messages.len()).await?;
        ensure!(found == *messages, "the mail of {address} differs");
    }
    Ok(())
}

/// Restores to stores that each have a disk of this size. Drop the cluster first: its pid files are on the disks.
async fn restore(backup: &Path, stores: usize, disk: usize) -> Result<(Vec<Disk>, Cluster)> {
    let directory = TempDir::with_prefix("postino-cluster-")?;
    let mount = |n| Disk::mount(&directory.path().join(format!("store-{n}")), disk as u64);
    let disks = (1..=stores).map(mount).collect::<Result<_>>()?;
    let cluster = Cluster::builder()
        .tls()
        .stores(stores)
        .directory(directory)
        .restore(backup)
        .set("store.database.reserve", "4MiB")
        .set("store.database.ballast", "1MiB")
        .set("store.database.write_buffer", "2MiB");
    let cluster = cluster.start().await?;
    Ok((disks, cluster))
}

#[tokio::test]
async fn a_cluster_larger_than_any_disk_is_restored() -> Result<()> {
    const DISK: usize = 84 * MIB;
    // A shard needs 128 log entries to spread its bodies over all column families. A store keeps as much free
    // as the largest family has, so a few large messages would leave these disks all but full.
    const MESSAGES: usize = 128;
    let backup = TempDir::with_prefix("postino-backup-")?;
    let mut mail = back_up(backup.path(), 13, (MESSAGES, 7 * MIB / MESSAGES)).await?;
    assert!(mail.values().flatten().map(Vec::len).sum::<usize>() > DISK);
    let refused = restore(backup.path(), 3, DISK).await.err();
    let refused = format!("{:#}", refused.context("three disks are too small")?);
    assert!(refused.contains("does not fit"), "{refused}");

    let (_disks, cluster) = restore(backup.path(), 6, DISK).await?;
    let settled = |status: &Value| is_settled(status, 14, 3);
    until_status(&cluster, "store-1", "all is in place", settled).await?;
    check(&cluster, &mail).await?;
    agree(&cluster, "store-1").await?;
    let logs: String = (1..=6)
        .map(|n| cluster.log(&format!("store-{n}")))
        .collect();
    assert!(logs.contains("the store node has started"));
    assert!(!logs.contains("a replica moves"), "{}", cluster.logs());

    cluster.kill("store-1").await?;
    let led = |status: &Value| {
        let mut dead = list(status, "nodes")
            .iter()
            .filter(|it| it["health"] == "down");
        let dead = dead.next().map(|node| &node["node"]);
        let mut leaders = list(status, "shards").iter().map(|it| &it["leader"]);
        dead.is_some_and(|dead| leaders.all(|leader| leader != dead && *leader != 0))
    };
    until_status(&cluster, "store-2", "the others lead", led).await?;
    for (address, messages) in &mut mail {
        let message = letter(&fresh_id(), ALICE, address, 500);
        let mut client = Imap::login(cluster.imap()?, address, PASSWORD).await?;
        client.append("INBOX", &message).await?;
        messages.push(message);
    }
    check(&cluster, &mail).await?;

    // A node that restarts, and one that joins later.
    cluster.start("store-1").await?;
    cluster.add("store", 7).await?;
    let shared = |status: &Value| list(status, "nodes").len() == 7 && settled(status);
    until_status(&cluster, "store-7", "seven nodes are in use", shared).await?;
    let message = letter(&fresh_id(), ALICE, "u0@example.org", 500);
    let submission = cluster.address("ingress-1", "submission")?;
    smtp::submit(submission, ALICE, PASSWORD, &["u0@example.org"], &message).await?;
    imap::inbox(cluster.imap()?, "u0@example.org", PASSWORD, MESSAGES + 2).await?;
    Ok(())
}

/// Stores that all have `store.join`, as in the chart.
pub(crate) struct Stores {
    /// `NAME=VALUE`, for commands.
    pub(crate) environment: Vec<String>,
    processes: Vec<Process>,
    ports: Vec<Port>,
    directory: TempDir,
}

impl Stores {
    pub(crate) async fn new(count: usize) -> Result<Self> {
        let ports = (0..count).map(|_| Port::reserve());
        let mut stores = Self {
            environment: Vec::new(),
            processes: Vec::new(),
            ports: ports.collect::<Result<_, _>>()?,
            directory: TempDir::new()?,
        };
        stores.start().await?;
        Ok(stores)
    }

    fn endpoints(&self) -> Vec<String> {
        let endpoint = |port: &Port| format!("http://{}", port.address());
        self.ports.iter().map(endpoint).collect()
    }

    /// Kills those that run, and starts all.
    async fn start(&mut self) -> Result<()> {
        self.processes.clear();
        let join = format!("store.join={:?}", self.endpoints());
        for (number, port) in self.ports.iter().enumerate() {
            let data = self.directory.path().join(number.to_string());
            let _ = fs::remove_file(data.join("ports.json"));
            let mut serve = Command::new(binary()?);
            serve.args(["serve", "--roles", "store", "--http", "127.0.0.1:0"]);
            serve.args(["--admin", &port.address().to_string(), "--set", &join]);
            let process =
                Process::start(serve.arg("--data").arg(&data), &data.with_extension("log"));
            self.processes.push(process?);
            until("a store listens", seconds(60), async || read_ports(&data)).await?;
        }
        Ok(())
    }

    pub(crate) async fn command(&self, at: usize, arguments: &[&str]) -> Result<Output> {
        let endpoint = &self.endpoints()[at];
        let binary = binary()?.display().to_string();
        let variables: Vec<&str> = self.environment.iter().map(String::as_str).collect();
        let all = [
            &variables,
            &[&*binary][..],
            arguments,
            &["--endpoint", endpoint],
        ];
        run("env", &all.concat()).await
    }

    pub(crate) async fn restore(&self, backup: &Path) -> Result<Output> {
        let (backup, endpoints) = (backup.to_string_lossy(), self.endpoints());
        let mut arguments = vec!["restore", &backup, "--no-verify"];
        arguments.extend(endpoints[1..].iter().map(String::as_str));
        self.command(0, &arguments).await
    }
}

/// The directory of a backup that holds a shard.
pub(crate) fn files_of(backup: &Path, shard: u32) -> PathBuf {
    backup.join(format!("chunks/{shard:04}"))
}

#[tokio::test]
async fn an_interrupted_restore_serves_nothing_and_resumes_after_a_crash() -> Result<()> {
    let (backup, aside) = (TempDir::new()?, TempDir::new()?);
    let mail = back_up(backup.path(), 8, (2, 50_000)).await?;
    let mut stores = Stores::new(4).await?;
    // The smallest mail shard is sent last.
    let size = |files: &PathBuf| -> u64 {
        let files = fs::read_dir(files).into_iter().flatten().flatten();
        files.flat_map(|it| it.metadata()).map(|it| it.len()).sum()
    };
    let shards = (1..=8).rev().map(|shard| files_of(backup.path(), shard));
    let files = shards.min_by_key(size).context("no shard")?;
    let away = aside.path().join("away");
    fs::rename(&files, &away)?;
    let failed = stores.restore(backup.path()).await?;
    assert_eq!(failed.code, 1, "{}", failed.stderr);
    let loaded = failed
        .stderr
        .lines()
        .find(|line| line.contains("is loaded on"));
    let loaded = loaded.with_context(|| failed.stderr.clone())?;

    stores.start().await?;
    for at in 0..4 {
        let status = stores.command(at, &["cluster", "status", "--json"]).await?;
        assert!(status.success()?.contains("\"identity\": null"));
        let refused = stores.command(at, &["cluster", "init"]).await?;
        assert!(refused.stderr.contains("interrupted"), "{}", refused.stderr);
    }
    fs::rename(&away, &files)?;
    let resumed = stores.restore(backup.path()).await?;
    assert!(resumed.stderr.contains("resuming"), "{}", resumed.stderr);
    assert!(!resumed.stderr.contains(loaded), "{}", resumed.stderr);
    resumed.success()?;
    let again = stores.restore(backup.path()).await?;
    assert!(again.stderr.contains("is complete"), "{}", again.stderr);

    stores.command(3, &["cluster", "verify"]).await?.success()?;
    for (address, messages) in &mail {
        let to = aside.path().join(address);
        let export = ["export", address, &to.to_string_lossy()];
        stores.command(3, &export).await?.success()?;
        let files = ["cur", "new"]
            .into_iter()
            .flat_map(|it| fs::read_dir(to.join(it)));
        assert_eq!(files.flatten().count(), messages.len(), "{address}");
    }
    Ok(())
}
