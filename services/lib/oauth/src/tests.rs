use std::time::Duration;

use http::StatusCode;
use postino_net::ClientTls;
use postino_types::Secret;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::*;
use crate::endpoint::read_response;
use crate::source::Cache;

/// A token endpoint that issues `t1`, `t2` and so on. Returns its URL and the forms that it gets.
async fn endpoint() -> (TokenUrl, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/token", listener.local_addr().unwrap());
    let (sender, forms) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        for number in 1..100 {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let (mut line, mut form) = (String::new(), Vec::new());
            while line != "\r\n" {
                line.clear();
                assert_ne!(stream.read_line(&mut line).await.unwrap(), 0);
                if let Some(length) = line.strip_prefix("content-length:") {
                    form.resize(length.trim().parse().unwrap(), 0);
                }
            }
            stream.read_exact(&mut form).await.unwrap();
            sender.send(String::from_utf8(form).unwrap()).unwrap();
            let body = format!(r#"{{"access_token":"t{number}","expires_in":3599}}"#);
            let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (url.parse().unwrap(), forms)
}

fn source(client: Client) -> TokenSource {
    let tls = ClientTls::with_roots([], Duration::from_secs(30)).unwrap();
    TokenSource::client(client, tls)
}

#[tokio::test]
async fn logins_share_a_token_until_it_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let secret = folder.path().join("secret");
    std::fs::write(&secret, "a&b=c+d\r\n").unwrap();
    let (url, mut forms) = endpoint().await;
    let mut client = Client::new(url, "app".into(), secret.clone());
    client.scope = Some("https://a.test/.default".into());
    let source = source(client);
    let (first, second) = tokio::join!(source.token(), source.token());
    let (first, second) = (first.unwrap(), second.unwrap());
    assert_eq!((first.expose(), second.expose()), ("t1", "t1"));
    assert_eq!(
        forms.try_recv().unwrap(),
        "grant_type=client_credentials&client_id=app&client_secret=a%26b%3Dc%2Bd\
         &scope=https%3A%2F%2Fa.test%2F.default"
    );
    std::fs::write(&secret, "new").unwrap();
    for _ in 0..2 {
        source.rejected(&first).await;
        assert_eq!(source.token().await.unwrap().expose(), "t2");
    }
    assert!(forms.try_recv().unwrap().contains("client_secret=new&"));
    assert!(forms.is_empty());
}

#[tokio::test]
async fn a_refresh_token_selects_its_grant() {
    let folder = tempfile::tempdir().unwrap();
    let [secret, refresh] = ["secret", "refresh"].map(|name| folder.path().join(name));
    std::fs::write(&secret, "s").unwrap();
    std::fs::write(&refresh, "1//r\n").unwrap();
    let (url, mut forms) = endpoint().await;
    let mut client = Client::new(url, "app".into(), secret);
    client.refresh_token_file = Some(refresh);
    assert_eq!(source(client).token().await.unwrap().expose(), "t1");
    assert_eq!(
        forms.try_recv().unwrap(),
        "grant_type=refresh_token&refresh_token=1%2F%2Fr&client_id=app&client_secret=s"
    );
}

#[test]
fn a_token_is_renewed_early_and_outlives_a_failed_renewal() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let text = |result: Result<Secret, Error>| result.map(|token| token.expose().to_owned());
    let (mut cache, down) = (Cache::default(), Error::Unavailable("down".into()));
    assert!(cache.get(start).is_none());
    let issued = Ok((Secret::new("t"), Duration::from_secs(100)));
    cache.put(issued, start).unwrap();
    assert_eq!(cache.get(at(74)).map(text), Some(Ok("t".into())));
    assert!(cache.get(at(75)).is_none());
    assert_eq!(text(cache.put(Err(down.clone()), at(98))), Ok("t".into()));
    assert_eq!(cache.get(at(99)).map(text), Some(Ok("t".into())));
    assert_eq!(cache.get(at(100)).map(text), Some(Err(down)));
    assert!(cache.get(at(103)).is_none());
}

#[test]
fn responses_are_read_as_providers_send_them() {
    let read = |status, body: &str| {
        let read = read_response(StatusCode::from_u16(status).unwrap(), body.as_bytes());
        read.map(|(_, lifetime)| lifetime.as_secs())
    };
    let token = |rest: &str| read(200, &format!(r#"{{"access_token":"t"{rest}}}"#));
    assert_eq!(token(r#","expires_in":"3599""#), Ok(3599));
    assert_eq!(token(r#","expires_in":18446744073709551615"#), Ok(86400));
    assert_eq!(token(""), Ok(600));
    for body in ["<html>", "[]", r#"{"access_token":"a\r\nb"}"#] {
        assert!(read(200, body).unwrap_err().is_temporary(), "{body}");
    }
    let refusal = r#"{"error":"invalid_client","error_description":"Bad secret.\r\nTrace: 1"}"#;
    let why = "HTTP status 401 Unauthorized: invalid_client: Bad secret. Trace: 1";
    assert_eq!(read(401, refusal), Err(Error::Refused(why.into())));
    assert!(read(429, "").unwrap_err().is_temporary());
    assert!(read(503, "").unwrap_err().is_temporary());
}

#[tokio::test]
async fn a_token_file_is_read_for_each_login_however_it_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    let source = TokenSource::file(path.clone());
    assert!(matches!(source.token().await, Err(Error::File { .. })));
    for (content, expected) in [
        (&b"a.b-c\n"[..], Ok("a.b-c")),
        (b"\xef\xbb\xbf b \r\n\r\n", Ok("b")),
        (b"\xff\xfec\0\r\0\n\0", Ok("c")),
        (b"\xfe\xff\0d", Ok("d")),
        (b"Bearer e", Ok("e")),
        (b"\"f\"\n", Ok("f")),
        (br#"{"access_token": "g", "expires_in": 1}"#, Ok("g")),
        (br#"{"accessToken": "h"}"#, Ok("h")),
        (b"\n", Err("is empty")),
        (b"hunter2\nhunter3", Err("one access token")),
        (br#"{"error":"hunter2"}"#, Err("one access token")),
        (br#"{"access_token":"hunter2"#, Err("one access token")),
        (b"\xe9", Err("not UTF-8")),
        (&[b'a'; 70_000], Err("over 64 KiB")),
    ] {
        std::fs::write(&path, content).unwrap();
        match (source.token().await, expected) {
            (Ok(token), Ok(expected)) => assert_eq!(token.expose(), expected),
            (Err(error), Err(expected)) => {
                let error = error.to_string();
                assert!(error.contains(expected) && !error.contains("hunter"));
            }
            (token, _) => panic!("{token:?} instead of {expected:?}"),
        }
    }
}

#[test]
fn a_client_secret_never_crosses_a_network_in_plain_text() {
    for good in ["https://a.test/t", "http://127.0.0.1:1/t", "http://[::1]/"] {
        assert!(good.parse::<TokenUrl>().is_ok(), "{good}");
    }
    for bad in [
        "a.test/t",
        "http://a.test/t",
        "http://192.0.2.1/t",
        "https://u:p@a.test/t",
        "https://a.test:99999/t",
    ] {
        assert_eq!(bad.parse::<TokenUrl>(), Err(Error::Url), "{bad}");
    }
}

#[test]
fn the_sasl_response_has_user_and_bearer_token() {
    let response = xoauth2("u@a.test", &Secret::new("t"));
    assert_eq!(response.expose(), "user=u@a.test\x01auth=Bearer t\x01\x01");
    assert_eq!(xoauth2_error(b"{\"a\":\r\n1}\n"), "{\"a\": 1}");
}
