//! Starts every server, and sets Postino's domain up as an operator does.

use std::net::SocketAddr;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::pebble::Pebble;
use postino_tests::pki::Ca;
use postino_tests::policy_host::PolicyHost;
use postino_tests::process::tail;
use postino_tests::rspamd::Rspamd;
use postino_tests::smtp::{self, Reply, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, DOMAIN, PASSWORD, Postino};

use crate::internet::message::{Arrived, Message};
use crate::internet::names::Names;
use crate::internet::network::{FORGER, POSTINO, REMOTE};
use crate::internet::remote::{self, Remote};
use crate::internet::transport;

pub(crate) const HOST: &str = "mail.example.org";
/// The forger's own address, which passes SPF.
pub(crate) const MALLORY: &str = "mallory@forger.test";

pub(crate) struct World {
    pub(crate) postino: Postino,
    pub(crate) remote: Remote,
    pub(crate) pebble: Pebble,
    _rspamd: Rspamd,
    _policy_host: PolicyHost,
    _names: Names,
    _ca: Ca,
}

impl World {
    pub(crate) async fn start() -> Result<Self> {
        let (mut names, ca) = (Names::start().await?, Ca::new().await?);
        let certificate = ca.issue(&[remote::HOST]).await?;
        let web = SocketAddr::new(POSTINO, 443);
        let pebble = Pebble::start_for(names.resolver()?, 86_400, web).await?;
        let (remote, rspamd) = tokio::try_join!(
            Remote::start(&certificate, names.anchor(), &pebble.root),
            Rspamd::scanner(names.resolver()?)
        )?;
        let policy_host = transport::policy_host(&ca, SocketAddr::new(REMOTE, 443)).await?;
        let postino = Postino::builder()
            .with_resolv_conf()
            .arguments(["--hostname", HOST, "--smtp", &format!("{POSTINO}:25")])
            .arguments(pebble.flags())
            .set("listen.web", web)
            .set("web.mta_sts.mode", "enforce")
            .set("ingress.rspamd.url", rspamd.url())
            .set("outbound.trust_anchor_file", names.anchor().display())
            .set("outbound.ca_file", ca.file().display())
            .start()
            .await?;
        postino.until_risen().await?;

        let address = POSTINO.to_string();
        let printed = ["domain", "dns", DOMAIN, "--address", &address];
        let complete = async || {
            let records = postino.done(&printed).await.ok()?;
            records.contains("_mta-sts").then_some(records)
        };
        let printed = until("the web listener is announced", seconds(30), complete).await?;
        let forger = format!("forger.test. TXT \"v=spf1 ip4:{FORGER} -all\"");
        let mut zones = vec![
            (DOMAIN, vec![printed]),
            (remote::DOMAIN, remote.records().await?),
            ("forger.test", vec![forger]),
        ];
        zones.extend(transport::zones(&ca.key_digest(&certificate.chain).await?));
        names.publish(&zones).await?;
        let check = ["domain", "check", DOMAIN, "--address", &address];
        postino.done(&check).await?;
        Ok(Self {
            postino,
            remote,
            pebble,
            _rspamd: rspamd,
            _policy_host: policy_host,
            _names: names,
            _ca: ca,
        })
    }

    /// Sends a message as Alice, and returns its queue id.
    pub(crate) async fn submit(&self, to: &str, message: &Message) -> Result<String> {
        let port = self.postino.address("submission");
        smtp::submit(port, ALICE, PASSWORD, &[to], message.bytes()).await
    }

    /// A message in a mailbox at Postino, once it is there.
    pub(crate) async fn arrived(
        &self,
        user: &str,
        mailbox: &str,
        message: &Message,
    ) -> Result<Arrived> {
        let mut imap = Imap::login(self.postino.imap(), user, PASSWORD).await?;
        let what = format!("{} in {mailbox} of {user}", message.subject());
        let find = async || message.among(imap.messages(mailbox).await.ok()?);
        until(&what, seconds(30), find).await
    }

    pub(crate) fn logs(&self) -> String {
        let (ours, theirs) = (self.postino.output(), self.remote.postfix.log());
        let lines = theirs.lines().filter(|line| !line.contains("overriding"));
        let theirs = lines.collect::<Vec<_>>().join("\n");
        format!("Postino:\n{}\nPostfix:\n{}", tail(&ours), tail(&theirs))
    }
}

/// Sends a message from the forger's address. Returns the reply to its data.
pub(crate) async fn forge(
    server: SocketAddr,
    sender: &str,
    to: &[&str],
    message: &[u8],
) -> Result<Reply> {
    let mut smtp = Smtp::connect_from(FORGER, server).await?;
    smtp.expect("EHLO forger.test", 250).await?;
    smtp.transaction(sender, to, message).await
}
