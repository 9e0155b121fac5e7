//! An account's JMAP and web mail data after a move to another shard, and after a restore.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use postino_tests::cluster::Builder;
use postino_tests::imap::Imap;
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::jmap::account::{Account, message};
use crate::jmap::client::{Jmap, http, text};

const SCRIPT: &str = "require \"fileinto\";\nfileinto \"Junk\";\n";
/// The types whose objects are compared.
const TYPES: [&str; 8] = [
    "Mailbox",
    "Thread",
    "Email",
    "Identity",
    "EmailSubmission",
    "VacationResponse",
    "SieveScript",
    "Preferences",
];

fn builder() -> Builder {
    let builder = Cluster::builder().stores(1).set("store.shards", 2);
    builder.arguments(["--web", "127.0.0.1:0"])
}

async fn start() -> Result<Cluster> {
    let cluster = builder().start().await?;
    until_status(&cluster, "store-1", "the newest level", |status| {
        let shards = list(status, "shards");
        let is_up = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
        shards.len() > 2 && shards.iter().all(is_up)
    })
    .await?;
    Ok(cluster)
}

async fn back_up(cluster: &Cluster) -> Result<TempDir> {
    let directory = TempDir::with_prefix("postino-backup-")?;
    let path = directory.path().join("backup");
    let command = ["backup", "create", &path.to_string_lossy()];
    cluster.command(&command).await?.success()?;
    Ok(directory)
}

async fn restore(directory: &TempDir) -> Result<Cluster> {
    let backup = directory.path().join("backup");
    builder().restore(&backup).start().await
}

async fn shard_of_alice(cluster: &Cluster) -> Result<u64> {
    let accounts = cluster.command(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts.success()?)?;
    let row = accounts.iter().find(|row| row["address"] == ALICE);
    row.and_then(|row| row["shard"].as_u64())
        .context("Alice's shard")
}

/// Creates an API token for Alice.
async fn create_token(web: SocketAddr) -> Result<String> {
    let kind = ("Content-Type", "application/json");
    let body = json!({"address": ALICE, "password": PASSWORD, "code": ""}).to_string();
    let session = http(web, "POST", "/api/session", &[kind], body.as_bytes()).await?;
    ensure!(session.status == 200, "{}", session.text());
    let cookie = session.header("set-cookie").split(';').next();
    let headers = [kind, ("Cookie", cookie.context("a cookie")?)];
    let body = json!({"password": PASSWORD, "name": "script", "scope": "mail"}).to_string();
    let path = "/api/account/tokens";
    let reply = http(web, "POST", path, &headers, body.as_bytes()).await?;
    text(&reply.json()["token"]).with_context(|| reply.text())
}

/// Alice at an access process. JMAP uses the token.
async fn connect(cluster: &Cluster, node: &str, token: &str) -> Result<Account> {
    let (web, imap) = (
        cluster.address(node, "web")?,
        cluster.address(node, "imap")?,
    );
    Ok(Account {
        jmap: Jmap::connect(web, format!("Bearer {token}")).await?,
        imap: Imap::login(imap, ALICE, PASSWORD).await?,
    })
}

/// Mailbox ids by name.
async fn mailbox_ids(jmap: &Jmap) -> Result<BTreeMap<String, String>> {
    let all = jmap.call("Mailbox/get", json!({})).await?;
    let mut ids = BTreeMap::new();
    for mailbox in list(&all, "list") {
        ids.insert(text(&mailbox["name"])?, text(&mailbox["id"])?);
    }
    Ok(ids)
}

/// All objects of a type, sorted. Names replace mailbox ids, which a restore changes.
async fn objects(jmap: &Jmap, kind: &str) -> Result<Vec<Value>> {
    let all = jmap.call(&format!("{kind}/get"), json!({})).await?;
    let mut all = all["list"].to_string();
    for (name, id) in mailbox_ids(jmap).await? {
        all = all.replace(&format!("\"{id}\""), &format!("\"{name}\""));
    }
    let mut all: Vec<Value> = serde_json::from_str(&all)?;
    all.sort_by_cached_key(|object| object["id"].to_string());
    Ok(all)
}

/// The ids of the created, updated and destroyed emails.
async fn email_changes(jmap: &Jmap, state: &str) -> Result<Value> {
    let since = json!({"sinceState": state});
    let found = jmap.call("Email/changes", since).await?;
    Ok(json!([
        found["created"],
        found["updated"],
        found["destroyed"]
    ]))
}

/// Creates one object, and returns the properties that the server has set.
async fn create(jmap: &Jmap, kind: &str, arguments: Value) -> Result<Value> {
    let set = jmap.call(&format!("{kind}/set"), arguments).await?;
    let created = set["created"].get("new").cloned();
    created.with_context(|| format!("{kind}: {set}"))
}

fn reply() -> String {
    let header = ["Subject: Re: Report", "In-Reply-To: <1@a.test>"];
    message(&header, "Thank you.")
}

/// The emails of the account.
struct Emails {
    /// The first email of a thread of two, and the only one with the word "fox".
    report: String,
    draft: String,
    /// An earlier state, and the result of [`email_changes`] for it.
    state: String,
    changes: Value,
}

