//! Namespaces in which nothing but the test's own servers can be reached. Needs root.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Result, ensure};
use postino_tests::program::run;
use tempfile::NamedTempFile;
use tokio::process::Command;

pub(crate) const POSTINO: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 10));
pub(crate) const REMOTE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 20));
pub(crate) const FORGER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 30));
pub(crate) const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Set in the process that runs in the namespaces.
const INSIDE: &str = "POSTINO_TEST_ISOLATED";

/// Runs the test `name` again in new network, mount and PID namespaces, and `body` there. Every
/// daemon ends with that process.
pub(crate) async fn isolated(name: &str, body: impl Future<Output = Result<()>>) -> Result<()> {
    if std::env::var_os(INSIDE).is_some() {
        configure().await?;
        return body.await;
    }
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount-proc", "--pid", "--kill-child"]);
    command.arg(std::env::current_exe()?);
    command.args(["--exact", name]).env(INSIDE, "1");
    let output = command.kill_on_drop(true).output().await?;
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    // Indented, so that the inner "test result:" line is not counted as a test of its own.
    ensure!(
        output.status.success() && printed.contains("ok. 1 passed"),
        "{}",
        printed.replace('\n', "\n  ")
    );
    Ok(())
}

async fn configure() -> Result<()> {
    // Not with `run`, which starts a name server on loopback.
    let mut up = Command::new("ip");
    let status = up.args(["link", "set", "lo", "up"]).status().await?;
    ensure!(status.success(), "ip link set lo up: {status}");
    for address in [POSTINO, REMOTE, FORGER] {
        ip(&format!("address add {address} dev lo")).await?;
    }
    // A connection to a local address would otherwise come from that same address.
    for (to, from) in [(REMOTE, POSTINO), (POSTINO, REMOTE)] {
        ip(&format!("route replace local {to} dev lo src {from}")).await?;
    }
    let resolver = NamedTempFile::new()?;
    fs::write(&resolver, format!("nameserver {LOOPBACK}\n"))?;
    let path = resolver.path().to_string_lossy();
    // Postfix reads it as an unprivileged user.
    run("chmod", &["644", &path]).await?.success()?;
    let mount = ["--bind", &path, "/etc/resolv.conf"];
    run("mount", &mount).await?.success()?;
    Ok(())
}

async fn ip(arguments: &str) -> Result<()> {
    let arguments: Vec<&str> = arguments.split(' ').collect();
    run("ip", &arguments).await?.success()?;
    Ok(())
}
