//! A message that is scheduled for 30 days, and messages whose sender loses a grant before their release.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{DESK, SAM, UNA, bounced};
use crate::jmap::text;
use crate::release::identities::id_of;
use crate::release::system::message;
use crate::release::{System, now};
use crate::wait::{seconds, until};

/// In seconds: nearly the longest that the server accepts.
const LONG_DELAY: u64 = 30 * 86_400 - 600;
/// Seconds in which a grant is revoked.
const SHORT_DELAY: u64 = 15;
/// The check waits for a message that is due within this many seconds.
const MARGIN: u64 = 30;

/// The message with the long delay. The clock decides what is checked, as at feature level 8.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Scheduled {
    id: String,
    /// Unix time in seconds.
    due: u64,
}

impl Scheduled {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        revoke_before_release(system, "refused-early").await?;
        bounced(system, "refused-early").await?;
        Self::create(system, (SAM, SAM), "long-delay", LONG_DELAY).await
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        if self.due.saturating_sub(now()?) <= MARGIN {
            return system.delivered(SAM, "INBOX", "long-delay").await.map(drop);
        }
        let cancel = json!({"update": {&self.id: {"undoStatus": "canceled"}}});
        let set = system
            .jmap_of(SAM)
            .await?
            .call("EmailSubmission/set", cancel)
            .await?;
        ensure!(set["updated"].get(&self.id).is_some(), "{set}");
        Ok(())
    }

    /// Schedules a message with Sam's login.
    async fn create(
        system: System<'_>,
        (from, to): (&str, &str),
        subject: &str,
        delay: u64,
    ) -> Result<Self> {
        let draft = message(from, to, subject);
        system
            .imap(SAM)
            .await?
            .append("Drafts", draft.as_bytes())
            .await?;
        let jmap = system.jmap_of(SAM).await?;
        let found = jmap
            .call("Email/query", json!({"filter": {"subject": subject}}))
            .await?;
        let identity = async || id_of(&jmap, from).await.ok();
        let submission = json!({
            "identityId": until(from, seconds(60), identity).await?,
            "emailId": text(&found["ids"][0])?,
            "envelope": {
                "mailFrom": {"email": from, "parameters": {"HOLDFOR": delay.to_string()}},
                "rcptTo": [{"email": to}],
            },
        });
        let set = jmap
            .call("EmailSubmission/set", json!({"create": {"s": submission}}))
            .await?;
        ensure!(set["created"]["s"]["undoStatus"] == "pending", "{set}");
        Ok(Self {
            id: text(&set["created"]["s"]["id"])?,
            due: now()? + delay,
        })
    }
}

/// Schedules a message from the shared account, revokes Sam's grant to send it, and waits until it is due.
pub(super) async fn revoke_before_release(system: System<'_>, subject: &str) -> Result<()> {
    system
        .run(&format!("share add {DESK} {SAM} --send-as"))
        .await?;
    let scheduled = Scheduled::create(system, (DESK, UNA), subject, SHORT_DELAY).await?;
    system
        .run(&format!("share remove {DESK} {SAM} --send-as"))
        .await?;
    let is_due = async || (now().ok()? > scheduled.due).then_some(());
    until("the message is due", seconds(2 * SHORT_DELAY), is_due).await
}
