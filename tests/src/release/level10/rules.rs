//! Mail flow rules, the quarantine, and a removal of mail by an administrator.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{UNA, bounced, holders, received, run_all, submit, until_held_by};
use crate::postfix::Postfix;
use crate::release::{FAR, System};
use crate::wait::{seconds, until};

/// Each matches only the subjects of this module.
const RULES: &str = "account add vault@firm.test --external
    rule add unused --forwarded --reject --disabled
    rule add external --domain firm.test --header Subject:tagged --tag [External] --copy vault@firm.test
    rule add footer --domain firm.test --header Subject:signed --footer Firm-Ltd --set-header X-Firm:kept
    rule add programs --domain firm.test --header Subject:quarantined --header Subject:deleted- --quarantine-days 3650";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Rules {
    /// The queue id of a quarantined message.
    quarantined: String,
    /// The id of a `discovery remove`.
    removal: String,
}

impl Rules {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        run_all(system, RULES).await?;
        tag(system, "tagged-first").await?;
        // The next hop is down, so the changed message stays in the queue.
        submit(system, FAR, "signed").await?;

        let quarantined = system.send(FAR, UNA, "quarantined").await?;
        let released = system.send(FAR, UNA, "quarantined-briefly").await?;
        let dropped = system.send(FAR, UNA, "deleted-silently").await?;
        let own = quarantine_own(system, "deleted-early").await?;
        for id in [&quarantined, &released, &dropped] {
            until_quarantined(system, id).await?;
        }
        system
            .run(&format!("quarantine release {released}"))
            .await?;
        system
            .run(&format!("quarantine delete {dropped} {own}"))
            .await?;
        system
            .delivered(UNA, "INBOX", "quarantined-briefly")
            .await?;
        bounced(system, "deleted-early").await?;

        system.send(FAR, UNA, "phishing").await?;
        system.delivered(UNA, "INBOX", "phishing").await?;
        let removed = system
            .json(&format!(
                "discovery remove --account {UNA} --subject phishing"
            ))
            .await?;
        ensure!(!removed["removal"].is_null(), "{removed}");
        Ok(Self {
            quarantined,
            removal: removed["removal"].to_string().replace('"', ""),
        })
    }

    pub(super) async fn check(&self, system: System<'_>, postfix: &Postfix) -> Result<()> {
        tag(system, "tagged-again").await?;
        let parts = ["X-Firm: kept", "The text of signed.", "Firm-Ltd"];
        let is_signed = async || {
            let messages = postfix.letters();
            let mut texts = messages.iter().map(|it| String::from_utf8_lossy(it));
            texts
                .any(|text| parts.iter().all(|part| text.contains(part)))
                .then_some(())
        };
        until(
            "the message with the footer has left",
            seconds(60),
            is_signed,
        )
        .await?;

        system
            .run(&format!("quarantine release {}", self.quarantined))
            .await?;
        system.delivered(UNA, "INBOX", "quarantined").await?;
        system
            .run(&format!("discovery restore {}", self.removal))
            .await?;
        system.delivered(UNA, "INBOX", "phishing").await?;
        let deleted = holders(system, "deleted-").await?;
        ensure!(
            !deleted.iter().any(|it| it == UNA),
            "Una got a deleted message"
        );
        Ok(())
    }
}

/// Submits a message of Sam that a rule quarantines. Returns its queue id.
pub(super) async fn quarantine_own(system: System<'_>, subject: &str) -> Result<String> {
    let id = submit(system, UNA, subject).await?;
    until_quarantined(system, &id).await?;
    Ok(id)
}

async fn until_quarantined(system: System<'_>, id: &str) -> Result<()> {
    let is_listed = async || {
        system
            .run("quarantine list --json")
            .await
            .ok()?
            .contains(id)
            .then_some(())
    };
    until(&format!("{id} is quarantined"), seconds(60), is_listed).await
}

/// Una gets a message with a tag, and the vault gets its journal report.
async fn tag(system: System<'_>, subject: &str) -> Result<()> {
    system.send(FAR, UNA, subject).await?;
    received(
        system,
        UNA,
        "INBOX",
        &[&format!("Subject: [External] {subject}")],
    )
    .await?;
    until_held_by(system, subject, &[UNA, "vault@firm.test"]).await
}
