//! Data directories of releases, kept so that every later build can show that it reads them.
//!
//! An archive in `tests/releases/` holds the data directory of a small system, a backup of it (except
//! the oldest archive), and what clients saw when it was written. Every later build must show the same.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::imap::{Imap, Line, inbox};
use crate::process::{binary, top};
use crate::program::{run, run_with};
use crate::single::Builder;
use crate::smtp::submit;
use crate::wait::{seconds, until};
use crate::{ALICE, BOB, Cluster, PASSWORD, Postino, smtp};

/// An account beside those of the demo.
pub const CAROL: &str = "carol@kept.test";
/// Somebody who could not be reached when the data was written.
pub const FAR: &str = "far@remote.test";
/// What is in an archive besides the store.
const CONTENTS: &str = "contents.json";
/// The backup's directory in an archive.
const BACKUP: &str = "backup";
/// The most that an archive may have: the repository keeps them all.
const LARGEST: u64 = 1 << 20;

/// What was seen when the data was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    /// By account and mailbox.
    pub mail: BTreeMap<String, BTreeMap<String, Vec<Message>>>,
    /// What "domain list", "account list" and "alias list" say.
    pub directory: Vec<Value>,
    /// The letter to [`FAR`] that waits in the queue, as it was sent.
    pub waiting: String,
    /// An app password of [`CAROL`]; the oldest archive has none.
    #[serde(default)]
    pub app_password: Option<String>,
}

/// A message as IMAP shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    uid: String,
    flags: Vec<String>,
    date: String,
    text: String,
}

/// The archives of all releases.
pub fn archives() -> Result<Vec<PathBuf>> {
    let folder = top().join("tests/releases");
    let entries = fs::read_dir(&folder).with_context(|| {
        format!(
            "{}: tests/release.sh writes the first one",
            folder.display()
        )
    })?;
    let mut all = Vec::new();
    for entry in entries {
        all.push(entry?.path());
    }
    all.retain(|path| path.extension().is_some_and(|end| end == "gz"));
    all.sort();
    Ok(all)
}

/// A system whose data can lie in any place: what it calls itself is in there, and is looked for in
/// its own process only.
fn builder() -> Builder {
    Postino::builder()
        .set("grpc.advertise", "release.postino.test:2090")
        .set("store.shards", 2)
        // A letter that waited for years is still to be tried.
        .set("queue.lifetime", "36500d")
        .set("store.filed_ttl", "36600d")
        // And one of just now soon.
        .set("queue.min_backoff", "1s")
}

/// Writes the data directory of this build into an archive.
pub async fn write(archive: &Path) -> Result<()> {
    fs::create_dir_all(archive.parent().context("a folder")?)?;
    let mut postino = builder()
        // Small bodies go with their command, larger ones ahead of it: both kinds are to be there.
        .set("store.inline_limit", "8 KiB")
        .set("store.chunk_size", "16 KiB")
        .arguments(["--route", "remote.test=127.0.0.1:1"])
        .start()
        .await?;
    let waiting = fill(&postino).await?;
    let add = ["account", "app-password", "add", CAROL, "phone"];
    let contents = Contents {
        waiting,
        app_password: Some(postino.done(&add).await?.trim().to_owned()),
        ..see(&postino).await?
    };
    let backup = postino.data().join(BACKUP).display().to_string();
    postino.done(&["backup", "create", &backup]).await?;
    postino.stop().await?;
    let data = postino.data();
    fs::write(data.join(CONTENTS), serde_json::to_vec_pretty(&contents)?)?;
    let (data, file) = (data.display().to_string(), archive.display().to_string());
    let arguments = [
        "--create",
        "--gzip",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--exclude=LOG*",
        "--exclude=LOCK",
        "--exclude=ballast",
        "--file",
        &file,
        "--directory",
        &data,
        "store",
        "demo-accounts",
        BACKUP,
        CONTENTS,
    ];
    run("tar", &arguments).await?.success()?;
    let size = fs::metadata(archive)?.len();
    ensure!(size < LARGEST, "{file} has {size} octets");
    Ok(())
}

/// Starts this build on the data of an archive, and says what was seen when that was written. Mail for
/// [`FAR`] goes to `next`.
pub async fn open(archive: &Path, next: SocketAddr) -> Result<(Postino, Contents)> {
    let postino = builder()
        .arguments(["--route", &format!("remote.test={next}")])
        .unpack(archive)
        .start()
        .await?;
    let contents = fs::read(postino.data().join(CONTENTS))?;
    let contents = serde_json::from_slice(&contents).context(CONTENTS)?;
    Ok((postino, contents))
}

/// Restores the backup of an archive into a new cluster, and says what was seen when it was written.
/// `None` for an archive without a backup. Mail for [`FAR`] goes to `next`.
pub async fn restore(archive: &Path, next: SocketAddr) -> Result<Option<(Cluster, Contents)>> {
    let directory = tempfile::tempdir()?;
    let (file, to) = (
        archive.to_string_lossy(),
        directory.path().to_string_lossy(),
    );
    let unpack = ["--extract", "--file", &file, "--directory", &to];
    run("tar", &unpack).await?.success()?;
    let backup = directory.path().join(BACKUP);
    if !backup.exists() {
        return Ok(None);
    }
    let contents = fs::read(directory.path().join(CONTENTS))?;
    let contents = serde_json::from_slice(&contents).context(CONTENTS)?;
    let cluster = Cluster::builder()
        .stores(1)
        .restore(&backup)
        .set("queue.lifetime", "36500d")
        .set("store.filed_ttl", "36600d")
        .arguments(["--route", &format!("remote.test={next}")]);
    Ok(Some((cluster.start().await?, contents)))
}

