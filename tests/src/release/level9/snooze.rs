//! Snoozed emails and a push subscription.
//!
//! Both end within the life of an archive. So the clock decides what is checked, as for scheduled messages.

use std::net::TcpListener;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{ERIN, PEERS, covers};
use crate::jmap::text;
use crate::release::system::append;
use crate::release::{System, date, now};
use crate::status::list;
use crate::wait::{seconds, until};

/// An account of its own, since its mail moves with time.
const NORA: &str = "nora@office.test";
/// In seconds. The second is nearly the longest that the server accepts.
const DELAYS: [u64; 2] = [900, 3650 * 86_400];
/// Seconds around a deadline in which either state is possible.
const MARGIN: u64 = 60;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Snoozed {
    emails: Vec<Email>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Email {
    id: String,
    subject: String,
    until: String,
    /// `until` as Unix time in seconds.
    due: u64,
}

impl Snoozed {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        system.add_account(NORA).await?;
        let (mut imap, jmap) = (system.imap(NORA).await?, system.jmap_of(NORA).await?);
        let create = json!({"create": {"k": {"name": "Snoozed"}}});
        let mailbox = text(&jmap.call("Mailbox/set", create).await?["created"]["k"]["id"])?;
        let mut emails = Vec::new();
        for delay in DELAYS {
            let (subject, due) = (format!("snoozed-{delay}-s"), now()? + delay);
            append(&mut imap, "INBOX", &subject).await?;
            let found = jmap
                .call("Email/query", json!({"filter": {"subject": subject}}))
                .await?;
            let (id, until) = (text(&found["ids"][0])?, date(due).await?);
            let snooze = json!({"emailId": id, "mailboxId": mailbox, "until": until});
            let set = jmap
                .call("Snooze/set", json!({"create": {"k": snooze}}))
                .await?;
            ensure!(set["created"]["k"]["id"] == id, "{set}");
            emails.push(Email {
                id,
                subject,
                until,
                due,
            });
        }
        Ok(Self { emails })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        for Email {
            id,
            subject,
            until: time,
            due,
        } in &self.emails
        {
            let left = due.saturating_sub(now()?);
            if left > MARGIN {
                let jmap = system.jmap_of(NORA).await?;
                let found = jmap.call("Snooze/get", json!({"ids": [id]})).await?;
                assert_eq!(&found["list"][0]["until"], time, "{found}");
                system.delivered(NORA, "Snoozed", subject).await?;
            } else {
                let is_due = async || (now().ok()? >= *due).then_some(());
                until(time, seconds(2 * MARGIN), is_due).await?;
                system.delivered(NORA, "INBOX", subject).await?;
            }
        }
        Ok(())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Push {
    /// The public VAPID key, on which all subscriptions depend.
    key: String,
    /// It is never verified, so a later build sends nothing to it.
    subscription: Value,
    /// Unix time in seconds.
    expires: u64,
}

impl Push {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        let (jmap, expires) = (system.jmap_of(ERIN).await?, now()? + 29 * 86_400);
        // It takes the verification message's connection, and never answers.
        let service = TcpListener::bind((PEERS, 2082))?;
        let subscription = json!({
            "deviceClientId": "phone",
            "url": format!("https://{}/push", service.local_addr()?),
            "types": ["Email"],
            "expires": date(expires).await?,
        });
        let set = jmap
            .call(
                "PushSubscription/set",
                json!({"create": {"k": subscription}}),
            )
            .await?;
        let mut found = jmap.call("PushSubscription/get", json!({})).await?;
        ensure!(list(&found, "list").len() == 1, "{set}");
        Ok(Self {
            key: key(system).await?,
            subscription: found["list"][0].take(),
            expires,
        })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        assert_eq!(key(system).await?, self.key);
        let jmap = system.jmap_of(ERIN).await?;
        let before = now()?;
        let found = jmap.call("PushSubscription/get", json!({})).await?;
        match list(&found, "list").first() {
            Some(subscription) => {
                ensure!(before <= self.expires, "not expired: {subscription}");
                covers(subscription, &self.subscription)?;
            }
            None => ensure!(now()? >= self.expires, "the subscription is lost"),
        }
        Ok(())
    }
}

async fn key(system: System<'_>) -> Result<String> {
    let found = async || {
        let session = system.jmap_of(ERIN).await.ok()?.session;
        text(&session["capabilities"]["urn:ietf:params:jmap:webpush-vapid"]["applicationServerKey"])
            .ok()
    };
    until("the session has a VAPID key", seconds(60), found).await
}
