//! Name servers that fail.

use std::net::SocketAddr;

use anyhow::Result;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use crate::authentication::{Account, OTHER, Signed, assert_refused, from, send, verifying};

/// Forwards queries to `upstream`, except those that contain one of the labels: `silent` gets no
/// answer, and `failing` gets SERVFAIL.
async fn unreliable(
    socket: UdpSocket,
    upstream: SocketAddr,
    silent: &str,
    failing: &str,
) -> Result<()> {
    let forwarder = UdpSocket::bind("127.0.0.1:0").await?;
    forwarder.connect(upstream).await?;
    let mut packet = [0; 4096];
    loop {
        let (mut length, client) = socket.recv_from(&mut packet).await?;
        let query = String::from_utf8_lossy(&packet[..length]).to_lowercase();
        if query.contains(silent) {
            continue;
        }
        if query.contains(failing) {
            // RFC 1035 section 4.1.1: QR, then RA and RCODE 2.
            packet[2] |= 0x80;
            packet[3] = 0x82;
        } else {
            forwarder.send(&packet[..length]).await?;
            length = forwarder.recv(&mut packet).await?;
        }
        socket.send_to(&packet[..length], client).await?;
    }
}

#[tokio::test]
async fn a_dead_name_server_gives_temperror() -> Result<()> {
    let signed = Signed::new().await?;
    let dead = UdpSocket::bind("127.0.0.1:0").await?;
    let builder = verifying(dead.local_addr()?).set("ingress.authentication.timeout", "300ms");
    let postino = builder.start().await?;
    let mut alice = Account::open(&postino).await?;
    let delivered = alice.deliver(OTHER, &signed.named["signed"]).await?;
    let dkim = "dkim=temperror (key lookup failed)";
    delivered.assert("INBOX", &["spf=temperror", dkim, "dmarc=temperror"]);
    let delivered = alice.deliver(OTHER, &signed.named["sealed"]).await?;
    delivered.assert("INBOX", &["arc=temperror"]);
    Ok(())
}

#[tokio::test]
async fn only_a_failure_in_the_authors_domain_defers() -> Result<()> {
    let signed = Signed::new().await?;
    let dns = signed.name_server().await?;
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    let builder = verifying(socket.local_addr()?).set("ingress.authentication.timeout", "3s");
    let mut tasks = JoinSet::new();
    tasks.spawn(unreliable(socket, dns.address(), "other", "_domainkey"));
    let postino = builder.start().await?;
    let reply = send(&postino, "a@reject.test", &signed.named["signed"]).await?;
    assert_eq!(reply.code, 451, "{reply:?}");
    // The forger's own domain times out for SPF and DKIM.
    assert_refused(&postino, OTHER, &signed.named["unaligned"]).await?;
    assert_refused(&postino, OTHER, &from("a@other.test, a@reject.test")).await
}
