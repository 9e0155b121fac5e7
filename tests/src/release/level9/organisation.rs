//! Groups, shares, grants to send, and renames.

use anyhow::{Result, ensure};

use super::{ERIN, FRANK};
use crate::release::system::{append, message};
use crate::release::{FAR, System};
use crate::smtp::Smtp;
use crate::{ALICE, PASSWORD};

/// The account [`GINA`] after its rename.
pub(super) const GRACE: &str = "grace@office.test";
const GINA: &str = "gina@office.test";
/// The account [`OLD_HENRY`] after its domain's rename.
pub(super) const HENRY: &str = "henry@after.test";
const OLD_HENRY: &str = "henry@before.test";
/// A shared account.
const DESK: &str = "desk@office.test";
/// A group of Erin and Frank that accepts all senders.
const TEAM: &str = "team@office.test";
/// A group of that group and an outside address, for members only.
const BOARD: &str = "board@office.test";

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    system.run("domain add office.test").await?;
    system.run("domain add before.test").await?;
    for address in [ERIN, FRANK, GINA, OLD_HENRY] {
        system.add_account(address).await?;
    }
    let mut erin = system.imap(ERIN).await?;
    erin.ok("CREATE Projects").await?;
    append(&mut erin, "Projects", "shared-folder").await?;
    for user in [GINA, OLD_HENRY] {
        append(&mut system.imap(user).await?, "INBOX", "before-rename").await?;
    }
    for command in [
        format!("account name {ERIN} Érin"),
        format!("account add {DESK} --shared --name Desk"),
        format!("group add {TEAM} {ERIN} {FRANK} --name Team --senders anyone"),
        format!("group add {BOARD} {TEAM} {FAR} --senders members"),
        format!("share add {DESK} {TEAM} --rights write --send-as"),
        format!("share add {ERIN} {FRANK} --mailbox Projects --rights read"),
        format!("share add {ERIN} {FRANK} --send-on-behalf"),
        format!("account rename {GINA} {GRACE}"),
        "domain rename before.test after.test".to_owned(),
    ] {
        system.run(&command).await?;
    }
    system.send(ALICE, DESK, "to-desk").await?;
    system
        .delivered(FRANK, &format!("Shared/{DESK}/INBOX"), "to-desk")
        .await?;
    send_as(system, "sent-as").await?;
    to_team(system, "to-team").await
}

pub(super) async fn check(system: System<'_>) -> Result<()> {
    to_team(system, "to-team-again").await?;
    let mut outsider = Smtp::greet(system.address("smtp")?).await?;
    outsider
        .expect(&format!("MAIL FROM:<{ALICE}>"), 250)
        .await?;
    outsider.expect(&format!("RCPT TO:<{BOARD}>"), 550).await?;

    let rights = format!("MYRIGHTS \"Other Users/{ERIN}/Projects\"");
    let rights = system.imap(FRANK).await?.ok(&rights).await?.untagged;
    ensure!(
        rights
            .iter()
            .any(|it| it.text.trim_end_matches('"').ends_with("lr")),
        "{rights:?}"
    );
    send_as(system, "sent-as-again").await?;
    submit(system, ERIN, OLD_HENRY, "on-behalf").await?;
    let received = system.delivered(HENRY, "INBOX", "on-behalf").await?;
    ensure!(received.contains(&format!("Sender: {FRANK}")), "{received}");
    Ok(())
}

async fn to_team(system: System<'_>, subject: &str) -> Result<()> {
    system.send(ALICE, TEAM, subject).await?;
    for member in [ERIN, FRANK] {
        system.delivered(member, "INBOX", subject).await?;
    }
    Ok(())
}

/// Frank writes as the shared account, to a former address.
async fn send_as(system: System<'_>, subject: &str) -> Result<()> {
    submit(system, DESK, GINA, subject).await?;
    system.delivered(GRACE, "INBOX", subject).await?;
    system
        .delivered(FRANK, &format!("Shared/{DESK}/Sent"), subject)
        .await
        .map(drop)
}

/// Submits a message with Frank's login.
async fn submit(system: System<'_>, from: &str, to: &str, subject: &str) -> Result<()> {
    let mut frank = Smtp::greet(system.address("submission")?).await?;
    frank.authenticate(FRANK, PASSWORD).await?;
    let text = message(from, to, subject);
    let reply = frank.transaction(from, &[to], text.as_bytes()).await?;
    ensure!(reply.code == 250, "as {from}: {reply:?}");
    Ok(())
}
