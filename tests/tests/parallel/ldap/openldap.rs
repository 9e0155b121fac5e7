//! The life of a directory on OpenLDAP, from a mistyped setting to its removal.

use anyhow::{Context, Result};
use postino_tests::jmap::{http, text};
use postino_tests::port::Port;
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{Cluster, PASSWORD};
use serde_json::{Value, json};

use super::slapd::{Slapd, delete, group, set, user};
use super::{SECRET, SYNC, Site, WRONG, at};

const SHOW: &str = "directory show example.org";
const LOCK: &str = "pwdAccountLockedTime";

#[tokio::test]
async fn a_domain_follows_its_directory() -> Result<()> {
    let mut slapd = Slapd::new().await?;
    let builder = Cluster::builder().tls().set("listen.web", "127.0.0.1:0");
    let builder = builder.set("web.proxies", "127.0.0.0/8");
    let builder = builder.set("access.imap.login_failure_delay", "0s");
    let site = Site::start(builder.set("access.login_recheck", "1s")).await?;
    site.done("admin grant bob@example.org --global").await?;
    site.done("domain add example.net").await?;
    fill(&slapd).await?;
    let dead = Port::reserve()?;
    let flags = connect(&site, &slapd, &dead).await?;
    first_sync(&site).await?;
    super::groups::scenario(&site, &slapd, &flags).await?;
    changes(&site, &slapd).await?;
    disabling(&site, &slapd).await?;
    guard(&site, &slapd).await?;
    second_domain(&site, &slapd, &flags).await?;
    outage(&site, &mut slapd).await?;
    super::users::scenario(&site, &slapd).await?;
    offboarding(&site, &slapd).await?;
    organisations(&site, &slapd).await?;
    super::lockout::scenario(&site, &slapd).await?;
    schedule(&site, &slapd, &flags).await?;

    site.done("directory remove example.org").await?;
    site.refused(SHOW, "has no directory").await?;
    site.no_login("u7", SECRET, WRONG).await?;
    site.send("u7").await?;
    super::users::reconnect(&site, &slapd, &flags).await?;
    let audit = site.done("audit list --json").await?;
    assert!(audit.contains("AddDirectory") && !audit.contains(SECRET));
    // A scheduled sync has created erin.
    let erin = json!({"domain": "example.org", "address": at("erin"), "changes": "create"});
    let acts: Vec<Value> = serde_json::from_str(&audit)?;
    assert!(acts.iter().any(|act| act["arguments"] == erin), "{audit}");
    agree(&site.0, "store-1").await?;
    site.0.down().await
}

fn person(name: &str) -> String {
    user(name, &format!("mail: {}", at(name)))
}

async fn fill(slapd: &Slapd) -> Result<()> {
    // These fill the first page of each search, and belong to no hosted domain.
    let foreign = |n| user(&format!("f{n}"), &format!("mail: f{n}@remote.test"));
    let mut records = Vec::from_iter((0..500).map(foreign));
    records.extend((0..8).map(|n| person(&format!("u{n}"))));
    records.extend(["alice", "bob", "dave"].map(person));
    let carol = "mail: carol@example.org\ndisplayName: Carol Öz\n\
        mailLocalAddress: sales@example.org\nmailLocalAddress: boss@example.net";
    records.extend([
        user("carol", carol),
        user("typo", "mail: no address"),
        group(
            "staff",
            &["alice", "team", "plain"],
            "mail: staff@example.org",
        ),
        group("team", &["carol", "staff"], "mail: team@example.org"),
        group("plain", &["dave", "plain", "f1"], ""),
    ]);
    slapd.change(&records).await
}

/// Returns the flags that work. Their first server is down.
async fn connect(site: &Site, slapd: &Slapd, dead: &Port) -> Result<String> {
    let url = format!("--url=ldap://localhost:{}", slapd.port.number());
    let ca = format!("--ca-file={}", slapd.ca.file().display());
    let reader = format!("{url} {ca} --bind-dn=cn=reader,o=test");
    let (right, wrong) = (site.password_flag(SECRET)?, site.password_flag("wrong")?);
    let add = |flags: &str| format!("directory add example.org {flags}");
    for (flags, why) in [
        (url.clone(), "certificate"),
        (
            format!("--url=ldap://{} {ca}", slapd.port.address()),
            "certificate",
        ),
        (reader.clone(), "both the bind DN and its password"),
        (format!("{reader} {wrong}"), "password is wrong"),
        (format!("{url} {ca} --base-dn=o=other"), "base DN"),
        (format!("{url} --user-filter=(cn"), "not an LDAP filter"),
        (format!("{url} --max-failed-binds=1"), "at least 2"),
    ] {
        site.refused(&add(&flags), why).await?;
    }
    assert_eq!(site.json("directory list").await?, json!([]));

    site.done(&add(&format!("{url} --plaintext --lockout-window=1h")))
        .await?;
    site.refused(SYNC, "limits the size of searches").await?;
    let flags = format!("--url=ldap://{} {reader} {right}", dead.address());
    site.refused(&add(&flags), "has a directory").await?;
    site.done(&add(&format!("{flags} --replace --interval=0s")))
        .await?;
    let shown = site.done(SHOW).await?;
    assert!(shown.contains("entryUUID") && !shown.contains(SECRET));
    assert_eq!(site.json(SHOW).await?["lockout_window_seconds"], 3600);
    Ok(flags)
}

