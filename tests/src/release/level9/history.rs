//! The audit log, the tracking history, and a thread with a reply prefix other than "Re:".

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::organisation::GRACE;
use super::{covers, is_covered};
use crate::release::System;
use crate::status::list;

const AUDIT: &str = "audit list --since 2020-01-01";
const TRACE: &str = "trace --message-id to-desk@kept.test";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    /// The records of the bulk import and of the hold.
    audit: Vec<Value>,
    trace: Value,
}

impl History {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        add_to_thread(system, "Subject: Offer\r\nMessage-ID: <offer@kept.test>", 1).await?;
        add_to_thread(
            system,
            "Subject: AW: Offer\r\nIn-Reply-To: <offer@kept.test>",
            2,
        )
        .await?;
        let mut audit = records(system).await?;
        audit.retain(|record| {
            ["user99@", "case-17"]
                .iter()
                .any(|text| record.to_string().contains(text))
        });
        ensure!(audit.len() == 2, "{audit:?}");
        let trace = system.json(TRACE).await?;
        ensure!(trace.to_string().contains("delivered"), "{trace}");
        Ok(Self { audit, trace })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        let records = records(system).await?;
        for then in &self.audit {
            ensure!(
                records.iter().any(|now| is_covered(now, then)),
                "the audit log lacks {then}"
            );
        }
        covers(&system.json(TRACE).await?, &self.trace)?;
        add_to_thread(
            system,
            "Subject: SV: Offer\r\nIn-Reply-To: <offer@kept.test>",
            3,
        )
        .await
    }
}

async fn records(system: System<'_>) -> Result<Vec<Value>> {
    Ok(serde_json::from_value(system.json(AUDIT).await?)?)
}

/// Appends a message, after which its thread must have `length` emails.
async fn add_to_thread(system: System<'_>, header: &str, length: usize) -> Result<()> {
    let message = format!("{header}\r\n\r\nText.\r\n");
    system
        .imap(GRACE)
        .await?
        .append("INBOX", message.as_bytes())
        .await?;
    let jmap = system.jmap_of(GRACE).await?;
    for (collapse, count) in [(false, length), (true, 1)] {
        let query = json!({"filter": {"subject": "Offer"}, "collapseThreads": collapse});
        let found = jmap.call("Email/query", query).await?;
        assert_eq!(list(&found, "ids").len(), count, "{found}");
    }
    Ok(())
}
