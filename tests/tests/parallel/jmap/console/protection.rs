//! The spam filter, recovery, retention and legal holds, for a global and a domain administrator.

use anyhow::Result;
use postino_tests::cluster::Cluster;
use postino_tests::dns::Dns;
use postino_tests::imap::{Imap, inbox};
use postino_tests::letter::named_letter;
use postino_tests::smtp::{send, submit};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD};
use serde_json::{Value, json};

use super::scope::OLGA;
use super::{Api, password_of};

const PAT: &str = "pat@other.test";
const DELETED: &str = "/accounts/pat@other.test/deleted-mail";

/// Alice is a global administrator, and Olga that of other.test.
struct Site {
    cluster: Cluster,
    alice: Api,
    olga: Api,
}

impl Api {
    /// The status of a request without a body.
    async fn status(&self, request: &str) -> Result<u16> {
        Ok(self.send(request, &Value::Null).await?.status)
    }
}

impl Site {
    async fn start(dns: &Dns) -> Result<Self> {
        let cluster = Cluster::builder()
            .stores(3)
            .tls()
            .arguments(["--web", "127.0.0.1:0", "--dns", &dns.address().to_string()])
            .set("web.console", true)
            .set("ingress.spam.allow_networks", "[]")
            .set("ingress.spam.dns_timeout", "15s")
            .set("ingress.spam.dns_lists", r#"["block.test"]"#)
            .start()
            .await?;
        let grant = ["admin", "grant", ALICE, "--global"];
        let granted = async || cluster.command(&grant).await.ok()?.success().ok();
        until("the feature level has risen", seconds(60), granted).await?;
        let server = cluster.address("access-1", "web")?;
        let session = async || Api::log_in(server, ALICE).await.ok();
        let alice = until("a session", seconds(60), session).await?;
        let olga = super::scope::add_olga(&alice).await?;
        olga.add_account(PAT).await?;
        Ok(Self {
            cluster,
            alice,
            olga,
        })
    }

    async fn imap(&self) -> Result<Imap> {
        Imap::login(self.cluster.imap()?, PAT, password_of(PAT)).await
    }

    /// Writes an mbox file of different messages about a topic, and returns its path.
    fn mbox(&self, topic: &str, count: u64) -> Result<String> {
        let message = |n| {
            format!(
                "From x@far.test Mon Jan  5 10:00:00 2026\nFrom: {topic}@far.test\n\
             Message-ID: <{n}@{topic}.test>\nSubject: {topic} item{n}\n\n{topic} item{n}\n\n"
            )
        };
        let path = self.cluster.path().join(format!("{topic}.mbox"));
        std::fs::write(&path, (0..count).map(message).collect::<String>())?;
        Ok(path.display().to_string())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn administrators_protect_and_recover_mail_within_their_grant() -> Result<()> {
    let dns = Dns::start(&["1.0.0.127.block.test. A 127.0.0.2"]).await?;
    let site = Site::start(&dns).await?;
    spam(&site).await?;
    deleted_mail(&site).await?;
    retention(&site).await?;
    holds(&site).await?;
    removed_accounts(&site).await?;
    former_domain(&site).await?;
    for (action, administrator, olga_sees_it) in [
        ("Spam/SetSpamFilter", ALICE, false),
        ("LegalHolds/AddHold", ALICE, false),
        ("LegalHolds/LiftHold", ALICE, false),
        ("DeletedMail/RecoverMail", OLGA, true),
        ("DeletedMail/PurgeDeletedMail", OLGA, true),
        ("Retention/SetRetention", OLGA, true),
        ("Retention/RemoveRetention", ALICE, true),
        ("RemovedAccounts/RestoreRemovedAccount", OLGA, true),
        ("RemovedAccounts/PurgeRemovedAccount", OLGA, true),
        ("RemovedAccounts/EraseAccount", OLGA, true),
    ] {
        let path = format!("/audit?q={action}");
        let by = site.alice.column(&path, "administrator").await?;
        assert!(by.iter().any(|it| it == administrator), "{action}: {by:?}");
        let is_right = |it: &Value| it["items"][0].is_object() == olga_sees_it;
        site.olga.until(&path, is_right).await?;
    }
    Ok(())
}

/// Leaves two messages in Pat's INBOX.
async fn spam(site: &Site) -> Result<()> {
    let Site {
        cluster,
        alice,
        olga,
    } = site;
    let is_listed = |it: &Value| it["checks"]["blockLists"] == json!(["block.test"]);
    let status = olga.until("/spam", is_listed).await?;
    assert_eq!(status["state"], "learning");

    let (_, spam) = named_letter("x@far.test", PAT, 500);
    send(cluster.smtp()?, "x@far.test", &[PAT, BOB], &spam).await?;
    let (_, ham) = named_letter(BOB, PAT, 500);
    let submission = cluster.address("ingress-1", "submission")?;
    submit(submission, BOB, PASSWORD, &[PAT], &ham).await?;
    for (api, path, junk, other) in [
        (alice, "/spam/rates", 2, 1),
        (alice, "/spam/rates?domain=example.org", 1, 0),
        (olga, "/spam/rates", 1, 1),
    ] {
        let totals = json!({"junk": junk, "other": other});
        api.until(path, |it| it["totals"] == totals).await?;
    }

    let mut imap = site.imap().await?;
    imap.ok("SELECT Junk").await?;
    imap.ok("MOVE 1 INBOX").await?;
    let is_corrected = |it: &Value| it["training"]["corrections"][0]["outOfJunk"] == 1;
    alice.until("/spam", is_corrected).await?;
    let needed = status["neededSamples"].as_u64().unwrap_or_default();
    let (spam, ham) = (site.mbox("lottery", needed)?, site.mbox("agenda", needed)?);
    let train = ["spam", "train", "--spam", &spam, "--ham", &ham];
    cluster.command(&train).await?.success()?;
    let status = olga.until("/spam", |it| it["state"] == "active").await?;
    assert_eq!(status["training"], Value::Null);

    alice
        .call("PUT /spam/enabled", json!({"enabled": false}))
        .await?;
    let status = alice.get("/spam").await?;
    assert_eq!(status["state"], "disabled");
    assert_eq!(status["training"]["spam"], needed);
    Ok(())
}

async fn deleted_mail(site: &Site) -> Result<()> {
    /// More than one page of a recovery.
    const MANY: u64 = 510;
    let (olga, file) = (&site.olga, site.mbox("confidential", MANY)?);
    let import = ["import", PAT, &file, "--mailbox", "Old"];
    site.cluster.command(&import).await?.success()?;
    let mut imap = site.imap().await?;
    imap.ok("DELETE Old").await?;
    imap.ok("SELECT INBOX").await?;
    imap.ok(r"STORE 1:2 +FLAGS (\Flagged \Deleted)").await?;
    imap.ok("CLOSE").await?;
    let is_complete = |it: &Value| it["items"][1]["messages"] == MANY;
    let counts = olga.until(DELETED, is_complete).await?;
    assert_eq!(counts["items"][0]["mailbox"], "INBOX");
    assert_eq!(counts["items"][0]["messages"], 2);
    assert!(!counts.to_string().contains("confidential"), "{counts}");
    assert_eq!(olga.status(&format!("GET {DELETED}?after=x")).await?, 400);
    let filtered_purge = format!("DELETE {DELETED}?mailbox=Old");
    assert_eq!(olga.status(&filtered_purge).await?, 400);

    let recover = format!("POST {DELETED}/recover");
    let later = counts["items"][0]["lastDeletedAt"]
        .as_u64()
        .map(|at| at + 1);
    for (since, restored) in [(later, 0), (Some(0), 2), (Some(0), 0)] {
        let body = json!({"mailbox": "INBOX", "since": since});
        assert_eq!(olga.call(&recover, body).await?["messages"], restored);
    }
    imap.ok("SELECT INBOX").await?;
    let flagged = imap.ok("SEARCH FLAGGED UNDELETED").await?;
    assert!(flagged.find("SEARCH 1 2").is_some());

    let mut body = json!({"into": "Found", "after": ""});
    while !body["after"].is_null() {
        body["after"] = olga.call(&recover, body.clone()).await?["next"].take();
    }
    assert_eq!(imap.count("Found").await? as u64, MANY);
    assert_eq!(olga.get(DELETED).await?["items"], json!([]));
    Ok(())
}

/// Leaves one deleted message.
async fn retention(site: &Site) -> Result<()> {
    const RULES: &str = "/domains/other.test/retention";
    let (alice, olga, mut imap) = (&site.alice, &site.olga, site.imap().await?);
    imap.append("Trash", &named_letter(BOB, PAT, 500).1).await?;
    let preview = format!("{RULES}-preview?role=trash&ageMs=1000");
    let expired = olga.until(&preview, |it| it["items"][0]["messages"] == 1);
    assert_eq!(expired.await?["items"][0]["address"], PAT);
    assert_eq!(olga.get(RULES).await?["items"], json!([]));
    assert_eq!(imap.count("Trash").await?, 1);

    let set = async |role: &str, age_ms: u64| {
        let (request, body) = (format!("PUT {RULES}/{role}"), json!({"ageMs": age_ms}));
        olga.send(&request, &body).await.map(|reply| reply.status)
    };
    assert_eq!(set("attic", 1000).await?, 400);
    assert_eq!(set("inbox", 0).await?, 400);
    assert_eq!(set("sent", 86_400_000).await?, 204);
    // A rule must not empty the INBOX of an administrator with more rights.
    let grant = format!("/administrators/{PAT}");
    alice
        .call(&format!("PUT {grant}"), json!({"global": true}))
        .await?;
    assert_eq!(set("inbox", 1000).await?, 403);
    assert_eq!(set("Trash", 1000).await?, 204);
    assert_eq!(alice.status(&format!("DELETE {grant}")).await?, 204);

    assert_eq!(olga.column(RULES, "role").await?, ["sent", "trash"]);
    let is_empty = async || (imap.count("Trash").await.ok()? == 0).then_some(());
    until("the rule empties Trash", seconds(120), is_empty).await?;
    assert_eq!(alice.status(&format!("DELETE {RULES}/trash")).await?, 204);
    assert_eq!(olga.column(RULES, "role").await?, ["sent"]);
    Ok(())
}

async fn holds(Site { alice, olga, .. }: &Site) -> Result<()> {
    for (address, reason, status) in [
        (PAT, "", 400),
        ("nobody@other.test", "Case 6", 404),
        (PAT, "Case 7", 204),
        (BOB, "Case 8", 204),
    ] {
        let (request, body) = (format!("PUT /holds/{address}"), json!({"reason": reason}));
        assert_eq!(olga.send(&request, &body).await?.status, 403);
        assert_eq!(alice.send(&request, &body).await?.status, status);
    }
    assert_eq!(alice.column("/holds", "address").await?, [BOB, PAT]);
    for path in ["/holds?q=CASE+7", "/holds?domain=other.test"] {
        assert_eq!(alice.column(path, "reason").await?, ["Case 7"]);
    }
    let account = format!("/accounts/{PAT}");
    for path in ["/accounts?q=pat", &account, &format!("{account}/details")] {
        assert!(alice.get(path).await?.to_string().contains("\"held\":true"));
        assert!(!olga.get(path).await?.to_string().contains("held"));
    }
    for path in [DELETED, &account, &format!("{account}?purge=true")] {
        assert_eq!(olga.status(&format!("DELETE {path}")).await?, 409, "{path}");
    }

    let lift = format!("DELETE /holds/{PAT}");
    assert_eq!(olga.status(&lift).await?, 403);
    assert_eq!(alice.status(&lift).await?, 204);
    let purged = olga.call(&format!("DELETE {DELETED}"), Value::Null).await?;
    assert_eq!(purged["messages"], 1);
    assert_eq!(olga.get(DELETED).await?["items"], json!([]));
    Ok(())
}

async fn removed_accounts(site: &Site) -> Result<()> {
    const CAROL: &str = "carol@example.org";
    let (alice, olga) = (&site.alice, &site.olga);
    let removed = async |api: &Api| api.column("/removed-accounts", "address").await;
    let remove = format!("DELETE /accounts/{PAT}");
    let restore = format!("POST /removed-accounts/{PAT}/restore");
    assert_eq!(olga.status(&remove).await?, 204);
    olga.add_account(PAT).await?;
    assert_eq!(olga.status(&restore).await?, 409);
    assert_eq!(olga.status(&remove).await?, 204);
    alice.add_account(CAROL).await?;
    assert_eq!(
        alice.status(&format!("DELETE /accounts/{CAROL}")).await?,
        204
    );
    assert_eq!(removed(alice).await?, [PAT, PAT, CAROL]);
    assert_eq!(removed(olga).await?, [PAT, PAT]);

    let all = alice.get("/removed-accounts").await?;
    assert_eq!(all["periodMs"], 14 * 86_400_000);
    for (index, status) in [(2, 404), (0, 204)] {
        let request = format!("{restore}?id={}", all["items"][index]["id"]);
        assert_eq!(olga.status(&request).await?, status);
    }
    let purge = format!("DELETE /removed-accounts/{PAT}");
    assert_eq!(olga.status(&purge).await?, 204);
    inbox(site.cluster.imap()?, PAT, password_of(PAT), 2).await?;

    assert_eq!(olga.status(&format!("{remove}?purge=true")).await?, 204);
    assert_eq!(removed(alice).await?, [CAROL]);
    let last_administrator = format!("DELETE /accounts/{ALICE}?purge=true");
    assert_eq!(alice.status(&last_administrator).await?, 409);
    Ok(())
}

/// The next owner of a domain does not get the accounts of the previous one.
async fn former_domain(Site { alice, olga, .. }: &Site) -> Result<()> {
    let domain = json!({"name": "sold.test"});
    alice.call("POST /domains", domain.clone()).await?;
    alice.add_account("sam@sold.test").await?;
    assert_eq!(alice.status("DELETE /accounts/sam@sold.test").await?, 204);
    assert_eq!(alice.status("DELETE /domains/sold.test").await?, 204);
    alice.call("POST /domains", domain).await?;
    let grant = json!({"domains": ["other.test", "sold.test"]});
    alice
        .call(&format!("PUT /administrators/{OLGA}"), grant)
        .await?;

    let list = "/removed-accounts?domain=sold.test";
    assert_eq!(alice.get(list).await?["items"][0]["formerDomain"], true);
    assert_eq!(olga.get(list).await?["items"], json!([]));
    let restore = "POST /removed-accounts/sam@sold.test/restore";
    for request in [restore, "DELETE /removed-accounts/sam@sold.test"] {
        assert_eq!(olga.status(request).await?, 404);
    }
    assert_eq!(alice.status(restore).await?, 204);

    // A removed administrator is hidden too.
    alice.add_account("root@sold.test").await?;
    let grant = json!({"domains": ["other.test", "sold.test"]});
    alice
        .call("PUT /administrators/root@sold.test", grant)
        .await?;
    assert_eq!(alice.status("DELETE /accounts/root@sold.test").await?, 204);
    let restore = "POST /removed-accounts/root@sold.test/restore";
    assert_eq!(olga.status(restore).await?, 404);
    assert_eq!(alice.status(restore).await?, 204);
    Ok(())
}
