//! Handshakes on real sockets: who gets through, who does not, and what each side is told.

#![expect(clippy::unwrap_used, reason = "what fails here shall fail the test")]

mod support;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use postino_telemetry::Role;
use postino_tls::{MutualTlsError, Parties, Party, Validity};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use support::{Home, shake};

const STORE: Parties = Parties::of(&[Party::Role(Role::Store)]);
const QUEUE: Parties = Parties::of(&[Party::Role(Role::Queue)]);
const HOUR: Duration = Duration::from_secs(3600);

fn past() -> Validity {
    let now = SystemTime::now();
    Validity {
        from: now - 2 * HOUR,
        until: now - HOUR,
    }
}

fn future() -> Validity {
    let now = SystemTime::now();
    Validity {
        from: now + HOUR,
        until: now + 2 * HOUR,
    }
}

#[tokio::test]
async fn both_sides_learn_who_the_other_one_is() {
    let home = Home::new();
    let server = home.tls("store", STORE);
    let both = Parties::of(&[Role::Queue.into(), Role::Ingress.into()]);
    let client = home.tls("both", both);
    assert_eq!((server.own(), client.own()), (STORE, both));
    let (accepted, connected) = shake(&server, &client, Role::Store).await;
    assert_eq!(accepted.unwrap().parties(), both);
    connected.unwrap();
}

#[tokio::test]
async fn another_authority_is_not_trusted_by_either_side() {
    let (home, elsewhere) = (Home::new(), Home::new());
    let (ours, theirs) = (home.tls("a", STORE), elsewhere.tls("b", STORE));
    for (server, client) in [(&ours, &theirs), (&theirs, &ours)] {
        let (accepted, connected) = shake(server, client, Role::Store).await;
        assert!(accepted.is_err());
        let told = connected.unwrap_err().to_string();
        assert!(told.contains("UnknownIssuer"), "{told}");
    }
    // A server that trusts everybody's authority does not help a client whose own nobody knows.
    let trusting = home.tls_trusting("trusting", STORE, &[&home, &elsewhere]);
    let (accepted, connected) = shake(&ours, &trusting, Role::Store).await;
    assert!(accepted.is_ok() && connected.is_ok());
    let (accepted, connected) = shake(&theirs, &trusting, Role::Store).await;
    assert!(accepted.is_err());
    let told = connected.unwrap_err().to_string();
    assert!(told.contains("UnknownCA"), "{told}");
}

#[tokio::test]
async fn a_server_of_another_role_is_not_talked_to() {
    let home = Home::new();
    let (server, client) = (home.tls("queue", QUEUE), home.tls("store", STORE));
    let (accepted, connected) = shake(&server, &client, Role::Store).await;
    assert!(accepted.is_err());
    let told = connected.unwrap_err().to_string();
    assert!(
        told.contains("\"store\"") && told.contains("queue"),
        "{told}"
    );
    let (accepted, connected) = shake(&server, &client, Role::Queue).await;
    assert!(accepted.is_ok() && connected.is_ok());
}

#[tokio::test]
async fn who_is_nobody_of_ours_is_turned_away() {
    let home = Home::new();
    let server = home.tls("store", STORE);
    for stranger in [
        home.tls("nobody", Parties::default()),
        home.tls_of_domain("foreign", STORE, "example.org"),
    ] {
        let (accepted, connected) = shake(&server, &stranger, Role::Store).await;
        let refused = accepted.unwrap_err();
        assert!(matches!(refused, MutualTlsError::Stranger), "{refused}");
        assert!(connected.is_err());
    }
}

#[tokio::test]
async fn certificates_count_from_their_first_to_their_last_moment_only() {
    let home = Home::new();
    let good = home.tls("good", STORE);
    for (validity, said) in [(past(), "xpired"), (future(), "NotValidYet")] {
        let bad = home.tls_of_validity("bad", STORE, validity);
        let refusal = bad.check(STORE).unwrap_err();
        assert!(matches!(refusal, MutualTlsError::Refused { .. }));
        // As the server's.
        let (accepted, connected) = shake(&bad, &good, Role::Store).await;
        assert!(accepted.is_err());
        let told = connected.unwrap_err().to_string();
        assert!(told.contains(said) || told.contains("not valid"), "{told}");
        // As the client's: the server knows why, and the client that it was refused.
        let (accepted, connected) = shake(&good, &bad, Role::Store).await;
        let told = accepted.unwrap_err().to_string();
        assert!(told.contains(said) || told.contains("not valid"), "{told}");
        let told = connected.unwrap_err().to_string();
        assert!(told.contains("alert"), "{told}");
    }
}

