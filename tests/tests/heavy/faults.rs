//! A minute of brief faults with a fixed seed, as `tests/faults.sh` runs it for longer and with others,
//! and the injectors themselves.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use postino_tests::faults::disk::Disk;
use postino_tests::faults::drive::Drive;
use postino_tests::faults::health;
use postino_tests::faults::rig::{Rig, isolated};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::{Process, beside, binary, is_alive};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, smtp};
use tokio::net::TcpStream;
use tokio::time::timeout;

fn faults() -> Result<Command> {
    let mut command = Command::new(beside("faults").context("the faults command is not built")?);
    command.env("POSTINO_BIN", binary()?);
    Ok(command)
}

#[tokio::test]
async fn a_minute_of_faults_breaks_no_promise() -> Result<()> {
    let mut command = faults()?;
    command.args(["--seed", "20261125", "--seconds", "60"]);
    // Fewer than a run of its own has: what came in is read whole in the end, also on a busy machine.
    command.args(["--rate", "100"]);
    // Four stores, so that replicas move. The other kinds need longer faults.
    let kinds = "kill,terminate,stop,deaf,mute,slow,stall,cut,reset,clock,full";
    command.args(["--stores", "4", "--kinds", kinds]);
    // No time is judged on a busy machine.
    command.args(["--no-limits", "--accounts", "2"]);
    let directory = tempfile::tempdir()?;
    let log = directory.path().join("log");
    let mut process = Process::start(&mut command, &log)?;
    let ended = async || process.ended();
    let status = until("the faults are over", seconds(400), ended).await?;
    println!("{}", process.output());
    ensure!(status.success(), "{status}");
    Ok(())
}

#[tokio::test]
async fn a_run_that_is_stopped_leaves_nothing() -> Result<()> {
    let mut command = faults()?;
    command.args(["--seconds", "1", "--rate", "1"]);
    let directory = tempfile::tempdir()?;
    command.env("TMPDIR", directory.path());
    let mut process = Process::start(&mut command, &directory.path().join("log"))?;
    let launched = async || {
        let mut folders = fs::read_dir(directory.path()).ok()?.flatten();
        let pid = |folder: fs::DirEntry| fs::read_to_string(folder.path().join("store-1/pid")).ok();
        folders.find_map(pid)?.trim().parse::<u32>().ok()
    };
    let store = until("a store is launched", seconds(60), launched).await?;
    let hub = format!("/var/run/netns/pst{}-hub", process.pid());
    ensure!(Path::new(&hub).exists(), "no {hub}");
    process.stop(seconds(60)).await?;
    ensure!(!Path::new(&hub).exists(), "{hub} is still there");
    let ended = async || (!is_alive(store)).then_some(());
    until("the store ends", seconds(20), ended).await
}

#[tokio::test]
async fn the_rigs_faults_reach_a_store_and_end() -> Result<()> {
    isolated(async {
        let rig = Rig::start(Cluster::builder().stores(1).set("store.shards", 1)).await?;
        let (cluster, firewall) = (&rig.cluster, &rig.firewall);
        let send = async || {
            let message = letter(&fresh_id(), ALICE, BOB, 500);
            smtp::send(cluster.smtp()?, ALICE, &[BOB], &message).await
        };
        let is_refused = async || !matches!(timeout(seconds(1), send()).await, Ok(Ok(_)));
        let accepts = async || until("a 250", seconds(60), async || send().await.ok()).await;
        accepts().await?;

        rig.drives.set("store-1", Drive::Hung)?;
        ensure!(is_refused().await, "accepted without a sync");
        rig.drives.set("store-1", Drive::Healthy)?;
        accepts().await?;

        let port = cluster.address("store-1", "admin")?;
        let cut = firewall.cut_clients(cluster, "store-1")?;
        ensure!(is_refused().await, "accepted without a store");
        // The test is none of the clients.
        health::of(cluster, "store-1", "store-1").await?;
        cut.heal()?;

        let cut = firewall.block_port(cluster, "store-1")?;
        ensure!(timeout(seconds(1), TcpStream::connect(port)).await.is_err());
        cut.heal()?;
        accepts().await.map(drop)
    })
    .await
}

#[test]
fn a_disk_is_filled_freed_and_taken_away() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let at = directory.path().join("disk");
    let disk = Disk::mount(&at, 8 << 20)?;
    let whole = disk.free()?;
    disk.fill(1 << 20)?;
    ensure!(disk.free()? == 1 << 20, "{} octets are free", disk.free()?);
    disk.empty()?;
    disk.fill(0)?;
    let written = std::fs::write(at.join("more"), [0; 10_000]);
    ensure!(written.is_err(), "the disk is not full");
    disk.empty()?;
    std::fs::remove_file(at.join("more"))?;
    ensure!(disk.free()? == whole, "{} of {whole}", disk.free()?);
    let at = at.canonicalize()?;
    // Also while the disk is mounted.
    directory.close()?;
    drop(disk);
    ensure!(!at.exists(), "it is still there");
    Ok(())
}
