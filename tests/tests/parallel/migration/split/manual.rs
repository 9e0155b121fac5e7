//! Runs the commands of migrate.md, with the test's addresses and paths in place of the page's.

use std::fs::{self, OpenOptions};
use std::io::Write as _;

use anyhow::{Context, Result};
use postino_tests::program::{Output, run};

use super::Move;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/docs/migrate.md");

/// The text between a heading and the next.
fn section(heading: &str) -> Result<String> {
    // The files of both servers share a directory here.
    let page = fs::read_to_string(PAGE)?.replace("dovecot/moved", "dovecot/dovecot-moved");
    let (_, rest) = page
        .split_once(&format!("# {heading}\n\n"))
        .with_context(|| heading.to_owned())?;
    Ok(rest.split("\n#").next().unwrap_or_default().to_owned())
}

/// The indented blocks of a section, which must have `N`.
pub(super) fn blocks<const N: usize>(heading: &str) -> Result<[String; N]> {
    let text = section(heading)?;
    let paragraphs = text.split("\n\n").filter(|it| it.starts_with("    "));
    let blocks: Vec<String> = paragraphs.map(str::to_owned).collect();
    blocks
        .try_into()
        .map_err(|found| anyhow::anyhow!("{heading} has other blocks than {N}: {found:#?}"))
}

/// The settings that a section shows, as keys and values.
pub(super) fn settings(heading: &str) -> Result<Vec<(String, String)>> {
    let text = section(heading)?;
    let (_, rest) = text.split_once("```toml\n").context("no settings")?;
    let (mut table, mut settings) = ("", Vec::new());
    for line in rest.lines().take_while(|it| *it != "```") {
        match line.split_once(" = ") {
            Some((key, value)) => {
                settings.push((format!("{table}.{key}"), value.trim_matches('"').to_owned()))
            }
            None => table = line.trim_matches(['[', ']']),
        }
    }
    Ok(settings)
}

impl Move {
    /// Runs a line of shell on the old server.
    pub(super) async fn shell(&self, line: &str) -> Result<Output> {
        let dovecot = self.dovecot.configuration();
        let line = line.replace("doveadm ", &format!("doveadm -c {} ", dovecot.display()));
        let line = line.replace("doveconf ", &format!("doveconf -c {} ", dovecot.display()));
        let (files, postfix) = (self.file(""), self.postfix.configuration());
        let script = format!(
            "cd {files} && export PATH=$PATH:/usr/sbin MAIL_CONFIG={} && {line}",
            postfix.display()
        );
        run("sh", &["-c", &script]).await
    }

    /// Runs one line of the page.
    pub(super) async fn follow_line(&self, line: &str) -> Result<Output> {
        let relay = self.site.cluster.address("ingress-1", "relay")?;
        let (imap, sieve, files) = (
            self.dovecot.imap.port(),
            self.ports[2].number(),
            self.file(""),
        );
        let line = line
            .trim()
            .replace(
                "old.example.org",
                &format!(
                    "127.0.0.1 --port {imap} --sieve-port {sieve} --tls none --state {files}state"
                ),
            )
            .replace("example.org", "split.test")
            .replace(
                "[10.0.0.5]:2526",
                &format!("[{}]:{}", relay.ip(), relay.port()),
            )
            .replace("smtp/inet", &format!("{}/inet", self.postfix.address()))
            .replace("/etc/postfix/", &files)
            .replace("/etc/dovecot/", &files);
        let Some(arguments) = line.strip_prefix("postino ") else {
            if line == "postfix reload" {
                self.postfix.reload().await?;
                return Ok(Output {
                    code: 0,
                    stdout: Vec::new(),
                    stderr: String::new(),
                });
            }
            return self.shell(&line).await;
        };
        let (arguments, file) = arguments.split_once(" >>").unwrap_or((arguments, ""));
        let absolute = |word: &str| {
            if word.ends_with(".txt") {
                self.file(word)
            } else {
                word.to_owned()
            }
        };
        let words: Vec<String> = arguments.split_whitespace().map(absolute).collect();
        let output = self.command(&words.join(" ")).await?;
        if !file.is_empty() {
            // The lines name port 25 of the cluster's host name, which becomes the test's listener.
            let (new, mut table) = (
                self.site.cluster.smtp()?,
                OpenOptions::new().append(true).open(file)?,
            );
            for line in output.text().lines() {
                match line.split_once(" smtp:[") {
                    Some((address, _)) => {
                        writeln!(table, "{address} smtp:[{}]:{}", new.ip(), new.port())?
                    }
                    None => writeln!(table, "{line}")?,
                }
            }
        }
        Ok(output)
    }

    /// Runs a block of the page. Each command must succeed.
    pub(super) async fn follow(&self, block: &str) -> Result<()> {
        for line in block.lines() {
            let output = self.follow_line(line).await?;
            // It fails for each user who has no session.
            if !line.contains("doveadm kick") {
                output.success().with_context(|| line.to_owned())?;
            }
        }
        Ok(())
    }
}
