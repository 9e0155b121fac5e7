//! How many letters a run sends, and the room that it takes: however long it is, a machine of 16 GiB of
//! memory and 32 GiB of disk can carry it.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::fs::statvfs;

use super::{Plan, peers};

/// Letters of a long run.
const LETTERS: u64 = 200_000;
/// Letters a second of a short one.
const FASTEST: u64 = 250;
/// What a letter takes on a store, at most: it is in one mailbox or two, on as many shards, and as much
/// again may be deleted (in the spool, and where an account was before it moved) but not merged away.
const LETTER: u64 = 32 << 10;
/// Room on each store's disk besides letters: what it keeps free, its log, and files that are merged.
const BESIDES: u64 = 512 << 20;
/// Memory of all processes together, this one with the history included.
const PROCESSES: u64 = 3 << 30;
/// Logs, and the history if it is kept.
const LOGS: u64 = 2 << 30;

/// Letters a second for a run of this length.
pub fn rate(length: Duration) -> u32 {
    let rate = (LETTERS / length.as_secs().max(1)).clamp(1, FASTEST);
    u32::try_from(rate).unwrap_or(u32::MAX)
}

/// Octets that a store's disk must have.
pub(super) fn disk(plan: &Plan) -> u64 {
    // Each probed account gets a message every other second.
    let rate = u64::from(plan.rate) + plan.accounts as u64 / 2;
    let letters = plan.length.as_secs().saturating_mul(rate);
    let besides = BESIDES + peers::written(plan);
    letters.saturating_mul(LETTER).saturating_add(besides)
}

/// Fails unless this machine can carry a run. One of the stores has its disk in memory.
pub fn check(plan: &Plan) -> Result<()> {
    let (one, others) = (disk(plan), plan.stores.saturating_sub(1) as u64);
    let folder = std::env::temp_dir();
    let found = statvfs(&folder).with_context(|| folder.display().to_string())?;
    let free = found.f_bavail.saturating_mul(found.f_frsize);
    enough(
        "disk",
        free,
        one.saturating_mul(others).saturating_add(LOGS),
    )?;
    let memory = fs::read_to_string("/proc/meminfo").context("/proc/meminfo")?;
    let free = available(&memory).context("no MemAvailable in /proc/meminfo")?;
    enough("memory", free, one.saturating_add(PROCESSES))
}

fn enough(what: &str, free: u64, needed: u64) -> Result<()> {
    ensure!(
        free >= needed,
        "{} MiB of {what} are needed, {} are free: send fewer letters (--rate), or for less long",
        needed >> 20,
        free >> 20
    );
    Ok(())
}

/// Octets that programs can have, as proc(5) `meminfo` says it in KiB.
fn available(memory: &str) -> Option<u64> {
    let mut lines = memory.lines();
    let number = lines.find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kib: u64 = number.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(hours: u64, seconds: u64) -> Plan {
        let length = Duration::from_secs(hours * 3600 + seconds);
        Plan {
            seed: 1,
            length,
            kinds: Vec::new(),
            stores: 3,
            senders: 8,
            rate: rate(length),
            keep: "/".into(),
            always: false,
            bucket: false,
            archive: false,
            accounts: 0,
            has_limits: false,
            pace: Default::default(),
        }
    }

    #[test]
    fn long_runs_need_no_more_room_than_an_hour() {
        assert_eq!((plan(0, 60).rate, plan(0, 0).rate), (250, 250));
        assert_eq!((plan(1, 0).rate, plan(1000, 0).rate), (55, 1));
        assert!(disk(&plan(0, 60)) < 1 << 30);
        assert!(disk(&plan(1, 0)) < 7 << 30 && disk(&plan(10, 0)) < 7 << 30);
    }

    #[test]
    fn the_memory_that_is_available_is_read() {
        let memory = "MemTotal:       24000000 kB\nMemAvailable:    1024 kB\nBuffers: 7 kB\n";
        assert_eq!(available(memory), Some(1 << 20));
        assert_eq!(available("MemFree: 1 kB\n"), None);
    }
}
