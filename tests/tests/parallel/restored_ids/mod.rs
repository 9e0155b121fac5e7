//! No id, state or token is issued twice, however often a backup is restored.
//!
//! Every cluster makes the same changes, so a counter that starts at the same value repeats its ids.

mod scim;
mod user;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use postino_tests::cluster::Builder;
use postino_tests::dav::Site;
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use tempfile::TempDir;

use scim::Provider;
use user::User;

/// Ids or states, by their kind.
type Ids = BTreeMap<&'static str, String>;

/// What one round of changes has issued, by user; the provider's is under "scim".
struct Round {
    name: &'static str,
    issued: BTreeMap<String, Ids>,
}

/// The rounds of all clusters.
#[derive(Default)]
struct Ledger(Vec<Round>);

impl Ledger {
    /// Adds a shard, moves Bob there and creates an account. Then all users create one object of each kind.
    async fn change(&mut self, site: &Site, token: &str, name: &'static str) -> Result<()> {
        let shards = site.run(&["cluster", "shards", "--json"]).await?;
        let shards: serde_json::Value = serde_json::from_str(&shards)?;
        let added = (shards["ready"].as_u64().unwrap_or_default() + 1).to_string();
        site.run(&["cluster", "shards", "--count", &added, "--wait"])
            .await?;
        let newcomer = format!("new{added}@example.org");
        let file = site.cluster.path().join("accounts.csv");
        std::fs::write(&file, format!("{newcomer}:{{PLAIN}}{PASSWORD}\n"))?;
        site.run(&["account", "import", &file.to_string_lossy()])
            .await?;
        site.run(&["account", "move", BOB, "--to", &added, "--wait"])
            .await?;

        let mut issued = BTreeMap::new();
        for address in [ALICE, BOB, &newcomer] {
            let mut user = User::login(site, address).await?;
            let mut ids = user.create(name, &added).await?;
            if address == newcomer {
                ids.extend(user.first_ids().await?);
                user.is_listed_by_alice(site).await?;
            }
            issued.insert(address.to_owned(), ids);
        }
        let provisioned = Provider::new(site, token).create(name).await?;
        issued.insert("scim".to_owned(), provisioned);
        self.record(Round { name, issued })
    }

    fn record(&mut self, round: Round) -> Result<()> {
        let mut repeated = Vec::new();
        for earlier in &self.0 {
            for (user, ids) in &round.issued {
                let known = earlier.issued.get(user);
                let is_known = |(kind, id): &(&&str, &String)| {
                    known.and_then(|known| known.get(**kind)) == Some(*id)
                };
                let twice = ids.iter().filter(is_known);
                repeated.extend(twice.map(|it| format!("{user} {it:?} of {}", earlier.name)));
            }
        }
        ensure!(repeated.is_empty(), "{} repeats {repeated:#?}", round.name);
        self.0.push(round);
        Ok(())
    }

    /// Checks that the cluster refuses the ids and states of all rounds but its own.
    async fn check_others(&self, site: &Site, token: &str, own: &[&str]) -> Result<()> {
        for round in self.0.iter().filter(|round| !own.contains(&round.name)) {
            let provider = Provider::new(site, token);
            provider.check_unknown(&round.issued["scim"]).await?;
            for address in [ALICE, BOB] {
                let user = User::login(site, address).await?;
                user.check_unknown(&round.issued[address]).await?;
            }
        }
        Ok(())
    }
}

fn builder(stores: usize) -> Builder {
    Cluster::builder().stores(stores).set("web.console", true)
}

/// A backup, with the ids of its objects.
struct Backup {
    path: PathBuf,
    ids: Vec<String>,
}

impl Backup {
    async fn take(site: &Site, token: &str, path: &Path) -> Result<Self> {
        site.run(&["backup", "create", &path.to_string_lossy()])
            .await?;
        Ok(Self {
            path: path.to_owned(),
            ids: lasting_ids(site, token).await?,
        })
    }

    async fn restore(&self, token: &str, stores: usize) -> Result<Site> {
        let site = Site::start_with(builder(stores).restore(&self.path)).await?;
        assert_eq!(lasting_ids(&site, token).await?, self.ids);
        Ok(site)
    }
}

async fn lasting_ids(site: &Site, token: &str) -> Result<Vec<String>> {
    let mut ids = Provider::new(site, token).ids().await?;
    for address in [ALICE, BOB] {
        ids.extend(User::login(site, address).await?.lasting_ids().await?);
    }
    Ok(ids)
}

#[tokio::test]
async fn restores_issue_no_id_twice_and_keep_those_of_the_backup() -> Result<()> {
    let directory = TempDir::with_prefix("postino-backups-")?;
    let mut ledger = Ledger::default();
    let original = Site::start_with(builder(1)).await?;
    let token = &Provider::token(&original).await?;
    // The backup has Alice's counters, and none of Bob's.
    let mut alice = User::login(&original, ALICE).await?;
    let ids = alice.create("saved", "2").await?;
    assert_eq!(alice.uidls().await?.len(), 1);
    assert!(ids["Email state"].parse::<u32>().is_ok(), "{ids:?}");
    assert!(ids["Email"].starts_with("E0000"), "{ids:?}");
    Provider::new(&original, token).create("saved").await?;
    let backup = Backup::take(&original, token, &directory.path().join("first")).await?;
    ledger.change(&original, token, "lost").await?;
    drop(original);

    let one = backup.restore(token, 1).await?;
    ledger.change(&one, token, "one").await?;
    let later = Backup::take(&one, token, &directory.path().join("second")).await?;
    ledger.change(&one, token, "also-lost").await?;
    let two = backup.restore(token, 1).await?;
    ledger.change(&two, token, "two").await?;
    // Either may have the higher epoch.
    ledger
        .check_others(&one, token, &["one", "also-lost"])
        .await?;
    ledger.check_others(&two, token, &["two"]).await?;
    drop((one, two));

    let three = later.restore(token, 3).await?;
    ledger.change(&three, token, "three").await?;
    ledger
        .check_others(&three, token, &["one", "three"])
        .await?;
    three.run(&["cluster", "verify"]).await?;
    one_account_keeps_its_uidls(&three, &later).await
}

/// `restore --account` keeps UIDLs only in an account that it creates again.
async fn one_account_keeps_its_uidls(site: &Site, backup: &Backup) -> Result<()> {
    let mut alice = User::login(site, ALICE).await?;
    let saved = alice.uidls().await?[..2].to_vec();
    let path = backup.path.to_string_lossy();
    let restore = ["restore", &path, "--account", ALICE, "--mailbox", "INBOX"];
    alice.empty_inbox().await?;
    site.run(&restore).await?;
    let added = alice.uidls().await?;
    assert_eq!(added.len(), 2);
    assert!(added.iter().all(|it| !saved.contains(it)), "{added:?}");

    site.run(&["account", "remove", ALICE, "--purge", "--yes"])
        .await?;
    site.run(&restore).await?;
    assert_eq!(alice.uidls().await?, saved);
    Ok(())
}
