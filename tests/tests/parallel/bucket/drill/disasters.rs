//! The steps that take backups, destroy data, and bring it back.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::status::{list, until_status};
use serde_json::Value;

use super::super::site::{PREFIX, Site};
use super::model::{Backup, Message, Person};
use super::{Drill, SHARDS, cluster};

impl Drill<'_> {
    fn next_path(&self) -> PathBuf {
        self.directory.path().join(self.backups.len().to_string())
    }

    fn record(&mut self, path: PathBuf, copied: BTreeSet<usize>) {
        let world = self.world.clone();
        self.backups.push(Backup {
            path,
            world,
            copied,
        });
    }

    pub(super) async fn back_up(&mut self, with_objects: Option<&str>) -> Result<()> {
        let path = self.next_path();
        let shown = path.to_string_lossy();
        let mut create = vec!["backup", "create", &shown];
        create.extend(with_objects);
        let created = self.command(&create).await?;
        // The backup is written in spite of a lost object.
        let may_fail = with_objects.is_some() && !self.ledger.destroyed.is_empty();
        ensure!(created.code == 0 || may_fail, "{}", created.stderr);
        let mut intact: Vec<_> = self.world.messages().collect();
        intact.retain(|it| with_objects.is_some() && !self.ledger.is_lost(it));
        let copied = intact.iter().map(|it| it.number).collect();
        self.record(path, copied);
        self.check_backups().await
    }

    /// Destroys the cluster, and restores a backup to three new stores.
    pub(super) async fn restore(&mut self, number: usize) -> Result<()> {
        self.site.cluster.down().await?;
        self.restored = Some(number);
        self.start_from(number).await
    }

    async fn start_from(&mut self, number: usize) -> Result<()> {
        let (s3, backup) = (self.site.s3, &self.backups[number]);
        let builder = || cluster(s3).restore(&backup.path);
        let lacks = self.ledger.lacks(backup);
        self.site = match Site::start(s3, builder(), SHARDS, "1h").await {
            Ok(site) => {
                let fault =
                    format!("backup {number} lacks an object, and was restored without a word");
                self.ledger.expect(lacks != Some(true), fault);
                site
            }
            Err(error)
                if lacks != Some(false) && format!("{error:#}").contains("--skip-damaged") =>
            {
                Site::start(s3, builder().skipping_damage(), SHARDS, "1h").await?
            }
            Err(error) => return Err(error),
        };
        self.world = backup.world.clone();
        for message in self.world.people.iter_mut().flat_map(|it| &mut it.inbox) {
            // The restore has written the object anew.
            if backup.copied.contains(&message.number) && self.ledger.is_lost(message) {
                message.is_in_bucket = false;
            }
        }
        Ok(())
    }

    /// Deletes every object of one message: a restore may have copied it.
    pub(super) async fn lose_object(&mut self) -> Result<()> {
        let mut exposed: Vec<_> = self.world.messages().collect();
        exposed.retain(|it| it.is_in_bucket && !self.ledger.destroyed.contains(&it.number));
        let exposed = exposed.iter().map(|it| it.number);
        let exposed = exposed.filter(|number| self.ledger.objects.contains_key(number));
        let Some(number) = self.random.choice(exposed.collect::<Vec<_>>()) else {
            self.archive().await?;
            return Box::pin(self.lose_object()).await;
        };
        let mut objects = self.site.s3.list(PREFIX).await?;
        objects.retain(|it| it.size == self.ledger.objects[&number]);
        ensure!(!objects.is_empty(), "message {number} has no object");
        for object in objects {
            self.site.s3.delete(&object.name).await?;
        }
        self.ledger.destroyed.insert(number);
        // Without their caches, the processes must ask the bucket.
        self.site.restart().await?;
        self.check_backups().await
    }

    /// Repairs each lost message from a backup that has its body. Gives up the others, unless they are on hold.
    pub(super) async fn mend(&mut self) -> Result<()> {
        for at in 0..self.world.people.len() {
            let mut lost = self.world.people[at].inbox.clone();
            lost.retain(|it| self.ledger.is_lost(it));
            for Message { number, .. } in lost {
                let has_it = |backup: &Backup| backup.copied.contains(&number);
                if let Some(backup) = self.backups.iter().position(has_it) {
                    self.restore_account(at, backup).await?;
                }
            }
            let person = &mut self.world.people[at];
            if !person.is_held && person.inbox.iter().any(|it| self.ledger.is_lost(it)) {
                let discard = ["cluster", "discard-lost", "--force", "--account"];
                let discard = [&discard[..], &[&person.address]].concat();
                self.site.done(&discard).await?;
                person.inbox.retain(|it| !self.ledger.is_lost(it));
            }
        }
        Ok(())
    }

    async fn restore_account(&mut self, at: usize, backup: usize) -> Result<()> {
        let (backup, person) = (&self.backups[backup], &mut self.world.people[at]);
        let mut saved = backup.world.people.iter();
        let saved = saved.find(|it| it.number == person.number);
        let Person { address, inbox, .. } = saved.context("the owner is in the backup")?;
        let path = backup.path.to_string_lossy();
        let mut restore = vec!["restore", &path, "--account", address];
        if *address != person.address {
            restore.extend(["--to", &person.address]);
        }
        let restored = self.site.cluster.command(&restore).await?;
        let may_fail = self.ledger.lacks(backup) != Some(false);
        ensure!(restored.code == 0 || may_fail, "{}", restored.stderr);
        for saved in inbox.iter().filter(|it| backup.copied.contains(&it.number)) {
            match person.inbox.iter_mut().find(|it| it.number == saved.number) {
                Some(present) => present.is_in_bucket &= !self.ledger.is_lost(present),
                None => {
                    self.ledger.objects.remove(&saved.number);
                    person.inbox.push(Message {
                        is_in_bucket: false,
                        uidl: None,
                        ..saved.clone()
                    });
                }
            }
        }
        Ok(())
    }

    /// Two stores lose their disks, one after the other, with mail in flight. The third is killed, and salvaged.
    pub(super) async fn salvage(&mut self) -> Result<()> {
        let mut stores = ["store-1", "store-2", "store-3"];
        self.random.shuffle(&mut stores);
        let [first, second, survivor] = stores;
        self.site.cluster.kill(first).await?;
        // With one store gone, the survivor has all that is acknowledged.
        let is_led = |status: &Value| {
            let mut nodes = list(status, "nodes").iter();
            nodes.any(|it| it["health"] == "down" && it["leads"] == 0)
                && list(status, "shards").iter().all(|it| it["leader"] != 0)
        };
        until_status(&self.site.cluster, survivor, "two stores lead", is_led).await?;
        for _ in 0..3 {
            self.deliver().await?;
        }
        self.site.cluster.kill(survivor).await?;
        self.site.cluster.kill(second).await?;
        let (path, data) = (self.next_path(), self.site.cluster.path().join(survivor));
        let (to, data) = (path.to_string_lossy(), data.to_string_lossy());
        let salvage = ["backup", "salvage", &to, "--data", &data];
        let salvaged = run(&binary()?.to_string_lossy(), &salvage).await?;
        let said = format!("{}{}", salvaged.text(), salvaged.stderr);
        ensure!(
            salvaged.code == 0 || !self.ledger.destroyed.is_empty(),
            "{said}"
        );
        let fault = format!("the salvage of one store of three has no warning: {said}");
        self.ledger.expect(said.contains("may lack changes"), fault);
        self.record(path, BTreeSet::new());
        self.start_from(self.backups.len() - 1).await?;
        self.check_backups().await
    }
}
