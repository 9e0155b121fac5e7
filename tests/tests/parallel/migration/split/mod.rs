//! Split delivery on three stores, with Postfix and Dovecot as the old server.

mod batches;
mod commands;
mod manual;
mod paths;

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context, Result, ensure};
use postino_tests::PASSWORD;
use postino_tests::cluster::{Builder, Cluster};
use postino_tests::dav::Site;
use postino_tests::imap::Imap;
use postino_tests::port::Port;
use postino_tests::postfix::Postfix;
use postino_tests::program::{Output, run};
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use tempfile::TempDir;

use crate::migration::dovecot::{Dovecot, hash};

const OUTSIDER: &str = "ann@outside.test";
/// Has a mailbox on the old server only.
const STAYER: &str = "stayer@split.test";
/// Is on the old server only, and looks like a subaddress of u1.
const NAMESAKE: &str = "u1-lee@split.test";
/// A group on the new server.
const ALL: &str = "all@split.test";

fn user(number: usize) -> String {
    format!("u{number}@split.test")
}

fn message(from: &str, subject: &str) -> Vec<u8> {
    format!("From: {from}\r\nSubject: {subject}\r\n\r\ntext\r\n").into_bytes()
}

/// Both servers. The old one hands `ALL` and ghost@, which exists nowhere, to the new one.
struct Move {
    site: Site,
    postfix: Postfix,
    dovecot: Dovecot,
    files: TempDir,
    /// Of Postfix, and of Dovecot's LMTP and ManageSieve.
    ports: [Port; 3],
}

impl Move {
    /// The old server has the users u0 to u`count - 1`. accounts.txt has them for an import.
    async fn start(count: usize) -> Result<Self> {
        Self::start_with(count, "", |builder, _| builder).await
    }

    /// `passdbs` come before that of the file `users`, with `/etc/dovecot` for the directory of [`Self::file`].
    /// `settings` also gets Postfix's address.
    async fn start_with(
        count: usize,
        passdbs: &str,
        settings: impl FnOnce(Builder, SocketAddr) -> Builder,
    ) -> Result<Self> {
        let files = TempDir::new()?;
        fs::set_permissions(files.path(), fs::Permissions::from_mode(0o755))?;
        let dir = files.path().display().to_string();
        let ports = [Port::reserve()?, Port::reserve()?, Port::reserve()?];
        let (host, lmtp) = (ports[0].private_host(), ports[1].number());
        let old = SocketAddr::from((host, ports[0].number()));
        let hash = hash("SHA256-CRYPT", PASSWORD).await?;
        let users: String = (0..count)
            .map(|it| format!("{}:{hash}\n", user(it)))
            .collect();
        fs::write(format!("{dir}/accounts.txt"), &users)?;
        fs::write(format!("{dir}/users"), &users)?;
        let known = "/^(u[0-9]+|u1-lee|stayer|all|ghost)(\\+.*)?@split\\.test$/ x\n";
        fs::write(format!("{dir}/known"), known)?;
        fs::write(format!("{dir}/main.cf"), "compatibility_level = 3.7\n")?;
        let (passdbs, sieve) = (passdbs.replace("/etc/dovecot", &dir), ports[2].number());
        let dovecot = format!(
            "protocols = imap lmtp sieve\npostmaster_address = postmaster@split.test\n\
             auth_failure_delay = 0\nservice anvil {{\nunix_listener anvil-auth-penalty {{\nmode = 0\n}}\n}}\n\
             {passdbs}\npassdb {{\ndriver = passwd-file\nargs = {dir}/users\n}}\n\
             service managesieve-login {{\ninet_listener sieve {{\nport = {sieve}\n}}\n}}\n\
             protocol lmtp {{\nmail_plugins = sieve\n}}\nplugin {{\nsieve = file:~/sieve;active=~/.dovecot.sieve\n}}\n\
             service lmtp {{\ninet_listener lmtp {{\naddress = 127.0.0.1\nport = {lmtp}\n}}\n}}\n"
        );
        let builder = Cluster::builder()
            .tls()
            // Postfix's daemons end at a reload only once their connections have.
            .set("queue.remote.idle", "200ms")
            .set("directory.recipient_delimiters", "+-")
            .set("routing.routes", format!("split.test={old}"))
            .set("inbound.internal_servers", format!("{host}/32"));
        let others = format!("{STAYER}:{hash}\n{NAMESAKE}:{hash}\n");
        let site = Site::start_with(settings(builder, old));
        let (dovecot, site) = tokio::try_join!(Dovecot::start(&others, &dovecot), site)?;
        write_transports(&dir, site.cluster.smtp()?, "").await?;
        let main = format!(
            "virtual_mailbox_maps = regexp:{dir}/known\nvirtual_transport = lmtp:inet:127.0.0.1:{lmtp}\n\
             transport_maps = hash:{dir}/transport\ndefault_transport = error\nrecipient_delimiter = +\n\
             smtp_bind_address = {host}\nsmtp_dns_support_level = disabled\nin_flow_delay = 0\n\
             inet_interfaces = 127.0.0.1\n"
        );
        Ok(Self {
            postfix: Postfix::launch("split.test", old, &main).await?,
            site,
            dovecot,
            files,
            ports,
        })
    }

