//! After any history, `/changes` and `/queryChanges` bring a client to what a full sync gives.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use fastrand::Rng;
use postino_tests::ALICE;
use postino_tests::seed;
use serde_json::{Value, json};

use crate::jmap::account::{Account, message, strings};
use crate::jmap::client::{start, text};

const NAMES: [&str; 6] = ["INBOX", "INBOX", "Trash", "A", "A/B", "C"];

/// Everything that a client may have cached.
#[derive(Debug, PartialEq)]
struct Cache {
    state: String,
    /// By type and id. An email is the list of its mailboxes and keywords.
    objects: BTreeMap<&'static str, BTreeMap<String, Value>>,
    /// The type, the arguments and the ids of each query.
    queries: Vec<(&'static str, Value, Vec<String>)>,
}

impl Cache {
    async fn read(account: &Account) -> Result<Self> {
        let (mut objects, mut queries) = (BTreeMap::new(), Vec::new());
        for kind in ["Mailbox", "Thread"] {
            let all = account.jmap.call(&format!("{kind}/get"), json!({})).await?;
            let mut by_id = BTreeMap::new();
            for object in all["list"].as_array().context("a list")? {
                by_id.insert(text(&object["id"])?, object.clone());
            }
            objects.insert(kind, by_id);
        }
        let mailboxes = objects["Mailbox"].keys().map(|id| json!({"inMailbox": id}));
        let keywords = ["$seen", "work"].map(|name| json!({"hasKeyword": name}));
        let mut emails: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for filter in mailboxes.chain(keywords).collect::<Vec<_>>() {
            let arguments = json!({ "filter": filter });
            let ids = account.query(arguments.clone()).await?;
            for id in &ids {
                emails.entry(id.clone()).or_default().push(filter.clone());
            }
            queries.push(("Email", arguments, ids));
        }
        let emails = emails.into_iter().map(|(id, facts)| (id, json!(facts)));
        objects.insert("Email", emails.collect());
        for (kind, arguments) in [
            (
                "Email",
                json!({"collapseThreads": true, "filter": {"notKeyword": "work"}}),
            ),
            (
                "Email",
                json!({"sort": [{"property": "allInThreadHaveKeyword", "keyword": "$seen"}]}),
            ),
            (
                "Mailbox",
                json!({"sort": [{"property": "name"}], "sortAsTree": true}),
            ),
        ] {
            let found = account
                .jmap
                .call(&format!("{kind}/query"), arguments.clone())
                .await?;
            queries.push((kind, arguments, strings(&found["ids"])));
        }
        Ok(Self {
            state: account.state().await?,
            objects,
            queries,
        })
    }

