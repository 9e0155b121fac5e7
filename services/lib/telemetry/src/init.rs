//! Starting logs and traces of a process.

use std::io::IsTerminal;
use std::sync::atomic::{AtomicBool, Ordering};

use postino_config::{Duration, SettingError};
use serde::{Deserialize, Serialize};
use tracing::{Level, Metadata};
use tracing_subscriber::filter::{EnvFilter, FilterExt, filter_fn};
use tracing_subscriber::fmt::format;
use tracing_subscriber::fmt::writer::MakeWriterExt as _;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, fmt};

use crate::current::span_of;
use crate::export::{Exporters, environment};
use crate::filter::{LogFilter, Reloadable};
use crate::json::Traced;
use crate::live::{Controls, LiveSettings};
use crate::metrics::Registry;
use crate::one_line::OneLine;
use crate::recording::{Recording, UNLOGGED};
use crate::role::Role;
use crate::sampler::Share;
use crate::subscriber::Layers;

/// Whether a [`Quiet`] exists.
static IS_QUIET: AtomicBool = AtomicBool::new(false);

/// The setting `telemetry.log_addresses`.
static LOGS_ADDRESSES: AtomicBool = AtomicBool::new(false);

/// While it exists, the log has only warnings and errors. A process has at most one.
#[derive(Debug)]
#[must_use = "the log is quiet until this is dropped"]
pub struct Quiet(());

impl Quiet {
    /// May be called before [`init`].
    pub fn begin() -> Self {
        IS_QUIET.store(true, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for Quiet {
    fn drop(&mut self) {
        IS_QUIET.store(false, Ordering::Relaxed);
    }
}

/// How logs look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// A line of text per event.
    #[default]
    Text,
    /// A JSON object per event, with trace_id and span_id where spans are exported.
    Json,
}

/// Section `[telemetry]`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TelemetryConfig {
    /// The log filter, as `tracing` directives: "info", "info,postino_queue=debug". Admin actions
    /// are always logged, under the target "audit". A change in the file needs no restart.
    pub log: String,
    /// "text" or "json"; logs go to standard error.
    pub format: LogFormat,
    /// The OTLP receiver for spans, http://HOST:PORT or https://HOST:PORT. Empty: the variables
    /// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT and OTEL_EXPORTER_OTLP_ENDPOINT; without them, nothing is
    /// exported. The protocol is gRPC unless OTEL_EXPORTER_OTLP_PROTOCOL is http/protobuf.
    pub otlp_endpoint: String,
    /// The fraction of messages' traces that is exported, 0 to 1. A trace with a failure or deferral is
    /// also exported, by the process that sees it and by those it calls afterwards. A change in the file
    /// needs no restart.
    pub sampling: f64,
    /// Maximum buffered spans of traces that are not sampled so far. A span takes about 500 bytes.
    pub held_spans: usize,
    /// Whether spans include full sender and recipient addresses instead of only their domains.
    pub addresses: bool,
    /// Maximum spans per role that wait for export. Further spans are dropped.
    pub export_queue: usize,
    /// How long spans are batched before export.
    pub export_interval: Duration,
    /// Timeout for one export.
    pub export_timeout: Duration,
    /// Whether the log lines of tracking events also have the full addresses of sender, recipients and user.
    pub log_addresses: bool,
    /// The exported fraction of the traces of mailbox access, logins and periodic work, 0 to 1. Unset:
    /// 0.001, or `telemetry.sampling` if that is lower. A change in the file needs no restart.
    pub read_sampling: Option<f64>,
}

impl Default for TelemetryConfig {
    fn default() -> Self {
        Self {
            log: "info,openraft=error".to_owned(),
            format: LogFormat::Text,
            otlp_endpoint: String::new(),
            sampling: 1.0,
            held_spans: 8192,
            addresses: false,
            export_queue: 8192,
            export_interval: Duration::secs(1),
            export_timeout: Duration::secs(5),
            log_addresses: false,
            read_sampling: None,
        }
    }
}

impl TelemetryConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), InitError> {
        let zero = Duration::default();
        let rules = [
            (
                (0.0..=1.0).contains(&self.sampling),
                "sampling must be between 0 and 1",
            ),
            (
                self.read_sampling
                    .is_none_or(|it| (0.0..=1.0).contains(&it)),
                "read_sampling must be between 0 and 1",
            ),
            (self.export_queue > 0, "export_queue must not be 0"),
            (self.export_interval > zero, "export_interval must not be 0"),
            (self.export_timeout > zero, "export_timeout must not be 0"),
        ];
        postino_config::check("telemetry", &rules)?;
        EnvFilter::try_new(&self.log)?;
        Ok(())
    }

    /// Checks the receiver that [`init`] would export to, which also depends on the variables. Opens no file.
    pub fn check_receiver(&self) -> Result<(), InitError> {
        let (Some(target), _) = environment::read(self, |name| std::env::var(name).ok()) else {
            return Ok(());
        };
        let checked = crate::export::receiver(&target).map(drop);
        checked.map_err(|error| InitError::Export {
            endpoint: target.url,
            error,
        })
    }
}

