//! The web listener and ACME in this process.

use anyhow::{Context as _, Result};
use postino_client::IngressClient;
use postino_net::NetworkRate;
use postino_telemetry::{Role, role};
use postino_web::acme::{Challenge, Follower, Renewal};
use postino_web::{Backends, Egress, Port, Ports, Site, Surroundings};

use super::process::Process;
use super::tiers::Place;
use crate::demo::Links;

/// The listener's port in `dev`.
const DEV_PORT: u16 = 2480;
/// Web mail, JMAP and the console get this multiple of `access.rates.network_requests`.
const APPLICATION_RATE: u32 = 20;

/// Binds the listener unless `listen.web` is set: at its default port, or at a free one.
pub(super) fn bind_for_dev(process: &mut Process) -> Result<()> {
    process.bind_unless_set("web", process.config.listen.web, DEV_PORT)
}

/// Stores the policy id now, so that `domain dns` is complete as soon as `dev` is ready.
pub(super) async fn publish(process: &Process) {
    let [web, console] = ["web", "console"].map(|name| process.listeners.address(name));
    if web.or(console).is_some() {
        let config = &process.config.web;
        let site = Site::new(config, &process.hostname).listening_at(config, web, console);
        // The listener keeps trying.
        let _ = site.publish(&process.store).await;
    }
}

/// Starts the parts that this process's roles and settings call for.
pub(super) fn start(process: &mut Process) -> Result<()> {
    let uses_acme = process.config.acme.enabled;
    if uses_acme && (process.has(Role::Ingress) || process.has(Role::Access)) {
        follow(process)?;
    }
    let ports = Ports {
        web: port(process, "web")?,
        console: port(process, "console")?,
    };
    let is_https = ports.web.as_ref().map(|web| web.tls.is_some());
    if ports.web.is_some() || ports.console.is_some() {
        let (config, surroundings) = (process.config.web.clone(), surroundings(process)?);
        let egress = Egress::new(&process.config.web_egress).context("web_egress.ca_file")?;
        let (jmap, memory) = (process.config.jmap.clone(), process.access_memory.clone());
        let shutdown = process.tiers.shutdown(Place::Front);
        process.tiers.spawn(Place::Front, "web", async move {
            let serving = postino_web::serve_sharing(
                config,
                ports,
                surroundings,
                egress,
                jmap,
                memory,
                shutdown,
            );
            role(Role::Access, serving).await;
            anyhow::Ok(())
        });
    }
    match (uses_acme, is_https) {
        (true, Some(true)) => renew(process, Challenge::TlsAlpn01),
        (true, Some(false)) => renew(process, Challenge::Http01),
        (true, None) if process.has(Role::Access) => {
            tracing::warn!("listen.web is off, so this process orders no ACME certificate");
            Ok(())
        }
        _ => Ok(()),
    }
}

fn port(process: &mut Process, name: &'static str) -> Result<Option<Port>> {
    let Some(listener) = process.listeners.take(name) else {
        return Ok(None);
    };
    let is_https = process.config.web.is_https(listener.local_addr()?);
    let tls = is_https.then(|| process.tls()).transpose()?;
    Ok(Some(Port { listener, tls }))
}

fn surroundings(process: &Process) -> Result<Surroundings> {
    let config = &process.config;
    let rates = &config.access.rates;
    let rate = |limit| NetworkRate::per_minute(limit, &rates.exempt);
    Ok(Surroundings {
        site: Site::new(&config.web, &process.hostname),
        directory: process.directory.clone(),
        backends: Backends {
            authenticator: process.authenticator()?,
            ingress: IngressClient::new(config.ingress_client.clone(), process.channels.clone()),
            routing: process.routing.clone(),
            hostname: process.hostname.to_string(),
            message_size: config.ingress.max_size.get(),
            copies: process.copies.clone(),
        },
        net: config.net.clone(),
        connections: rate(rates.network_connections),
        requests: rate(rates.network_requests),
        application_requests: rate(rates.network_requests.saturating_mul(APPLICATION_RATE)),
        registry: process.registry.clone(),
    })
}

/// Where `dev` serves web mail and the console.
pub(super) fn links(process: &Process) -> Links {
    let config = &process.config.web;
    let url = |name| {
        let mut address = process.listeners.address(name)?;
        let scheme = if config.is_https(address) {
            "https"
        } else {
            "http"
        };
        if address.ip().is_unspecified() {
            address.set_ip([127, 0, 0, 1].into());
        }
        Some(format!("{scheme}://{address}/"))
    };
    let console = url("console").or_else(|| url("web"));
    let console = console.filter(|_| config.console == Some(true));
    Links {
        mail: url("web").filter(|_| config.mail),
        console: console.map(|url| url + "admin"),
    }
}

fn follow(process: &mut Process) -> Result<()> {
    let (store, readiness) = (process.store.clone(), process.readiness.clone());
    let (data, keyring) = (process.data.path(), process.keyring.clone());
    let follower = Follower::with_keyring(store, process.tls()?, data, readiness, keyring);
    let follower = follower.with_rsa(process.config.tls_extra.acme_rsa);
    let following = follower.run(process.config.tls.reload.get());
    until_stopped(process, "acme certificate", following);
    Ok(())
}

fn renew(process: &mut Process, challenge: Challenge) -> Result<()> {
    let config = &process.config;
    let mut names = vec![process.hostname.to_string()];
    names.extend(
        config
            .tls
            .names
            .iter()
            .chain(config.web.hostnames())
            .cloned(),
    );
    let (acme, store) = (config.acme.clone(), process.store.clone());
    let renewal = Renewal::new(acme, store, challenge, &names, &process.registry);
    let renewing = renewal
        .context("acme.ca_file")?
        .with_rsa(config.tls_extra.acme_rsa)
        .run(config.tls.reload.get());
    until_stopped(process, "acme renewal", role(Role::Access, renewing));
    Ok(())
}

pub(super) fn until_stopped(
    process: &mut Process,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let shutdown = process.tiers.shutdown(Place::Front);
    process.tiers.spawn(Place::Front, name, async move {
        shutdown.until_begun(task).await;
        anyhow::Ok(())
    });
}
