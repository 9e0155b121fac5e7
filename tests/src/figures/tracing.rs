//! What spans cost under full load: processor time of the server for each letter, with no exporter,
//! and with shares of the traces exported. What is left out is recorded and held back all the same.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status};

use super::report::{Report, quantile, rounded};
use super::space;
use crate::Postino;
use crate::load::Accounts;
use crate::load::cost::processor_time;
use crate::load::smtp;
use crate::process::resident_memory;
use crate::wait::seconds;

/// What to measure.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Shares of the traces that are exported.
    pub shares: Vec<f64>,
    /// How often each is measured, in turn and in another order each time.
    pub rounds: usize,
    /// Letters each time.
    pub messages: usize,
    /// Connections that send them.
    pub connections: usize,
}

const COLUMNS: [&str; 8] = [
    "exported",
    "cpu_us_per_letter",
    "cpu_ratio",
    "ratio_min",
    "ratio_max",
    "accepted_per_s",
    "spans_per_letter",
    "resident_MiB",
];
/// Octets of a letter.
const SIZE: usize = 10 << 10;
const ACCOUNTS: usize = 20;
const SPACE: u64 = 8 << 30;
/// By then the last batch of spans has gone.
const EXPORT: Duration = Duration::from_secs(2);

/// Takes spans and forgets them.
#[derive(Clone, Default)]
struct Sink(Arc<AtomicU64>);

#[tonic::async_trait]
impl TraceService for Sink {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let resources = request.into_inner().resource_spans.into_iter();
        let scopes = resources.flat_map(|resource| resource.scope_spans);
        let spans: usize = scopes.map(|scope| scope.spans.len()).sum();
        self.0.fetch_add(spans as u64, Ordering::Relaxed);
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

/// One run.
struct Measured {
    cpu: f64,
    accepted: f64,
    spans: f64,
    resident: f64,
}

/// Measures and prints.
pub async fn run(plan: Plan) -> Result<()> {
    space::require(&std::env::temp_dir(), SPACE)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let endpoint = format!("http://{}", listener.local_addr()?);
    let sink = Sink::default();
    let service = TraceServiceServer::new(sink.clone());
    let server = tonic::transport::Server::builder().add_service(service);
    let server = tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));

    let mut cases: Vec<(Option<f64>, Vec<Measured>)> = vec![(None, Vec::new())];
    cases.extend(plan.shares.iter().map(|share| (Some(*share), Vec::new())));
    // The machine gets ready for whoever comes first, which is to be none of them.
    measure(&plan, None, &endpoint, &sink).await?;
    for round in 0..plan.rounds {
        for case in order(round, cases.len()) {
            let (share, measured) = &mut cases[case];
            let one = measure(&plan, *share, &endpoint, &sink).await?;
            eprintln!("round {}, {}: {:.0} us", round + 1, name(*share), one.cpu);
            measured.push(one);
        }
    }
    server.abort();

    let median = |runs: &[Measured], of: fn(&Measured) -> f64| quantile(runs.iter().map(of), 0.5);
    let without: Vec<f64> = cases[0].1.iter().map(|run| run.cpu).collect();
    let mut report = Report::new("tracing", &COLUMNS);
    for (share, runs) in &cases {
        // To the same round's, since the machine is not always as fast.
        let ratios = || runs.iter().zip(&without).map(|(run, base)| run.cpu / base);
        report.row([
            json!(name(*share)),
            rounded(median(runs, |run| run.cpu)),
            rounded(quantile(ratios(), 0.5)),
            rounded(quantile(ratios(), 0.0)),
            rounded(quantile(ratios(), 1.0)),
            rounded(median(runs, |run| run.accepted)),
            rounded(median(runs, |run| run.spans)),
            rounded(median(runs, |run| run.resident)),
        ]);
    }
    report.print();
    Ok(())
}

/// The cases in the order of a round: each comes first in its turn.
fn order(round: usize, cases: usize) -> impl Iterator<Item = usize> {
    (round..round + cases).map(move |place| place % cases)
}

fn name(share: Option<f64>) -> String {
    share.map_or("no exporter".to_owned(), |share| {
        format!("{} %", share * 100.0)
    })
}

async fn measure(plan: &Plan, share: Option<f64>, endpoint: &str, sink: &Sink) -> Result<Measured> {
    let mut builder = Postino::builder();
    if let Some(share) = share {
        builder = builder
            .set("telemetry.otlp_endpoint", endpoint)
            .set("telemetry.sampling", format!("{share:?}"));
    }
    let mut postino = builder.start().await?;
    let accounts = Accounts {
        pattern: "u{}@load.test".into(),
        count: ACCOUNTS,
        password: "pw".into(),
    };
    let list: Vec<String> = accounts.addresses();
    let list = list.iter().map(|address| format!("{address},pw\n"));
    let file = postino.data().with_file_name("accounts.csv");
    std::fs::write(&file, list.collect::<String>())?;
    postino.done(&["domain", "add", "load.test"]).await?;
    let file = file.to_str().context("a path")?;
    postino.done(&["account", "import", file]).await?;

    let letters = |messages| smtp::Plan {
        server: postino.smtp(),
        connections: plan.connections,
        messages,
        limit: seconds(600),
        rate: None,
        size: SIZE,
        has_large: false,
        sender: "load@sender.test".into(),
        accounts: accounts.clone(),
        message: None,
        logs_in: false,
    };
    // Caches fill, and memory tables grow to their size.
    smtp::send(letters(plan.messages / 10), None).await?;
    let pid = postino.process().pid();
    let (spans, time) = (sink.0.load(Ordering::Relaxed), processor_time(&[pid])?);
    let outcome = smtp::send(letters(plan.messages), None).await?;
    let count = outcome.accepted.max(1) as f64;
    let resident = resident_memory(pid)? as f64 / f64::from(1 << 20);
    // What is exported after the last letter is part of the cost.
    tokio::time::sleep(EXPORT).await;
    let used = processor_time(&[pid])?.saturating_sub(time);
    let spans = sink.0.load(Ordering::Relaxed) - spans;
    postino.stop().await?;
    Ok(Measured {
        cpu: used.as_micros() as f64 / count,
        accepted: outcome.per_second(),
        spans: spans as f64 / count,
        resident,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_case_gains_by_its_place() {
        let rounds = [0, 1, 2, 3].map(|round| order(round, 3).collect::<Vec<_>>());
        assert_eq!(rounds, [[0, 1, 2], [1, 2, 0], [2, 0, 1], [0, 1, 2]]);
    }
}
