//! DANE and MTA-STS, for further domains of the other system.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use postino_tests::ALICE;
use postino_tests::pki::Ca;
use postino_tests::policy_host::PolicyHost;

use crate::internet::message::Message;
use crate::internet::network::REMOTE;
use crate::internet::remote::HOST;
use crate::internet::world::World;

/// Serves a policy that lists only the usual name of Postfix.
pub(crate) async fn policy_host(ca: &Ca, address: SocketAddr) -> Result<PolicyHost> {
    let names = ["mta-sts.sts.test", "mta-sts.wrong-sts.test"];
    let host = PolicyHost::start_at(&ca.issue(&names).await?, address).await?;
    host.publish("enforce", HOST)?;
    Ok(host)
}

/// The zones. `digest` is that of the key of Postfix.
pub(crate) fn zones(digest: &str) -> [(&'static str, Vec<String>); 4] {
    let dane = |zone, digest: &str| {
        let records = vec![
            format!("{zone}. MX 10 mx.{zone}."),
            format!("mx.{zone}. A {REMOTE}"),
            format!("_25._tcp.mx.{zone}. TLSA 3 1 1 {digest}"),
        ];
        (zone, records)
    };
    let sts = |zone, mx: &str| {
        let records = vec![
            format!("{zone}. MX 10 {mx}."),
            format!("mx.{zone}. A {REMOTE}"),
            format!("mta-sts.{zone}. A {REMOTE}"),
            format!("_mta-sts.{zone}. TXT \"v=STSv1; id=1\""),
        ];
        (zone, records)
    };
    [
        dane("dane.test", digest),
        dane("wrong-dane.test", &"0".repeat(64)),
        sts("sts.test", HOST),
        sts("wrong-sts.test", "mx.wrong-sts.test"),
    ]
}

pub(crate) async fn dane_and_mta_sts_deliver_or_defer(world: &World) -> Result<()> {
    for domain in ["dane.test", "sts.test"] {
        let message = Message::new(ALICE, domain);
        world.submit(&format!("far@{domain}"), &message).await?;
        let arrived = world.remote.arrived(&message).await?;
        arrived.has(&["with ESMTPS", "dmarc=pass"])?;
    }
    for (domain, reason) in [
        ("wrong-dane.test", "matches no TLSA record"),
        ("wrong-sts.test", "does not list the MX host"),
    ] {
        let message = Message::new(ALICE, domain);
        let id = world.submit(&format!("far@{domain}"), &message).await?;
        world.postino.until_deferred(&id, reason).await?;
        ensure!(world.remote.find(&message).is_none(), "{domain}");
    }
    Ok(())
}
