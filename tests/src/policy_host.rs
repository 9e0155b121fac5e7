//! `openssl s_server` as the host of an MTA-STS policy.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;
use tokio::net::TcpStream;

use crate::pki::Issued;
use crate::port::Port;
use crate::process::Process;
use crate::wait::{seconds, until};

/// The status and fields of a valid response.
pub const OK: &str = "200 OK\r\nContent-Type: text/plain; charset=utf-8";

/// An HTTPS server with one response for every host name.
pub struct PolicyHost {
    /// The server.
    pub process: Process,
    /// Where it listens.
    pub address: SocketAddr,
    directory: TempDir,
    /// `None` if the caller chose the address.
    port: Option<Port>,
}

impl PolicyHost {
    /// Starts it at a free port of loopback.
    pub async fn start(certificate: &Issued) -> Result<Self> {
        let port = Port::reserve()?;
        let mut host = Self::start_at(certificate, port.address()).await?;
        host.port = Some(port);
        Ok(host)
    }

    /// Starts it at a given address.
    pub async fn start_at(certificate: &Issued, address: SocketAddr) -> Result<Self> {
        let directory = TempDir::with_prefix("postino-policy-")?;
        fs::create_dir(directory.path().join(".well-known"))?;
        let mut command = Command::new("openssl");
        command.args(["s_server", "-HTTP", "-accept", &address.to_string()]);
        command.arg("-cert").arg(&certificate.chain);
        command.arg("-key").arg(&certificate.key);
        command.current_dir(directory.path());
        let process = Process::start(&mut command, &directory.path().join("log"))?;
        let listens = async || TcpStream::connect(address).await.ok();
        until("the policy host listens", seconds(20), listens).await?;
        Ok(Self {
            process,
            address,
            directory,
            port: None,
        })
    }

    /// Serves a policy with one MX pattern.
    pub fn publish(&self, mode: &str, mx: &str) -> Result<()> {
        self.respond(OK, &policy(mode, mx))
    }

    /// Serves any response. `head` is the status and the fields.
    pub fn respond(&self, head: &str, body: &str) -> Result<()> {
        self.serve(".well-known/mta-sts.txt", head, body)
    }

    /// The same at another path, which has no leading slash.
    pub fn serve(&self, path: &str, head: &str, body: &str) -> Result<()> {
        let length = body.len();
        let response = format!("HTTP/1.1 {head}\r\nContent-Length: {length}\r\n\r\n{body}");
        let file = self.directory.path().join(path);
        file.parent().map(fs::create_dir_all).transpose()?;
        let partial = self.directory.path().join("partial");
        fs::write(&partial, response)?;
        Ok(fs::rename(partial, file)?)
    }
}

/// The text of a policy with one MX pattern.
pub fn policy(mode: &str, mx: &str) -> String {
    format!("version: STSv1\r\nmode: {mode}\r\nmx: {mx}\r\nmax_age: 86400\r\n")
}
