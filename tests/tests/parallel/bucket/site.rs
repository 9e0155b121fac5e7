//! Three stores with a bucket, and their clients.

use anyhow::{Context, Result, ensure};
use postino_tests::bucket::S3;
use postino_tests::cluster::Builder;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic};
use postino_tests::load::cost::{get, metric};
use postino_tests::status::{HIGHEST, is_settled, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{Cluster, PASSWORD};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// The prefix in `object_storage.url`.
pub(super) const PREFIX: &str = "bodies";
/// `store.chunk_size`. Each chunk of a message is one body.
const CHUNK: usize = 256 << 10;

pub(super) struct Site<'a> {
    pub(super) cluster: Cluster,
    pub(super) s3: &'a S3,
    shards: usize,
}

impl<'a> Site<'a> {
    /// The leaders make a pass every second.
    pub(super) async fn start(
        s3: &'a S3,
        builder: Builder,
        shards: usize,
        age: &str,
    ) -> Result<Self> {
        Self::start_as_set(s3, s3.with_settings(builder, PREFIX), shards, age).await
    }

    /// The same for a builder that has the bucket's settings.
    pub(super) async fn start_as_set(
        s3: &'a S3,
        builder: Builder,
        shards: usize,
        age: &str,
    ) -> Result<Self> {
        let builder = builder
            .set("object_storage.age", age)
            .set("object_storage.delete_within", "4s")
            .set("recovery.period", "1s")
            // The reaper frees the mail of accounts that were removed or have moved.
            .set("store.reap_interval", "1s")
            .set("store.shards", shards)
            .set("listen.web", "127.0.0.1:0");
        let site = Self {
            cluster: builder.start().await?,
            s3,
            shards,
        };
        site.settle().await?;
        Ok(site)
    }

    /// Waits for three replicas of each shard, evenly placed leaders, and the newest feature level.
    pub(super) async fn settle(&self) -> Result<()> {
        let is_ready = |status: &Value| {
            let is_new = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
            is_settled(status, self.shards + 1, 3) && list(status, "shards").iter().all(is_new)
        };
        until_status(&self.cluster, "store-1", "the stores settle", is_ready).await?;
        Ok(())
    }

    /// Empties the caches of all processes.
    pub(super) async fn restart(&self) -> Result<()> {
        self.cluster.down().await?;
        self.cluster.up(&[]).await?;
        self.settle().await
    }

