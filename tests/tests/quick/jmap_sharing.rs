//! Seeded changes of grants and mail, on three stores. After each, a delegate's JMAP answers must equal
//! the model's.

mod answers;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, basic, text};
use postino_tests::seed;
use postino_tests::sharing_model::{ANYONE, Model, random_rights};
use postino_tests::status::{list, until_status};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};

const FOLDERS: [&str; 4] = ["One", "One/Two", "Three", "Four"];
const TEAM: &str = "crew@example.org";
const STEPS: usize = 50;

type Names = BTreeSet<String>;

struct Site {
    cluster: Cluster,
    model: Model,
    alice: Jmap,
    imap: Imap,
    /// Bob in Alice's account, at each access process.
    bobs: Vec<Jmap>,
    /// Ids by name.
    mailboxes: BTreeMap<String, String>,
    /// Every email so far, by id: its keywords in each folder that has it. All form one thread.
    emails: BTreeMap<String, BTreeMap<String, Names>>,
}

#[tokio::test]
async fn a_delegate_sees_and_changes_only_what_the_model_allows() -> Result<()> {
    let mut site = Site::start().await?;
    let mut seen = answers::Seen::default();
    for seed in 1..=3 {
        let mut random = seed::case(seed);
        for step in 0..STEPS {
            let place = || format!("seed {seed}, step {step}");
            site.step(&mut random).await.with_context(place)?;
            let bob = &site.bobs[random.usize(..2)];
            seen.check(&site, bob)
                .await
                .with_context(|| format!("{}: {:?}", place(), site.model))?;
        }
    }
    ensure!(
        seen.partial_changes > 10,
        "only {} changes with hidden mail",
        seen.partial_changes
    );
    Ok(())
}

impl Site {
    async fn start() -> Result<Self> {
        let builder = Cluster::builder().set("store.shards", 2);
        let cluster = builder.set("listen.web", "127.0.0.1:0").start().await?;
        cluster.add("access", 2).await?;
        until_status(&cluster, "store-1", "the newest level", |status| {
            let shards = list(status, "shards");
            shards.len() > 2 && shards.iter().all(|it| it["level"].as_u64() >= Some(9))
        })
        .await?;
        cluster
            .command(&["group", "add", TEAM, BOB])
            .await?
            .success()?;
        let mut model = Model::default();
        model.groups.insert(TEAM.into(), [BOB.into()].into());
        let connect = async |node, user| {
            Jmap::connect(cluster.address(node, "web")?, basic(user, PASSWORD)).await
        };
        let alice = connect("access-1", ALICE).await?;
        let mut bobs = vec![
            connect("access-1", BOB).await?,
            connect("access-2", BOB).await?,
        ];
        bobs.iter_mut()
            .for_each(|bob| bob.account.clone_from(&alice.account));
        let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
        for name in FOLDERS {
            imap.ok(&format!("CREATE {name}")).await?;
        }
        let mut mailboxes = BTreeMap::new();
        for mailbox in list(&alice.call("Mailbox/get", json!({})).await?, "list") {
            let name = text(&mailbox["name"])?.replace("Two", "One/Two");
            model.create(ALICE, &name);
            mailboxes.insert(name, text(&mailbox["id"])?);
        }
        Ok(Self {
            cluster,
            model,
            alice,
            imap,
            bobs,
            mailboxes,
            emails: BTreeMap::new(),
        })
    }

    fn may(&self, folder: &str, rights: &str) -> bool {
        self.model.may(BOB, ALICE, folder, rights)
    }

    async fn step(&mut self, random: &mut Rng) -> Result<()> {
        let folder = FOLDERS[random.usize(..FOLDERS.len())];
        let live = self.emails.iter().filter(|it| !it.1.is_empty());
        let email = random.choice(live.map(|it| it.0.clone()).collect::<Vec<_>>());
        match (random.u8(..16), email) {
            (0..2, _) | (_, None) => self.add(folder).await,
            (2..5, _) => {
                let grantee = [BOB, TEAM, ANYONE][random.usize(..3)];
                self.grant(folder, grantee, &random_rights(random)).await
            }
            (5, _) => self.delegate(random.u8(..3) == 0).await,
            (6..10, Some(email)) => {
                let other = FOLDERS[random.usize(..FOLDERS.len())];
                self.file(email, [folder, other]).await
            }
            (10..12, _) => self.flag(folder, &format!("k{}", random.u8(..8))).await,
            (choice, Some(email)) => self.write_as_bob(&email, choice == 15).await,
        }
    }

