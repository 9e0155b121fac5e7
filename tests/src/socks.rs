//! Debian's microsocks, as a SOCKS5 proxy on loopback.

use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context, Result};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::net::TcpStream;

use crate::jail::unpacked;
use crate::port::Port;
use crate::process::Process;
use crate::wait::{seconds, until};

/// A proxy with a reserved port. It is killed when dropped.
pub struct Socks {
    process: Option<Process>,
    port: Port,
    source: String,
    directory: TempDir,
}

impl Socks {
    /// A proxy that connects from the loopback address `source`. It does not run yet.
    pub fn new(source: &str) -> Result<Self> {
        Ok(Self {
            process: None,
            port: Port::reserve()?,
            source: source.to_owned(),
            directory: TempDir::with_prefix("postino-socks-")?,
        })
    }

    /// Starts or restarts it. With `login`, it requires that user name and password.
    pub async fn start(&mut self, login: Option<(&str, &str)>) -> Result<()> {
        self.kill();
        let mut command = Command::new(unpacked("microsocks")?.join("usr/bin/microsocks"));
        let port = self.port.number().to_string();
        command.args(["-i", "127.0.0.1", "-p", &port, "-b", &self.source]);
        if let Some((username, password)) = login {
            command.args(["-u", username, "-P", password]);
        }
        let log = self.directory.path().join("log");
        self.process = Some(Process::start(&mut command, &log)?);
        let listens = async || TcpStream::connect(self.address()).await.ok().map(drop);
        until("microsocks listens", seconds(20), listens).await
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Kills it. Its port then refuses connections.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Freezes it. Its port still accepts connections.
    pub fn freeze(&self) -> Result<()> {
        let process = self.process.as_ref().context("the proxy does not run")?;
        process.signal(Signal::STOP)
    }
}
