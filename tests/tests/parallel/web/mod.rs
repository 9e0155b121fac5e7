//! The web listener: the files that it serves, their DNS records, and certificates by ACME.

mod acme;
mod files;
mod renewal;

use std::net::SocketAddr;

use anyhow::{Context, Result};
use postino_tests::program::run;

pub(crate) const MAIL_EXPIRY: &str =
    r#"postino_certificate_expiry_timestamp_seconds{certificate="mail"}"#;

/// The status and the body of a request by curl.
async fn curl(url: &str, arguments: &[&str]) -> Result<(u16, String)> {
    let fixed = ["-sS", "--noproxy", "*", "-w", "\n%{http_code}", url];
    let printed = run("curl", &[&fixed, arguments].concat())
        .await?
        .success()?;
    let (body, status) = printed.rsplit_once('\n').context("a status")?;
    Ok((status.parse()?, body.to_owned()))
}

/// The value of a series in `/metrics`.
pub(crate) async fn metric(http: SocketAddr, series: &str) -> Option<u64> {
    let (_, text) = curl(&format!("http://{http}/metrics"), &[]).await.ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    value?.parse().ok()
}
