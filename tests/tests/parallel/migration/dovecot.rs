//! A real Dovecot with IMAP, POP3, Maildirs and a passwd-file.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::port::Port;
use postino_tests::process::Process;
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use tempfile::TempDir;

/// A running Dovecot. Its hierarchy separator is `/`, and it accepts passwords without TLS.
pub(crate) struct Dovecot {
    process: Process,
    pub(crate) imap: SocketAddr,
    pub(crate) pop3: SocketAddr,
    _ports: [Port; 2],
    directory: TempDir,
}

impl Dovecot {
    /// `users` are lines of `ADDRESS:{SCHEME}HASH`. `settings` are appended to the configuration.
    pub(crate) async fn start(users: &str, settings: &str) -> Result<Self> {
        let directory = TempDir::with_prefix("postino-dovecot-")?;
        let path = directory.path();
        fs::set_permissions(path, fs::Permissions::from_mode(0o777))?;
        let ports = [Port::reserve()?, Port::reserve()?];
        let [imap, pop3] = ports.each_ref().map(Port::address);
        let dir = path.display();
        let mut text = format!(
            "base_dir = {dir}/run\nstate_dir = {dir}/state\nlog_path = /dev/stderr\n\
             protocols = imap pop3\nlisten = 127.0.0.1\nssl = no\ndisable_plaintext_auth = no\n\
             first_valid_uid = 1\nmail_location = maildir:~/Maildir\nmail_fsync = never\n\
             namespace inbox {{\ninbox = yes\nseparator = /\n}}\n\
             passdb {{\ndriver = passwd-file\nargs = {dir}/passwd\n}}\n\
             userdb {{\ndriver = static\nargs = uid=mail gid=mail home={dir}/%u\n}}\n"
        );
        for (name, port) in [("imap", imap.port()), ("pop3", pop3.port())] {
            text += &format!(
                "service {name}-login {{\nservice_count = 0\ninet_listener {name} {{\nport = {port}\n}}\n\
                 inet_listener {name}s {{\nport = 0\n}}\n}}\n"
            );
        }
        fs::write(path.join("passwd"), users)?;
        fs::write(path.join("dovecot.conf"), text + settings)?;
        let mut command = Command::new("/usr/sbin/dovecot");
        command.arg("-F").arg("-c").arg(path.join("dovecot.conf"));
        let process = Process::start(&mut command, &path.join("log"))?;
        let greeted = async || Imap::connect(imap).await.ok();
        let greeted = until("Dovecot greets", seconds(30), greeted).await;
        greeted.with_context(|| process.output())?;
        Ok(Self {
            process,
            imap,
            pop3,
            _ports: ports,
            directory,
        })
    }

    /// The passwd-file.
    pub(crate) fn passwd(&self) -> PathBuf {
        self.directory.path().join("passwd")
    }

    /// The file for the `-c` of doveadm and doveconf.
    pub(crate) fn configuration(&self) -> PathBuf {
        self.directory.path().join("dovecot.conf")
    }

    /// A user's Maildir.
    pub(crate) fn maildir(&self, address: &str) -> PathBuf {
        self.directory.path().join(address).join("Maildir")
    }

    /// Stops it and its children. The files stay.
    pub(crate) async fn stop(&mut self) -> Result<()> {
        self.process.stop(seconds(30)).await.map(drop)
    }
}

/// A password as Dovecot hashes it, with `{SCHEME}` in front.
pub(crate) async fn hash(scheme: &str, password: &str) -> Result<String> {
    let arguments = ["-O", "pw", "-s", scheme, "-p", password];
    let hash = run("doveadm", &arguments).await?.success()?;
    Ok(hash.trim().to_owned())
}
