//! Requests over real sockets. What becomes of forms is tested end to end.

use std::sync::Arc;

use postino_net::{Connection, NetworkRate};
use postino_telemetry::{MetricsFormat, Registry};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::{HEADER, Metrics, Page, PageConfig};
use crate::test_store::TestStore;

/// A page for so many requests a minute.
async fn page(requests: u32, registry: &Registry) -> Arc<Page> {
    Arc::new(Page {
        config: PageConfig::default(),
        hostname: "mail.example.org".to_owned(),
        store: TestStore::start().await.client,
        requests: NetworkRate::per_minute(requests, &[]),
        metrics: Metrics::new(registry),
    })
}

/// What the page answers.
async fn ask(page: &Arc<Page>, request: &str) -> String {
    let header = format!("{request} HTTP/1.1\r\nHost: mail.example.org\r\n\r\n");
    answer(page, &header).await
}

async fn answer(page: &Arc<Page>, header: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
    let address = listener.local_addr().expect("an address");
    let mut client = TcpStream::connect(address).await.expect("connected");
    let (accepted, _) = listener.accept().await.expect("accepted");
    let connection = Connection::plain(accepted).expect("addresses");
    tokio::spawn(Arc::clone(page).session(connection));
    let sent = client.write_all(header.as_bytes()).await;
    sent.expect("sent");
    let mut answer = String::new();
    let read = client.read_to_string(&mut answer).await;
    read.expect("read");
    answer
}

#[tokio::test]
async fn a_network_has_so_many_requests_a_minute_and_each_is_counted() {
    let registry = Registry::new();
    let page = page(2, &registry).await;
    for (request, status) in [("GET /", 200), ("GET /other", 404), ("POST /", 429)] {
        let answer = ask(&page, request).await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status} ")),
            "{answer}"
        );
        let says_when = answer.contains("\r\nretry-after: 60\r\n");
        assert_eq!(says_when, status == 429, "{answer}");
    }
    let metrics = registry.encode(MetricsFormat::Text);
    for line in [
        "page_requests_total{request=\"look\",outcome=\"done\"} 1\n",
        "page_requests_total{request=\"look\",outcome=\"refused\"} 1\n",
        "page_requests_total{request=\"form\",outcome=\"limited\"} 1\n",
        "page_request_duration_seconds_count{request=\"look\"} 2\n",
    ] {
        assert!(metrics.contains(line), "{line}{metrics}");
    }
}

/// One address could have a pod hold more than its memory.
#[tokio::test]
async fn a_header_that_does_not_end_is_not_held() {
    let page = page(0, &Registry::new()).await;
    let begin = "GET / HTTP/1.1\r\nX: ";
    let header = format!("{begin}{}", "x".repeat(HEADER - begin.len()));
    let answer = answer(&page, &header).await;
    assert!(answer.starts_with("HTTP/1.1 431 "), "{answer}");
}
