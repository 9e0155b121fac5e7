//! The client side of SOCKS5 (RFC 1928) with passwords (RFC 1929).
//!
//! The login and the request are separate steps, because silence means different things in them: a
//! proxy answers the login itself, but answers the request only when the destination has.

use std::io;
use std::net::{IpAddr, SocketAddr};

use postino_types::Secret;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

const VERSION: u8 = 5;
/// The methods of RFC 1928 section 3.
const NO_LOGIN: u8 = 0;
const PASSWORD: u8 = 2;
/// RFC 1929 section 2.
const PASSWORD_VERSION: u8 = 1;
/// The command and the address types of RFC 1928 section 4.
const CONNECT: u8 = 1;
const IPV4: u8 = 1;
const NAME: u8 = 3;
const IPV6: u8 = 4;

/// Why a proxy gives no connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum SocksError {
    #[error("the proxy closed the connection")]
    Closed,
    #[error(transparent)]
    Io(io::Error),
    #[error("the reply is not SOCKS5")]
    Protocol,
    #[error("the proxy requires a login")]
    LoginRequired,
    #[error("the proxy does not accept passwords")]
    NoMethod,
    #[error("the user name or the password is longer than 255 bytes")]
    LoginTooLong,
    #[error("the proxy rejected the user name or password")]
    LoginRejected,
    /// The proxy did not try the destination, or does not say that it did.
    #[error("{0}")]
    Refused(&'static str),
    /// The proxy got no answer from the destination, or has lost its own uplink.
    #[error("{0}")]
    NoRoute(&'static str),
    /// The destination refused the connection.
    #[error("{0}")]
    Destination(&'static str),
}

impl From<io::Error> for SocksError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Closed,
            _ => Self::Io(error),
        }
    }
}

/// Negotiates a method, and sends the user name and password if the proxy asks for them.
pub(super) async fn log_in(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    login: Option<(&str, &Secret)>,
) -> Result<(), SocksError> {
    let offer: &[u8] = match login {
        Some(_) => &[VERSION, 2, NO_LOGIN, PASSWORD],
        None => &[VERSION, 1, NO_LOGIN],
    };
    stream.write_all(offer).await?;
    let (username, password) = match (read(stream).await?, login) {
        ([VERSION, NO_LOGIN], _) => return Ok(()),
        ([VERSION, PASSWORD], Some(login)) => login,
        ([VERSION, _], Some(_)) => return Err(SocksError::NoMethod),
        ([VERSION, _], None) => return Err(SocksError::LoginRequired),
        _ => return Err(SocksError::Protocol),
    };
    let mut request = vec![PASSWORD_VERSION];
    for field in [username, password.expose()] {
        request.push(u8::try_from(field.len()).map_err(|_| SocksError::LoginTooLong)?);
        request.extend(field.as_bytes());
    }
    stream.write_all(&request).await?;
    match read(stream).await? {
        [_, 0] => Ok(()),
        _ => Err(SocksError::LoginRejected),
    }
}

/// Asks for a connection. Reads nothing beyond the reply: the server's greeting may follow at once.
pub(super) async fn connect(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    destination: SocketAddr,
) -> Result<(), SocksError> {
    let mut request = vec![VERSION, CONNECT, 0];
    match destination.ip() {
        IpAddr::V4(address) => request.extend([IPV4].into_iter().chain(address.octets())),
        IpAddr::V6(address) => request.extend([IPV6].into_iter().chain(address.octets())),
    }
    request.extend(destination.port().to_be_bytes());
    stream.write_all(&request).await?;
    match read(stream).await? {
        [VERSION, 0] => {}
        [VERSION, code] => return Err(failure(code)),
        _ => return Err(SocksError::Protocol),
    }
    let address_length = match read(stream).await? {
        [_, IPV4] => 4,
        [_, IPV6] => 16,
        [_, NAME] => usize::from(stream.read_u8().await?),
        _ => return Err(SocksError::Protocol),
    };
    // The proxy's own address and port.
    stream.read_exact(&mut vec![0; address_length + 2]).await?;
    Ok(())
}

