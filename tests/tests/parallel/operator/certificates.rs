//! Warnings about certificates. The checks of a cluster share that of `pods/probe.rs`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use postino_tests::Cluster;
use postino_tests::cluster::Builder;
use postino_tests::dns::Dns;
use postino_tests::pki::Ca;
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};

use crate::pods::probe::report;

const MX: &str = "mail.example.org";
const IMAP: &str = "imap.mail.example.org";
const UNCOVERED: &str = "no certificate covers imap.mail.example.org";
const EXPIRED: &str = "tls.certificate: the certificate expired on 2";

#[tokio::test]
async fn config_check_warns_and_fails_only_with_strict() -> Result<()> {
    let (ca, binary) = (Ca::new().await?, binary()?.display().to_string());
    let cases: [(&[&str], _, &[&str]); 6] = [
        // A certificate for six days, with a quarter left.
        (&[MX, "*.mail.example.org"], -108..36, &[]),
        (&["*.example.org"], -1..48, &[UNCOVERED]),
        (&[], -1..48, &["without a DNS name in subjectAltName"]),
        (&[MX, IMAP], -2000..36, &["the certificate expires on 2"]),
        (&[MX, IMAP], 1..48, &["is not valid before 2"]),
        (&["other.test"], -48..-1, &[EXPIRED, "one for other.test"]),
    ];
    for (names, hours, expected) in cases {
        let file = ca.issue_dated(names, hours).await?.display().to_string();
        let command = format!(
            "config check --json --set=hostname={MX} --set=public.imap={IMAP} \
             --set=tls.certificate={file} --set=tls.key={file}"
        );
        let mut words = Vec::from_iter(command.split(' '));
        let result: Value = serde_json::from_str(&run(&binary, &words).await?.success()?)?;
        let warnings = result["warnings"].as_array().cloned().unwrap_or_default();
        assert_eq!(warnings.len(), expected.len(), "{result}");
        for (warning, part) in warnings.iter().zip(expected) {
            assert!(warning.to_string().contains(part), "{warning}");
        }
        words.push("--strict");
        assert_eq!(run(&binary, &words).await?.code == 0, expected.is_empty());
    }
    Ok(())
}

/// Waits until `domain check` prints `line`.
async fn until_checked(cluster: &Cluster, dns: &str, line: &str) -> Result<String> {
    until(line, seconds(60), async || {
        let checked = cluster.command(&["domain", "check", dns]).await.ok()?;
        Some(checked.text()).filter(|text| text.contains(line))
    })
    .await
}

/// A cluster's certificate, which at first lacks the IMAP host.
pub(crate) struct Served {
    ca: Ca,
    file: PathBuf,
    dns: Dns,
}

impl Served {
    pub(crate) async fn new() -> Result<Self> {
        let (ca, dns) = (Ca::new().await?, Dns::start(&[]).await?);
        let file = ca.file().with_file_name("served.pem");
        fs::rename(ca.issue_dated(&[MX], -1..48).await?, &file)?;
        Ok(Self { ca, file, dns })
    }

    pub(crate) fn configure(&self, cluster: Builder) -> Builder {
        cluster
            .set("routing.dns", self.dns.address())
            .set("public.mx", MX)
            .set("public.imap", IMAP)
            .set("tls.certificate", self.file.display())
            .set("tls.key", self.file.display())
            .set("tls.reload", "0s")
    }

    /// The log and `domain check` warn, also after the reload of an expired certificate.
    pub(crate) async fn check_and_expire(&self, cluster: &Cluster) -> Result<()> {
        let dns = format!("--dns={}", self.dns.address());
        assert_eq!(cluster.log("access-1").matches(UNCOVERED).count(), 1);
        assert!(!cluster.log("ingress-1").contains(UNCOVERED));
        let line = format!("BAD   certificate of {IMAP}: {UNCOVERED}");
        let checked = until_checked(cluster, &dns, &line).await?;
        ensure!(
            checked.contains(&format!("good  certificate of {MX}")),
            "{checked}"
        );

        fs::rename(self.ca.issue_dated(&[MX], -48..-1).await?, &self.file)?;
        until("the warning after the reload", seconds(30), async || {
            cluster.log("ingress-1").find(EXPIRED)
        })
        .await?;
        let line = format!("BAD   certificate of {MX}: {EXPIRED}");
        until_checked(cluster, &dns, &line).await?;
        Ok(())
    }
}

/// `passed` is the report of a probe after [`Served::check_and_expire`].
pub(crate) async fn the_probe_warns(cluster: &Cluster, passed: &Value) -> Result<()> {
    for part in [EXPIRED, UNCOVERED] {
        let count = passed["warnings"].to_string().matches(part).count();
        assert_eq!(count, 1, "{passed}");
    }
    let words = ["probe", "--json", "--periodic", "--strict"];
    let strict = report(&cluster.command(&words).await?)?;
    assert_eq!(strict["failed_step"], json!("tls"), "{strict}");
    Ok(())
}