impl Emails {
    async fn store(alice: &mut Account) -> Result<Self> {
        let header = ["Subject: Report", "Message-ID: <1@a.test>"];
        let report = message(&header, "The fox is red.");
        let report = alice.append("INBOX", 1, &report).await?;
        let old = message(&["Subject: Old"], "text");
        let old = alice.append("INBOX", 2, &old).await?;
        let state = alice.state().await?;

        let flag = json!({"keywords/$flagged": true});
        assert_eq!(alice.update("Email", &report, flag).await?, "");
        let destroy = json!({"destroy": [old]});
        alice.jmap.call("Email/set", destroy).await?;
        let answer = alice.append("Sent", 3, &reply()).await?;
        let (from, to) = (format!("From: {ALICE}"), format!("To: {BOB}"));
        let draft = message(&[&from, &to, "Subject: Later"], "text");
        let draft = alice.append("Drafts", 4, &draft).await?;
        let changes = json!([[answer, draft], [report], [old]]);
        assert_eq!(email_changes(&alice.jmap, &state).await?, changes);
        Ok(Self {
            report,
            draft,
            state,
            changes,
        })
    }
}

/// Stores a signature, web mail's settings and a vacation response. Returns the identity's id.
async fn store_settings(alice: &Account) -> Result<String> {
    let identities = alice.jmap.call("Identity/get", json!({})).await?;
    let identity = text(&identities["list"][0]["id"])?;
    let signature = json!({"name": "Alice", "textSignature": "-- \nA"});
    let vacation = json!({"isEnabled": true, "subject": "Away", "textBody": "Back on Monday."});
    for (kind, id, patch) in [
        ("Identity", identity.as_str(), signature),
        ("Preferences", "singleton", json!({"theme": "dark"})),
        ("VacationResponse", "singleton", vacation),
    ] {
        assert_eq!(alice.update(kind, id, patch).await?, "", "{kind}");
    }
    Ok(identity)
}

/// Stores two uploads and an active script. Returns the contents by blob id.
async fn store_blobs(jmap: &Jmap) -> Result<BTreeMap<String, Vec<u8>>> {
    // The store keeps an upload in chunks of 256 KiB.
    let large: Vec<u8> = (0..=250).cycle().take((3 << 20) + 1).collect();
    let id = jmap.upload("application/pdf", &large).await?;
    let small = jmap.upload("application/sieve", SCRIPT.as_bytes()).await?;
    let arguments = json!({
        "create": {"new": {"name": "rules", "blobId": small}},
        "onSuccessActivateScript": "#new",
    });
    let script = create(jmap, "SieveScript", arguments).await?;
    assert_eq!(script["isActive"], true);
    Ok(BTreeMap::from([
        (id, large),
        (small, SCRIPT.as_bytes().to_vec()),
        (text(&script["blobId"])?, SCRIPT.as_bytes().to_vec()),
    ]))
}

/// Alice's data, as a client saw it before the move or the backup.
struct Stored {
    token: String,
    emails: Emails,
    blobs: BTreeMap<String, Vec<u8>>,
    /// A submission that is delayed by an hour.
    submission: String,
    mailboxes: BTreeMap<String, String>,
    objects: BTreeMap<&'static str, Vec<Value>>,
}

impl Stored {
    async fn fill(cluster: &Cluster) -> Result<Self> {
        let token = create_token(cluster.address("access-1", "web")?).await?;
        let mut alice = connect(cluster, "access-1", &token).await?;
        let emails = Emails::store(&mut alice).await?;
        let identity = store_settings(&alice).await?;
        let blobs = store_blobs(&alice.jmap).await?;
        let envelope = json!({
            "mailFrom": {"email": ALICE, "parameters": {"HOLDFOR": "3600"}},
            "rcptTo": [{"email": BOB}],
        });
        let new = json!({"identityId": identity, "emailId": emails.draft, "envelope": envelope});
        let arguments = json!({"create": {"new": new}});
        let submission = create(&alice.jmap, "EmailSubmission", arguments).await?;
        assert_eq!(submission["undoStatus"], "pending");
        let mut all = BTreeMap::new();
        for kind in TYPES {
            let found = objects(&alice.jmap, kind).await?;
            assert!(!found.is_empty(), "{kind}");
            all.insert(kind, found);
        }
        Ok(Self {
            token,
            emails,
            blobs,
            submission: text(&submission["id"])?,
            mailboxes: mailbox_ids(&alice.jmap).await?,
            objects: all,
        })
    }

    /// Compares objects, blobs and a search, without changing the account.
    async fn check_reads(&self, alice: &Account) -> Result<()> {
        for (kind, before) in &self.objects {
            assert_eq!(&objects(&alice.jmap, kind).await?, before, "{kind}");
        }
        for (id, content) in &self.blobs {
            let reply = alice.jmap.download(id).await?;
            assert_eq!(reply.status, 200, "{id}");
            ensure!(reply.body == *content, "the blob {id} has changed");
        }
        let found = alice.query(json!({"filter": {"text": "fox"}})).await?;
        assert_eq!(found, [self.emails.report.as_str()]);
        Ok(())
    }

