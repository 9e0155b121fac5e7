//! Postino and Dovecot, each with the account [`BOB`].

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::{BOB, PASSWORD, Postino};

use crate::migration::dovecot::Dovecot;

/// Starts Postino, and waits until it offers every extension.
pub(crate) async fn postino() -> Result<Postino> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    Ok(postino)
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
