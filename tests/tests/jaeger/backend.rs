//! A Jaeger with in-memory storage, on loopback. `deploy/packages.sh test` installs it.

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
        let mut command = Command::new(unpacked("jaeger")?.join("bin/jaeger-all-in-one"));
        command
            .args(UNUSED.map(|flag| format!("--{flag}=127.0.0.1:0")))
            .arg(format!("--collector.grpc-server.host-port={collector}"))
            .arg(format!("--reporter.grpc.host-port={collector}"))
            .arg(format!("--query.http-server.host-port={query}"))
            .env_clear()
            // Else it traces its own queries, to the default port of an agent.
            .env("JAEGER_DISABLED", "true");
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
        client.ready().await?;
        let path = PathAndQuery::from_static("/jaeger.api_v2.CollectorService/PostSpans");
        let codec = tonic_prost::ProstCodec::<_, ()>::default();
        let request = tonic::Request::new(model::request(spans));
        client.unary(request, path, codec).await?;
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
        self.get("traces", &[&format!("service={service}"), &tags])
            .await
    }

    async fn get(&self, path: &str, parameters: &[&str]) -> Result<Vec<Value>> {
        let url = format!("http://{}/api/{path}", self.query);
        let mut arguments = vec!["-sSfG", "--noproxy", "*", &url];
        arguments.extend(parameters.iter().flat_map(|it| ["--data-urlencode", *it]));
        let answer: Value = serde_json::from_str(&run("curl", &arguments).await?.success()?)?;
        Ok(list(&answer["data"]).to_vec())
    }
}
