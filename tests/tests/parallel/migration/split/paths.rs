//! Each way to the old server and back.

use std::fs;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD};
use serde_json::{Value, json};

use super::commands::{
    commands_name_the_mail_that_they_miss, off_names_the_targets_that_would_lose_mail,
    renames_name_what_the_old_server_needs, warnings,
};
use super::{ALL, Move, NAMESAKE, OUTSIDER, STAYER, inbox, message, subjects};

const WAITING: &str = "u0@split.test";
const MOVED: &str = "u1@split.test";
/// Waits, and is unknown to the old server.
const NEW: &str = "new@split.test";

impl Move {
    async fn rcpt(&self, recipient: &str) -> Result<u16> {
        let mut client = Smtp::greet(self.site.cluster.smtp()?).await?;
        client
            .expect(&format!("MAIL FROM:<{OUTSIDER}>"), 250)
            .await?;
        Ok(client
            .command(&format!("RCPT TO:<{recipient}>"))
            .await?
            .code)
    }

    async fn send(&self, to: &[&str], subject: &str) -> Result<String> {
        let new = self.site.cluster.smtp()?;
        smtp::send(new, OUTSIDER, to, &message(OUTSIDER, subject)).await
    }

    async fn submit(&self, to: &[&str], subject: &str) -> Result<String> {
        let port = self.site.cluster.address("ingress-1", "submission")?;
        smtp::submit(port, ALICE, PASSWORD, to, &message(ALICE, subject)).await
    }

    async fn refuses(&self, line: &str, why: &str) -> Result<()> {
        let output = self.command(line).await?;
        assert!(
            output.code != 0 && output.stderr.contains(why),
            "{line}: {}",
            output.stderr
        );
        Ok(())
    }

    async fn state(&self, address: &str) -> Result<Value> {
        let shown = self.done(&format!("account show {address} --json")).await?;
        Ok(serde_json::from_str::<Value>(&shown)?["state"].clone())
    }
}

async fn set_up(both: &Move) -> Result<()> {
    both.refuses("domain split example.org on", "routing.routes")
        .await?;
    both.done("domain add split.test").await?;
    assert_eq!(both.rcpt(STAYER).await?, 550);
    let manifest = both.file("site.toml");
    fs::write(&manifest, "split_domains = ['split.test']\n")?;
    both.done(&format!("apply {manifest}")).await?;
    let checked = both.command("domain split split.test").await?;
    assert!(checked.text().contains("is on"), "{}", checked.text());
    assert_eq!(checked.stderr, "");
    let accounts = both.file("accounts.txt");
    let lines = fs::read_to_string(&accounts)?;
    let new = lines
        .lines()
        .next()
        .unwrap_or_default()
        .replace(WAITING, NEW);
    fs::write(&accounts, format!("{lines}{new}\n"))?;
    let imported = both.command(&format!("account import {accounts}")).await?;
    let is_told = imported.stderr.contains("its new accounts wait");
    assert!(imported.code == 0 && is_told, "{imported:?}");
    // The old server forwards for a waiting account, so MOVED must get no copies from here.
    let export = both.file("mailboxes.csv");
    let header = "PrimarySmtpAddress,ForwardingSmtpAddress,DeliverToMailboxAndForward";
    fs::write(&export, format!("{header}\n{WAITING},smtp:{MOVED},True\n"))?;
    let forwarded = both.done(&format!("alias import {export}")).await?;
    assert!(
        forwarded.contains("once the account is switched"),
        "{forwarded}"
    );
    let added = both.command("account add hire@split.test --shared").await?;
    assert!(added.stderr.contains("waits"), "{}", added.stderr);
    for line in [
        "domain add in.split.test",
        "domain alias add in.split.test split.test",
        "alias add info@split.test u0@split.test stayer@split.test",
        "group add all@split.test u0@split.test u1@split.test stayer@split.test new@split.test",
        "rule add external --tag [External]",
        "rule add no-forwarding --forwarded --reject",
    ] {
        both.done(line).await?;
    }
    let shown = both.done("address show all@split.test").await?;
    for outcome in ["bounces", "is delivered here"] {
        let caveat = format!("not asked: if it refuses the address, the copy {outcome}");
        assert!(shown.contains(&caveat), "{shown}");
    }
    let shown = both.done(&format!("address show {NEW}")).await?;
    assert!(shown.contains("mailbox; the account waits"), "{shown}");
    both.refuses("domain split split.test off", "switch them first")
        .await?;
    both.refuses("domain rename split.test new.test", "split delivery")
        .await?;
    both.refuses(
        "account rename u0@split.test u0@example.org",
        "switch it first",
    )
    .await?;
    both.refuses("account switch u1@split.test typo@split.test", "typo@")
        .await?;
    let printed = both.done("account switch u1@split.test --dry-run").await?;
    assert!(
        printed.contains("-ForwardingSmtpAddress 'u1@in.split.test'"),
        "{printed}"
    );
    assert_eq!(both.state(MOVED).await?, "waiting");
    let printed = both
        .done("account switch u1@split.test --for postfix")
        .await?;
    assert_eq!(both.state(MOVED).await?, "active");
    both.forward(&printed).await
}