/// RFC 1928 section 6.
fn failure(code: u8) -> SocksError {
    match code {
        1 => SocksError::Refused("general failure"),
        2 => SocksError::Refused("not allowed by the proxy's rules"),
        3 => SocksError::NoRoute("network unreachable"),
        4 => SocksError::NoRoute("host unreachable"),
        5 => SocksError::Destination("connection refused"),
        6 => SocksError::NoRoute("timed out"),
        7 => SocksError::Refused("CONNECT is not supported"),
        8 => SocksError::Refused("the address family is not supported"),
        _ => SocksError::Refused("unknown reply code"),
    }
}

async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<[u8; 2]> {
    Ok(stream.read_u16().await?.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs both steps against these replies. Returns the bytes sent, and the bytes left unread.
    async fn exchange(
        password: Option<&str>,
        destination: &str,
        mut replies: &[u8],
    ) -> Result<(Vec<u8>, Vec<u8>), SocksError> {
        let (password, mut sent) = (password.map(Secret::new), Vec::new());
        let mut stream = tokio::io::join(&mut replies, &mut sent);
        log_in(&mut stream, password.as_ref().map(|it| ("u", it))).await?;
        connect(&mut stream, destination.parse().expect("an address")).await?;
        Ok((sent, replies.to_vec()))
    }

    #[tokio::test]
    async fn the_greeting_stays_unread_after_each_address_type() {
        let ipv6 = [&[IPV6][..], &[0; 16]].concat();
        for bound in [&[IPV4, 0, 0, 0, 0][..], &ipv6, b"\x03\x02ab"] {
            let replies = [b"\x05\x00\x05\x00\x00", bound, b"\x00\x00220"].concat();
            let done = exchange(None, "192.0.2.1:25", &replies).await;
            let (sent, unread) = done.expect("connected");
            assert_eq!(sent, [5, 1, 0, 5, 1, 0, 1, 192, 0, 2, 1, 0, 25]);
            assert_eq!(unread, b"220");
        }
    }

    #[tokio::test]
    async fn a_password_and_an_ipv6_destination_are_encoded() {
        let replies = [5, 2, 1, 0, 5, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let done = exchange(Some("pw"), "[::1]:587", &replies).await;
        let start = b"\x05\x02\x00\x02\x01\x01u\x02pw\x05\x01\x00\x04";
        let expected = [&start[..], &[0; 15], &[1, 2, 75]].concat();
        assert_eq!(done.expect("connected").0, expected);
    }

    #[tokio::test]
    async fn failures_are_told_apart() {
        let long = "p".repeat(256);
        let cases: [(_, &[u8], _); 8] = [
            (None, b"", "Closed"),
            (None, b"HTTP/1.1 400", "Protocol"),
            (None, &[5, 255], "LoginRequired"),
            (Some("p"), &[5, 255], "NoMethod"),
            (Some("p"), &[5, 2, 1, 1], "LoginRejected"),
            (Some(long.as_str()), &[5, 2], "LoginTooLong"),
            (None, &[5, 0, 5, 0, 0, 9], "Protocol"),
            (None, &[5, 0, 5, 0, 0, 1, 0], "Closed"),
        ];
        for (password, replies, expected) in cases {
            let failed = exchange(password, "192.0.2.1:25", replies).await;
            assert_eq!(format!("{:?}", failed.expect_err(expected)), expected);
        }
        for code in 1..=255 {
            let failed = exchange(None, "192.0.2.1:25", &[5, 0, 5, code]).await;
            let is_destination = matches!(failed, Err(SocksError::Destination(_)));
            assert_eq!(is_destination, code == 5, "{code}");
            let has_no_route = matches!(failed, Err(SocksError::NoRoute(_)));
            assert_eq!(has_no_route, [3, 4, 6].contains(&code), "{code}");
        }
    }
}
