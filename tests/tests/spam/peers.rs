//! The content filters of the tests.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::process::{Process, top};
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use tokio::net::{TcpStream, UnixStream};

fn free_port() -> Result<TcpListener> {
    Ok(TcpListener::bind("127.0.0.1:0")?)
}

/// Debian's rspamd with the configuration beside this file.
pub(crate) struct Rspamd {
    process: Process,
    scanner: SocketAddr,
    controller: SocketAddr,
    _directory: TempDir,
}

impl Rspamd {
    pub(crate) async fn start(dns: &Dns) -> Result<Self> {
        let directory = TempDir::with_prefix("postino-rspamd-")?;
        let (path, sources) = (directory.path(), top().join("tests/tests/spam"));
        fs::copy(sources.join("rules.lua"), path.join("rules.lua"))?;
        // With all languages and public suffixes, rspamd takes much longer to start.
        fs::write(path.join("tld.dat"), "test\norg\n")?;
        fs::create_dir(path.join("languages"))?;
        for file in ["languages/en.json", "languages/stop_words"] {
            fs::copy(Path::new("/usr/share/rspamd").join(file), path.join(file))?;
        }
        let ports = (free_port()?, free_port()?);
        let (scanner, controller) = (ports.0.local_addr()?, ports.1.local_addr()?);
        drop(ports);
        let mut command = Command::new("/usr/bin/rspamd");
        command.args(["--no-fork", "--insecure", "--config"]);
        command.arg(sources.join("rspamd.conf")).process_group(0);
        command.args([
            format!("--var=DBDIR={}", path.display()),
            format!("--var=RUNDIR={}", path.display()),
            format!("--var=NAMESERVER={}", dns.address()),
            format!("--var=SCANNER={scanner}"),
            format!("--var=CONTROLLER={controller}"),
        ]);
        let rspamd = Self {
            process: Process::start(&mut command, &path.join("log"))?,
            scanner,
            controller,
            _directory: directory,
        };
        for url in [rspamd.scanner(), rspamd.controller()] {
            let ping = ["-sf", "--noproxy", "*", &format!("{url}/ping")];
            let answers = async || run("curl", &ping).await.ok()?.success().ok();
            let up = until("rspamd answers", seconds(60), answers).await;
            up.with_context(|| rspamd.log())?;
        }
        Ok(rspamd)
    }

    pub(crate) fn scanner(&self) -> String {
        format!("http://{}", self.scanner)
    }

    pub(crate) fn controller(&self) -> String {
        format!("http://{}", self.controller)
    }

    pub(crate) fn log(&self) -> String {
        self.process.output()
    }

    /// Signals the main process and its workers.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let group = Pid::from_raw(self.process.pid().try_into()?).context("a pid")?;
        Ok(kill_process_group(group, signal)?)
    }
}

impl Drop for Rspamd {
    fn drop(&mut self) {
        let _ = self.signal(Signal::KILL);
    }
}

/// `scripted_milter.py`.
pub(crate) struct Milter {
    /// Its socket, as `ingress.milters` takes it.
    pub(crate) address: String,
    _process: Process,
    _directory: TempDir,
}

impl Milter {
    pub(crate) async fn on_tcp() -> Result<Self> {
        let socket = free_port()?.local_addr()?;
        let directory = TempDir::with_prefix("postino-milter-")?;
        let listen = format!("inet:{}@127.0.0.1", socket.port());
        let milter = Self::spawn(&listen, format!("inet:{socket}"), directory)?;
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
            .arg(top().join("tests/tests/spam/scripted_milter.py"))
            .arg(listen);
        Ok(Self {
            address,
            _process: Process::start(&mut command, &directory.path().join("log"))?,
            _directory: directory,
        })
    }
}