async fn mail_reaches_the_old_server(both: &Move) -> Result<()> {
    both.send(&[NAMESAKE], "namesake").await?;
    let has_it = async || (both.there(NAMESAKE).await.ok()?.len() == 1).then_some(());
    until("the message at the old server", seconds(60), has_it).await?;
    for (recipient, code) in [
        ("u1-shop@split.test", 250),
        ("nobody@split.test", 550),
        ("stayer%far.test@split.test", 550),
        (ALL, 550),
        ("hire@split.test", 250),
    ] {
        assert_eq!(both.rcpt(recipient).await?, code, "{recipient}");
    }
    let id = both
        .send(&[STAYER, "u0+tag@split.test", MOVED], "direct")
        .await?;
    both.send(&["stayer@in.split.test", "info@split.test"], "alias")
        .await?;
    both.submit(&[ALL, WAITING], "group").await?;
    both.done(&format!("account forward set {BOB} {STAYER}"))
        .await?;
    both.send(&[BOB], "forwarded").await?;
    smtp::send(
        both.postfix.address(),
        STAYER,
        &[ALL],
        &message(STAYER, "colleague"),
    )
    .await?;
    both.until_quiet().await?;
    let (alias, direct) = ("[External] alias", "[External] direct");
    let stayer = both.there(STAYER).await?;
    assert_eq!(
        subjects(&stayer),
        [alias, direct, "[External] forwarded", "colleague", "group"]
    );
    assert!(stayer.iter().all(|it| !it.contains("SRS0")), "{stayer:?}");
    assert_eq!(
        subjects(&both.there(WAITING).await?),
        [alias, direct, "colleague", "group"]
    );
    assert_eq!(
        subjects(&both.here(MOVED).await?),
        [direct, "colleague", "group"]
    );
    assert_eq!(both.here(WAITING).await?, [""; 0]);
    assert_eq!(subjects(&both.here(NEW).await?), ["colleague", "group"]);
    assert_eq!(both.here(ALICE).await?, [""; 0]);
    let trace = both.done(&format!("trace {id}")).await?;
    assert!(trace.contains("to the old server"), "{trace}");
    Ok(())
}

async fn a_routing_domain_gives_no_identities(both: &Move) -> Result<()> {
    let jmap = both.site.jmap(MOVED).await?;
    let found = jmap.call("Identity/get", json!({})).await?.to_string();
    assert!(
        found.contains(MOVED) && !found.contains("@in.split.test"),
        "{found}"
    );
    Ok(())
}

async fn outsiders_stay_outside(both: &Move) -> Result<()> {
    let hop = "Received: from x (unknown [198.51.100.1]) by mx.split.test with ESMTP\r\n";
    let forged = [hop.as_bytes(), &message(STAYER, "forged")].concat();
    let mut old = both.as_old_server().await?;
    assert_eq!(old.transaction(STAYER, &[ALL], &forged).await?.code, 550);
    // Beside another recipient, only the group bounces.
    let both_named = old.transaction(STAYER, &[ALL, MOVED], &forged).await?;
    assert_eq!(both_named.code, 250);
    both.until_quiet().await?;
    let is_dsn = |it: &&String| it.contains(&format!("Final-Recipient: rfc822; {ALL}"));
    let copies = both.there(STAYER).await?;
    assert_eq!(copies.iter().filter(is_dsn).count(), 1, "{copies:?}");
    assert_eq!(both.here(NEW).await?.len(), 2);
    let mut moved = Imap::login(both.site.cluster.imap()?, MOVED, PASSWORD).await?;
    let count = moved.messages("INBOX").await?.len() + moved.messages("Junk").await?.len();
    assert_eq!(count, 4);
    Ok(())
}

