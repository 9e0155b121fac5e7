//! What only some roles refuse at their start, as far as it needs no file: `postino config check --roles`.

use std::net::SocketAddr;

use anyhow::{Context as _, Result, bail, ensure};
use postino_telemetry::Role;

use super::Config;
use super::views::Views;
use crate::listen::{self, Listen};

/// Fails if a process with these roles would not start. Without roles, it checks nothing.
pub(super) fn check(config: &Config, roles: &[Role]) -> Result<()> {
    let views = Views::new(config.clone(), roles);
    let Some(process) = &views.process else {
        return Ok(());
    };
    if let Some(store) = &views.store {
        ensure!(
            process.listen_admin != Listen::Off,
            "a store needs its gRPC port: listen.admin"
        );
        store
            .object_storage
            .check_access()
            .context("object_storage")?;
        let archive = store.archive.bucket_settings();
        archive.check_access().context("archive")?;
    }
    let mut listeners = listen::wanted(process, &views);
    if let Listen::At(address) = process.listen_admin {
        listeners.push(("admin", address));
    }
    while let Some((name, address)) = listeners.pop() {
        let clashes = |other| occupies(address, other) || occupies(other, address);
        if let Some((other, _)) = listeners.iter().find(|it| clashes(it.1)) {
            bail!(
                "listen.{other} and listen.{name} both use port {}",
                address.port()
            );
        }
    }
    Ok(())
}

/// Whether a listener at `bound` takes the address `other`. One at `[::]` serves IPv4, too.
fn occupies(bound: SocketAddr, other: SocketAddr) -> bool {
    let is_wildcard = bound.ip().is_unspecified() && (bound.is_ipv6() || other.is_ipv4());
    bound.port() != 0 && bound.port() == other.port() && (is_wildcard || bound == other)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The only role that refuses the settings, a word of its error, and the settings.
    const REFUSED: &str = "\
store listen.admin listen.admin=off
store region object_storage.url=s3://mail object_storage.region=z\u{fc}rich
store virtual-hosted archive.url=s3://mail/log archive.endpoint=http://127.0.0.1:1 archive.virtual_hosted=true
ingress listen.smtp listen.smtp=[::]:2587
access listen.imap listen.imap=127.0.0.1:2090
nobody - listen.imap=127.0.0.1:2525 listen.pop3=[::1]:25 listen.pop3s=0.0.0.0:25
nobody - listen.http=127.0.0.1:0 listen.admin=127.0.0.1:0 object_storage.url=s3://mail";

    #[test]
    fn the_check_refuses_only_the_role_that_would_not_start() -> Result<()> {
        for line in REFUSED.lines() {
            let words = Vec::from_iter(line.split(' ').map(String::from));
            let config = crate::config::check(None, &words[2..])?;
            for role in Role::ALL {
                let error = check(&config, &[role]).err().map(|it| format!("{it:#}"));
                let is_named = error.as_ref().map(|it| it.contains(&words[1]));
                let expected = (role.as_str() == words[0]).then_some(true);
                assert_eq!(is_named, expected, "{role:?}, {line}: {error:?}");
            }
        }
        Ok(())
    }
}
