//! A domain whose account and group come from OpenLDAP. The caller has locked [`PEERS`].

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use tokio::net::TcpStream;

use super::PEERS;
use crate::PASSWORD;
use crate::process::Process;
use crate::program::run_with;
use crate::release::System;
use crate::wait::{seconds, until};

const PORT: u16 = 2080;
const PAUL: &str = "paul@ldap.test";
const READER_PASSWORD: &str = "reader-secret";

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    let _server = serve().await?;
    system.run("domain add ldap.test").await?;
    let url = format!("ldap://{PEERS}:{PORT}");
    let add = [
        "directory",
        "add",
        "ldap.test",
        "--url",
        &url,
        "--plaintext",
        "--bind-dn",
        "cn=reader,o=test",
    ];
    system.admin_with(&add, READER_PASSWORD).await?;
    system.run("directory sync ldap.test").await?;
    system.imap(PAUL).await.map(drop)
}

/// The settings, the service account's password and the links to the directory's entries all still work.
pub(super) async fn check(system: System<'_>) -> Result<()> {
    let _server = serve().await?;
    let login = async || system.imap(PAUL).await.ok();
    until("a login with the directory's password", seconds(60), login).await?;
    let sync = async || system.json("directory sync ldap.test --dry-run").await.ok();
    let sync = until("a sync", seconds(60), sync).await?;
    let unchanged = serde_json::json!({"users": 1, "groups": 1, "changes": [], "problem_count": 0});
    ensure!(super::is_covered(&sync, &unchanged), "{sync}");
    Ok(())
}

/// Starts slapd. Its entries have the same ids in every run.
async fn serve() -> Result<(Process, TempDir)> {
    let directory = TempDir::with_prefix("postino-slapd-")?;
    let schemas = ["core", "cosine", "inetorgperson"]
        .map(|name| format!("include /etc/ldap/schema/{name}.schema\n"));
    let config = format!(
        "{}modulepath /usr/lib/ldap\nmoduleload back_mdb\ndatabase mdb\nsuffix o=test\ndirectory {}\ndbnosync\n",
        schemas.concat(),
        directory.path().display(),
    );
    let file = directory.path().join("slapd.conf").display().to_string();
    fs::write(&file, config)?;
    let entries = format!(
        "dn: o=test\nobjectClass: organization\no: test\n\n\
         dn: cn=reader,o=test\nobjectClass: person\ncn: reader\nsn: reader\nuserPassword: {READER_PASSWORD}\n\n\
         dn: cn=paul,o=test\nobjectClass: inetOrgPerson\ncn: paul\nsn: Page\nmail: {PAUL}\n\
         userPassword: {PASSWORD}\nentryUUID: 00000000-0000-4000-8000-000000000001\n\n\
         dn: cn=staff,o=test\nobjectClass: groupOfNames\nobjectClass: extensibleObject\ncn: staff\n\
         mail: staff@ldap.test\nmember: cn=paul,o=test\nentryUUID: 00000000-0000-4000-8000-000000000002\n"
    );
    run_with("/usr/sbin/slapadd", &["-f", &file], entries.as_bytes())
        .await?
        .success()?;
    // slapd sizes its tables by the limit of open files.
    let mut command = Command::new("prlimit");
    command.args([
        "--nofile=1024",
        "/usr/sbin/slapd",
        "-d",
        "none",
        "-f",
        &file,
    ]);
    command.args(["-h", &format!("ldap://{PEERS}:{PORT}")]);
    let process = Process::start(&mut command, &directory.path().join("log"))?;
    let connect = async || TcpStream::connect((PEERS, PORT)).await.ok();
    let listens = until("slapd listens", seconds(60), connect).await;
    listens.with_context(|| process.output())?;
    Ok((process, directory))
}