    fn warnings(&self) -> String {
        let logs = self.cluster.logs();
        let lines = logs.lines().filter(|line| !line.contains(" INFO "));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// The output of a command that must succeed.
    pub(super) async fn done(&self, arguments: &[&str]) -> Result<String> {
        let output = self.cluster.command(arguments).await?.success();
        output.with_context(|| arguments.join(" "))
    }

    /// Waits until `bucket status` meets a condition.
    pub(super) async fn until_status(
        &self,
        what: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let mut last = Value::Null;
        let found = until(what, seconds(90), async || {
            let output = self.cluster.command(&["bucket", "status", "--json"]).await;
            last = serde_json::from_slice(&output.ok()?.stdout).ok()?;
            holds(&last).then(|| last.clone())
        });
        let found = found.await;
        found.with_context(|| format!("{last:#}\n{}", self.warnings()))
    }

    /// Waits until the bucket holds these messages and no deleted ones.
    pub(super) async fn until_moved(&self, messages: &[&[u8]]) -> Result<Value> {
        let bodies: usize = messages.iter().map(|it| it.len().div_ceil(CHUNK)).sum();
        let what = format!("the bucket has {bodies} bodies");
        self.until_status(&what, |status| {
            status["live_bodies"] == bodies
                && status["live_bytes"] == status["bytes"]
                && status["deletable_bytes"] == 0
        })
        .await
    }

    /// The names of the objects of all clusters.
    pub(super) async fn objects(&self) -> Result<Vec<String>> {
        let entries = self.s3.list(PREFIX).await?;
        Ok(entries.into_iter().map(|entry| entry.name).collect())
    }

    /// Waits until those names meet a condition.
    pub(super) async fn until_objects(
        &self,
        what: &str,
        holds: impl Fn(&[String]) -> bool,
    ) -> Result<Vec<String>> {
        let mut last = Vec::new();
        let found = until(what, seconds(90), async || {
            last = self.objects().await.ok()?;
            holds(&last).then(|| last.clone())
        });
        let found = found.await;
        found.with_context(|| format!("{last:#?}\n{}", self.warnings()))
    }

    /// Waits until a metric's sum over the stores meets a condition.
    pub(super) async fn until_metric(&self, name: &str, holds: impl Fn(f64) -> bool) -> Result<()> {
        let mut sum = 0.0;
        let found = until(name, seconds(90), async || {
            sum = 0.0;
            for store in ["store-1", "store-2", "store-3"] {
                let address = self.cluster.address(store, "http").ok()?;
                sum += metric(&get(address, "/metrics").await.ok()?.1, name).unwrap_or(0.0);
            }
            holds(sum).then_some(())
        });
        let found = found.await;
        found.with_context(|| format!("it is {sum}"))
    }

    pub(super) async fn imap(&self, user: &str) -> Result<Imap> {
        Imap::login(self.cluster.imap()?, user, PASSWORD).await
    }

    pub(super) async fn jmap(&self, user: &str) -> Result<Jmap> {
        let server = self.cluster.address("access-1", "web")?;
        Jmap::connect(server, basic(user, PASSWORD)).await
    }

    /// Runs POP3 commands with multi-line responses in one session. Returns the responses.
    pub(super) async fn pop3(&self, user: &str, commands: &[&str]) -> Result<Vec<Vec<u8>>> {
        let server = self.cluster.address("access-1", "pop3")?;
        let mut stream = BufReader::new(TcpStream::connect(server).await?);
        let login = format!("USER {user}\r\nPASS {PASSWORD}\r\n");
        stream.write_all(login.as_bytes()).await?;
        for _ in 0..3 {
            let mut line = String::new();
            stream.read_line(&mut line).await?;
            ensure!(line.starts_with("+OK"), "{line}");
        }
        let mut responses = Vec::new();
        for command in commands {
            stream
                .write_all(format!("{command}\r\n").as_bytes())
                .await?;
            let mut response = Vec::new();
            while !response.starts_with(b"-ERR") && !response.ends_with(b"\r\n.\r\n") {
                let read =
                    tokio::time::timeout(seconds(60), stream.read_until(b'\n', &mut response));
                ensure!(read.await?? > 0, "{command}: the connection closed");
            }
            responses.push(response);
        }
        stream.write_all(b"QUIT\r\n").await?;
        stream.read_line(&mut String::new()).await?;
        Ok(responses)
    }

    /// Checks that a mailbox holds exactly these messages, below any trace fields.
    pub(super) async fn holds(&self, user: &str, mailbox: &str, sent: &[&[u8]]) -> Result<()> {
        let found = self.imap(user).await?.messages(mailbox).await?;
        let (count, what) = (found.len(), format!("{mailbox} of {user}"));
        ensure!(count == sent.len(), "{what} has {count} messages");
        let differs = (0..count).find(|&n| !found[n].ends_with(sent[n]));
        ensure!(differs.is_none(), "{what} differs at {differs:?}");
        Ok(())
    }

    /// Expunges messages by sequence number.
    pub(super) async fn expunge(&self, user: &str, mailbox: &str, set: &str) -> Result<()> {
        let mut imap = self.imap(user).await?;
        imap.ok(&format!("SELECT {mailbox}")).await?;
        imap.ok(&format!("STORE {set} +FLAGS (\\Deleted)")).await?;
        imap.ok("EXPUNGE").await.map(drop)
    }

    /// Appends messages that were received long ago, in one step.
    pub(super) async fn append_old(&self, user: &str, mailbox: &str, all: &[&[u8]]) -> Result<()> {
        let mut command = format!("old APPEND {mailbox}").into_bytes();
        for message in all {
            let head = format!(" \"01-Feb-2020 10:00:00 +0000\" {{{}+}}\r\n", message.len());
            command.extend([head.as_bytes(), message].concat());
        }
        let mut imap = self.imap(user).await?;
        imap.send(&[&command, &b"\r\n"[..]].concat()).await?;
        let response = imap.line().await?.text;
        ensure!(response.starts_with("old OK"), "{response}");
        Ok(())
    }
}

pub(super) fn slices(messages: &[Vec<u8>]) -> Vec<&[u8]> {
    messages.iter().map(Vec::as_slice).collect()
}
