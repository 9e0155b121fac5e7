//! Deleted mail, a removed account, a legal hold and retention rules.

use anyhow::{Result, ensure};

use super::ERIN;
use crate::imap::Imap;
use crate::release::System;
use crate::release::system::{append, message};
use crate::wait::{seconds, until};
use crate::{PASSWORD, smtp};

/// Has deleted a message and a mailbox.
pub(super) const KATE: &str = "kate@office.test";
/// Is removed.
const LEO: &str = "leo@office.test";
/// Is on hold.
pub(super) const MIA: &str = "mia@office.test";

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    for address in [KATE, LEO, MIA] {
        system.add_account(address).await?;
    }
    let mut kate = system.imap(KATE).await?;
    kate.ok("CREATE Project").await?;
    append(&mut kate, "Project", "in-deleted-mailbox").await?;
    kate.ok("DELETE Project").await?;
    append(&mut kate, "Trash", "in-trash").await?;
    expunge(&mut kate, r"INBOX (\Flagged Work)", "expunged").await?;

    append(&mut system.imap(LEO).await?, "INBOX", "of-removed-account").await?;
    system.run(&format!("account remove {LEO}")).await?;

    system
        .run(&format!("hold add {MIA} --reason case-17"))
        .await?;
    expunge(&mut system.imap(MIA).await?, "INBOX", "held-deleted").await?;
    submit(system, "held-sent").await?;

    system.run("retention set office.test trash 36500d").await?;
    system.run("retention set office.test drafts 1s").await?;
    expires(&mut kate, "expired").await
}

pub(super) async fn check(system: System<'_>) -> Result<()> {
    let mut kate = system.imap(KATE).await?;
    // The expiry clock is as far behind as the archive is old, so a rule cannot delete new mail yet.
    system
        .run(&format!(
            "account recover {KATE} --mailbox Drafts --into Expired"
        ))
        .await?;
    system.delivered(KATE, "Expired", "expired").await?;
    system.delivered(KATE, "Trash", "in-trash").await?;

    for mailbox in ["INBOX", "Project"] {
        system
            .run(&format!("account recover {KATE} --mailbox {mailbox}"))
            .await?;
    }
    system
        .delivered(KATE, "Project", "in-deleted-mailbox")
        .await?;
    system.delivered(KATE, "INBOX", "expunged").await?;
    kate.ok("EXAMINE INBOX").await?;
    let found = kate.ok("SEARCH FLAGGED KEYWORD Work").await?;
    ensure!(
        found.find("SEARCH 1").is_some(),
        "the flags are lost: {found:?}"
    );

    ensure!(system.imap(LEO).await.is_err(), "a removed account logs in");
    system.run(&format!("account restore {LEO}")).await?;
    system.delivered(LEO, "INBOX", "of-removed-account").await?;

    let removed = system.run(&format!("account remove {MIA}")).await;
    ensure!(removed.is_err(), "an account on hold was removed");
    submit(system, "held-later").await?;
    let found = system
        .json("discovery search --held --text held-")
        .await?
        .to_string();
    for subject in ["held-deleted", "held-sent", "held-later"] {
        ensure!(found.contains(subject), "{subject} is not held: {found}");
    }
    Ok(())
}

/// Appends a message to the empty INBOX, and expunges it.
async fn expunge(imap: &mut Imap, inbox: &str, subject: &str) -> Result<()> {
    append(imap, inbox, subject).await?;
    for command in ["SELECT INBOX", r"STORE 1 +FLAGS (\Deleted)", "CLOSE"] {
        imap.ok(command).await?;
    }
    Ok(())
}

async fn submit(system: System<'_>, subject: &str) -> Result<()> {
    let (server, text) = (system.address("submission")?, message(MIA, ERIN, subject));
    smtp::submit(server, MIA, PASSWORD, &[ERIN], text.as_bytes()).await?;
    system.delivered(ERIN, "INBOX", subject).await.map(drop)
}

/// Appends a message to Drafts, and waits until the retention rule has deleted it.
async fn expires(imap: &mut Imap, subject: &str) -> Result<()> {
    append(imap, "Drafts", subject).await?;
    let emptied = async || (imap.count("Drafts").await.ok()? == 0).then_some(());
    until("the retention rule empties Drafts", seconds(90), emptied).await
}
