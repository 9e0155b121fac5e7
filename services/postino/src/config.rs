//! All settings: the services' own sections put together, and the layers they come from.

pub(crate) mod certificates;
mod digests;
mod docs;
mod files;
mod fit;
mod groups;
pub(crate) mod in_force;
pub(crate) mod public;
mod readers;
mod reference;
mod roles;
mod sample;
mod slips;
mod spelling;
pub(crate) mod views;
pub(crate) mod watched;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use postino_access::AccessConfig;
use postino_client::{
    DirectoryConfig, IngressClientConfig, RoutingClientConfig, StoreClientConfig,
};
use postino_command::output;
use postino_command::target::DEFAULT_DATA;
use postino_config::objective::ObjectiveConfig;
use postino_config::outbound::OutboundConfig;
use postino_config::reports::ReportsConfig;
use postino_config::{AuthConfig, ConfigError, ENVIRONMENT_PREFIX, GrpcConfig, Layers, TlsConfig};
use postino_ingress::{InboundConfig, IngressConfig, RelayConfig};
use postino_net::NetConfig;
use postino_queue::QueueConfig;
use postino_routing::RoutingConfig;
use postino_store::{
    ArchiveConfig, BalancerConfig, EncryptionConfig, ObjectStorageConfig, QuotaConfig,
    RecoveryConfig, StoreConfig, UpgradeConfig,
};
use postino_telemetry::TelemetryConfig;
use postino_types::Domain;
use postino_web::acme::AcmeConfig;
use postino_web::{DavConfig, JmapConfig, WebConfig};
use serde::{Deserialize, Serialize};

use crate::cli::{ConfigAction, RunArgs};
use crate::listen::{Listen, ListenConfig};
use public::PublicConfig;

/// What to do about a setting that is refused.
pub(crate) const NEXT_STEP: &str =
    "postino config reference describes each setting; the changelog lists the renamed ones";

const NOTHING_CHECKED: &str = "no file was read, so only the defaults were checked; name the file, as in: \
    postino config check /etc/postino/postino.toml";

/// Added to the default log filter in `dev`. These modules log a line for each shard, some of them
/// seconds after the start, which would scroll the banner away.
const DEV_QUIET: &str =
    ",postino_queue::shard::leases=warn,postino_store_placement::conductor=warn";

/// Every setting of every role.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Config {
    /// This host's name in greetings, trace headers and DSNs; empty: the system's host name.
    pub(crate) hostname: String,
    /// The directory for data and `ports.json`; empty: `postino-data`.
    pub(crate) data: PathBuf,
    pub(crate) listen: ListenConfig,
    pub(crate) public: PublicConfig,
    pub(crate) store: StoreConfig,
    pub(crate) upgrade: UpgradeConfig,
    pub(crate) object_storage: ObjectStorageConfig,
    pub(crate) archive: ArchiveConfig,
    pub(crate) encryption: EncryptionConfig,
    pub(crate) quota: QuotaConfig,
    pub(crate) recovery: RecoveryConfig,
    pub(crate) balancer: BalancerConfig,
    pub(crate) store_client: StoreClientConfig,
    pub(crate) directory: DirectoryConfig,
    pub(crate) routing: RoutingConfig,
    pub(crate) routing_client: RoutingClientConfig,
    pub(crate) queue: QueueConfig,
    pub(crate) outbound: OutboundConfig,
    pub(crate) reports: ReportsConfig,
    pub(crate) objective: ObjectiveConfig,
    pub(crate) ingress: IngressConfig,
    pub(crate) inbound: InboundConfig,
    pub(crate) ingress_client: IngressClientConfig,
    pub(crate) access: AccessConfig,
    pub(crate) web: WebConfig,
    pub(crate) jmap: JmapConfig,
    pub(crate) dav: DavConfig,
    pub(crate) auth: AuthConfig,
    pub(crate) tls: TlsConfig,
    pub(crate) acme: AcmeConfig,
    pub(crate) net: NetConfig,
    pub(crate) grpc: GrpcConfig,
    pub(crate) telemetry: TelemetryConfig,
    /// The times and sizes whose unit is probably a mistake. It is no setting, so it has a visibility
    /// that `docs` passes over.
    #[serde(skip)]
    pub(super) slips: slips::Slips,
}

