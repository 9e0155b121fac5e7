//! `faults`: a cluster under load and faults, and the proof that it kept every
//! promise. Needs root: each store gets a network namespace, one of them a disk.

use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use postino_tests::faults::history::{History, Proof};
use postino_tests::faults::network::Network;
use postino_tests::faults::schedule::{Kind, Pace, needed};
use postino_tests::faults::{Plan, room, run};
use postino_tests::process::{signal, stopped, unless_stopped};
use rustix::process::Signal;

/// Messages a second of a run with limits. Two cores must have time for the probes too.
const GENTLE_RATE: u32 = 10;

/// Faults on a cluster under load, and the proof of what it kept.
#[derive(Parser)]
#[command(version)]
struct Cli {
    /// The same seed makes the same faults; left out, one is drawn and printed.
    #[arg(long)]
    seed: Option<u64>,
    /// How long faults go on; left out, long enough for one of each kind. The longer the run, the
    /// longer its faults: up to a minute from 1800.
    #[arg(long)]
    seconds: Option<u64>,
    /// The duration of every fault.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=60))]
    fault_seconds: Option<u64>,
    /// Overlap every fault with a second one, where the kinds allow it.
    #[arg(long)]
    pairs: bool,
    /// Accounts whose service is probed during the faults.
    #[arg(long, default_value_t = 30)]
    accounts: usize,
    /// Report outages and a late status, but do not fail for them. The load is heavier then, and
    /// replicas also move during the faults of stores.
    #[arg(long)]
    no_limits: bool,
    /// What may happen, separated by commas; left out, everything but slow and stopped peers.
    #[arg(long, value_delimiter = ',')]
    kinds: Vec<Kind>,
    /// All kinds, including slow and stopped peers.
    #[arg(long, conflicts_with = "kinds")]
    peers: bool,
    /// Store nodes. Shards have three replicas, which move if there are more.
    #[arg(long, default_value_t = 3)]
    stores: usize,
    /// Connections that send letters.
    #[arg(long, default_value_t = 8)]
    senders: usize,
    /// Letters a second; left out, 10. With --no-limits 250, or as many as make 200,000 in all if
    /// that is less.
    #[arg(long)]
    rate: Option<u32>,
    /// Move bodies to a bucket that has faults too, and take backups. Needs SeaweedFS.
    #[arg(long)]
    bucket: bool,
    /// Archive the log, to a directory or with --bucket to the bucket, and restore it at random times.
    #[arg(long)]
    archive: bool,
    /// Keep the history and all logs in this folder, also of a run that holds.
    #[arg(long, value_name = "FOLDER")]
    keep: Option<PathBuf>,
    /// Run nothing: judge a history that was kept.
    #[arg(long, value_name = "FILE", exclusive = true)]
    judge: Option<PathBuf>,
    /// The network that this process was started in, by itself.
    #[arg(long, hide = true)]
    inside: Option<String>,
}

