//! Two scheduled messages of Carol to a remote recipient.
//!
//! A message can be delayed by at most 7 days, and an archive is kept for years. So the clock decides what is
//! checked: a message that is due must be delivered, and one that is not must still wait. The first message is due
//! a minute after the archive is written, so delivery is checked from the first day.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::identities::{ADDED, id_of};
use super::system::{System, arrived, find, message};
use super::{CAROL, FAR, now};
use crate::PASSWORD;
use crate::imap::Imap;
use crate::jmap::{Jmap, text};
use crate::postfix::Postfix;
use crate::wait::seconds;

/// The delays, in seconds.
const DELAYS: [u64; 2] = [60, 7 * 86_400];
/// The check waits for a message that is due within this many seconds, since it might be sent at any step.
const MARGIN: u64 = 60;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Scheduled {
    /// The earliest first.
    submissions: Vec<Submission>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Submission {
    id: String,
    /// `sendAt` of the submission.
    send_at: String,
    /// Unix time in seconds, at or just before `send_at`.
    due: u64,
    message: String,
}

impl Scheduled {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        let jmap = system.jmap().await?;
        let mut imap = Imap::login(system.address("imap")?, CAROL, PASSWORD).await?;
        let mut submissions = Vec::new();
        for delay in DELAYS {
            submissions.push(Submission::create(&jmap, &mut imap, delay).await?);
        }
        Ok(Self { submissions })
    }

    pub(super) fn ensure_nothing_is_due(&self) -> Result<()> {
        let now = now()?;
        let all_wait = self.submissions.iter().all(|one| now < one.due);
        ensure!(
            all_wait,
            "a scheduled message became due before the server stopped"
        );
        Ok(())
    }

    pub(super) async fn check(&self, system: System<'_>, postfix: &Postfix) -> Result<()> {
        for submission in &self.submissions {
            let left = submission.due.saturating_sub(now()?);
            if left > MARGIN {
                submission.cancel(&system.jmap().await?).await?;
                let early = find(postfix, &submission.message);
                ensure!(early.is_none(), "sent before {}", submission.send_at);
            } else {
                arrived(postfix, &submission.message, seconds(left + 30)).await?;
                ensure!(
                    now()? >= submission.due,
                    "sent before {}",
                    submission.send_at
                );
            }
        }
        Ok(())
    }
}

impl Submission {
    async fn create(jmap: &Jmap, imap: &mut Imap, delay: u64) -> Result<Self> {
        let subject = format!("scheduled-{delay}-s");
        let message = message(ADDED, FAR, &subject);
        imap.append("Drafts", message.as_bytes()).await?;
        let found = jmap
            .call("Email/query", json!({"filter": {"subject": subject}}))
            .await?;
        let submission = json!({
            "identityId": id_of(jmap, ADDED).await?,
            "emailId": text(&found["ids"][0])?,
            "envelope": {
                "mailFrom": {"email": ADDED, "parameters": {"HOLDFOR": delay.to_string()}},
                "rcptTo": [{"email": FAR}],
            },
        });
        let due = now()? + delay;
        let set = jmap
            .call("EmailSubmission/set", json!({"create": {"s": submission}}))
            .await?;
        let created = &set["created"]["s"];
        ensure!(created["undoStatus"] == "pending", "{set}");
        Ok(Self {
            id: text(&created["id"])?,
            send_at: text(&created["sendAt"])?,
            due,
            message,
        })
    }

    /// Checks that the message still waits for its time, and cancels it.
    async fn cancel(&self, jmap: &Jmap) -> Result<()> {
        let found = jmap
            .call("EmailSubmission/get", json!({"ids": [self.id]}))
            .await?;
        assert_eq!(found["list"][0]["undoStatus"], "pending", "{found}");
        assert_eq!(found["list"][0]["sendAt"], self.send_at);
        let update = json!({"update": {&self.id: {"undoStatus": "canceled"}}});
        let set = jmap.call("EmailSubmission/set", update).await?;
        ensure!(set["updated"].get(&self.id).is_some(), "{set}");
        Ok(())
    }
}
