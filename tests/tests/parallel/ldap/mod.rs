//! Accounts, groups and passwords from real directory servers, on three stores.

mod active_directory;
mod groups;
mod lockout;
mod openldap;
mod people;
mod slapd;
mod users;

use anyhow::{Context, Result, ensure};
use postino_tests::cluster::Builder;
use postino_tests::imap::{self, Imap};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::status::{HIGHEST, is_settled, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{Cluster, smtp};
use serde_json::Value;

/// The password of everybody in the directories.
const SECRET: &str = "In-the-directory-1";
const WRONG: &str = "[AUTHENTICATIONFAILED]";
const SYNC: &str = "directory sync example.org";

struct Site(Cluster);

impl Site {
    async fn start(builder: Builder) -> Result<Self> {
        let site = Self(builder.set("store.shards", 2).start().await?);
        site.settle().await?;
        Ok(site)
    }

    /// Returns the status of shard 0.
    async fn settle(&self) -> Result<Value> {
        let is_new = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
        let is_ready = |it: &Value| is_settled(it, 3, 3) && list(it, "shards").iter().all(is_new);
        let mut status = until_status(&self.0, "store-1", "the stores settle", is_ready).await?;
        Ok(status["shards"][0].take())
    }

    /// The flag that gives `directory add` a password.
    fn password_flag(&self, password: &str) -> Result<String> {
        let file = self.0.path().join(password);
        std::fs::write(&file, format!("{password}\n"))?;
        Ok(format!("--password-file={}", file.display()))
    }

    async fn done(&self, command: &str) -> Result<String> {
        let output = self.0.command(&Vec::from_iter(command.split(' '))).await?;
        output.success().with_context(|| command.to_owned())
    }

    async fn json(&self, command: &str) -> Result<Value> {
        let printed = self.done(&format!("{command} --json")).await?;
        Ok(serde_json::from_str(&printed)?)
    }

    async fn refused(&self, command: &str, why: &str) -> Result<()> {
        let output = self.0.command(&Vec::from_iter(command.split(' '))).await?;
        let is_refused = output.code != 0 && output.stderr.contains(why);
        ensure!(is_refused, "{command}: {}{}", output.text(), output.stderr);
        Ok(())
    }

    /// Runs a dry run and a sync. Returns the dry run's counts, which no change of leader can split.
    async fn sync(&self) -> Result<Value> {
        let dry_run = format!("{SYNC} --dry-run");
        let counts = self.json(&dry_run).await?["counts"].take();
        self.done(SYNC).await?;
        let left = self.done(&dry_run).await?;
        ensure!(left.contains("no changes"), "{left}");
        Ok(counts)
    }

    /// The local parts of a group's members.
    async fn members(&self, group: &str) -> Result<Vec<String>> {
        let group = self.json(&format!("group show {}", at(group))).await?;
        let local = |it: &Value| Some(it["address"].as_str()?.split('@').next()?.to_owned());
        Ok(list(&group, "members").iter().filter_map(local).collect())
    }

    async fn login(&self, user: &str, password: &str) -> Result<Imap> {
        Imap::login(self.0.imap()?, &at(user), password).await
    }

    /// Waits until a login fails with this response code.
    async fn no_login(&self, user: &str, password: &str, code: &str) -> Result<()> {
        until(&format!("{user} gets {code}"), seconds(60), async || {
            let error = self.login(user, password).await.err()?;
            format!("{error:#}").contains(code).then_some(())
        })
        .await
    }

    async fn send(&self, to: &str) -> Result<()> {
        let (from, to) = ("far@remote.test", at(to));
        let message = letter(&fresh_id(), from, &to, 500);
        smtp::send(self.0.smtp()?, from, &[&to], &message).await?;
        Ok(())
    }

    async fn has_mail(&self, user: &str, count: usize) -> Result<()> {
        let inbox = imap::inbox(self.0.imap()?, &at(user), SECRET, count).await?;
        ensure!(inbox.len() == count, "{user} has {}", inbox.len());
        Ok(())
    }
}

fn at(user: &str) -> String {
    match user.contains('@') {
        true => user.to_owned(),
        false => format!("{user}@example.org"),
    }
}