impl Config {
    /// The settings of all layers: file, environment, `--set`, and the flags that have a name of
    /// their own, which win.
    pub(crate) fn load(arguments: &RunArgs) -> Result<Self> {
        let mut config = layered(arguments.config.as_deref(), &arguments.set)?;
        config.take_flags(arguments);
        config.check()?;
        Ok(config)
    }

    /// The same for `dev`, where the relay and LMTP listeners serve loopback unless the settings name
    /// other networks.
    pub(crate) fn load_for_dev(arguments: &RunArgs) -> Result<Self> {
        let mut config = layered_on(dev_layers()?, arguments.config.as_deref(), &arguments.set)?;
        config.take_flags(arguments);
        let IngressConfig { relay, lmtp, .. } = &mut config.ingress;
        for networks in [&mut relay.networks, &mut lmtp.networks] {
            if networks.is_empty() {
                *networks = postino_config::loopback();
            }
        }
        if relay.sender_domains.is_empty() {
            relay.sender_domains.push(RelayConfig::HOSTED.to_owned());
        }
        relay.check()?;
        lmtp.check()?;
        config.web.console.get_or_insert(true);
        config.check()?;
        Ok(config)
    }

    /// Whether `dev` runs with its own log filter, because the settings name none.
    pub(crate) fn has_dev_log_filter(&self) -> bool {
        self.telemetry.log == TelemetryConfig::default().log + DEV_QUIET
    }

    fn take_flags(&mut self, arguments: &RunArgs) {
        let listen = &mut self.listen;
        for (flag, setting) in [
            (arguments.smtp, &mut listen.smtp),
            (arguments.submission, &mut listen.submission),
            (arguments.submissions, &mut listen.submissions),
            (arguments.imap, &mut listen.imap),
            (arguments.imaps, &mut listen.imaps),
            (arguments.pop3, &mut listen.pop3),
            (arguments.pop3s, &mut listen.pop3s),
            (arguments.account, &mut listen.account),
            (arguments.http, &mut listen.http),
            (arguments.admin, &mut listen.admin),
        ] {
            if let Some(address) = flag {
                *setting = Listen::At(address);
            }
        }
        if let Some(address) = arguments.web {
            listen.web = Some(Listen::At(address));
        }
        listen.relay = arguments.relay.map(Listen::At).or(listen.relay);
        listen.managesieve = arguments.managesieve.map(Listen::At).or(listen.managesieve);
        listen.lmtp = arguments.lmtp.map(Listen::At).or(listen.lmtp);
        if let Some(data) = &arguments.data {
            self.data.clone_from(data);
        }
        if let Some(hostname) = &arguments.hostname {
            self.hostname.clone_from(hostname);
        }
        if let Some(server) = arguments.dns {
            self.routing.dns = Some(server);
        }
        self.routing.routes.extend(arguments.route.iter().cloned());
    }

