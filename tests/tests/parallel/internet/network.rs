//! Namespaces in which nothing but the test's own servers can be reached. Needs root.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};

use anyhow::Result;
use postino_tests::namespaces;
use postino_tests::program::run;
use tempfile::NamedTempFile;

pub(crate) const POSTINO: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 10));
pub(crate) const REMOTE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 20));
pub(crate) const FORGER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 30));
pub(crate) const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Runs the test `name` again in namespaces that have these addresses, and `body` there.
pub(crate) async fn isolated(name: &str, body: impl Future<Output = Result<()>>) -> Result<()> {
    let configured = async {
        configure().await?;
        body.await
    };
    namespaces::isolated(name, configured).await
}

async fn configure() -> Result<()> {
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
