//! A connection to one of the system's mail listeners, read by lines.

use std::io;
use std::time::Duration;

use postino_net::{ClientTls, Connection, Verification};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

const HANDSHAKE: Duration = Duration::from_secs(10);
const LONGEST_LINE: u64 = 64 << 10;

/// Where a protocol is served.
pub(super) struct Listener {
    /// `HOST:PORT`.
    pub(super) address: String,
    pub(super) has_implicit_tls: bool,
}

pub(super) struct Lines(BufReader<Connection>);

/// The certificate is not checked: it does not name a Service or a pod, and the password only opens the
/// probe's mailbox for one run.
async fn encrypt(connection: Connection) -> io::Result<Connection> {
    let tls = ClientTls::with_roots([], HANDSHAKE).map_err(io::Error::other)?;
    let any = Verification::Opportunistic(connection.peer_address().ip().to_string());
    let encrypted = tls.connect(connection, &any).await;
    encrypted.map_err(io::Error::other)
}

impl Lines {
    /// Connects, and reads the greeting. Without one, it tries again with a PROXY header, which the
    /// listener expects if this host is in `net.proxy_protocol_from`.
    pub(super) async fn open(listener: &Listener) -> io::Result<(Self, String)> {
        match Self::open_with(listener, b"").await {
            Err(error) => {
                let again = Self::open_with(listener, b"PROXY UNKNOWN\r\n").await;
                again.map_err(|_| io::Error::other(format!("{}: {error}", listener.address)))
            }
            opened => opened,
        }
    }

    async fn open_with(listener: &Listener, header: &[u8]) -> io::Result<(Self, String)> {
        let mut stream = TcpStream::connect(listener.address.as_str()).await?;
        stream.set_nodelay(true)?;
        stream.write_all(header).await?;
        let mut connection = Connection::plain(stream)?;
        if listener.has_implicit_tls {
            connection = encrypt(connection).await?;
        }
        let mut lines = Self(BufReader::new(connection));
        let greeting = lines.read().await?;
        Ok((lines, greeting))
    }

    pub(super) async fn start_tls(self) -> io::Result<Self> {
        Ok(Self(BufReader::new(encrypt(self.0.into_inner()).await?)))
    }

    /// The next line, without its end.
    pub(super) async fn read(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        let mut limited = (&mut self.0).take(LONGEST_LINE);
        match limited.read_until(b'\n', &mut line).await? {
            0 => Err(io::Error::other("the server closed the connection")),
            _ => Ok(String::from_utf8_lossy(&line).trim_end().to_owned()),
        }
    }

    pub(super) async fn write(&mut self, line: &str) -> io::Result<()> {
        self.0.write_all(format!("{line}\r\n").as_bytes()).await?;
        self.0.flush().await
    }
}
