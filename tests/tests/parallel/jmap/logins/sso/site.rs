//! A cluster with a provider, and its clients.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use postino_tests::Cluster;
use postino_tests::imap::Imap;
use postino_tests::program::{Output, python, run};
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};

use super::provider::{Provider, SECRET};
use crate::jmap::client::{Reply, http, text};
use crate::jmap::logins::{JMAP, JSON, User};

/// Prints whether POP3 and ManageSieve accept an initial response.
const INITIAL_RESPONSE: &str = r#"
import socket, sys
for address, command, ok in zip(sys.argv[2:], ['AUTH XOAUTH2 %s', 'AUTHENTICATE "XOAUTH2" "%s"'], ['+OK', 'OK']):
    stream = socket.create_connection(tuple(address.split(':')), 60).makefile('rwb')
    next(line for line in stream if line.decode().startswith(ok))
    stream.write((command % sys.argv[1]).encode() + b'\r\n')
    stream.flush()
    print(stream.readline().decode().startswith(ok))
"#;

pub(super) struct Site {
    pub(super) cluster: Cluster,
    pub(super) provider: Provider,
    /// The web listeners of two access processes.
    pub(super) web: [SocketAddr; 2],
}

pub(super) fn xoauth2(user: &str, token: &str) -> String {
    BASE64_STANDARD.encode(format!("user={user}\x01auth=Bearer {token}\x01\x01"))
}

impl Site {
    pub(super) async fn start() -> Result<Self> {
        let builder = Cluster::builder()
            .set("web.console", true)
            .set("access.login_recheck", "100ms");
        let builder = builder.set("listen.managesieve", "127.0.0.1:0");
        let (cluster, ..) = crate::jmap::pods::start(builder).await?;
        std::fs::write(cluster.path().join("secret"), format!("{SECRET}\n"))?;
        Ok(Self {
            web: [
                cluster.address("access-1", "web")?,
                cluster.address("access-2", "web")?,
            ],
            provider: Provider::start().await?,
            cluster,
        })
    }

    /// Runs a command whose arguments have no spaces.
    pub(super) async fn run(&self, line: &str) -> Result<String> {
        self.cluster
            .command(&Vec::from_iter(line.split(' ')))
            .await?
            .success()
    }

    pub(super) async fn add_provider(
        &self,
        domain: &str,
        issuer: &str,
        more: &[&str],
    ) -> Result<Output> {
        let secret = format!(
            "--client-secret-file={}/secret",
            self.cluster.path().display()
        );
        let add = [
            "sso",
            "add",
            domain,
            "--issuer",
            issuer,
            "--client-id=postino",
            &secret,
        ];
        self.cluster
            .command_at("store-2", &[&add, more].concat())
            .await
    }

    /// Waits until every process offers single sign-on, or none does.
    pub(super) async fn until_offered(&self, expected: bool) -> Result<()> {
        let offered = async || -> Result<Vec<bool>> {
            let capabilities = Imap::connect(self.cluster.imap()?)
                .await?
                .ok("CAPABILITY")
                .await?;
            let mut all = vec![capabilities.find("AUTH=OAUTHBEARER AUTH=XOAUTH2").is_some()];
            for web in self.web {
                all.push(http(web, "GET", "/api/sso", &[], b"").await?.json()["available"] == true);
            }
            all.push(
                self.curl("submissions", &["-v"])
                    .await?
                    .stderr
                    .contains("OAUTHBEARER XOAUTH2"),
            );
            Ok(all)
        };
        let agreed = async || offered().await.ok().filter(|all| *all == [expected; 4]);
        until("the offer", seconds(120), agreed).await.map(drop)
    }

    async fn curl(&self, listener: &str, more: &[&str]) -> Result<Output> {
        let url = match listener {
            "submissions" => format!("smtps://{}", self.cluster.address("ingress-1", listener)?),
            _ => format!(
                "{listener}://{}",
                self.cluster.address("access-1", listener)?
            ),
        };
        run(
            "curl",
            &[&["-sSk", "--noproxy", "*", "-X", "NOOP", "-I", &url], more].concat(),
        )
        .await
    }

    /// Whether curl logs in to IMAP, POP3 and submission with a token.
    pub(super) async fn sasl(&self, mechanism: &str, user: &str, token: &str) -> Result<Vec<bool>> {
        let option = format!("AUTH={mechanism}");
        let login = [
            "--user",
            user,
            "--oauth2-bearer",
            token,
            "--login-options",
            &option,
        ];
        let logins = ["imaps", "pop3s", "submissions"].map(|listener| self.curl(listener, &login));
        let outputs = futures::future::try_join_all(logins).await?;
        // 67: the login was denied.
        ensure!(
            outputs.iter().all(|it| matches!(it.code, 0 | 67)),
            "{outputs:?}"
        );
        Ok(outputs.iter().map(|it| it.code == 0).collect())
    }