    /// Brings this cache up to date, fetching objects from `now`, and compares.
    async fn check(&self, account: &Account, now: &Self) -> Result<()> {
        for (kind, objects) in &self.objects {
            let (mut objects, mut state) = (objects.clone(), self.state.clone());
            let fresh = &now.objects[kind];
            loop {
                let arguments = json!({"sinceState": state, "maxChanges": 3});
                let changes = account
                    .jmap
                    .call(&format!("{kind}/changes"), arguments)
                    .await?;
                let [created, updated, destroyed] =
                    ["created", "updated", "destroyed"].map(|list| strings(&changes[list]));
                assert!(created.len() + updated.len() + destroyed.len() <= 3);
                for id in created {
                    objects.insert(id.clone(), fresh[&id].clone());
                }
                for id in updated {
                    let known = objects.insert(id.clone(), fresh[&id].clone());
                    assert!(
                        known.is_some(),
                        "{kind} {id} is updated before it is created"
                    );
                }
                objects.retain(|id, _| !destroyed.contains(id));
                state = text(&changes["newState"])?;
                if changes["hasMoreChanges"] == false {
                    break;
                }
            }
            assert_eq!(&objects, fresh, "{kind} since {}", self.state);
        }
        for (kind, arguments, ids) in &self.queries {
            let fresh = account
                .jmap
                .call(&format!("{kind}/query"), arguments.clone())
                .await?;
            let mut request = arguments.clone();
            request["sinceQueryState"] = json!(self.state);
            let changes = account
                .jmap
                .call(&format!("{kind}/queryChanges"), request)
                .await?;
            let (mut ids, removed) = (ids.clone(), strings(&changes["removed"]));
            ids.retain(|id| !removed.contains(id));
            for added in changes["added"].as_array().context("a list")? {
                let place = added["index"].as_u64().context("an index")?;
                ids.insert(usize::try_from(place)?, text(&added["id"])?);
            }
            assert_eq!(
                ids,
                strings(&fresh["ids"]),
                "{arguments} since {}",
                self.state
            );
        }
        Ok(())
    }
}

/// One change by IMAP or JMAP. The server may refuse it.
async fn step(account: &mut Account, random: &mut Rng, known: &Cache) -> Result<()> {
    let [from, to] = [(); 2].map(|()| NAMES[random.usize(..NAMES.len())]);
    let mut pick = |kind: &str| {
        random
            .choice(known.objects[kind].keys())
            .cloned()
            .unwrap_or_default()
    };
    let (email, mailbox) = (pick("Email"), pick("Mailbox"));
    let uids = format!("{}:*", random.u32(1..6));
    let (thread, member) = (random.u32(..4), json!(random.bool().then_some(true)));
    let command = match random.u32(..20) {
        0..=5 => {
            let text = message(
                &["Subject: s", &format!("References: <{thread}@a.test>")],
                "a",
            );
            return account.imap.append(to, text.as_bytes()).await.map(drop);
        }
        6 => format!("UID COPY {uids} {to}"),
        7 => format!("UID MOVE {uids} {to}"),
        8 => format!("UID STORE {uids} +FLAGS (\\Deleted)"),
        9 => format!("UID STORE {uids} FLAGS (\\Seen Work)"),
        10 => "EXPUNGE".to_owned(),
        11 | 12 => format!("CREATE {to}"),
        13 => format!("DELETE {to}"),
        14 => format!("RENAME {from} {to}"),
        15 => format!("SUBSCRIBE {to}"),
        choice => {
            let arguments = match choice {
                16 => json!({"update": {&email: {"keywords/$seen": member}}}),
                17 => json!({"update": {&email: {format!("mailboxIds/{mailbox}"): member}}}),
                18 => json!({"update": {&email: {"mailboxIds": {&mailbox: true}, "keywords": {}}}}),
                _ => json!({"destroy": [email]}),
            };
            return account.jmap.call("Email/set", arguments).await.map(drop);
        }
    };
    account.imap.command(&format!("SELECT {from}")).await?;
    if !command.contains("UID") && command != "EXPUNGE" {
        // A session ends when its mailbox is deleted.
        account.imap.command("UNSELECT").await?;
    }
    account.imap.command(&command).await?;
    account.imap.command("UNSELECT").await.map(drop)
}

#[tokio::test]
async fn changes_equal_a_full_sync_after_any_history() -> Result<()> {
    let mut postino = start().await?;
    let mut alice = Account::login(&postino, ALICE).await?;
    let mut random = seed::case(1);
    let mut caches = vec![Cache::read(&alice).await?];
    for round in 0..30 {
        for _ in 0..5 {
            step(&mut alice, &mut random, &caches[round]).await?;
        }
        let now = Cache::read(&alice).await?;
        for earlier in BTreeSet::from([round, random.usize(..=round)]) {
            caches[earlier].check(&alice, &now).await?;
        }
        caches.push(now);
    }

    // A process that loads the account finds what the other has followed.
    postino.stop().await?;
    postino.start_again().await?;
    let alice = Account::login(&postino, ALICE).await?;
    let now = Cache::read(&alice).await?;
    assert_eq!(now.objects, caches[30].objects);
    assert!(now.objects["Email"].len() > 3);
    for cache in caches.iter().step_by(6) {
        cache.check(&alice, &now).await?;
    }
    for state in ["", "x", "99999999"] {
        let error = alice
            .jmap
            .error("Email/changes", json!({"sinceState": state}));
        assert_eq!(error.await?, "cannotCalculateChanges");
    }
    Ok(())
}
