//! The parts of an archive that need feature level 8. Each part's module stores it and checks that it works.

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::System;
use super::dkim::Keys;
use super::identities::Identities;
use super::logins::Logins;
use super::scheduled::Scheduled;
use super::sieve::Scripts;
use crate::postfix::Postfix;

/// What a later build needs to check the Sieve scripts, DKIM keys, tokens, TOTP, JMAP identities and scheduled
/// messages of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Features {
    scripts: Scripts,
    keys: Keys,
    logins: Logins,
    identities: Identities,
    scheduled: Scheduled,
}

impl Features {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        Ok(Self {
            scripts: Scripts::fill(system).await?,
            keys: Keys::fill(system).await?,
            logins: Logins::fill(system).await?,
            identities: Identities::fill(system).await?,
            scheduled: Scheduled::fill(system).await?,
        })
    }

    /// Fails if a scheduled message may have been tried before the archive's server stopped.
    pub(super) fn ensure_nothing_is_due(&self) -> Result<()> {
        self.scheduled.ensure_nothing_is_due()
    }

    /// Uses each feature. `postfix` is the next hop for remote mail, which must not be on hold. This adds mail to
    /// Bob's mailboxes, and leaves no scheduled message in the queue.
    pub async fn check(&self, system: System<'_>, postfix: &Postfix) -> Result<()> {
        self.scripts.check(system).await.context("Sieve")?;
        self.keys.check(system, postfix).await.context("DKIM")?;
        self.logins.check(system).await.context("logins")?;
        self.identities.check(system).await.context("identities")?;
        let scheduled = self.scheduled.check(system, postfix).await;
        scheduled.context("scheduled messages")
    }
}