    fn file(&self, name: &str) -> String {
        self.files.path().join(name).display().to_string()
    }

    async fn command(&self, line: &str) -> Result<Output> {
        let words = Vec::from_iter(line.split_whitespace());
        self.site.cluster.command(&words).await
    }

    async fn done(&self, line: &str) -> Result<String> {
        self.command(line).await?.success().context(line.to_owned())
    }

    /// Gives Postfix the lines that `account switch` has printed, and no earlier ones.
    async fn forward(&self, printed: &str) -> Result<()> {
        write_transports(&self.file(""), self.site.cluster.smtp()?, printed).await
    }

    /// An SMTP session with the new server from the old one's address.
    async fn as_old_server(&self) -> Result<Smtp> {
        let (old, new) = (self.postfix.address().ip(), self.site.cluster.smtp()?);
        let mut client = Smtp::connect_from(old, new).await?;
        client.expect("EHLO mx.split.test", 250).await?;
        Ok(client)
    }

    /// Waits until neither server has mail in its queue.
    async fn until_quiet(&self) -> Result<()> {
        let quiet = async || {
            let before = self.postfix.log();
            let queued = self.done("queue list --json").await.ok()?;
            let is_empty = before.matches("(queue active)").count()
                == before.matches(": removed").count()
                && before.matches(": message-id=").count() == before.matches(": removed").count();
            (is_empty && queued.trim() == "[]" && before == self.postfix.log()).then_some(())
        };
        let quiet = until("both queues are empty", seconds(180), quiet).await;
        quiet.with_context(|| self.postfix.log())
    }

    async fn here(&self, address: &str) -> Result<Vec<String>> {
        inbox(self.site.cluster.imap()?, address).await
    }

    async fn there(&self, address: &str) -> Result<Vec<String>> {
        inbox(self.dovecot.imap, address).await
    }
}

/// The printed lines name port 25 of the cluster's host name, which becomes the test's listener.
async fn write_transports(dir: &str, new: SocketAddr, printed: &str) -> Result<()> {
    let mut addresses = vec![ALL, "ghost@split.test"];
    for line in printed
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'))
    {
        let (address, hop) = line.split_once(' ').context("two columns")?;
        ensure!(hop.starts_with("smtp:[") && hop.ends_with(']'), "{line}");
        addresses.push(address);
    }
    let line = |address: &str| format!("{address} smtp:[{}]:{}\n", new.ip(), new.port());
    let table = format!("{dir}/transport");
    fs::write(&table, String::from_iter(addresses.into_iter().map(line)))?;
    let table = format!("hash:{table}");
    run("/usr/sbin/postmap", &["-c", dir, &table])
        .await?
        .success()?;
    Ok(())
}

async fn inbox(server: SocketAddr, address: &str) -> Result<Vec<String>> {
    let mut client = Imap::login(server, address, PASSWORD).await?;
    let messages = client.messages("INBOX").await?.into_iter();
    Ok(messages
        .map(|it| String::from_utf8_lossy(&it).into_owned())
        .collect())
}

/// The sorted subjects.
fn subjects(messages: &[String]) -> Vec<&str> {
    let mut subjects = Vec::new();
    for message in messages {
        let subject = message.lines().find_map(|it| it.strip_prefix("Subject: "));
        subjects.push(subject.unwrap_or_default());
    }
    subjects.sort_unstable();
    subjects
}