#[test]
fn a_refusal_gives_the_date_and_a_renewal_ends_it() {
    let home = Home::new();
    for (from, said) in [
        (1_577_836_800, "expired on 2020-01-01 01:00:00 UTC: renew"),
        (7_258_118_400, "not valid before 2200-01-01 00:00:00 UTC"),
    ] {
        let from = SystemTime::UNIX_EPOCH + Duration::from_secs(from);
        let until = from + HOUR;
        let tls = home.tls_of_validity("store", STORE, Validity { from, until });
        let error = tls.check(STORE).unwrap_err().to_string();
        assert!(error.contains(said), "{error}");
    }
    let tls = home.tls_of_validity("store", STORE, past());
    assert!(tls.expiry().unwrap().is_soon(SystemTime::now()));
    home.tls("store", STORE);
    assert!(!tls.expiry().unwrap().is_soon(SystemTime::now()));
    tls.check(STORE).unwrap();
}

#[tokio::test]
async fn a_certificate_says_what_it_lacks() {
    let home = Home::new();
    let tls = home.tls("queue", QUEUE);
    tls.check(QUEUE).unwrap();
    let error = tls.check(STORE).unwrap_err().to_string();
    assert!(
        error.contains("queue.pem") && error.contains("not store"),
        "{error}"
    );
}

/// A client with TLS but without a certificate, or with an old TLS.
async fn bare(home: &Home, versions: &[&'static rustls::SupportedProtocolVersion]) -> String {
    let server = home.tls("store", STORE);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let accepting = tokio::spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        server.accept(stream).await
    });
    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_slice(home.authority.pem().as_bytes()).unwrap();
    roots.add(authority).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let told = match connector.connect(name, stream).await {
        // The server's refusal comes with the first octets.
        Ok(mut stream) => stream.read_u8().await.unwrap_err(),
        Err(error) => error,
    };
    assert!(accepting.await.unwrap().is_err());
    told.to_string()
}

#[tokio::test]
async fn no_certificate_and_no_modern_tls_is_not_enough() {
    let home = Home::new();
    let told = bare(&home, &[&rustls::version::TLS13]).await;
    assert!(told.contains("CertificateRequired"), "{told}");
    let told = bare(&home, &[&rustls::version::TLS12]).await;
    assert!(told.contains("ProtocolVersion"), "{told}");
}

#[tokio::test]
async fn plain_text_is_turned_away_and_silence_is_not_waited_for() {
    let home = Home::new();
    let server = home.tls_impatient("store", STORE);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let mut client = TcpStream::connect(address).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    client.write_all(b"PRI * HTTP/2.0\r\n\r\n").await.unwrap();
    assert!(server.accept(stream).await.is_err());
    let _silent = TcpStream::connect(address).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    let late = server.accept(stream).await.unwrap_err();
    assert!(matches!(late, MutualTlsError::Timeout), "{late}");
    // Nor does a client wait for a server that says nothing.
    let stream = TcpStream::connect(address).await.unwrap();
    let late = server.connect(stream, Role::Store).await.unwrap_err();
    assert!(matches!(late, MutualTlsError::Timeout), "{late}");
}

#[tokio::test]
async fn new_files_count_from_the_next_handshake_on() {
    let (old, new) = (Home::new(), Home::new());
    let (server, client) = (old.tls("store", STORE), old.tls("queue", QUEUE));
    let (accepted, connected) = shake(&server, &client, Role::Store).await;
    let (mut near, mut far) = (accepted.unwrap(), connected.unwrap());
    let after = new.tls("queue", QUEUE);
    // The other authority's files take the place of this one's.
    new.tls("store", STORE);
    for file in ["authority.pem", "store.pem", "store.key"] {
        std::fs::copy(new.path(file), old.path(file)).unwrap();
    }
    let (accepted, connected) = shake(&server, &client, Role::Store).await;
    assert!(accepted.is_err() && connected.is_err());
    let (accepted, connected) = shake(&server, &after, Role::Store).await;
    assert!(accepted.is_ok() && connected.is_ok());
    // What was up stays up.
    far.read_u8().await.unwrap();
    near.write_u8(7).await.unwrap();
    near.flush().await.unwrap();
    assert_eq!(far.read_u8().await.unwrap(), 7);
    // A certificate without its key changes nothing.
    old.tls("other", QUEUE);
    std::fs::copy(old.path("other.pem"), old.path("store.pem")).unwrap();
    assert_eq!(server.own(), STORE);
}
