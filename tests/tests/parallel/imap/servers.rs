//! Postino and Dovecot, each with the account [`BOB`].

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, PASSWORD, Postino};

use crate::migration::dovecot::Dovecot;

/// Starts Postino, and waits until it offers every extension.
pub(crate) async fn postino() -> Result<Postino> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    Ok(postino)
}

/// Waits until an access process has learnt that the stores can share mailboxes.
pub(crate) async fn until_sharing(address: SocketAddr) -> Result<()> {
    let is_named = async || {
        let mut imap = Imap::login(address, BOB, PASSWORD).await.ok()?;
        imap.ok("GETACL INBOX").await.ok()?.find(BOB).map(drop)
    };
    until("sharing is available", seconds(60), is_named).await
}

/// Both servers.
pub(crate) struct Servers {
    postino: Postino,
    dovecot: Dovecot,
}

impl Servers {
    pub(crate) async fn start() -> Result<Self> {
        let users = format!("{BOB}:{{PLAIN}}{PASSWORD}\n");
        let (postino, dovecot) = tokio::try_join!(postino(), Dovecot::start(&users, ""))?;
        Ok(Self { postino, dovecot })
    }

    /// New connections: to Postino, and to Dovecot.
    pub(crate) async fn login(&self) -> Result<[Imap; 2]> {
        Ok([
            Imap::login(self.postino.imap(), BOB, PASSWORD).await?,
            Imap::login(self.dovecot.imap, BOB, PASSWORD).await?,
        ])
    }

    pub(crate) async fn stop(mut self) -> Result<()> {
        tokio::try_join!(self.postino.stop(), self.dovecot.stop()).map(drop)
    }
}
