//! One interface to a single process and a cluster, so that both get the same checks.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};

use super::CAROL;
use crate::jmap::{Jmap, basic};
use crate::postfix::Postfix;
use crate::process::binary;
use crate::program::run_with;
use crate::wait::until;
use crate::{Cluster, PASSWORD, Postino};

/// A running system with the data of an archive.
#[derive(Clone, Copy)]
pub enum System<'a> {
    /// `postino dev` on the data directory.
    Single(&'a Postino),
    /// A cluster that was restored from the backup.
    Cluster(&'a Cluster),
}

impl System<'_> {
    /// The address of a listener of the ingress or access role.
    pub fn address(self, listener: &str) -> Result<SocketAddr> {
        match (self, listener) {
            (Self::Single(postino), _) => Ok(postino.address(listener)),
            (Self::Cluster(cluster), "smtp" | "submission") => {
                cluster.address("ingress-1", listener)
            }
            (Self::Cluster(cluster), _) => cluster.address("access-1", listener),
        }
    }

    /// Runs an admin command that must succeed, and returns its output.
    pub async fn admin(self, arguments: &[&str]) -> Result<String> {
        self.admin_with(arguments, "").await
    }

    async fn admin_with(self, arguments: &[&str], input: &str) -> Result<String> {
        let store = match self {
            Self::Single(postino) => postino.address("admin"),
            Self::Cluster(cluster) => cluster.address("store-1", "admin")?,
        };
        let endpoint = format!("http://{store}");
        let arguments = [arguments, &["--endpoint", &endpoint]].concat();
        let output = run_with(&binary()?.to_string_lossy(), &arguments, input.as_bytes()).await?;
        output.success().with_context(|| arguments.join(" "))
    }

    /// Adds an account with [`PASSWORD`].
    pub(super) async fn add_account(self, address: &str) -> Result<()> {
        let add = ["account", "add", address, "--password-stdin"];
        self.admin_with(&add, &format!("{PASSWORD}\n")).await?;
        Ok(())
    }

    /// A JMAP client of [`CAROL`].
    pub(super) async fn jmap(self) -> Result<Jmap> {
        Jmap::connect(self.address("web")?, basic(CAROL, PASSWORD)).await
    }
}

/// The message at the next hop that ends with `sent`.
pub(super) fn find(postfix: &Postfix, sent: &str) -> Option<Vec<u8>> {
    let sent = sent.replace("\r\n", "\n");
    let mut messages = postfix.letters().into_iter();
    messages.find(|message| message.ends_with(sent.as_bytes()))
}

/// Waits until the next hop has `sent`, unchanged below the header fields that servers add, and returns it
/// with them.
pub async fn arrived(postfix: &Postfix, sent: &str, limit: Duration) -> Result<Vec<u8>> {
    let what = format!("the next hop has this message:\n{sent}");
    let found = until(&what, limit, async || find(postfix, sent)).await;
    found.with_context(|| postfix.log())
}

/// A short message. Its Message-ID is made of `subject`, which must be one word.
pub(super) fn message(from: &str, to: &str, subject: &str) -> String {
    format!(
        "From: <{from}>\r\nTo: <{to}>\r\nSubject: {subject}\r\nDate: Tue, 24 Nov 2026 12:00:00 +0000\r\n\
         Message-ID: <{subject}@kept.test>\r\n\r\nThe text of {subject}.\r\n"
    )
}
