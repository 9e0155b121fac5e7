//! `postino probe`: one message through ingress, the queue and IMAP, with the time of each step.

mod cluster;
mod imap;
mod line;
mod smtp;

use std::fmt::Display;
use std::time::Duration;

use clap::Args;
use postino_client::AdminClient;
use postino_proto::admin::v1::{BeginProbeRequest, BeginProbeResponse, EndProbeRequest};
use postino_proto::mail::v1::TraceContext;
use postino_proto::probe::{DOMAIN, PERIODIC_EHLO};
use serde::Serialize;
use tokio::time::{Instant, timeout};

use crate::queue::trace_id;
use crate::target::Target;
use crate::{AdminError, output};
use imap::Inbox;
use line::Listener;

/// The limit of each step but the delivery. It exceeds the admin client's, whose error says more.
const STEP: Duration = Duration::from_secs(40);
/// With the other steps, a run stays within `LONGEST_RUN_MS`.
const LONGEST_DELIVERY: Duration = Duration::from_secs(300);
/// Jaeger's own default, and the port that the chart's notes forward.
const LOCAL_JAEGER: &str = "http://localhost:16686";

/// The arguments of `postino probe`.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub struct ProbeArgs {
    /// Submit at this port with implicit TLS [default: a listener of an ingress process].
    #[arg(long, value_name = "HOST:PORT")]
    submissions: Option<String>,
    /// Submit at this port with STARTTLS.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "submissions")]
    submission: Option<String>,
    /// Read at this IMAP port with implicit TLS [default: a listener of an access process].
    #[arg(long, value_name = "HOST:PORT")]
    imaps: Option<String>,
    /// Read at this IMAP port with STARTTLS.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "imaps")]
    imap: Option<String>,
    /// How long the queue may take to deliver the message, at most 5m.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = crate::time::timeout)]
    timeout: u64,
    /// Jaeger's address, for the trace's URL [default: web.jaeger_url, or http://localhost:16686].
    #[arg(long, value_name = "URL")]
    jaeger_url: Option<String>,
    /// Sample the trace by telemetry.read_sampling instead of always exporting it.
    #[arg(long)]
    periodic: bool,
    /// Also fail if there is a warning about a certificate.
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    pub target: Target,
}

#[derive(Serialize)]
struct Step {
    step: &'static str,
    ms: u64,
    error: Option<String>,
}

#[derive(Default, Serialize)]
struct Report {
    passed: bool,
    /// The first step that failed.
    failed_step: Option<&'static str>,
    steps: Vec<Step>,
    queue_id: Option<String>,
    trace_id: Option<String>,
    trace_url: Option<String>,
    warnings: Vec<String>,
}

impl Report {
    /// Runs and records a step. `None` if it fails.
    async fn step<T, E: Display>(
        &mut self,
        step: &'static str,
        limit: Duration,
        work: impl Future<Output = Result<T, E>>,
    ) -> Option<T> {
        let began = Instant::now();
        let outcome = match timeout(limit, Box::pin(work)).await {
            Ok(outcome) => outcome.map_err(|error| error.to_string()),
            Err(_) => Err(format!("not done within {} s", limit.as_secs())),
        };
        let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let error = outcome.as_ref().err().cloned();
        if error.is_some() && self.failed_step.is_none() {
            self.failed_step = Some(step);
        }
        self.steps.push(Step { step, ms, error });
        outcome.ok()
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        for Step { step, ms, error } in &self.steps {
            let outcome = error.as_ref().map(|error| format!("FAILED: {error}"));
            let outcome = output::harmless(outcome.as_deref().unwrap_or("ok"));
            lines.push(format!("{step:<10} {ms:>6} ms  {outcome}"));
        }
        for (label, value) in [("queue id", &self.queue_id), ("trace", &self.trace_url)] {
            if let Some(value) = value {
                lines.push(format!("{label:<10} {}", output::harmless(value)));
            }
        }
        lines.join("\n")
    }
}

