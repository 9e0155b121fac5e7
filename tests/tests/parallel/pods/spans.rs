//! What connections and requests leave in traces, logs and metrics.

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::Postino;
use postino_tests::jmap::http;
use postino_tests::otlp::Receiver;
use postino_tests::single::Builder;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// A PROXY header of version 2 in which the balancer speaks for itself.
const LOCAL: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0";

fn traced(receiver: &Receiver) -> Builder {
    Postino::builder()
        .environment("OTEL_EXPORTER_OTLP_ENDPOINT", &receiver.endpoint())
        .set("telemetry.export_interval", "50ms")
}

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

#[tokio::test]
async fn a_connection_that_sends_nothing_leaves_no_span_and_no_event() -> Result<()> {
    let receiver = Receiver::start().await?;
    let builder = traced(&receiver).set("net.proxy_protocol_from", "127.0.0.2/32");
    let mut postino = builder.set("telemetry.format", "json").start().await?;
    for listener in ["smtp", "submission", "submissions"] {
        let address = postino.address(listener);
        let direct = TcpStream::connect(address).await?;
        for mut check in [direct, as_balancer(address, LOCAL).await?] {
            check.shutdown().await?;
            until_closed(check).await?;
        }
    }
    // The shutdown sends this one a 421 reply.
    let _waiting = Smtp::connect(postino.smtp()).await?;
    let mut client = Smtp::greet(postino.smtp()).await?;
    client.expect("QUIT", 221).await?;
    postino.stop().await?;
    let spans = receiver.spans();
    let sessions = spans.iter().filter(|span| span.name == "smtp.session");
    assert_eq!(sessions.count(), 1, "{spans:?}");
    let log = postino.output();
    assert!(!log.contains("\"target\":\"tracking\""), "{log}");
    Ok(())
}
