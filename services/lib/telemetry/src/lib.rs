//! Logs, traces and metrics of all services.
//!
//! Spans are made with `tracing`, under the names and keys of [`span`]; [`init`] prints logs and,
//! where an OTLP endpoint is set, exports the spans of each role under its own
//! `service.name`, also when several roles share the process. [`mark`] says that something failed,
//! which has the trace exported whatever the ratio says, as far as this process still has it.
//! [`propagate`] carries a trace through gRPC calls and through records on disk. [`Registry`] holds
//! the metrics. [`Controls`] changes the log filter and sampling while the process runs.

pub mod client;
mod current;
mod export;
mod fields;
mod filter;
mod grpc;
mod init;
mod json;
mod live;
pub mod mark;
mod metrics;
mod one_line;
mod open;
mod otlp;
pub mod outage;
mod packed;
pub mod propagate;
mod record;
mod recorder;
mod recording;
mod redact;
mod role;
mod sampler;
pub mod span;
mod subscriber;
mod traceparent;
mod undecided;
mod waiting;

pub use current::{current_trace_id, is_in_message, trace_id};
pub use filter::SETTINGS;
pub use grpc::{ServerTrace, ServerTraceLayer, call_span, client_span, record_call_status};
pub use init::{Guard, InitError, LogFormat, Quiet, TelemetryConfig, init, logs_addresses};
pub use live::{Controls, LiveSettings, Override, OverrideError, set_overrides};
pub use metrics::{MetricsFormat, Registry, metric};
pub use recorder::exports;
pub use role::{Role, in_current_role, role};
