use std::time::Duration;

use futures::StreamExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::*;

/// Starts a POST request, and returns the server's end of its connection.
async fn post(body: Body) -> (JoinHandle<Result<Response, Error>>, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
    let connection = Connection::plain(stream.unwrap()).unwrap();
    let request = Request::post("/x").header("host", "a.test").body(body);
    let sending = tokio::spawn(send(connection, request.unwrap(), Some(8 << 10)));
    (sending, listener.accept().await.unwrap().0)
}

async fn read_until(server: &mut TcpStream, end: &str) -> String {
    let mut text = String::new();
    while !text.ends_with(end) {
        text.push(server.read_u8().await.unwrap().into());
    }
    text
}

/// Reads until the client closes the connection.
async fn rest(mut server: TcpStream) -> String {
    let mut text = String::new();
    let reading = tokio::time::timeout(Duration::from_secs(30), server.read_to_string(&mut text));
    reading.await.unwrap().unwrap();
    text
}

async fn answered(response: &str) -> (Result<Response, Error>, TcpStream) {
    let (sending, mut server) = post(Body::full(Bytes::from_static(b"{}"))).await;
    let request = read_until(&mut server, "{}").await;
    let expected = "POST /x HTTP/1.1\r\nhost: a.test\r\ncontent-length: 2\r\n\r\n{}";
    assert_eq!(request, expected);
    server.write_all(response.as_bytes()).await.unwrap();
    (sending.await.unwrap(), server)
}

#[tokio::test]
async fn a_body_is_read_up_to_its_limit() {
    for (limit, expected) in [(5, Some("hello")), (4, None)] {
        let (response, mut server) = answered("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n").await;
        server.write_all(b"hello").await.unwrap();
        let body = response.unwrap().body(limit).await.ok();
        assert_eq!(body, expected.map(Bytes::from));
    }
}

#[tokio::test]
async fn a_header_above_the_limit_is_an_error() {
    let response = format!("HTTP/1.1 200 OK\r\nX: {}\r\n\r\n", "x".repeat(32 << 10));
    let error = answered(&response).await.0.unwrap_err();
    assert!(error.to_string().contains("too large"), "{error}");
}

#[tokio::test]
async fn a_redirect_is_returned_and_dropping_it_closes_the_connection() {
    let redirect = "HTTP/1.1 302 Found\r\nLocation: /y\r\nContent-Length: 9\r\n\r\n";
    let (response, server) = answered(redirect).await;
    let response = response.unwrap();
    assert_eq!(response.status(), StatusCode::FOUND);
    assert_eq!(response.headers()["location"], "/y");
    drop(response);
    assert_eq!(rest(server).await, "");
}

#[tokio::test]
async fn a_cancelled_request_closes_the_connection_without_ending_its_body() {
    let first = futures::stream::iter([Ok(Bytes::from_static(b"part"))]);
    let chunks = first.chain(futures::stream::pending());
    let (sending, mut server) = post(Body::stream(chunks.boxed())).await;
    read_until(&mut server, "4\r\npart\r\n").await;
    sending.abort();
    assert_eq!(rest(server).await, "");
}

#[tokio::test]
async fn a_failed_stream_does_not_end_its_body() {
    let chunks = [Ok("part".into()), Err(io::ErrorKind::UnexpectedEof.into())];
    let (sending, server) = post(Body::stream(futures::stream::iter(chunks).boxed())).await;
    assert!(sending.await.unwrap().is_err());
    assert!(!rest(server).await.ends_with("0\r\n\r\n"));
}
