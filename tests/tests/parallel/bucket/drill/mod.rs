//! A seeded drill: mail and accounts change between backups, restores, lost objects and salvages.
//!
//! After each step, the cluster must hold what the model holds, each message once. No id may have a second meaning,
//! and the commands must report each loss. `POSTINO_DRILL_ROUNDS` makes the drill longer. `POSTINO_DRILL_WITHOUT`
//! names steps to leave out, such as those that an older build in `POSTINO_BIN` lacks.
//!
//! `damage` and `manual` drill the log archive and the standby. CI does not run them.

mod checks;
mod damage;
mod disasters;
mod mail;
mod manual;
mod model;
mod people;
mod reset;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use postino_tests::bucket::S3;
use postino_tests::cluster::Builder;
use postino_tests::jmap::text;
use postino_tests::program::Output;
use postino_tests::{ALICE, Cluster, seed};
use serde_json::Value;
use tempfile::TempDir;

use super::site::Site;
use model::{Backup, Ledger, World};

const SHARDS: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Hire,
    Deliver,
    Archive,
    Delete,
    Rename,
    Hold,
    Dismiss,
    Resume,
    Backup,
    BackupWithObjects,
    Restore,
    RestoreAgain,
    LoseObject,
    Mend,
    Salvage,
}

/// The steps of one round. Between two disasters, an account and a message take the next ids.
fn round(random: &mut Rng) -> Vec<Step> {
    use Step::*;
    let mut disasters = [Backup, Restore, RestoreAgain, LoseObject, Salvage];
    random.shuffle(&mut disasters);
    let mut changes = [Archive, Delete, Rename, Hold, Dismiss, Resume].repeat(3);
    random.shuffle(&mut changes);
    let mut steps = vec![Hire, Hire, Archive, Archive, Archive, Deliver];
    steps.extend([BackupWithObjects, Archive, Backup]);
    let share = changes.len().div_ceil(disasters.len());
    for (disaster, changes) in disasters.into_iter().zip(changes.chunks(share)) {
        steps.extend([Hire, Deliver]);
        steps.extend(changes);
        steps.push(disaster);
    }
    steps.extend([Hire, Deliver, Mend, LoseObject, Mend, Dismiss]);
    steps
}

fn rounds() -> Result<usize> {
    Ok(std::env::var("POSTINO_DRILL_ROUNDS").map_or(Ok(1), |it| it.parse::<usize>())?)
}

fn is_left_out(step: impl std::fmt::Debug) -> bool {
    let without = std::env::var("POSTINO_DRILL_WITHOUT").unwrap_or_default();
    without.split(',').any(|it| it == format!("{step:?}"))
}

fn cluster(s3: &S3) -> Builder {
    s3.with_environment(Cluster::builder().tls().set("web.console", true))
}

struct Drill<'a> {
    site: Site<'a>,
    random: Rng,
    directory: TempDir,
    /// The provider's token, which every backup has.
    token: String,
    world: World,
    backups: Vec<Backup>,
    /// The backup of the last restore.
    restored: Option<usize>,
    ledger: Ledger,
}

impl<'a> Drill<'a> {
    async fn start(s3: &'a S3) -> Result<Self> {
        let mut drill = Self {
            site: Site::start(s3, cluster(s3), SHARDS, "1h").await?,
            random: seed::case(51),
            directory: TempDir::with_prefix("postino-drill-")?,
            token: String::new(),
            world: World::default(),
            backups: Vec::new(),
            restored: None,
            ledger: Ledger::default(),
        };
        let site = &drill.site;
        site.done(&["admin", "grant", ALICE, "--global"]).await?;
        let token = ["admin", "token", ALICE, "provider", "--json"];
        let token: Value = serde_json::from_str(&site.done(&token).await?)?;
        drill.token = text(&token["token"])?;
        Ok(drill)
    }

    async fn take(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Hire => self.hire().await,
            Step::Deliver => self.deliver().await,
            Step::Archive => self.archive().await,
            Step::Delete => self.delete().await,
            Step::Rename => self.rename().await,
            Step::Hold => self.hold().await,
            Step::Dismiss => self.dismiss().await,
            Step::Resume => self.site.done(&["retention", "resume"]).await.map(drop),
            Step::Backup => self.back_up(None).await,
            Step::BackupWithObjects => self.back_up(Some("--with-objects")).await,
            Step::Restore => {
                let any = self.random.usize(..self.backups.len());
                self.restore(any).await
            }
            Step::RestoreAgain => self.restore(self.restored.unwrap_or(0)).await,
            Step::LoseObject => self.lose_object().await,
            Step::Mend => self.mend().await,
            Step::Salvage => self.salvage().await,
        }
    }

    async fn command(&self, arguments: &[&str]) -> Result<Output> {
        self.site.cluster.command(arguments).await
    }
}

#[tokio::test]
async fn no_mix_of_backups_restores_and_losses_does_harm() -> Result<()> {
    let rounds = rounds()?;
    let s3 = S3::start().await?;
    let mut drill = Drill::start(&s3).await?;
    let mut steps: Vec<_> = (0..rounds).flat_map(|_| round(&mut drill.random)).collect();
    steps.retain(|step| !is_left_out(step));
    let mut outcome = Ok(());
    for (number, step) in steps.into_iter().enumerate() {
        println!("step {number}: {step:?}");
        outcome = async {
            drill.take(step).await?;
            drill.check().await
        }
        .await
        .with_context(|| format!("step {number}, {step:?}"));
        if outcome.is_err() {
            break;
        }
    }
    let faults = drill.ledger.faults();
    ensure!(faults.is_empty(), "{faults:#?}\n{outcome:?}");
    outcome
}