/// Puts in something of everything. Returns the letter that has to wait.
async fn fill(postino: &Postino) -> Result<String> {
    // Releases up to feature level 7 are ready before their shards have risen.
    postino.until_risen().await?;
    postino.done(&["domain", "add", "kept.test"]).await?;
    let data = postino.data().display().to_string();
    let program = binary()?.display().to_string();
    let add = ["account", "add", CAROL, "--password-stdin", "--data", &data];
    let password = format!("{PASSWORD}\n");
    run_with(&program, &add, password.as_bytes())
        .await?
        .success()?;
    let alias = ["alias", "add", "sales@kept.test", BOB, CAROL];
    postino.done(&alias).await?;

    for (number, lines) in [(1, 3), (2, 200), (3, 900)] {
        let letter = letter(number, "sales@kept.test", lines);
        smtp::send(
            postino.smtp(),
            ALICE,
            &["sales@kept.test"],
            letter.as_bytes(),
        )
        .await?;
    }
    for account in [BOB, CAROL] {
        inbox(postino.imap(), account, PASSWORD, 3).await?;
    }
    let mut bob = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    for command in [
        "CREATE Archive",
        "SELECT INBOX",
        r"UID STORE 1 +FLAGS (\Seen \Flagged $Forwarded)",
        "UID COPY 1 Archive",
        r"UID STORE 2 +FLAGS (\Deleted)",
        "EXPUNGE",
    ] {
        bob.ok(command).await?;
    }

    let waiting = letter(4, FAR, 5);
    let submission = postino.address("submission");
    let id = submit(submission, ALICE, PASSWORD, &[FAR], waiting.as_bytes()).await?;
    let tried = async || {
        let shown = postino.done(&["queue", "show", &id, "--json"]).await.ok()?;
        let letter: Value = serde_json::from_str(&shown).ok()?;
        (letter["recipients"][0]["attempts"].as_u64()? > 0).then_some(())
    };
    until("an attempt", seconds(30), tried).await?;
    Ok(waiting)
}

/// A letter whose lines differ, and which is the same each time.
fn letter(number: u64, to: &str, lines: u64) -> String {
    let mut text = format!(
        "From: <{ALICE}>\r\nTo: <{to}>\r\nSubject: kept letter {number}\r\n\
         Date: Tue, 24 Nov 2026 12:00:00 +0000\r\nMessage-ID: <{number}@kept.test>\r\n\r\n"
    );
    for line in 0..lines {
        text.push_str(&format!(
            "letter {number}, line {line} of {lines}, which is kept\r\n"
        ));
    }
    text
}

/// Looks at everything but the queue.
pub async fn see(postino: &Postino) -> Result<Contents> {
    see_at(postino.imap(), async |command| postino.done(command).await).await
}

/// The same of any system: `admin` runs an admin command and returns its output.
pub async fn see_at(
    imap: SocketAddr,
    admin: impl AsyncFn(&[&str]) -> Result<String>,
) -> Result<Contents> {
    let mut directory = Vec::new();
    for list in ["domain", "account", "alias"] {
        let listed = admin(&[list, "list", "--json"]).await?;
        directory.push(serde_json::from_str(&listed)?);
    }
    let mut mail = BTreeMap::new();
    for account in [ALICE, BOB, CAROL] {
        mail.insert(account.to_owned(), mailboxes(imap, account).await?);
    }
    Ok(Contents {
        mail,
        directory,
        waiting: String::new(),
        app_password: None,
    })
}

async fn mailboxes(server: SocketAddr, account: &str) -> Result<BTreeMap<String, Vec<Message>>> {
    let mut imap = Imap::login(server, account, PASSWORD).await?;
    let listed = imap.ok(r#"LIST "" "*""#).await?.untagged;
    let mut mailboxes = BTreeMap::new();
    for line in listed {
        let name = line.text.rsplit(' ').next().context("a name")?.to_owned();
        imap.ok(&format!("EXAMINE {name}")).await?;
        let fetch = "UID FETCH 1:* (FLAGS INTERNALDATE BODY.PEEK[])";
        let messages = imap.ok(fetch).await?.untagged.into_iter();
        let messages = messages.filter(|line| line.text.contains(" FETCH "));
        let messages: Result<_> = messages.map(message).collect();
        mailboxes.insert(name, messages?);
    }
    Ok(mailboxes)
}

fn message(line: Line) -> Result<Message> {
    let between = |start: &str, end: char| -> Result<String> {
        let (_, rest) = line.text.split_once(start).context("an item")?;
        Ok(rest.split(end).next().unwrap_or_default().to_owned())
    };
    let flags = between("FLAGS (", ')')?;
    // Of the session, and not of the message.
    let flags = flags.split_whitespace().filter(|flag| *flag != r"\Recent");
    let mut flags: Vec<String> = flags.map(str::to_owned).collect();
    flags.sort();
    let text = line.literals.first().context("a text")?;
    Ok(Message {
        uid: between("UID ", ' ')?.trim_end_matches(')').to_owned(),
        flags,
        date: between("INTERNALDATE \"", '"')?,
        text: String::from_utf8_lossy(text).into_owned(),
    })
}
