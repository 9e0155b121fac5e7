//! A Jaeger with in-memory storage, on loopback. `deploy/packages.sh test` installs Jaeger 1.31.
//! `POSTINO_JAEGER` may name a Jaeger 2 before 2.21, which has removed the search of this API.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::jail::unpacked;
use postino_tests::otlp::Span;
use postino_tests::port::Port;
use postino_tests::process::Process;
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};
use tempfile::TempDir;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Endpoint;

use crate::{list, model};

/// The listeners that the test does not use. By default they are on every interface.
const UNUSED: [&str; 7] = [
    "admin.http.host-port",
    "collector.http-server.host-port",
    "http-server.host-port",
    "processor.jaeger-binary.server-host-port",
    "processor.jaeger-compact.server-host-port",
    "processor.zipkin-compact.server-host-port",
    "query.grpc-server.host-port",
];

/// Spans in one request, which may have 4 MiB.
const BATCH: usize = 1000;

fn version_1(collector: SocketAddr, query: SocketAddr) -> Result<Command> {
    let mut command = Command::new(unpacked("jaeger")?.join("bin/jaeger-all-in-one"));
    command
        .args(UNUSED.map(|flag| format!("--{flag}=127.0.0.1:0")))
        .arg(format!("--collector.grpc-server.host-port={collector}"))
        .arg(format!("--reporter.grpc.host-port={collector}"))
        .arg(format!("--query.http-server.host-port={query}"))
        // It drops the spans that do not fit.
        .arg("--collector.queue-size=100000")
        .env_clear()
        // Else it traces its own queries, to the default port of an agent.
        .env("JAEGER_DISABLED", "true");
    Ok(command)
}

fn version_2(binary: &OsStr, collector: SocketAddr, query: SocketAddr) -> Command {
    let config = json!({
        "service": {
            "extensions": ["jaeger_storage", "jaeger_query"],
            "pipelines": {
                "traces": {"receivers": ["jaeger"], "exporters": ["jaeger_storage_exporter"]},
            },
            "telemetry": {"metrics": {"level": "none"}},
        },
        "extensions": {
            "jaeger_storage": {"backends": {"memory": {"memory": {"max_traces": 100_000}}}},
            "jaeger_query": {
                "storage": {"traces": "memory"},
                "http": {"endpoint": query.to_string()},
                "grpc": {"endpoint": "127.0.0.1:0"},
                "enable_tracing": false,
            },
        },
        "receivers": {"jaeger": {"protocols": {"grpc": {"endpoint": collector.to_string()}}}},
        "exporters": {"jaeger_storage_exporter": {"trace_storage": "memory"}},
    });
    let mut command = Command::new(binary);
    command.arg(format!("--config=yaml:{config}")).env_clear();
    command
}

pub(crate) struct Jaeger {
    collector: SocketAddr,
    query: SocketAddr,
    process: Process,
    _ports: [Port; 2],
    _directory: TempDir,
}

impl Jaeger {
    pub(crate) async fn start() -> Result<Self> {
        let directory = TempDir::with_prefix("postino-jaeger-")?;
        let ports = [Port::reserve()?, Port::reserve()?];
        let [collector, query] = ports.each_ref().map(Port::address);
        let mut command = match std::env::var_os("POSTINO_JAEGER") {
            Some(binary) => version_2(&binary, collector, query),
            None => version_1(collector, query)?,
        };
        let jaeger = Self {
            collector,
            query,
            process: Process::start(&mut command, &directory.path().join("log"))?,
            _ports: ports,
            _directory: directory,
        };
        let answers = async || jaeger.get("services", &[]).await.ok();
        let started = until("Jaeger answers", seconds(30), answers).await;
        started.with_context(|| jaeger.process.output())?;
        Ok(jaeger)
    }

    pub(crate) async fn post(&self, spans: &[Span]) -> Result<()> {
        let endpoint = Endpoint::try_from(format!("http://{}", self.collector))?;
        let mut client = tonic::client::Grpc::new(endpoint.connect().await?);
        for batch in spans.chunks(BATCH) {
            client.ready().await?;
            let path = PathAndQuery::from_static("/jaeger.api_v2.CollectorService/PostSpans");
            let codec = tonic_prost::ProstCodec::<_, ()>::default();
            let request = tonic::Request::new(model::request(batch));
            client.unary(request, path, codec).await?;
        }
        Ok(())
    }

    /// Waits until a trace has this number of spans, and gives it as the UI gets it.
    pub(crate) async fn trace(&self, id: &[u8], spans: usize) -> Result<Value> {
        let id = data_encoding::HEXLOWER.encode(id);
        let path = format!("traces/{id}");
        until(&path, seconds(30), async || {
            let trace = self.get(&path, &[]).await.ok()?.pop()?;
            (list(&trace["spans"]).len() == spans).then_some(trace)
        })
        .await
    }

    /// The traces in which a span of a service has a tag, as the search form asks for them.
    pub(crate) async fn search(&self, service: &str, key: &str, value: &str) -> Result<Vec<Value>> {
        let tags = format!("tags={}", json!({ key: value }));
        let service = format!("service={service}");
        self.get("traces", &[&service, &tags, "limit=1000"]).await
    }

    async fn get(&self, path: &str, parameters: &[&str]) -> Result<Vec<Value>> {
        let url = format!("http://{}/api/{path}", self.query);
        let mut arguments = vec!["-sSfG", "--noproxy", "*", &url];
        arguments.extend(parameters.iter().flat_map(|it| ["--data-urlencode", *it]));
        let answer: Value = serde_json::from_str(&run("curl", &arguments).await?.success()?)?;
        Ok(list(&answer["data"]).to_vec())
    }
}