    async fn add(&mut self, folder: &str) -> Result<()> {
        let email = json!({
            "mailboxIds": {&self.mailboxes[folder]: true},
            "subject": "budget",
            "references": ["root@example.org"],
        });
        let set = self
            .alice
            .call("Email/set", json!({"create": {"e": email}}))
            .await?;
        self.emails.insert(
            text(&set["created"]["e"]["id"])?,
            [(folder.into(), Names::new())].into(),
        );
        Ok(())
    }

    /// Empty rights end the sharing of the folder.
    async fn grant(&mut self, folder: &str, grantee: &str, rights: &str) -> Result<()> {
        for other in [BOB, TEAM, ANYONE] {
            if other == grantee || rights.is_empty() {
                self.imap
                    .ok(&format!("SETACL {folder} {other} \"{rights}\""))
                    .await?;
                self.model.grant(ALICE, Some(folder), other, rights);
            }
        }
        Ok(())
    }

    /// Shares the whole account for reading, or with a right that shows nothing.
    async fn delegate(&mut self, may_read: bool) -> Result<()> {
        let rights = if may_read { "lr" } else { "p" };
        self.model.grant(ALICE, None, BOB, rights);
        let command = ["share", "add", ALICE, BOB, "--rights", rights];
        self.cluster.command(&command).await?.success().map(drop)
    }

    /// Moves an email. Its copies then have the same keywords.
    async fn file(&mut self, email: String, folders: [&str; 2]) -> Result<()> {
        let ids: Value = folders
            .iter()
            .map(|it| (&self.mailboxes[*it], true))
            .collect();
        self.alice
            .call(
                "Email/set",
                json!({"update": {&email: {"mailboxIds": ids}}}),
            )
            .await?;
        let keywords: Names = self.emails[&email].values().flatten().cloned().collect();
        self.emails.insert(
            email,
            folders.map(|it| (it.to_owned(), keywords.clone())).into(),
        );
        Ok(())
    }

    /// IMAP flags only the copies in one folder.
    async fn flag(&mut self, folder: &str, keyword: &str) -> Result<()> {
        self.imap.ok(&format!("SELECT {folder}")).await?;
        self.imap
            .ok(&format!("UID STORE 1:* +FLAGS ({keyword})"))
            .await?;
        for keywords in self.emails.values_mut().filter_map(|it| it.get_mut(folder)) {
            keywords.insert(keyword.to_owned());
        }
        Ok(())
    }

    /// Bob destroys an email, or marks it as read.
    async fn write_as_bob(&mut self, email: &str, destroys: bool) -> Result<()> {
        let mut copies = self.emails[email].clone();
        let (shown, hidden): (BTreeMap<_, _>, _) = copies
            .clone()
            .into_iter()
            .partition(|it| self.may(&it.0, "lr"));
        let mut keywords: Names = shown.values().flatten().cloned().collect();
        let was_seen = !keywords.insert("$seen".into());
        let is_allowed = |folder: &String| match destroys {
            true => self.may(folder, "te"),
            false => was_seen || self.may(folder, "s"),
        };
        let expected = match shown.is_empty() {
            true if self.model.with_rights(BOB, ALICE, "l").is_empty() => "accountNotFound",
            true => "notFound",
            false if shown.keys().all(is_allowed) => "",
            false => "forbidden",
        };
        let (set, refusals) = match destroys {
            true => (json!({"destroy": [email]}), "notDestroyed"),
            false => (
                json!({"update": {email: {"keywords/$seen": true}}}),
                "notUpdated",
            ),
        };
        let answer = self.bobs[0]
            .request(json!([["Email/set", set, "0"]]))
            .await?[0][1]
            .take();
        let error = answer["type"]
            .as_str()
            .or(answer[refusals][email]["type"].as_str());
        ensure!(
            error.unwrap_or_default() == expected,
            "expected {expected:?} for {shown:?}: {answer}"
        );
        if expected.is_empty() {
            copies = hidden;
            for (folder, mut old) in shown.into_iter().filter(|_| !destroys) {
                let may_set =
                    |it: &&String| self.may(&folder, if *it == "$seen" { "s" } else { "w" });
                old.extend(keywords.iter().filter(may_set).cloned());
                copies.insert(folder, old);
            }
        }
        self.emails.insert(email.to_owned(), copies);
        Ok(())
    }
}
