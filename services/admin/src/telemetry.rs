//! `postino telemetry`: temporary overrides of the log filter and of sampling.

use clap::{Args, Subcommand};
use postino_proto::admin::v1::{GetTelemetryRequest, ResetTelemetryRequest, SetTelemetryRequest};
use postino_proto::cluster::v1::TelemetryOverride;
use postino_telemetry::Role;
use serde_json::{Value, json};

use crate::target::Target;
use crate::{AdminError, output};

/// The subcommands of `postino telemetry`.
#[derive(Debug, Subcommand)]
pub enum TelemetryAction {
    /// Override the log filter or sampling for a while. Replaces the previous override with the same --role.
    Set(SetArgs),
    /// Show the overrides that are in force.
    Show,
    /// End all overrides now.
    Reset {
        /// End only the override of this role.
        #[arg(long)]
        role: Option<Role>,
    },
}

/// The arguments of `postino telemetry set`.
#[derive(Debug, Args)]
pub struct SetArgs {
    /// Directives to add to telemetry.log, such as postino_queue=debug. They win for the same target.
    #[arg(long, value_name = "FILTER", required_unless_present_any = ["sampling", "read_sampling"])]
    log: Option<String>,
    /// The fraction of messages' traces to export, 0 to 1.
    #[arg(long, value_name = "FRACTION")]
    sampling: Option<f64>,
    /// The same for mailbox access, logins and periodic work.
    #[arg(long, value_name = "FRACTION")]
    read_sampling: Option<f64>,
    /// Only the processes with this role: store, routing, queue, ingress or access.
    #[arg(long)]
    role: Option<Role>,
    /// How long the override lasts, such as 30m; at most 1d.
    #[arg(long = "for", value_name = "DURATION", value_parser = crate::time::seconds)]
    seconds: u64,
}

/// Runs `postino telemetry`.
#[postino_boxed::boxed(local)]
pub async fn run(action: TelemetryAction, target: Target) -> Result<(), AdminError> {
    let admin = target.admin()?;
    let answer = match action {
        TelemetryAction::Set(arguments) => {
            let request = SetTelemetryRequest {
                role: name(arguments.role),
                log: arguments.log.unwrap_or_default(),
                sampling: arguments.sampling,
                read_sampling: arguments.read_sampling,
                seconds: arguments.seconds,
            };
            admin.set_telemetry(request).await?
        }
        TelemetryAction::Show => admin.get_telemetry(GetTelemetryRequest {}).await?,
        TelemetryAction::Reset { role } => {
            let request = ResetTelemetryRequest { role: name(role) };
            admin.reset_telemetry(request).await?
        }
    };
    let mut lines = Vec::from_iter(answer.overrides.iter().map(describe));
    if lines.is_empty() {
        lines.push("no override: each process uses its configured settings".to_owned());
    }
    let rows = Vec::from_iter(answer.overrides.iter().map(to_json));
    output::done(
        target.json,
        &lines.join("\n"),
        &json!({ "overrides": rows }),
    );
    Ok(())
}

fn name(role: Option<Role>) -> String {
    role.map_or("", Role::as_str).to_owned()
}

/// An override as one line.
pub(crate) fn describe(one: &TelemetryOverride) -> String {
    let changes = [
        (!one.log.is_empty()).then(|| format!("--log {}", one.log)),
        one.sampling.map(|it| format!("--sampling {it}")),
        one.read_sampling.map(|it| format!("--read-sampling {it}")),
    ];
    let changes = Vec::from_iter(changes.into_iter().flatten()).join(" ");
    let role = match one.role.as_str() {
        "" => "all",
        role => role,
    };
    let end = output::time(one.expires_ms);
    output::harmless(&format!("{role} processes until {end}: {changes}"))
}

fn to_json(one: &TelemetryOverride) -> Value {
    let role = (!one.role.is_empty()).then_some(&one.role);
    let log = (!one.log.is_empty()).then_some(&one.log);
    json!({
        "role": role,
        "log": log,
        "sampling": one.sampling,
        "read_sampling": one.read_sampling,
        "expires_ms": one.expires_ms,
    })
}
