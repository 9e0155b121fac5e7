//! Groups that vanish and return, groups without an address, and Exchange's restrictions.

use anyhow::{Result, ensure};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::smtp;
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};

use super::slapd::{Slapd, delete, group, set};
use super::{SECRET, SYNC, Site, at};

const REQUIRES_LOGIN: &str = "msExchRequireAuthToSendTo";
const HELPERS: &str = "group=helpers@example.org";

/// Leaves the directory as it was.
pub(super) async fn scenario(site: &Site, slapd: &Slapd, flags: &str) -> Result<()> {
    let open = format!("mail: shop@example.org\n{REQUIRES_LOGIN}: FALSE");
    let closed = "mail: board@example.org\nauthOrig: cn=u2,o=test\nunauthOrig: cn=u3,o=test";
    let records = [
        group("shop", &["u0", "f2"], &open),
        group("board", &["u0", "u1"], closed),
        group("helpers", &["u2"], ""),
    ];
    slapd.change(&records).await?;
    restrictions(site, slapd).await?;
    site.done("account add desk@example.org --shared").await?;
    for grantee in ["board@example.org", HELPERS] {
        site.done(&format!("share add desk@example.org {grantee}"))
            .await?;
    }
    wrong_filter(site, slapd, flags).await?;
    without_address(site, slapd).await?;
    new_entry(site, slapd).await
}

async fn senders(site: &Site, group: &str) -> Result<Value> {
    Ok(site.json(&format!("group show {}", at(group))).await?["senders"].take())
}

async fn problems(site: &Site) -> Result<String> {
    Ok(site.json(&format!("{SYNC} --dry-run")).await?["problems"].to_string())
}

/// Waits until the user sees the shared mailbox, or no longer sees it.
async fn sees_desk(site: &Site, user: &str, expected: bool) -> Result<()> {
    let mut imap = site.login(user, SECRET).await?;
    let what = format!("{user} sees the desk: {expected}");
    until(&what, seconds(60), async || {
        let listed = imap.ok("LIST \"\" *").await.ok()?;
        (listed.find("desk").is_some() == expected).then_some(())
    })
    .await
}

async fn submit(site: &Site, user: &str, to: &str) -> Result<String> {
    let (server, user) = (site.0.address("ingress-1", "submission")?, at(user));
    let message = letter(&fresh_id(), &user, &at(to), 500);
    smtp::submit(server, &user, SECRET, &[&at(to)], &message).await
}

/// Waits until mail is refused with this enhanced status.
async fn is_refused(site: &Site, user: &str, to: &str, status: &str) -> Result<()> {
    until(&format!("{to} answers {status}"), seconds(60), async || {
        let mut client = smtp::Smtp::greet(site.0.address("ingress-1", "submission").ok()?)
            .await
            .ok()?;
        client.authenticate(&at(user), SECRET).await.ok()?;
        client
            .expect(&format!("MAIL FROM:<{}>", at(user)), 250)
            .await
            .ok()?;
        let reply = client
            .command(&format!("RCPT TO:<{}>", at(to)))
            .await
            .ok()?;
        reply.text().contains(status).then_some(())
    })
    .await
}

async fn restrictions(site: &Site, slapd: &Slapd) -> Result<()> {
    let planned = problems(site).await?;
    for problem in [
        "shop@example.org: the outside member f2@remote.test is not copied",
        "board@example.org: unauthOrig is not copied",
    ] {
        ensure!(planned.contains(problem), "{planned}");
    }
    let counts = json!({"create-group": 3, "update-group": 2, "add-member": 4});
    assert_eq!(site.sync().await?, counts);
    assert_eq!(senders(site, "shop").await?, json!(["anyone"]));
    assert_eq!(senders(site, "board").await?, json!([at("u2")]));
    is_refused(site, "u0", "board", "5.7.1").await?;

    // Senders that are unreadable or unknown never open the group.
    slapd.change(&[set("board", "authOrig", &[])]).await?;
    assert_eq!(site.sync().await?, json!({}));
    assert_eq!(senders(site, "board").await?, json!([at("u2")]));
    let planned = problems(site).await?;
    ensure!(planned.contains("no longer shows permitted"), "{planned}");
    slapd
        .change(&[set("board", "authOrig", &["cn=ghost,o=test"])])
        .await?;
    assert_eq!(site.sync().await?, json!({"update-group": 1}));
    let planned = problems(site).await?;
    ensure!(planned.contains("nobody can send"), "{planned}");
    is_refused(site, "u2", "board", "5.7.1").await?;

    slapd
        .change(&[set("board", "authOrig", &["cn=u0,o=test"])])
        .await?;
    assert_eq!(site.sync().await?, json!({"update-group": 1}));
    assert_eq!(senders(site, "board").await?, json!([at("u0")]));
    site.done("group set board@example.org --senders members")
        .await?;
    site.done("group member add shop@example.org f2@remote.test")
        .await?;
    assert_eq!(site.sync().await?, json!({}));
    let planned = problems(site).await?;
    let is_reported = planned.contains("board@example.org: the directory's senders are not copied");
    ensure!(is_reported && !planned.contains("f2@"), "{planned}");
    Ok(())
}

