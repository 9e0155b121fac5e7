//! What connections and requests leave in traces, logs and metrics.

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::Postino;
use postino_tests::jmap::http;
use postino_tests::wait::{seconds, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// Connects from 127.0.0.2, and sends `bytes`.
async fn as_balancer(address: SocketAddr, bytes: &[u8]) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(([127, 0, 0, 2], 0).into())?;
    let mut stream = socket.connect(address).await?;
    stream.write_all(bytes).await?;
    Ok(stream)
}

/// Waits until the server has closed or reset a connection.
async fn until_closed(mut stream: TcpStream) -> Result<()> {
    let mut rest = Vec::new();
    let _ = tokio::time::timeout(seconds(30), stream.read_to_end(&mut rest)).await?;
    Ok(())
}

#[tokio::test]
async fn a_missing_proxy_header_is_counted_and_logged_once() -> Result<()> {
    let postino = Postino::builder()
        .set("net.proxy_protocol_from", "127.0.0.2/32")
        .set("net.proxy_timeout", "1s")
        .start()
        .await?;
    let submission = postino.address("submission");
    // A TCP check is no rejection.
    drop(as_balancer(submission, b"").await?);
    for sent in ["", "EHLO client.test\r\n"] {
        until_closed(as_balancer(submission, sent.as_bytes()).await?).await?;
    }
    let series = "postino_ingress_connections_rejected_total{listener=\"submission\",reason=\"proxy_header\"} 2\n";
    let is_counted = async || {
        let page = http(postino.address("http"), "GET", "/metrics", &[], b"").await;
        page.ok()?.text().contains(series).then_some(())
    };
    until(series, seconds(30), is_counted).await?;
    let log = postino.output();
    assert_eq!(log.matches("must send a PROXY header").count(), 1, "{log}");
    Ok(())
}
