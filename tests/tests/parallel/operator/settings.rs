//! The settings in force, and their differences in the status. The cluster of `pods::processes` runs most
//! checks as it restarts its processes.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use postino_tests::Cluster;
use postino_tests::pki::Ca;
use postino_tests::process::{Process, binary, read_ports};
use postino_tests::program::{Output, run};
use postino_tests::status::{list, number, until_status};
use postino_tests::wait::{seconds, until};
use rustix::process::Signal;
use serde_json::Value;

/// `outbound` has no other running reader, and a cache belongs to its process.
const OTHER: [&str; 4] = [
    "POSTINO__RECOVERY__SIZE_LIMIT=20Gi",
    "POSTINO__OUTBOUND__DANE=false",
    "POSTINO__STORE__DATABASE__BLOCK_CACHE=16Mi",
    "POSTINO__INBOUND__GATEWAYS=['10.0.0.9/32']",
];

/// The notes on settings that differ.
pub(crate) fn differences(status: &Value) -> Vec<&str> {
    let notes = list(status, "notes").iter().filter_map(Value::as_str);
    Vec::from_iter(notes.filter_map(|it| it.strip_prefix("processes differ in ")))
}

async fn show(data: &Path) -> Result<Output> {
    let data = data.display().to_string();
    let binary = binary()?.display().to_string();
    run(&binary, &["config", "show", "--changed", "--data", &data]).await
}

pub(crate) async fn start_with_others(cluster: &Cluster, name: &str) -> Result<()> {
    cluster.start_replacing(name, "", &OTHER).await
}

/// store-3 and routing-1 run with the other settings, and queue-1 was killed.
pub(crate) async fn others_are_shown(cluster: &Cluster) -> Result<()> {
    let has_both = |status: &Value| differences(status).len() == 2;
    let status = until_status(cluster, "store-1", "two settings differ", has_both).await?;
    let mut found = differences(&status);
    found.sort_unstable();
    let routing = format!("(pid {})", cluster.node("routing-1")?.pid);
    let store = format!("(node {})", number(cluster, &status, "store-3")?);
    let expected = [
        ("inbound.gateways:", routing),
        ("recovery.size_limit:", store),
    ];
    for (note, (setting, process)) in found.iter().zip(expected) {
        ensure!(
            note.starts_with(setting) && note.contains(&process),
            "{note}"
        );
    }
    let shown = show(&cluster.path().join("store-3")).await?.success()?;
    ensure!(
        shown.contains("\nrecovery.size_limit = \"20 GiB\"\n"),
        "{shown}"
    );
    ensure!(
        !shown.contains("inbound") && !shown.contains("recovery.period"),
        "{shown}"
    );
    let refusal = show(&cluster.path().join("queue-1")).await?.stderr;
    ensure!(refusal.contains("no running process"), "{refusal}");
    Ok(())
}

/// The status line for a request over TLS. Empty unless the server's certificate is valid for `host`.
async fn status_line(ca: &Ca, host: &str, port: u16) -> Result<String> {
    let resolve = format!("{host}:{port}:127.0.0.1");
    let (ca, url) = (
        ca.file().display().to_string(),
        format!("https://{host}:{port}/"),
    );
    let words = [
        "-sI",
        "--noproxy",
        "*",
        "--cacert",
        &ca,
        "--resolve",
        &resolve,
        &url,
    ];
    let answer = run("curl", &words).await?.text();
    Ok(answer.lines().next().unwrap_or_default().to_owned())
}

#[tokio::test]
async fn a_process_with_only_a_web_listener_warns_reloads_and_shows_no_secret() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path();
    let (ca, file) = (Ca::new().await?, data.join("served.pem"));
    std::fs::copy(ca.issue_dated(&["old.test"], -1..48).await?, &file)?;
    let settings = data.join("postino.toml");
    std::fs::write(&settings, "")?;
    let mut serve = Command::new(binary()?);
    serve.args(["serve", "--roles", "access", "--web", "127.0.0.1:0"]);
    serve.args(["--set", "web.jaeger_url=http://ann:horse@jaeger.test"]);
    serve.args([
        "--set=web.tls=always",
        "--set=tls.reload=1h",
        "--set=store.bodies.erase_within=6m",
    ]);
    serve.arg("--config").arg(&settings);
    for setting in ["tls.certificate", "tls.key"] {
        serve.arg(format!("--set={setting}={}", file.display()));
    }
    for listener in ["imap", "imaps", "pop3", "pop3s", "http", "admin"] {
        serve.args(["--set", &format!("listen.{listener}=off")]);
    }
    let mut process = Process::start(serve.arg("--data").arg(data), &data.join("log"))?;
    let ports = until("it listens", seconds(60), async || read_ports(data)).await?;
    let is_logged =
        async |text: &str| until(text, seconds(60), async || process.output().find(text)).await;
    is_logged("If you mean 6 months").await?;

    let port = ports["web"].port();
    std::fs::copy(ca.issue_dated(&["new.test"], -1..48).await?, &file)?;
    assert_eq!(status_line(&ca, "new.test", port).await?, "");
    process.signal(Signal::HUP)?;
    is_logged("changed settings need a restart").await?;
    assert!(
        status_line(&ca, "new.test", port)
            .await?
            .starts_with("HTTP/")
    );

    std::fs::write(&settings, "telemetry.log = 'x=y=z'")?;
    is_logged("the changed settings file is ignored").await?;
    std::fs::write(&settings, "telemetry.log = 'info,edited=debug'")?;
    is_logged("info,edited=debug").await?;

    let shown = show(data).await?.success()?;
    ensure!(shown.contains("log = \"info,edited=debug\""), "{shown}");
    ensure!(shown.contains("\"http://***@jaeger.test\""), "{shown}");
    let ended = process.stop(seconds(60)).await?;
    ensure!(ended.success(), "{}", process.output());
    Ok(())
}