    /// A reply joins its thread, and the delayed message can be canceled.
    async fn check_writes(&self, cluster: &Cluster, alice: &mut Account) -> Result<()> {
        let answer = alice.append("INBOX", 5, &reply()).await?;
        let wanted = json!({"ids": [self.emails.report, answer], "properties": ["threadId"]});
        let found = alice.jmap.call("Email/get", wanted).await?;
        let thread = text(&found["list"][0]["threadId"])?;
        assert_eq!(found["list"][1]["threadId"], thread);

        let cancel = json!({"undoStatus": "canceled"});
        let error = alice.update("EmailSubmission", &self.submission, cancel);
        assert_eq!(error.await?, "");
        let submissions = objects(&alice.jmap, "EmailSubmission").await?;
        assert_eq!(submissions[0]["undoStatus"], "canceled");
        cluster.until_queue_is_empty(seconds(30)).await?;
        let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
        assert_eq!(bob.count("INBOX").await?, 0);
        Ok(())
    }
}

#[tokio::test]
async fn jmap_data_moves_with_its_account() -> Result<()> {
    let cluster = start().await?;
    let stored = Stored::fill(&cluster).await?;
    let away = shard_of_alice(&cluster).await? % 2 + 1;
    let to = away.to_string();
    let command = ["account", "move", ALICE, "--to", &to, "--wait"];
    cluster.command(&command).await?.success()?;
    assert_eq!(shard_of_alice(&cluster).await?, away);

    // The first process has cached the account's index, which could hide a loss.
    cluster.add("access", 2).await?;
    for node in ["access-1", "access-2"] {
        let alice = connect(&cluster, node, &stored.token).await?;
        stored.check_reads(&alice).await?;
        assert_eq!(mailbox_ids(&alice.jmap).await?, stored.mailboxes, "{node}");
        let changes = email_changes(&alice.jmap, &stored.emails.state).await?;
        assert_eq!(changes, stored.emails.changes, "{node}");
    }
    let mut alice = connect(&cluster, "access-1", &stored.token).await?;
    stored.check_writes(&cluster, &mut alice).await
}

#[tokio::test]
async fn jmap_data_is_restored_from_a_backup() -> Result<()> {
    let old = start().await?;
    let stored = Stored::fill(&old).await?;
    let backup = back_up(&old).await?;
    drop(old);
    let cluster = restore(&backup).await?;
    let mut alice = connect(&cluster, "access-1", &stored.token).await?;
    stored.check_reads(&alice).await?;
    // A mailbox id contains the UIDVALIDITY, which a restore changes.
    for (name, id) in mailbox_ids(&alice.jmap).await? {
        assert_ne!(id, stored.mailboxes[&name], "{name}");
    }
    stored.check_writes(&cluster, &mut alice).await
}

/// RFC 8620 section 5.2. A client must fetch everything again, also when the new cluster has made as
/// many changes as the old one made after the backup.
#[tokio::test]
async fn a_restore_invalidates_earlier_states() -> Result<()> {
    const KINDS: [&str; 3] = ["Mailbox", "Email", "Identity"];
    async fn change(alice: &mut Account) -> Result<()> {
        alice.append("INBOX", 1, &reply()).await?;
        let identities = alice.jmap.call("Identity/get", json!({})).await?;
        let id = text(&identities["list"][0]["id"])?;
        let name = json!({"name": format!("Alice {}", fastrand::u64(..))});
        assert_eq!(alice.update("Identity", &id, name).await?, "");
        Ok(())
    }
    async fn states(alice: &Account) -> Result<Vec<(&'static str, Value)>> {
        let mut states = Vec::new();
        for kind in KINDS {
            let method = format!("{kind}/get");
            let got = alice.jmap.call(&method, json!({"ids": []})).await?;
            states.push((kind, got["state"].clone()));
        }
        Ok(states)
    }

    let old = start().await?;
    let token = create_token(old.address("access-1", "web")?).await?;
    let mut alice = connect(&old, "access-1", &token).await?;
    change(&mut alice).await?;
    let mut earlier = states(&alice).await?;
    let backup = back_up(&old).await?;
    change(&mut alice).await?;
    earlier.extend(states(&alice).await?);
    drop(old);

    let cluster = restore(&backup).await?;
    let mut alice = connect(&cluster, "access-1", &token).await?;
    let restored = states(&alice).await?;
    for _ in 0..2 {
        change(&mut alice).await?;
    }
    for (kind, state) in earlier {
        let (method, since) = (format!("{kind}/changes"), json!({"sinceState": state}));
        let error = alice.jmap.error(&method, since).await?;
        assert_eq!(error, "cannotCalculateChanges", "{kind} {state}");
    }
    for (kind, state) in restored {
        let (method, since) = (format!("{kind}/changes"), json!({"sinceState": state}));
        let changes = alice.jmap.call(&method, since).await?;
        let count = list(&changes, "created").len() + list(&changes, "updated").len();
        assert_eq!(count, if kind == "Email" { 2 } else { 1 }, "{kind}");
    }
    Ok(())
}
