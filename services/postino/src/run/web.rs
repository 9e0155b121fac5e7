//! The web listener and ACME in this process.

use anyhow::{Context as _, Result};
use postino_client::IngressClient;
use postino_net::{LetterMemory, NetworkRate};
use postino_telemetry::{Role, role};
use postino_web::acme::{Challenge, Follower, Renewal};
use postino_web::{Backends, Egress, Port, Ports, Site, Surroundings, WebConfig};

use super::process::Process;
use super::tiers::Place;
use crate::config::public::PublicConfig;
use crate::config::views::{AccessSettings, CertificateSettings};
use crate::demo::Links;
use crate::listen::ListenConfig;

/// The listener's port in `dev`.
const DEV_PORT: u16 = 2480;
/// Web mail, JMAP and the console get this multiple of `access.rates.network_requests`.
const APPLICATION_RATE: u32 = 20;

/// Binds the listener unless `listen.web` is set: at its default port, or at a free one.
pub(super) fn bind_for_dev(process: &mut Process, listen: &ListenConfig) -> Result<()> {
    process.bind_unless_set("web", listen.web, DEV_PORT)
}

/// Stores the policy id now, so that `domain dns` is complete as soon as `dev` is ready.
pub(super) async fn publish(process: &Process, config: &WebConfig, public: &PublicConfig) {
    // The task that `start` has spawned keeps trying.
    let _ = site(process, config, public).publish(&process.store).await;
}

/// Starts the parts that the access role's settings call for.
pub(super) fn start(
    process: &mut Process,
    config: &AccessSettings,
    certificates: &CertificateSettings,
    memory: LetterMemory,
) -> Result<()> {
    // Also without a listener, since `postino trace` needs `web.jaeger_url`.
    let publishing =
        site(process, &config.web, &config.public).keep_published(process.store.clone());
    until_stopped(process, "web records", role(Role::Access, publishing));
    let ports = Ports {
        web: port(process, &config.web, "web")?,
        console: port(process, &config.web, "console")?,
    };
    let is_https = ports.web.as_ref().map(|web| web.tls.is_some());
    if ports.web.is_some() || ports.console.is_some() {
        let surroundings = surroundings(process, config)?;
        let egress = Egress::new(&config.web.egress).context("web.egress.ca_file")?;
        let protocols = (
            config
                .jmap
                .clone()
                .with_sieve_redirects(config.sieve_redirects),
            config.dav.clone(),
        );
        let config = config.web.clone();
        let shutdown = process.tiers.shutdown(Place::Front);
        process.tiers.spawn(Place::Front, "web", async move {
            let serving = postino_web::serve(
                config,
                ports,
                surroundings,
                egress,
                protocols,
                memory,
                shutdown,
            );
            role(Role::Access, serving).await;
            anyhow::Ok(())
        });
    }
    match (config.acme.enabled, is_https) {
        (true, Some(true)) => renew(process, config, certificates, Challenge::TlsAlpn01),
        (true, Some(false)) => renew(process, config, certificates, Challenge::Http01),
        (true, None) => {
            tracing::warn!("listen.web is off, so this process orders no ACME certificate");
            Ok(())
        }
        _ => Ok(()),
    }
}

fn port(process: &mut Process, config: &WebConfig, name: &'static str) -> Result<Option<Port>> {
    let Some(listener) = process.listeners.take(name) else {
        return Ok(None);
    };
    let is_https = config.is_https(listener.local_addr()?);
    let tls = is_https.then(|| process.tls()).transpose()?;
    Ok(Some(Port { listener, tls }))
}

fn site(process: &Process, config: &WebConfig, public: &PublicConfig) -> Site {
    let (mut config, hosts) = (config.clone(), public.mx_hosts());
    let mx = hosts.first().and_then(|name| name.parse().ok());
    if config.mta_sts.mx.is_empty() {
        config.mta_sts.mx = hosts;
    }
    // Mail clients are also told the listeners of other processes.
    let listeners = public.listeners(&[], process.listeners.addresses());
    let [web, console] = ["web", "console"].map(|name| process.listeners.address(name));
    Site::new(&config, mx.as_ref().unwrap_or(&process.hostname))
        .offering(&listeners)
        .listening_at(&config, web, console)
}

fn surroundings(process: &Process, config: &AccessSettings) -> Result<Surroundings> {
    let mut ingress = config.ingress_client.clone();
    if process.has(Role::Ingress) && ingress.endpoints.is_empty() {
        ingress.endpoints.extend(process.endpoint.clone());
    }
    let rates = &config.access.rates;
    let rate = |limit| NetworkRate::per_minute(limit, &rates.exempt);
    Ok(Surroundings {
        site: site(process, &config.web, &config.public),
        directory: process.directory.clone(),
        backends: Backends {
            authenticator: process.authenticator()?,
            ingress: IngressClient::new(ingress, process.channels.clone()),
            routing: process.routing.clone(),
            hostname: process.hostname.to_string(),
            message_size: config.message_size.get(),
            copies: process.copies.clone(),
        },
        net: config.net.clone(),
        plaintext: config.plaintext,
        connections: rate(rates.network_connections),
        requests: rate(rates.network_requests),
        application_requests: rate(rates.network_requests.saturating_mul(APPLICATION_RATE)),
        registry: process.registry.clone(),
    })
}

/// Where `dev` serves web mail and the console.
pub(super) fn links(process: &Process, config: &WebConfig) -> Links {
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

/// Serves the certificate that any access process obtains by ACME.
pub(super) fn follow(process: &mut Process, config: &CertificateSettings) -> Result<()> {
    let (store, readiness) = (process.store.clone(), process.readiness.clone());
    let (data, keyring) = (process.data.path(), process.keyring.clone());
    let follower = Follower::new(store, process.tls()?, data, readiness, keyring);
    let follower = follower.with_rsa(config.acme_rsa);
    let following = follower.run(config.tls.reload.get());
    until_stopped(process, "acme certificate", following);
    Ok(())
}

fn renew(
    process: &mut Process,
    config: &AccessSettings,
    certificates: &CertificateSettings,
    challenge: Challenge,
) -> Result<()> {
    let mut names = vec![process.hostname.to_string()];
    names.extend(
        certificates
            .tls
            .names
            .iter()
            .chain(config.public.hostnames())
            .cloned(),
    );
    let (acme, store) = (config.acme.clone(), process.store.clone());
    let renewal = Renewal::new(acme, store, challenge, &names, &process.registry);
    let renewing = renewal
        .context("acme.ca_file")?
        .with_domains(process.routing.clone(), &process.registry)
        .run(certificates.tls.reload.get());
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
