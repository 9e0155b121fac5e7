//! Pebble, a test CA, with real validation: it resolves names at the test's name server and connects
//! to loopback.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use serde_json::json;

use crate::dns::Dns;
use crate::pki::{Ca, RSA_ONLY};
use crate::policy_host::PolicyHost;
use crate::port::Port;
use crate::process::Process;
use crate::program::run;
use crate::wait::{seconds, until};

/// A domain for which the CA refuses to issue.
pub const BLOCKED: &str = "blocked.test";

/// A running CA.
pub struct Pebble {
    process: Process,
    address: SocketAddr,
    /// Where the CA validates.
    pub web: SocketAddr,
    /// The root of the certificates that it issues.
    pub root: PathBuf,
    https: Ca,
    ports: Vec<Port>,
}

impl Pebble {
    /// Starts a CA whose certificates last `validity` seconds.
    pub async fn start(dns: &Dns, validity: u64) -> Result<Self> {
        let web = Port::reserve()?;
        let mut pebble = Self::start_for(dns, validity, web.address()).await?;
        pebble.ports.push(web);
        Ok(pebble)
    }

    /// The same, validating at the port of `web`.
    pub async fn start_for(dns: &Dns, validity: u64, web: SocketAddr) -> Result<Self> {
        let https = Ca::new().await?;
        let issued = https.issue(&["localhost"]).await?;
        let ports = vec![Port::reserve()?, Port::reserve()?];
        let (address, management) = (ports[0].address(), ports[1].address());
        let config = json!({ "pebble": {
            "listenAddress": address,
            "managementListenAddress": management,
            "certificate": issued.chain,
            "privateKey": issued.key,
            "httpPort": web.port(),
            "tlsPort": web.port(),
            "certificateValidityPeriod": validity,
            "domainBlocklist": [BLOCKED],
        }});
        let file = |name| https.file().with_file_name(name);
        std::fs::write(file("pebble.json"), config.to_string())?;
        let mut command = Command::new("pebble");
        command.arg("-config").arg(file("pebble.json"));
        command.args(["-dnsserver", &dns.address().to_string()]);
        command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
        let process = Process::start(&mut command, &file("pebble.log"))?;
        let url = format!("https://localhost:{}/roots/0", management.port());
        let trusted = https.file().display().to_string();
        let fetch = ["-sf", "--noproxy", "*", "--cacert", &trusted, &url];
        let root = async || run("curl", &fetch).await.ok()?.success().ok();
        let root = until("pebble answers", seconds(30), root).await?;
        std::fs::write(file("root.pem"), root)?;
        Ok(Self {
            process,
            address,
            web,
            root: file("root.pem"),
            https,
            ports,
        })
    }

    /// The flags that make a process use this CA.
    pub fn flags(&self) -> Vec<String> {
        let settings = [
            "hostname=mail.example.org".to_owned(),
            "acme.enabled=true".to_owned(),
            format!(
                "acme.directory=https://localhost:{}/dir",
                self.address.port()
            ),
            format!("acme.ca_file={}", self.https.file().display()),
            "acme.contact=postmaster@example.org".to_owned(),
            "acme.retry=300ms".to_owned(),
            "tls.reload=200ms".to_owned(),
        ];
        settings
            .into_iter()
            .flat_map(|setting| ["--set".to_owned(), setting])
            .collect()
    }

    /// Starts a static server with this CA's directory, which also announces renewal information below
    /// `ari/` of that server. Returns the server and the directory's URL.
    pub async fn with_renewal_info(&self) -> Result<(PolicyHost, String)> {
        let host = PolicyHost::start(&self.https.issue(&["ari.test", "localhost"]).await?).await?;
        let url = format!("https://localhost:{}/dir", self.address.port());
        let trusted = self.https.file().display().to_string();
        let fetch = ["-sf", "--noproxy", "*", "--cacert", &trusted, &url];
        let directory = async || run("curl", &fetch).await.ok()?.success().ok();
        let directory = until("pebble answers", seconds(30), directory).await?;
        let mut directory: serde_json::Value = serde_json::from_str(&directory)?;
        let base = format!("https://localhost:{}", host.address.port());
        directory["renewalInfo"] = format!("{base}/ari").into();
        host.serve("dir", "200 OK\r\nConnection: close", &directory.to_string())?;
        Ok((host, format!("{base}/dir")))
    }

    /// How many certificates it has issued.
    pub fn issued(&self) -> usize {
        self.process
            .output()
            .matches("Issued certificate serial")
            .count()
    }

    /// The certificate at a TLS port, if it is this CA's and valid for the name.
    pub async fn verify(&self, port: SocketAddr, name: &str) -> Option<String> {
        self.verify_with(port, name, "").await
    }

    /// The same for a client with these options of `openssl s_client`.
    pub async fn verify_with(&self, port: SocketAddr, name: &str, options: &str) -> Option<String> {
        let (port, root) = (port.to_string(), self.root.display().to_string());
        let mut arguments = vec![
            "s_client",
            "-connect",
            &port,
            "-CAfile",
            &root,
            "-verify_hostname",
            name,
            "-verify_return_error",
        ];
        arguments.extend(options.split_whitespace());
        let printed = run("openssl", &arguments).await.ok()?.success().ok()?;
        Some(printed.split("-----").nth(2)?.to_owned())
    }

    /// Waits for such a certificate with an RSA key, other than `old`.
    pub async fn rsa_certificate(
        &self,
        port: SocketAddr,
        name: &str,
        old: Option<&str>,
    ) -> Result<String> {
        let what = format!("{port} has a new RSA certificate for {name}");
        until(&what, seconds(90), async || {
            let found = self.verify_with(port, name, RSA_ONLY).await;
            found.filter(|it| Some(it.as_str()) != old)
        })
        .await
    }

    /// Waits for such a certificate.
    pub async fn certificate(&self, port: SocketAddr, name: &str) -> Result<String> {
        let what = format!("{port} has a certificate for {name}");
        let found = until(&what, seconds(60), async || self.verify(port, name).await).await;
        found.map_err(|error| error.context(crate::process::tail(&self.process.output())))
    }
}