    /// Checks what the types cannot, before a port is bound.
    fn check(&self) -> Result<()> {
        self.slips.check()?;
        host_name(&self.hostname)?;
        self.store.check()?;
        self.object_storage.check()?;
        self.archive.check()?;
        self.encryption.check()?;
        self.quota.check()?;
        self.balancer.check()?;
        self.store_client.check()?;
        self.directory.check()?;
        self.routing.check()?;
        self.routing_client.check()?;
        self.queue.check()?;
        self.outbound.check()?;
        postino_queue::check_token_urls(&self.outbound)?;
        self.reports.check()?;
        self.objective.check()?;
        self.ingress.check()?;
        self.inbound.check()?;
        if let Some(Listen::At(_)) = self.listen.relay {
            self.ingress.relay.check()?;
        }
        if let Some(Listen::At(_)) = self.listen.lmtp {
            self.ingress.lmtp.check()?;
        }
        self.access.check()?;
        self.auth.check()?;
        self.tls.check()?;
        self.web.check()?;
        self.public.check()?;
        anyhow::ensure!(
            self.listen.console == Listen::Off || self.web.console != Some(false),
            "listen.console must be \"off\" while web.console is false"
        );
        self.acme.check(&self.hostname, &self.tls)?;
        self.net.check()?;
        self.grpc.check()?;
        self.telemetry.check()?;
        self.telemetry.check_receiver()?;
        fit::check(self)?;
        if let Listen::At(address) = self.listen.admin {
            self.grpc.check_bind(address)?;
        }
        Ok(())
    }
}

/// This host's name, from the setting `hostname`.
pub(crate) fn host_name(setting: &str) -> Result<Domain> {
    if !setting.is_empty() {
        return setting
            .parse()
            .with_context(|| format!("hostname {setting:?}"));
    }
    let system = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    // A system whose name is none in the DNS's sense still has this one.
    system
        .trim()
        .parse()
        .or_else(|_| "localhost".parse())
        .context("localhost")
}

/// The data directory, from the setting `data`.
pub(crate) fn data_directory(setting: &Path) -> &Path {
    match setting.as_os_str().is_empty() {
        true => Path::new(DEFAULT_DATA),
        false => setting,
    }
}

/// The defaults of `dev`.
fn dev_layers() -> Result<Layers> {
    let log = TelemetryConfig::default().log + DEV_QUIET;
    Ok(Layers::new().text("postino dev", &format!("telemetry.log = {log:?}"))?)
}

fn layered(file: Option<&Path>, set: &[String]) -> Result<Config> {
    layered_on(Layers::new(), file, set)
}

fn layered_on(mut layers: Layers, file: Option<&Path>, set: &[String]) -> Result<Config> {
    if let Some(file) = file {
        layers = layers.file(file)?;
    }
    layers = layers.environment(settings_in(std::env::vars_os())?)?;
    for assignment in set {
        layers = layers.set(assignment)?;
    }
    let built = layers.build_with_written::<Config>();
    let (mut config, written) = built.map_err(spelling::with_suggestion)?;
    let is_set = |key: &str| written.get("queue").is_some_and(|it| it.get(key).is_some());
    config.queue.fit_defaults(is_set, config.store.lease_limit);
    config.slips = slips::find(written)?;
    config.public.inherit(&config.web);
    Ok(config)
}

