//! The milter of the tests.

use std::process::Command;

use anyhow::Result;
use postino_tests::port::Port;
use postino_tests::process::{Process, top};
use postino_tests::wait::{seconds, until};
use tempfile::TempDir;
use tokio::net::{TcpStream, UnixStream};

/// `scripted_milter.py`.
pub(crate) struct Milter {
    /// Its socket, as `ingress.milters` takes it.
    pub(crate) address: String,
    _process: Process,
    port: Option<Port>,
    _directory: TempDir,
}

impl Milter {
    pub(crate) async fn on_tcp() -> Result<Self> {
        let port = Port::reserve()?;
        let socket = port.address();
        let directory = TempDir::with_prefix("postino-milter-")?;
        let listen = format!("inet:{}@127.0.0.1", socket.port());
        let mut milter = Self::spawn(&listen, format!("inet:{socket}"), directory)?;
        milter.port = Some(port);
        let listens = async || TcpStream::connect(socket).await.ok();
        until("the milter listens", seconds(30), listens).await?;
        Ok(milter)
    }

    pub(crate) async fn on_unix_socket() -> Result<Self> {
        let directory = TempDir::with_prefix("postino-milter-")?;
        let socket = directory.path().join("socket");
        let address = format!("unix:{}", socket.display());
        let milter = Self::spawn(&address, address.clone(), directory)?;
        let listens = async || UnixStream::connect(&socket).await.ok();
        until("the milter listens", seconds(30), listens).await?;
        Ok(milter)
    }

    fn spawn(listen: &str, address: String, directory: TempDir) -> Result<Self> {
        // Debian's interpreter has python3-milter.
        let mut command = Command::new("/usr/bin/python3");
        command
            .arg(top().join("tests/tests/parallel/spam/scripted_milter.py"))
            .arg(listen);
        Ok(Self {
            address,
            _process: Process::start(&mut command, &directory.path().join("log"))?,
            port: None,
            _directory: directory,
        })
    }
}