/// What a run sends its message through.
struct Route {
    submission: Vec<Listener>,
    imap: Vec<Listener>,
    delivery: Duration,
    /// Ingress recognises a periodic run by this name.
    ehlo: &'static str,
}

impl Route {
    /// Sends the message, and reads it. Stops at the first step that fails.
    async fn round_trip(
        &self,
        report: &mut Report,
        run: &BeginProbeResponse,
        inbox: &mut Inbox,
    ) -> Option<()> {
        let submitting = smtp::submit(&self.submission, self.ehlo, run);
        let queue_id = report.step("ingress", STEP, submitting).await?;
        report.queue_id = Some(queue_id);
        let uid = report.step("queue", self.delivery, inbox.wait(run)).await?;
        report.step("imap-fetch", STEP, inbox.read(uid)).await
    }

    async fn probe(&self, report: &mut Report, admin: &AdminClient) {
        let beginning = admin.begin_probe(BeginProbeRequest {});
        let Some(run) = report.step("account", STEP, beginning).await else {
            return;
        };
        // First, so that no message is sent that could not be deleted.
        let opening = Inbox::open(&self.imap, &run.password);
        if let Some(mut inbox) = report.step("imap-login", STEP, opening).await {
            self.round_trip(report, &run, &mut inbox).await;
            report.step("delete", STEP, inbox.clear(&run)).await;
        }
        let ending = admin.end_probe(EndProbeRequest {
            run: run.run,
            queue_id: report.queue_id.clone().unwrap_or_default(),
            passed: report.failed_step.is_none(),
        });
        if let Some(ended) = report.step("purge", STEP, ending).await {
            report.trace_id = Some(trace_id(ended.trace.as_ref())).filter(|id| !id.is_empty());
        }
    }
}

async fn jaeger_url(admin: &AdminClient) -> String {
    let url = Some(admin.jaeger_url().await).filter(|url| !url.is_empty());
    url.unwrap_or_else(|| LOCAL_JAEGER.to_owned())
}

/// Runs `postino probe`.
#[postino_boxed::boxed(local)]
pub async fn run(arguments: ProbeArgs) -> Result<(), AdminError> {
    let delivery = Duration::from_secs(arguments.timeout);
    if delivery > LONGEST_DELIVERY {
        return Err(AdminError::Input("--timeout is at most 5m".to_owned()));
    }
    let target = &arguments.target;
    let admin = target.admin()?;
    let submission = [
        ("submissions", arguments.submissions.as_deref()),
        ("submission", arguments.submission.as_deref()),
    ];
    let imap = [
        ("imaps", arguments.imaps.as_deref()),
        ("imap", arguments.imap.as_deref()),
    ];
    let route = Route {
        submission: cluster::listeners(target, submission).await?,
        imap: cluster::listeners(target, imap).await?,
        delivery,
        ehlo: match arguments.periodic {
            true => PERIODIC_EHLO,
            false => DOMAIN,
        },
    };
    let mut report = Report::default();
    route.probe(&mut report, &admin).await;
    // After a failure, the stores may not answer.
    if report.failed_step.is_none() {
        report.warnings = cluster::certificate_warnings(target).await;
    }
    if arguments.strict && !report.warnings.is_empty() {
        let failure = async { Err::<(), _>("--strict accepts no warning") };
        report.step("tls", STEP, failure).await;
    }
    report.passed = report.failed_step.is_none();
    if let Some(id) = &report.trace_id {
        let jaeger = match &arguments.jaeger_url {
            Some(url) => url.clone(),
            None => jaeger_url(&admin).await,
        };
        report.trace_url = TraceContext::url(&jaeger, id);
    }
    if !report.passed {
        output::bad_news();
    }
    output::done(target.json, &report.text(), &report);
    output::warnings(&report.warnings);
    match report.passed {
        true => Ok(()),
        false => Err(AdminError::Shown),
    }
}