/// The settings in the environment. They must be text; what other programs keep there need not be.
fn settings_in(
    environment: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<(String, String)>, ConfigError> {
    let named = environment.map(|(name, value)| (name.to_string_lossy().into_owned(), value));
    let ours = named.filter(|(name, _)| name.starts_with(ENVIRONMENT_PREFIX));
    let text = |(name, value): (String, OsString)| match value.into_string() {
        Ok(value) => Ok((name, value)),
        Err(_) => Err(ConfigError::Syntax {
            origin: name,
            message: "it is not UTF-8".to_owned(),
        }),
    };
    ours.map(text).collect()
}

/// `postino config`.
pub(crate) fn run(action: ConfigAction, json: bool) -> Result<()> {
    match action {
        ConfigAction::Default if json => output::done(true, "", &Config::default()),
        ConfigAction::Default => output::line(&sample::sample()?.trim_end()),
        ConfigAction::Reference if json => output::rows(true, &[], &reference::settings()?),
        ConfigAction::Reference => output::line(&reference::reference()?.trim_end()),
        ConfigAction::Readers => readers::print(json),
        ConfigAction::Show { data, changed } => {
            let mut shown =
                in_force::InForce::read(data_directory(data.unwrap_or_default().as_ref()))?;
            shown.settings.retain(|it| it.changed || !changed);
            output::done(json, &shown.to_string(), &shown);
        }
        ConfigAction::Check {
            file,
            config,
            set,
            no_files,
            strict,
            roles,
        } => {
            let file = file.or(config);
            let config = check(file.as_deref(), &set)?;
            roles::check(&config, &roles)?;
            let files::Opened { skipped, served } = match no_files {
                true => files::Opened::default(),
                false => files::check(&config)?,
            };
            for path in &skipped {
                output::aside(&format_args!(
                    "warning: {} was not checked: its directory does not exist. The systemd unit, \
                     Compose or the Helm chart provides it at start.",
                    path.display()
                ));
            }
            let served = certificates::predicted(&config, &roles, served).unwrap_or_default();
            let mut warnings = config.slips.warnings.clone();
            if file.is_none() && set.is_empty() && settings_in(std::env::vars_os())?.is_empty() {
                warnings.push(NOTHING_CHECKED.to_owned());
            }
            warnings.extend(certificates::warnings(
                &served,
                std::time::SystemTime::now(),
            ));
            warnings.extend(config.routing.warnings());
            warnings.extend(config.ingress.relay.warnings());
            output::warnings(&warnings);
            let is_clean = warnings.is_empty() && skipped.is_empty();
            anyhow::ensure!(is_clean || !strict, "--strict accepts no warning");
            let mut good = serde_json::json!({ "good": true });
            if !warnings.is_empty() {
                good["warnings"] = warnings.into();
            }
            if !skipped.is_empty() {
                good["unchecked_files"] = serde_json::to_value(skipped)?;
            }
            output::done(json, "the configuration is valid", &good);
        }
    }
    Ok(())
}

/// Fails if a process would not start with these settings.
pub(crate) fn check(file: Option<&Path>, set: &[String]) -> Result<Config> {
    let config = layered(file, set)?;
    config.check()?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    /// One in Latin-1 ended each start with a panic.
    #[test]
    fn only_settings_must_be_text_in_the_environment() {
        let read = |name: &str| {
            let odd = OsString::from_vec(b"M\xfcller".to_vec());
            settings_in([(OsString::from(name), odd)].into_iter())
        };
        assert!(read("FULL_NAME").is_ok_and(|found| found.is_empty()));
        let refused = read("POSTINO__DATA").expect_err("no text").to_string();
        assert!(refused.starts_with("POSTINO__DATA: "), "{refused}");
    }

    #[test]
    fn the_defaults_are_good() -> Result<()> {
        Config::default().check()
    }

    #[test]
    fn an_explicit_log_filter_applies_in_dev() -> Result<()> {
        assert!(layered_on(dev_layers()?, None, &[])?.has_dev_log_filter());
        let log = TelemetryConfig::default().log;
        let config = layered_on(dev_layers()?, None, &[format!("telemetry.log={log}")])?;
        assert_eq!(config.telemetry.log, log);
        Ok(())
    }

    #[test]
    fn only_an_omitted_lease_ttl_depends_on_other_settings() -> Result<()> {
        for (assignment, seconds) in [
            ("queue.lease_ttl=7s", 7),
            ("store.lease_limit=10s", 10),
            ("store.lease_limit=8s", 7),
        ] {
            let config = check(
                None,
                &["queue.lease_margin=3s", assignment].map(String::from),
            )?;
            assert_eq!(config.queue.terms().ttl.as_secs(), seconds, "{assignment}");
        }
        Ok(())
    }

    #[test]
    fn an_open_grpc_port_is_refused() {
        let mut config = Config::default();
        config.listen.admin = Listen::At(SocketAddr::from(([0, 0, 0, 0], 1)));
        assert!(
            config
                .check()
                .is_err_and(|error| error.to_string().contains("insecure"))
        );
    }
}