async fn wrong_filter(site: &Site, slapd: &Slapd, flags: &str) -> Result<()> {
    let add = format!("directory add example.org {flags} --replace --interval=0s");
    for user in ["u0", "u1", "u2"] {
        sees_desk(site, user, true).await?;
    }
    site.done("alias add orders@example.org shop@example.org")
        .await?;
    for command in [
        "account add leaver@example.org --external",
        "group member add shop@example.org leaver@example.org",
    ] {
        site.done(command).await?;
    }
    let filter = "--group-filter=(|(cn=staff)(cn=team)(cn=plain))";
    site.done(&format!("{add} {filter}")).await?;
    assert_eq!(site.sync().await?, json!({"remove-group": 3}));
    let removed = site.json("group list --removed").await?;
    assert_eq!(removed.as_array().map(Vec::len), Some(3), "{removed}");
    for user in ["u0", "u2"] {
        sees_desk(site, user, false).await?;
    }
    is_refused(site, "u0", "board", "5.1.1").await?;
    site.done("account offboard leaver@example.org --to u0@example.org")
        .await?;

    slapd
        .change(&[set("board", "member", &["cn=u0,o=test"])])
        .await?;
    site.done(&add).await?;
    assert_eq!(site.sync().await?["restore-group"], 3);
    assert_eq!(site.json("group list --removed").await?, json!([]));
    assert_eq!(site.members("shop").await?, ["f2", "u0"]);
    assert_eq!(senders(site, "shop").await?, json!(["anyone"]));
    assert_eq!(senders(site, "board").await?, json!(["members"]));
    let aliases = site.json("alias list").await?;
    let mut aliases = aliases.as_array().into_iter().flatten();
    let orders = aliases.find(|it| it["address"] == "orders@example.org");
    assert_eq!(orders.map(|it| &it["targets"]), Some(&json!([at("shop")])));
    site.done("account remove leaver@example.org").await?;
    for (user, expected) in [("u0", true), ("u2", true), ("u1", false)] {
        sees_desk(site, user, expected).await?;
    }
    Ok(())
}

async fn without_address(site: &Site, slapd: &Slapd) -> Result<()> {
    is_refused(site, "u2", HELPERS, "5.1.1").await?;
    slapd
        .change(&[set("helpers", "mail", &["help@example.org"])])
        .await?;
    assert_eq!(site.sync().await?, json!({"rename-group": 1}));
    let send = async || submit(site, "u0", "help").await.ok();
    until("the group takes mail", seconds(60), send).await?;
    site.has_mail("u2", 1).await?;
    slapd.change(&[set("helpers", "mail", &[])]).await?;
    assert_eq!(site.sync().await?, json!({"rename-group": 1}));
    is_refused(site, "u2", "help", "5.1.1").await?;
    let shares = site.done("share list desk@example.org").await?;
    ensure!(shares.contains(HELPERS), "{shares}");
    sees_desk(site, "u2", true).await
}

/// Another entry with the same address inherits nothing, unless an operator restores the group for it.
async fn new_entry(site: &Site, slapd: &Slapd) -> Result<()> {
    let board = group("board", &["u1"], "mail: board@example.org");
    slapd.change(&[delete("board"), board]).await?;
    // A dry run does not see that the removal frees the address.
    assert_eq!(site.sync().await?["remove-group"], 1);
    assert_eq!(site.members("board").await?, ["u1"]);
    let shares = site.done("share list desk@example.org").await?;
    ensure!(!shares.contains("board@"), "{shares}");
    let restore = "group restore board@example.org";
    site.refused(restore, "the group exists").await?;
    site.refused("group restore nobody@example.org", "no removed group")
        .await?;
    site.done("group remove board@example.org").await?;
    site.done(restore).await?;
    let counts = json!({"adopt-group": 1, "add-member": 1, "remove-member": 1});
    assert_eq!(site.sync().await?, counts);
    sees_desk(site, "u1", true).await?;

    slapd
        .change(&["shop", "board", "helpers"].map(delete))
        .await?;
    assert_eq!(site.sync().await?, json!({"remove-group": 3}));
    site.done("account remove desk@example.org").await.map(drop)
}