async fn loops_end(both: &Move) -> Result<()> {
    // By address: nothing goes back under the name by which it came.
    let mut old = both.as_old_server().await?;
    old.expect(&format!("MAIL FROM:<{STAYER}>"), 250).await?;
    old.expect("RCPT TO:<u77@split.test>", 550).await?;
    old.expect(&format!("RCPT TO:<{WAITING}>"), 250).await?;
    old.expect("DATA", 354).await?;
    assert_eq!(old.data(&message(STAYER, "handed")).await?.code, 250);
    both.submit(&["ghost@split.test"], "ghost").await?;
    both.until_quiet().await?;
    let log = both.postfix.log();
    assert_eq!(log.matches("to=<ghost@split.test>").count(), 1, "{log}");
    assert_eq!(subjects(&both.here(WAITING).await?), ["handed"]);

    // By mark: the old server's copy returns from an address that nobody knows.
    let copies = both.there(STAYER).await?;
    let copy = copies
        .iter()
        .find(|it| it.contains("] alias"))
        .expect("a copy");
    let mut unknown = Smtp::greet(both.site.cluster.smtp()?).await?;
    let reply = unknown
        .transaction(OUTSIDER, &[STAYER], copy.as_bytes())
        .await?;
    assert!(
        reply.code == 554 && reply.text().contains("5.4.6"),
        "{reply:?}"
    );
    let reply = unknown
        .transaction(OUTSIDER, &[WAITING], copy.as_bytes())
        .await?;
    assert_eq!(reply.code, 250);
    both.until_quiet().await?;
    assert_eq!(both.here(WAITING).await?.len(), 2);
    assert_eq!(both.there(WAITING).await?.len(), 4);
    Ok(())
}

async fn the_state_follows_the_account(both: &Move) -> Result<()> {
    both.forward("").await?;
    both.postfix.reload().await?;
    for line in [
        "account switch u1@split.test --back",
        "account rename u1@split.test renamed@split.test",
        "account remove renamed@split.test",
        "account restore renamed@split.test",
    ] {
        both.done(line).await?;
    }
    assert_eq!(both.state("renamed@split.test").await?, "waiting");
    both.submit(&["renamed@split.test"], "back").await?;
    both.until_quiet().await?;
    assert_eq!(subjects(&both.there(MOVED).await?), ["back"]);
    Ok(())
}

#[tokio::test]
async fn a_split_domain_passes_mail_on_and_ends_loops() -> Result<()> {
    let both = Move::start(2).await?;
    set_up(&both).await?;
    mail_reaches_the_old_server(&both).await?;
    both.done(&format!("account forward clear {WAITING}"))
        .await?;
    a_routing_domain_gives_no_identities(&both).await?;
    outsiders_stay_outside(&both).await?;
    loops_end(&both).await?;
    the_state_follows_the_account(&both).await?;

    // Without the old server, an outsider is deferred at RCPT, and a user's message in the queue.
    let Move { site, postfix, .. } = both;
    let old = postfix.address();
    drop(postfix);
    let closed = async || tokio::net::TcpStream::connect(old).await.err();
    until("Postfix has stopped", seconds(30), closed).await?;
    let mut client = Smtp::greet(site.cluster.smtp()?).await?;
    client
        .expect(&format!("MAIL FROM:<{OUTSIDER}>"), 250)
        .await?;
    client.expect("RCPT TO:<u55@split.test>", 451).await?;
    client.expect(&format!("RCPT TO:<{WAITING}>"), 250).await?;
    let port = site.cluster.address("ingress-1", "submission")?;
    let id = smtp::submit(
        port,
        ALICE,
        PASSWORD,
        &["u55@split.test", WAITING],
        &message(ALICE, "later"),
    )
    .await?;
    let deferred = async || {
        let shown = site.run(&["queue", "show", &id]).await.ok()?;
        shown.contains("cannot connect").then_some(())
    };
    until("the message is deferred", seconds(30), deferred).await?;

    // A switch brings the account's deferred mail here.
    let printed = warnings(&site, &format!("account switch {WAITING}")).await?;
    assert!(printed.contains("1 message is still queued"), "{printed}");
    site.run(&["queue", "retry", &id]).await?;
    let arrived = async || {
        let messages = inbox(site.cluster.imap().ok()?, WAITING).await.ok()?;
        subjects(&messages).contains(&"later").then_some(())
    };
    until("the message is delivered here", seconds(30), arrived).await?;

    commands_name_the_mail_that_they_miss(&site).await?;
    renames_name_what_the_old_server_needs(&site).await?;
    off_names_the_targets_that_would_lose_mail(&site).await
}