/// Whether `telemetry.log_addresses` is on.
pub fn logs_addresses() -> bool {
    LOGS_ADDRESSES.load(Ordering::Relaxed)
}

/// Why logs and traces cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// A setting cannot work.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// `telemetry.log` is not readable.
    #[error("telemetry.log: {0}")]
    Filter(#[from] tracing_subscriber::filter::ParseError),
    /// The exporter cannot be made.
    #[error("OTLP endpoint {endpoint:?}: {error}")]
    Export {
        /// The endpoint.
        endpoint: String,
        /// Why.
        error: String,
    },
    /// Logs were started before in this process.
    #[error("logging is already initialized: {0}")]
    Twice(#[from] tracing_subscriber::util::TryInitError),
}

/// Keeps logs and traces going.
#[derive(Debug)]
#[must_use = "spans are lost unless the guard is shut down"]
pub struct Guard {
    exporters: Option<Exporters>,
    controls: Controls,
}

impl Guard {
    /// Exports what is still queued.
    pub async fn shutdown(self) {
        if let Some(exporters) = self.exporters {
            // The exporters block, and need the runtime to go on meanwhile.
            let _ = tokio::task::spawn_blocking(|| exporters.shutdown()).await;
        }
    }

    /// Adds `postino_trace_spans_total` to the metrics, if spans are exported.
    pub fn register(&self, registry: &Registry) {
        if let Some(exporters) = &self.exporters {
            exporters.register(registry);
        }
    }

    /// Changes the log filter and sampling.
    pub fn controls(&self) -> Controls {
        self.controls.clone()
    }

    /// Whether spans are exported.
    pub fn exports(&self) -> bool {
        self.exporters.is_some()
    }
}

/// Starts logs and traces for the roles of this process; to be called once, within tokio.
/// Spans that belong to no role are exported under the first one.
pub fn init(roles: &[Role], config: &TelemetryConfig) -> Result<Guard, InitError> {
    LOGS_ADDRESSES.store(config.log_addresses, Ordering::Relaxed);
    let (target, warnings) = environment::read(config, |name| std::env::var(name).ok());
    let live = LiveSettings::of(config);
    let share = Share::new(live.sampling, live.read_sampling);
    let (mut exporters, mut recorder) = (None, None);
    if let Some(target) = target.filter(|_| !roles.is_empty()) {
        let made = Exporters::new(&target, roles, config).map_err(|error| InitError::Export {
            endpoint: target.url.clone(),
            error,
        })?;
        recorder = Some(made.recorder(share.clone(), config));
        exporters = Some(made);
    }
    let (reloadable, filter) = LogFilter::new(&live.log)?;
    let layers = tracing_subscriber::registry().with(logs(config.format, reloadable));
    let log = Layers::new(layers, filter.clone());
    match recorder {
        Some(recorder) => Recording::new(recorder, log).try_init()?,
        None => log.try_init()?,
    }
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    let controls = Controls { filter, share };
    Ok(Guard {
        exporters,
        controls,
    })
}

type Spans = tracing_subscriber::Registry;

fn logs(style: LogFormat, filter: Reloadable) -> Box<dyn Layer<Spans> + Send + Sync> {
    let logged = filter_fn(|metadata| !metadata.is_span() || !UNLOGGED.contains(&metadata.name()));
    let filter = FilterExt::<Spans>::and(filter, logged.with_max_level_hint(Level::TRACE));
    let is_written =
        |line: &Metadata<'_>| *line.level() <= Level::WARN || !IS_QUIET.load(Ordering::Relaxed);
    let writer = || OneLine(std::io::stderr());
    let stderr = || fmt::layer::<Spans>().with_writer(writer.with_filter(is_written));
    match style {
        LogFormat::Text => {
            let colours = std::io::stderr().is_terminal();
            stderr().with_ansi(colours).with_filter(filter).boxed()
        }
        LogFormat::Json => stderr()
            .json()
            .event_format(Traced::new(format::json(), span_of))
            .with_filter(filter)
            .boxed(),
    }
}