impl Cli {
    fn plan(&self, seed: u64) -> Plan {
        let mut kinds = self.kinds.clone();
        kinds.sort_unstable();
        kinds.dedup();
        if kinds.is_empty() {
            kinds = Kind::value_variants().to_vec();
            kinds.retain(|kind| kind.stores() <= self.stores);
            // They would change the schedule of every recorded seed.
            kinds.retain(|kind| self.peers || !kind.needs_peers());
        }
        let folder = format!("postino-faults-{seed}");
        let keep = || std::env::temp_dir().join(folder);
        let pace = Pace {
            fixed: self.fault_seconds.map(Duration::from_secs),
            pairs: self.pairs,
        };
        let length = self.seconds.map(Duration::from_secs);
        let length = length.unwrap_or_else(|| needed(&kinds, pace));
        let rate = match self.no_limits {
            true => room::rate(length),
            false => room::rate(length).min(GENTLE_RATE),
        };
        Plan {
            seed,
            length,
            kinds,
            stores: self.stores,
            senders: self.senders,
            rate: self.rate.unwrap_or(rate).max(1),
            keep: self.keep.clone().unwrap_or_else(keep),
            always: self.keep.is_some(),
            bucket: self.bucket,
            archive: self.archive,
            accounts: self.accounts,
            has_limits: !self.no_limits,
            pace,
        }
    }
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let seed = cli.seed.unwrap_or_else(|| fastrand::u64(..));
    postino_tests::seed::restart(seed);
    let done = match (&cli.judge, &cli.inside) {
        (Some(path), _) => judge(path),
        (None, None) => outside(&cli, seed),
        (None, Some(name)) => inside(&cli, seed, name),
    };
    match done {
        Ok(code) => code,
        Err(error) => {
            eprintln!("faults: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn judge(path: &std::path::Path) -> Result<ExitCode> {
    let history = History::read(path)?;
    print!("{}", history.timeline);
    print(&history.check()?);
    history.timeline.check()?;
    Ok(ExitCode::SUCCESS)
}

/// Makes the network, and runs this program again in it.
#[tokio::main(flavor = "current_thread")]
async fn outside(cli: &Cli, seed: u64) -> Result<ExitCode> {
    println!("seed {seed}");
    for kind in &cli.kinds {
        let least = kind.stores();
        ensure!(least <= cli.stores, "{kind} needs at least {least} stores");
    }
    room::check(&cli.plan(seed))?;
    let stopped = stopped()?;
    let network = Network::make(cli.stores)?;
    let mut command = tokio::process::Command::new("ip");
    command.args(["netns", "exec", &network.hub()]);
    command.arg(std::env::current_exe()?);
    command.args(std::env::args_os().skip(1));
    command.args(["--inside", network.name()]);
    if cli.seed.is_none() {
        command.args(["--seed", &seed.to_string()]);
    }
    let mut child = command.spawn().context("ip netns exec")?;
    tokio::select! {
        _ = child.wait() => {}
        // It takes away what it has made; then the network can go.
        () = stopped => child.id().map_or(Ok(()), |pid| signal(pid, Signal::TERM))?,
    }
    let status = child.wait().await?;
    Ok(match status.success() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

/// libfaketime leaves files there for each process that is killed. "ip netns exec" has given this
/// process mounts of its own, so that they go with it.
fn own_shared_memory() -> Result<()> {
    let mut mount = Command::new("mount");
    mount.args(["-t", "tmpfs", "postino-faults", "/dev/shm"]);
    let status = mount.status().context("mount")?;
    ensure!(status.success(), "mount /dev/shm: {status}");
    Ok(())
}

#[tokio::main]
async fn inside(cli: &Cli, seed: u64, name: &str) -> Result<ExitCode> {
    own_shared_memory()?;
    let plan = cli.plan(seed);
    let network = Network::named(name, cli.stores);
    let running = unless_stopped(run(&plan, network));
    let kept = || {
        let keep = plan.keep.display();
        format!("seed {seed}: logs and history, as far as there are any, are in {keep}")
    };
    let report = running.await.with_context(kept)?;
    let letters = &report.letters;
    println!(
        "{} faults ({} times a store ended for lack of room), {} moves of accounts, {} moves and \
         repairs of replicas, {} shards added, {} snapshots installed, recovered in {:.1?}; letters: \
         {} accepted, {} deferred, {} of unknown outcome, longest gap {:.1?}",
        report.faults.values().sum::<usize>(),
        report.without_room,
        report.moves,
        report.replicas,
        report.shards,
        report.snapshots,
        report.recovery,
        letters.accepted,
        letters.deferred,
        letters.unknown,
        letters.longest_gap
    );
    print(&report.proof);
    if let Some(bucket) = &report.bucket {
        println!(
            "bucket: {} requests, {} with a fault; {} objects written and {} deleted; {} messages read \
             and {} expunged; {} backups, {} messages restored from one; empty in the end",
            bucket.requests.0,
            bucket.requests.1,
            bucket.objects.0,
            bucket.objects.1,
            bucket.read,
            bucket.expunged,
            bucket.backups,
            bucket.restored
        );
    }
    if let Some(archive) = &report.archive {
        println!(
            "archive: {} restores at random times, {} acknowledged messages found once, {} later ones \
             absent; {} checksums equal to the replicas'; {} gaps",
            archive.restores, archive.found, archive.absent, archive.checksums, archive.gaps
        );
    }
    let missing = report.faults.iter().filter(|(_, count)| **count == 0);
    for (kind, _) in missing {
        println!("the run was too short for a fault of the kind {kind}");
    }
    report.timeline.check().with_context(kept)?;
    Ok(ExitCode::SUCCESS)
}

fn print(proof: &Proof) {
    println!(
        "mailboxes: {} found with the text that was sent, 0 lost, 0 doubled, {} of unknown outcome \
         found; {} UIDs kept in {} looks, {} of them after their messages were removed",
        proof.letters.found,
        proof.letters.unknown_found,
        proof.observed.0,
        proof.observed.1,
        proof.removed
    );
    println!(
        "scripts: {} messages, each filed, redirected and answered once or never accepted",
        proof.filtered
    );
    println!(
        "flags: {} calls in order, {} of unknown outcome",
        proof.flags.0, proof.flags.1
    );
    for (protocol, count) in &proof.changes {
        println!("{protocol}: {count} acknowledged changes, all kept");
    }
    println!(
        "replicas: {} comparisons of {} shards while faults happened, all equal",
        proof.compared.0, proof.compared.1
    );
    match proof.replicas {
        Some(count) => println!("replicas: {count} compared in the end, all equal"),
        None => println!("replicas: not compared, this build has no \"cluster verify\""),
    }
}