async fn first_sync(site: &Site) -> Result<()> {
    let before = site.json("account list").await?;
    let planned = site.json(&format!("{SYNC} --dry-run")).await?;
    let problem = r#"cn=typo,o=test: "no address" is not an address"#;
    let outside = "staff@example.org: the outside member f1@remote.test is not copied (postino group member add)";
    let alias = "carol@example.org: alias boss@example.net is not copied: its domain does not belong to \
        this directory; see postino organisation";
    assert_eq!(planned["problems"], json!([problem, outside, alias]));
    assert_eq!(site.json("account list").await?, before);
    let counts = json!({"create": 10, "adopt": 2, "update": 2, "create-group": 3, "add-member": 6});
    assert_eq!(site.sync().await?, counts);
    assert!(site.done("account list --json").await?.contains("Carol Öz"));
    assert!(!site.done("alias list").await?.contains("boss@"));
    assert_eq!(site.members("staff").await?, ["alice", "dave", "team"]);

    site.send("sales").await?;
    site.has_mail("carol", 1).await?;
    assert!(site.login("carol", "").await.is_err());
    site.login("alice", SECRET).await?;
    site.no_login("alice", PASSWORD, WRONG).await
}

async fn changes(site: &Site, slapd: &Slapd) -> Result<()> {
    let moved = "dn: cn=u6,o=test\nchangetype: modrdn\nnewrdn: uid=u6\ndeleteoldrdn: 0";
    let records = [
        moved.to_owned(),
        set("carol", "mail", &["oz@example.org"]),
        set("carol", "mailLocalAddress", &[]),
        set("alice", "mailLocalAddress", &["sales@example.org"]),
        set("staff", "mail", &["all@example.org"]),
        set("staff", "member", &["cn=carol,o=test", "cn=dave,o=test"]),
        delete("team"),
    ];
    slapd.change(&records).await?;
    site.login("u6", SECRET).await?;
    assert_eq!(site.sync().await?["rename"], 1);
    assert_eq!(site.members("all").await?, ["dave", "oz"]);
    assert!(!site.done("group list").await?.contains("team@"));
    site.send("carol").await?;
    site.has_mail("oz", 2).await?;
    site.send("sales").await?;
    site.has_mail("alice", 1).await?;

    // A former address goes to the user to whom the directory gives it.
    slapd
        .change(&[set("u5", "mail", &["carol@example.org"])])
        .await?;
    assert_eq!(site.sync().await?, json!({"rename": 1}));
    site.send("carol").await?;
    site.has_mail("carol", 1).await
}

async fn disabling(site: &Site, slapd: &Slapd) -> Result<()> {
    let (web, dave) = (site.0.address("access-1", "web")?, at("dave"));
    let body = json!({"address": dave, "password": SECRET}).to_string();
    let kind = [("Content-Type", "application/json")];
    let session = http(web, "POST", "/api/session", &kind, body.as_bytes()).await?;
    assert_eq!(session.status, 200, "{}", session.text());
    let cookie = session.header("set-cookie").split(';').next();
    let cookie = [("Cookie", cookie.context("a cookie")?)];
    let visit = async || http(web, "GET", "/.well-known/jmap", &cookie, b"").await;
    assert_eq!(visit().await?.status, 200);
    let added = site
        .json(&format!("account app-password add {dave} phone"))
        .await?;
    let app_password = text(&added["password"])?;
    let mut imap = site.login("dave", &app_password).await?;

    slapd
        .change(&[set("dave", LOCK, &["000001010000Z"])])
        .await?;
    assert_eq!(site.sync().await?, json!({"disable": 1}));
    until("the sessions end", seconds(120), async || {
        (visit().await.ok()?.status == 401 && imap.ok("NOOP").await.is_err()).then_some(())
    })
    .await?;
    slapd.change(&[set("dave", LOCK, &[])]).await?;
    site.done("account disable u6@example.org").await?;
    assert_eq!(site.sync().await?, json!({"enable": 1}));
    site.login("dave", SECRET).await?;
    site.no_login("dave", &app_password, WRONG).await?;

    // An operator's `account disable` outlasts the directory's.
    slapd.change(&[set("u4", LOCK, &["000001010000Z"])]).await?;
    assert_eq!(site.sync().await?, json!({"disable": 1}));
    site.done("account disable u4@example.org").await?;
    slapd.change(&[set("u4", LOCK, &[])]).await?;
    assert!(site.sync().await?["enable"].is_null());
    site.no_login("u4", SECRET, WRONG).await?;
    site.done("account enable u4@example.org").await?;

    // Another person of the same name does not get the mailbox.
    slapd.change(&[delete("dave"), person("dave")]).await?;
    let problems = site.json(SYNC).await?["problems"].to_string();
    assert!(problems.contains("dave@example.org: the address is in use"));
    site.no_login("dave", SECRET, WRONG).await
}