    /// Whether POP3 and ManageSieve accept a token in the command itself.
    pub(super) async fn initial_response(&self, user: &str, token: &str) -> Result<Vec<bool>> {
        let at = |listener| {
            self.cluster
                .address("access-1", listener)
                .map(|it| it.to_string())
        };
        let printed = python(
            INITIAL_RESPONSE,
            &[&xoauth2(user, token), &at("pop3")?, &at("managesieve")?],
        )
        .await?;
        Ok(printed.lines().map(|line| line == "True").collect())
    }

    /// The account that JMAP opens for a token, or the status of the refusal.
    pub(super) async fn jmap(&self, token: &str) -> Result<String> {
        let reply = User::bearer(self.web[1], token).get(JMAP).await?;
        Ok(text(&reply.json()["username"]).unwrap_or(reply.status.to_string()))
    }

    pub(super) async fn begin(&self, address: &str) -> Result<Reply> {
        let body = json!({"address": address, "returnTo": "/admin"}).to_string();
        http(self.web[0], "POST", "/api/sso", &[JSON], body.as_bytes()).await
    }

    /// A browser that has been at the provider, and the path that it is sent to. It returns to the other
    /// access process.
    pub(super) async fn authorize(&self, address: &str, changes: Value) -> Result<(User, String)> {
        let begun = self.begin(address).await?;
        let browser = User::of(self.web[1], &begun)?;
        Ok((
            browser,
            self.provider
                .authorize(&text(&begun.json()["url"])?, address, changes),
        ))
    }

    /// Adds a domain whose accounts a provider creates. Returns what the command prints for the operator.
    pub(super) async fn add_domain(
        &self,
        domain: &str,
        provider: &Provider,
        more: &[&str],
    ) -> Result<String> {
        self.run(&format!("domain add {domain}")).await?;
        let options = [&["--create-accounts"], more].concat();
        let output = self
            .add_provider(domain, &provider.issuer, &options)
            .await?;
        ensure!(output.code == 0, "{output:?}");
        Ok(output.stderr)
    }

    /// The account of a single sign-on at any provider, or the reason of its failure.
    pub(super) async fn web_login(
        &self,
        provider: &Provider,
        address: &str,
        changes: Value,
    ) -> Result<String> {
        let begun = self.begin(address).await?;
        let callback = provider.authorize(&text(&begun.json()["url"])?, address, changes);
        let browser = User::of(self.web[1], &begun)?;
        let reply = browser.get(&callback).await?;
        if let Some((_, reason)) = reply.header("location").split_once("?sso=") {
            return Ok(reason.to_owned());
        }
        let cookie = reply.header("set-cookie").split(';').next();
        let value = cookie.context("a cookie")?.to_owned();
        text(&User { value, ..browser }.get(JMAP).await?.json()["username"])
    }

    /// Whether IMAP accepts a token with this login name.
    pub(super) async fn imap(&self, user: &str, token: &str) -> Result<bool> {
        let mut imap = Imap::connect(self.cluster.imap()?).await?;
        imap.begin(&format!("AUTHENTICATE XOAUTH2 {}", xoauth2(user, token)))
            .await?;
        let answer = imap.line().await?.text;
        // A refusal begins with a challenge.
        ensure!(
            !answer.contains(" NO ") && !answer.contains(" BAD "),
            "{answer}"
        );
        Ok(!answer.starts_with('+'))
    }

    /// The session of a single sign-on.
    pub(super) async fn sign_on(&self, address: &str) -> Result<User> {
        let (browser, callback) = self.authorize(address, json!({})).await?;
        let reply = browser.get(&callback).await?;
        assert_eq!(reply.header("location"), "/admin");
        let cookie = reply.header("set-cookie").split(';').next();
        let value = cookie.context("a cookie")?.to_owned();
        Ok(User { value, ..browser })
    }

    /// Why a single sign-on fails.
    pub(super) async fn refusal(&self, address: &str, changes: Value) -> Result<String> {
        let (browser, callback) = self.authorize(address, changes).await?;
        failure(&browser, &callback).await
    }
}

/// The reason with which a callback returns to the login page.
pub(super) async fn failure(browser: &User, callback: &str) -> Result<String> {
    let reply = browser.get(callback).await?;
    assert_eq!((reply.status, reply.header("set-cookie")), (303, ""));
    let (_, reason) = reply
        .header("location")
        .split_once("?sso=")
        .context("a reason")?;
    Ok(reason.to_owned())
}
