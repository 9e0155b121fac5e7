//! Secrets that a test plants in a cluster, and the search for them in a stopped process's directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;
use postino_store_db::Db;
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, DOMAIN, PASSWORD, search, smtp};

pub(super) use super::volume::files;
use super::volume::readable;

const SUBJECT: &str = "QZJXSUBJWKVQ7193";
const BODY: &str = "XQKZBODYJWVK4826";
const ATTACHMENT: &str = "VJQXFILEKZWQ5037";
/// The content of one line of Base64, which a store decodes.
const ENCODED: &str = "ZQVKLINEWJXQ2759HGTRBNMPLDSFCYUA8403ewoiczkxvqjmbtrgnhdly";
const SCRIPT: &str = "KWZQRULEXJVZ6148";
const HASH: &str = "bYZdFW7pp86awPJxQeaoJqEOrwIUTZBZxrccEHJh58";
/// Enough for a search index.
const MESSAGES: usize = 70;

/// Each secret by its name, in the forms that it may be stored in.
pub(super) struct Markers(BTreeMap<&'static str, Vec<Vec<u8>>>);

impl Markers {
    pub(super) async fn plant(cluster: &Cluster) -> Result<Self> {
        let admin = async |arguments: &[&str]| cluster.command(arguments).await?.success();
        let write = |name: &str, text: &str| {
            let path = cluster.path().join(name);
            fs::write(&path, text).map(|()| path.display().to_string())
        };
        let line = format!("carol:{{SHA256-CRYPT}}$5$S6HLX3kXcgh6Phpp$/{HASH}\n");
        admin(&[
            "account",
            "import",
            &write("passwd", &line)?,
            "--domain",
            DOMAIN,
        ])
        .await?;
        let script = format!("if header :is \"subject\" \"{SCRIPT}\" {{ discard; }}\n");
        admin(&[
            "sieve",
            "put",
            ALICE,
            &write("rules.sieve", &script)?,
            "--activate",
        ])
        .await?;

        let pem = run("openssl", &["genpkey", "-algorithm", "ed25519"]).await?;
        let pem = pem.success()?;
        let file = write("dkim.pem", &pem)?;
        admin(&["domain", "dkim", "import", DOMAIN, &file, "--selector", "s"]).await?;
        let encoded = pem.lines().nth(1).context("the key's line")?;
        let seed = STANDARD.decode(encoded)?.split_off(16);

        send_mail(cluster).await?;
        let texts = [
            ("subject", SUBJECT),
            ("body", BODY),
            ("attachment", ATTACHMENT),
            ("script", SCRIPT),
            ("password hash", HASH),
        ];
        let forms = |text: &str| vec![text.into(), text.to_lowercase().into()];
        let mut markers = BTreeMap::from(texts.map(|(name, text)| (name, forms(text))));
        markers.insert("DKIM key", vec![seed, encoded.into()]);
        let line = STANDARD.encode(ENCODED);
        markers.insert("Base64", vec![ENCODED.into(), line.into()]);
        Ok(Self(markers))
    }

    pub(super) fn all(&self) -> Vec<&'static str> {
        self.0.keys().copied().collect()
    }

    /// The secrets that can be read without a key in the files below `directory`.
    pub(super) fn found_in(&self, directory: &Path) -> Result<Vec<&'static str>> {
        let mut found = BTreeMap::new();
        let mut look = |bytes: &[u8]| {
            for (name, forms) in &self.0 {
                if forms.iter().any(|form| memmem::find(bytes, form).is_some()) {
                    found.insert(*name, ());
                }
            }
        };
        for (path, file) in files(directory)? {
            for content in readable(file)? {
                look(&content);
            }
            if let Some(database) = path.parent().filter(|_| path.ends_with("CURRENT")) {
                let mut rows = Vec::new();
                Db::visit_stored(database, &mut |part| rows.extend_from_slice(part))?;
                ensure!(!rows.is_empty(), "{} has no rows", database.display());
                look(&rows);
            }
        }
        Ok(found.into_keys().collect())
    }
}

/// The attachment is large enough to be stored in chunks.
fn marked_message() -> Vec<u8> {
    let filler = letter(&fresh_id(), BOB, ALICE, 2 << 20);
    let head = format!(
        "From: <{BOB}>\r\nTo: <{ALICE}>\r\nSubject: {SUBJECT}\r\nMIME-Version: 1.0\r\n\
         Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{BODY}\r\n--b\r\n\
         Content-Type: application/octet-stream\r\n\r\n"
    );
    let lines = format!("{}\r\n", STANDARD.encode(ENCODED)).repeat(64);
    let tail = format!("\r\n{lines}\r\n{ATTACHMENT}\r\n--b--\r\n");
    [head.as_bytes(), &filler, tail.as_bytes()].concat()
}

async fn send_mail(cluster: &Cluster) -> Result<()> {
    smtp::send(cluster.smtp()?, BOB, &[ALICE], &marked_message()).await?;
    let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let arrived = async || (imap.count("INBOX").await.ok()? == 1).then_some(());
    until("the marked message arrives", seconds(60), arrived).await?;
    for _ in 1..MESSAGES {
        let message = letter(&fresh_id(), BOB, ALICE, 1000);
        let response = imap.append("INBOX", &message).await?;
        ensure!(response.tagged.starts_with("OK"), "{}", response.tagged);
    }
    Ok(())
}

/// Puts the marked message into the shared index of small mailboxes too.
pub(super) async fn index_in_pool(cluster: &Cluster) -> Result<()> {
    search::check_pool(cluster, ALICE, BODY).await
}

/// Reads and searches the marked message, until a store has indexed it. Returns that store's index.
pub(super) async fn read_and_index(cluster: &Cluster, index: &str) -> Result<PathBuf> {
    let mut imap = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let messages = imap.messages("INBOX").await?;
    ensure!(messages.len() == MESSAGES, "{} messages", messages.len());
    for marker in [SUBJECT, BODY, ATTACHMENT] {
        ensure!(memmem::find(&messages[0], marker.as_bytes()).is_some());
    }
    let search = format!("SEARCH BODY {BODY}");
    let indexed = async || {
        imap.ok(&search).await.ok()?;
        let stores = super::STORES.iter().map(|it| super::data(cluster, it));
        let has_segment = |index: &PathBuf| {
            let is_segment = |path: &PathBuf| !path.ends_with("partial");
            files(index).is_ok_and(|all| all.keys().any(is_segment))
        };
        stores.map(|store| store.join(index)).find(has_segment)
    };
    let index = until("a store has a search index", seconds(60), indexed).await?;
    let segments: Vec<PathBuf> = files(&index)?.into_keys().collect();
    let response = imap.ok(&search).await?;
    let hits = response.find("SEARCH").context("a SEARCH response")?;
    ensure!(hits.text.trim_end().ends_with("SEARCH 1"), "{}", hits.text);
    // A search deletes a segment that it cannot open.
    ensure!(segments.iter().all(|segment| segment.exists()));
    Ok(index)
}