async fn guard(site: &Site, slapd: &Slapd) -> Result<()> {
    let before = site.json("account list").await?;
    let records = Vec::from_iter((0..6).map(|n| delete(&format!("u{n}"))));
    slapd.change(&records).await?;
    site.refused(SYNC, "would disable 6 of 10 accounts").await?;
    assert_eq!(site.json("account list").await?, before);
    site.done(&format!("{SYNC} --force")).await?;
    assert_eq!(site.sync().await?, json!({}));
    Ok(())
}

async fn second_domain(site: &Site, slapd: &Slapd, flags: &str) -> Result<()> {
    site.done(&format!("directory add example.net {flags} --interval=0s"))
        .await?;
    slapd
        .change(&[set("carol", "mail", &["oz@example.net"])])
        .await?;
    let other = site.json("directory sync example.net").await?;
    assert_eq!(other["counts"], json!({}));
    assert_eq!(site.sync().await?, json!({"rename": 1}));
    site.has_mail("oz@example.net", 2).await
}

async fn outage(site: &Site, slapd: &mut Slapd) -> Result<()> {
    slapd.process = None;
    site.no_login("u7", SECRET, "[UNAVAILABLE]").await?;
    site.refused(SYNC, "the connection failed").await?;
    site.login("bob", PASSWORD).await?;
    site.send("alice").await?;
    slapd.start().await?;
    site.has_mail("alice", 2).await
}

/// A directory has aliases in the other domains of its organisation, and loses them with the boundary.
async fn organisations(site: &Site, slapd: &Slapd) -> Result<()> {
    const CLAIMED: &str = "billing@branch.test";
    let has_alias = async || {
        site.sync().await?;
        anyhow::Ok(site.done("alias list").await?.contains(CLAIMED))
    };
    site.done("domain add branch.test").await?;
    let claim = format!("mail: ida@example.org\nmailLocalAddress: {CLAIMED}");
    slapd.change(&[user("ida", &claim)]).await?;
    assert!(!has_alias().await?);
    site.done("organisation add acme example.org example.net branch.test")
        .await?;
    assert!(has_alias().await?);
    site.done("organisation remove acme branch.test").await?;
    assert!(!has_alias().await?);
    site.done("organisation remove acme").await.map(drop)
}

/// A sync neither undoes it nor reports it.
async fn offboarding(site: &Site, slapd: &Slapd) -> Result<()> {
    let crew = group("crew", &["alice", "lea"], "mail: crew@example.org");
    slapd.change(&[person("lea"), crew]).await?;
    site.sync().await?;
    site.login("lea", SECRET).await?;
    site.done("account offboard lea@example.org --to alice@example.org")
        .await?;
    assert_eq!(site.sync().await?, json!({}));
    let renamed = set("lea", "mail", &["lea.new@example.org"]);
    slapd.change(&[renamed]).await?;
    assert_eq!(site.sync().await?, json!({}));
    assert!(
        !site.json(SYNC).await?["problems"]
            .to_string()
            .contains("lea")
    );
    assert_eq!(site.members("crew").await?, ["alice"]);
    site.no_login("lea", SECRET, WRONG).await
}

async fn schedule(site: &Site, slapd: &Slapd, flags: &str) -> Result<()> {
    site.done(&format!(
        "directory add example.org {flags} --replace --interval=1s"
    ))
    .await?;
    let leader = site.0.leader(0).await?;
    site.0.kill(&leader).await?;
    slapd.change(&[person("erin")]).await?;
    let login = async || site.login("erin", SECRET).await.ok();
    until("the new leader syncs", seconds(120), login).await?;
    site.0.start(&leader).await?;

    // Elections commit too, so one quiet stretch with a whole sync in it is the proof.
    until("a sync commits nothing", seconds(180), async || {
        let before = site.settle().await.ok()?["last_index"].as_u64()?;
        let mut successes = Vec::new();
        let twice = until("two syncs end", seconds(60), async || {
            successes.push(site.json(SHOW).await.ok()?["last_success"].take());
            successes.dedup();
            (successes.len() == 3).then_some(())
        });
        twice.await.ok()?;
        (site.settle().await.ok()?["last_index"] == before).then_some(())
    })
    .await
}
