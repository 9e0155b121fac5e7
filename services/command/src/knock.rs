//! Whether a system talks to strangers. Where processes show each other certificates, a call without one breaks
//! off: it would be made again for a while, and nobody could say whether it was done.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

/// How long a server may take to let us in, and to answer.
const PATIENCE: Duration = Duration::from_secs(1);
/// What a client of HTTP/2 begins with. A server of HTTP/2 speaks at once (RFC 9113 section 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// What one of TLS begins with, to whom that is no handshake: an alert (RFC 8446 section 5.1).
const ALERT: u8 = 21;

/// Whether the server at this endpoint speaks TLS. One that does not answer is not known to.
pub(super) fn speaks_tls(endpoint: &str) -> bool {
    first_octet(endpoint).is_ok_and(|octet| octet == ALERT)
}

pub(super) fn connect(endpoint: &str) -> io::Result<TcpStream> {
    // `cluster init` takes any scheme, and none: whether there is TLS does not depend on it.
    let host = endpoint
        .split_once("://")
        .map_or(endpoint, |(_, host)| host);
    let mut addresses = host.trim_end_matches('/').to_socket_addrs()?;
    let connect = |address| TcpStream::connect_timeout(&address, PATIENCE).ok();
    let stream = addresses.find_map(connect);
    stream.ok_or_else(|| io::ErrorKind::NotConnected.into())
}

fn first_octet(endpoint: &str) -> io::Result<u8> {
    let mut stream = connect(endpoint)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(PREFACE)?;
    let mut octet = [0];
    stream.read_exact(&mut octet)?;
    Ok(octet[0])
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// After half a minute, who had forgotten his certificate was told that it might have been done.
    #[test]
    fn a_server_that_wants_certificates_is_known_by_its_first_octet() -> io::Result<()> {
        let alert = &b"\x15\x03\x03\x00\x02\x02\x32"[..];
        let settings = &b"\x00\x00\x00\x04\x00\x00\x00\x00\x00"[..];
        for (scheme, answer, speaks) in [
            ("http://", alert, true),
            ("https://", alert, true),
            ("", alert, true),
            ("http://", settings, false),
            ("http://", &b""[..], false),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0")?;
            let endpoint = format!("{scheme}{}", listener.local_addr()?);
            std::thread::spawn(move || {
                let (mut stream, _) = listener.accept()?;
                stream.read_exact(&mut [0; PREFACE.len()])?;
                stream.write_all(answer)
            });
            assert_eq!(speaks_tls(&endpoint), speaks, "{endpoint} {answer:?}");
        }
        assert!(!speaks_tls("http://127.0.0.1:1") && !speaks_tls("nowhere"));
        Ok(())
    }
}
