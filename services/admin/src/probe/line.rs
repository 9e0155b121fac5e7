//! A connection to one of the system's mail listeners, read by lines.

use std::io;
use std::time::Duration;

use postino_net::{ClientTls, Connection, Verification};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

const HANDSHAKE: Duration = Duration::from_secs(10);
/// How long a connection may take while another listener is left to try.
const CONNECT: Duration = Duration::from_secs(5);
const LONGEST_LINE: u64 = 64 << 10;

/// Where a protocol is served.
#[derive(PartialEq)]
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

/// Connects to the first listener that accepts.
async fn connect(listeners: &[Listener]) -> io::Result<(&Listener, TcpStream)> {
    let mut failures = Vec::new();
    for listener in listeners {
        let connecting = TcpStream::connect(listener.address.as_str());
        let connected = match listeners.last() == Some(listener) {
            true => connecting.await,
            false => timeout(CONNECT, connecting)
                .await
                .unwrap_or_else(|late| Err(late.into())),
        };
        match connected {
            Ok(stream) => return Ok((listener, stream)),
            Err(error) => failures.push(format!("{}: {error}", listener.address)),
        }
    }
    Err(io::Error::other(failures.join("; ")))
}

impl Lines {
    /// Connects, and reads the greeting. Without one, it tries again with a PROXY header, which the
    /// listener expects if this host is in `net.proxy_protocol_from`.
    pub(super) async fn open(listeners: &[Listener]) -> io::Result<(Self, String)> {
        let (listener, stream) = connect(listeners).await?;
        match Self::open_with(listener, stream, b"").await {
            Err(error) => {
                let (_, stream) = connect(std::slice::from_ref(listener)).await?;
                let again = Self::open_with(listener, stream, b"PROXY UNKNOWN\r\n").await;
                again.map_err(|_| io::Error::other(format!("{}: {error}", listener.address)))
            }
            opened => opened,
        }
    }

    async fn open_with(
        listener: &Listener,
        mut stream: TcpStream,
        header: &[u8],
    ) -> io::Result<(Self, String)> {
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

    pub(super) fn has_tls(&self) -> bool {
        self.0.get_ref().tls().is_some()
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
