//! Running roles: `postino dev` and `postino serve`.

mod access;
mod certificate_watch;
mod deployment;
mod descriptors;
mod directory;
mod grpc;
mod hangup;
mod ingress;
mod next_step;
mod own_address;
mod process;
mod process_metrics;
mod queue;
mod removal;
mod routing;
mod store;
mod telemetry;
mod tiers;
mod web;

use anyhow::{Context, Result};
use postino_client::AdminClient;
use postino_command::output;
use postino_command::ports::PortsFile;
use postino_telemetry::{Quiet, Role};
use tokio::time::{Duration, Instant, sleep};

use crate::cli::{RunArgs, ServeArgs};
use crate::config::watched::Watched;
use crate::config::{Config, data_directory};
use crate::demo;

pub(crate) use next_step::next_step;
use process::Process;

/// How long an all-in-one may take until its shards have leaders.
const START: Duration = Duration::from_secs(60);
/// How often it is looked for.
const LOOK: Duration = Duration::from_millis(10);
/// How long one admin call may take.
const ADMIN: Duration = Duration::from_secs(30);

/// Everything in one process, with demo accounts.
pub(crate) async fn dev(arguments: RunArgs) -> Result<()> {
    let needs_terminal = hangup::has_terminal();
    let hangups = hangup::catch().context("signals")?;
    let (config, settings) = Watched::load(arguments, Config::load_for_dev)?;
    // A new store has no mail to log, and the demo's admin actions would precede the greeting.
    let is_new = !data_directory(&config.data).join(store::DIRECTORY).exists();
    let quiet = (is_new && config.has_dev_log_filter()).then(Quiet::begin);
    let mut process = Process::prepare(config.clone(), Role::ALL.to_vec()).await?;
    web::bind_for_dev(&mut process, &config.listen)?;
    ingress::bind_for_dev(&mut process, &config.listen)?;
    access::bind_for_dev(&mut process, &config.listen)?;
    process.start().await?;
    hangup::follow(&process, hangups, needs_terminal);
    telemetry::follow(&process, settings);
    // If a task fails meanwhile, `until_stopped` returns its error.
    let stopping = process.tiers.stopping();
    let file = stopping
        .until_begun(set_up_dev(&process, &config, quiet))
        .await;
    process.until_stopped(file.transpose()?).await
}

/// Forms the store, creates the demo accounts, and prints the greeting. The next start completes an
/// interrupted setup.
async fn set_up_dev(process: &Process, config: &Config, quiet: Option<Quiet>) -> Result<PortsFile> {
    let endpoint = process
        .endpoint
        .clone()
        .context("dev needs its admin port")?;
    let only = std::slice::from_ref(&endpoint);
    let identity = postino_store::cluster::form(&process.channels, only, 0).await?;
    tracing::debug!(
        shards = identity.shard_count,
        "the one-node store is formed"
    );
    all_led(process).await?;
    // A new store is ready once its feature level has risen, which the DKIM key needs.
    all_ready(process).await?;
    let admin = AdminClient::new(vec![endpoint], process.channels.clone(), ADMIN);
    demo::make_once(process.data.path(), &admin, &config.auth).await?;
    let links = web::links(process, &config.web);
    let http_command = demo::http_command(process.data.path(), &links, &admin).await;
    web::publish(process, &config.web, &config.public).await;
    drop(quiet);
    let ports = process.ports();
    let file = PortsFile::write(process.data.path(), &ports).context("ports.json")?;
    let greeting = demo::greeting(&ports, http_command);
    let browser = demo::in_a_browser(&links, &admin).await;
    output::if_read(&(greeting + &browser + &crate::quick::notice()));
    Ok(file)
}

/// Some roles of a system.
pub(crate) async fn serve(arguments: ServeArgs) -> Result<()> {
    let hangups = hangup::catch().context("signals")?;
    let (config, settings) = Watched::load(arguments.run, Config::load)?;
    let mut roles = arguments.roles;
    roles.sort_unstable();
    roles.dedup();
    let mut process = Process::prepare(config, roles).await?;
    process.start().await?;
    hangup::follow(&process, hangups, false);
    telemetry::follow(&process, settings);
    let file = PortsFile::write(process.data.path(), &process.ports()).context("ports.json")?;
    process.until_stopped(Some(file)).await
}

/// Waits until `/readyz` says so, too: whoever finds `ports.json` may rely on it.
async fn all_ready(process: &Process) -> Result<()> {
    until(async || match process.readiness.obstacle() {
        None => Ok(()),
        Some(why) => anyhow::bail!("not ready: {why}"),
    })
    .await
}

/// Waits until every shard has a leader.
async fn all_led(process: &Process) -> Result<()> {
    until(async || {
        // The client's own view may be old: ask the store.
        let topology = process.store.topology().await?;
        let leaders = topology.leaders.iter();
        let led = leaders.filter(|leader| !leader.endpoint.is_empty()).count();
        // The control group comes on top of the mail shards.
        anyhow::ensure!(
            led > topology.mail_shards as usize,
            "the store's shards have no leaders"
        );
        Ok(())
    })
    .await
}

/// Looks again and again until a condition holds; after [`START`] the error says what is missing.
async fn until(mut holds: impl AsyncFnMut() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + START;
    loop {
        match holds().await {
            Err(_) if Instant::now() < deadline => sleep(LOOK).await,
            outcome => return outcome,
        }
    }
}
