//! What opendkim and opendmarc say of Postino's mail.

use anyhow::{Result, ensure};
use postino_tests::ALICE;

use crate::internet::message::Message;
use crate::internet::remote::{ANN, FAR};
use crate::internet::world::{World, forge};

/// opendkim says "secure" of a key that DNSSEC has validated.
const SIGNED: [&str; 2] = ["dkim=pass", "secure) header.d=example.org"];

pub(crate) async fn submitted_mail_passes_dmarc(world: &World) -> Result<()> {
    let message = Message::new(ALICE, "submitted");
    world.submit(FAR, &message).await?;
    let arrived = world.remote.arrived(&message).await?;
    arrived.has(&SIGNED)?;
    arrived.has(&[
        "spf=pass smtp.mailfrom=example.org",
        "dmarc=pass header.from=example.org",
    ])
}

pub(crate) async fn a_dsn_passes_dmarc(world: &World) -> Result<()> {
    let alias = "gone@example.org";
    let add = ["alias", "add", alias, "nobody@remote.test"];
    world.postino.done(&add).await?;
    let message = Message::new(ANN, "bounced");
    world.remote.submit(&[alias], &message).await?;
    let dsn = world.remote.arrived(&message).await?;
    ensure!(dsn.return_path() == Some(""), "{dsn:?}");
    dsn.has(&SIGNED)?;
    dsn.has(&["spf=pass", "dmarc=pass header.from=mail.example.org"])
}

/// Shows that the passes above are not given to everyone.
pub(crate) async fn a_forgery_of_our_domain_fails_dmarc(world: &World) -> Result<()> {
    let message = Message::new(ALICE, "forged at Postfix");
    let postfix = world.remote.postfix.address();
    forge(postfix, ALICE, &[FAR], message.bytes()).await?;
    let arrived = world.remote.arrived(&message).await?;
    arrived.has(&["dkim=none", "dmarc=fail header.from=example.org"])
}
