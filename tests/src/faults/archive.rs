//! The log archive in a run with `--archive`, and its restores at random times.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::arena::{Arena, KEY};
use super::bucket::{Storage, done};
use super::history::History;
use super::people::People;
use super::schedule::{Fault, Kind, Step};
use super::scripts::{self, Filtered};
use super::{JOURNAL, PASSWORD, Plan, RECOVERY, texts};
use crate::cluster::Builder;
use crate::load::journal::{Fate, Journal, Sent, fates_at, now_ms};
use crate::load::mailboxes::contents;
use crate::program::run;
use crate::replicas::{Replica, decided};
use crate::status::list;
use crate::wait::{seconds, until};
use crate::{BOB, Cluster};

/// The restores of a run: one in each of as many equal parts of its restorable time.
const RESTORES: u64 = 3;
/// A message that began this long after a time must not be in the restore to that time.
const CLEARLY_MS: u64 = 1000;

/// What the restores have shown.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// Clusters that were restored.
    pub restores: usize,
    /// Messages in their mailboxes that were acknowledged before their time.
    pub found: usize,
    /// Messages that began after their time.
    pub absent: usize,
    /// Checksums of a replay that were compared with those of the replicas.
    pub checksums: usize,
    /// Gaps in the archive. Only a full disk may cause one.
    pub gaps: usize,
}

/// Where the stores archive to.
pub(super) struct Archive {
    url: String,
    _directory: TempDir,
}

impl Archive {
    /// In the bucket if there is one, otherwise in a directory.
    pub(super) fn new(storage: Option<&Storage>) -> Result<Self> {
        let directory = TempDir::with_prefix("postino-archive-")?;
        let path = || directory.path().display().to_string();
        Ok(Self {
            url: storage.map_or_else(path, Storage::archive_url),
            _directory: directory,
        })
    }

    /// Several base backups are taken during the faults.
    pub(super) fn configure(&self, plan: &Plan, builder: Builder) -> Builder {
        let base_interval = (plan.length / 4).max(seconds(45)).as_secs();
        builder
            .set("archive.url", &self.url)
            .set("archive.interval", "1s")
            .set("archive.base_interval", format!("{base_interval}s"))
    }

    /// Waits until the present can be restored, and returns it.
    pub(super) async fn until_current(&self, cluster: &Cluster) -> Result<u64> {
        let (now, mut last) = (now_ms(), Value::Null);
        let is_current = async || {
            let output = cluster.command(&["archive", "status", "--json"]).await;
            last = serde_json::from_slice(&output.ok()?.stdout).ok()?;
            (last["state"] == "archiving" && last["reach_ms"].as_u64()? > now).then_some(now)
        };
        let current = until("the archive is current", RECOVERY, is_current).await;
        current.with_context(|| format!("{last:#}"))
    }

    /// Restores the archive of a cluster that has recovered.
    pub(super) async fn check(
        &self,
        plan: &Plan,
        steps: &[Step],
        arena: &Arena,
        people: &People,
        history: &History,
    ) -> Result<Outcome> {
        let cluster = &arena.cluster;
        self.until_current(cluster).await?;
        let last = decided(cluster, "store-1").await?.replicas;
        let end = self.until_current(cluster).await?;
        let replicas = history
            .comparisons
            .iter()
            .chain(&history.replicas)
            .flatten();
        let replicas: Vec<&Replica> = replicas.chain(&last).collect();

        let listed = done(cluster, &["backup", "list", &self.url, "--json"]).await?;
        let rows: Vec<Value> = serde_json::from_str(&listed)?;
        let mut outcome = Outcome {
            gaps: rows.iter().filter(|row| row["state"] == "gap").count(),
            checksums: self.compare(cluster, end, &replicas).await?,
            ..Outcome::default()
        };
        ensure!(
            outcome.gaps == 0 || plan.kinds.contains(&Kind::Full),
            "the archive has a gap: {rows:#?}"
        );
        let letters = Journal::lines(&cluster.path().join(JOURNAL))?;
        let filtered = Journal::lines(&cluster.path().join(scripts::JOURNAL))?;
        let [one, other] = [span(&letters)?, span(&filtered)?];
        let restorable = restorable(&rows, one.start.max(other.start)..one.end);
        let times = random_times(&restorable, &mut Rng::with_seed(plan.seed));
        for at in times.with_context(|| format!("no time can be restored: {rows:#?}"))? {
            let time = time_text(at).await?;
            println!("restoring at {time}");
            let unsure = at - skew_ms(steps)..at + skew_ms(steps) + CLEARLY_MS;
            let checked = async {
                outcome.checksums += self.compare(cluster, at, &replicas).await?;
                let restored = self.restore(arena, &time).await?;
                let mail = check_mail(&restored, people, [&letters, &filtered], &unsure).await;
                mail.inspect_err(|_| eprintln!("{}", restored.logs()))
            };
            let checked = checked.await;
            outcome.found += checked.with_context(|| format!("the restore at {time}"))?;
            let later = letters.iter().filter(|it| it.began_ms > unsure.end);
            outcome.absent += later.count();
            outcome.restores += 1;
        }
        ensure!(outcome.checksums > 0, "no checksum could be compared");
        Ok(outcome)
    }

    /// Replays up to `at`, and compares the checksums wherever the replicas have made one. Returns their number.
    async fn compare(&self, cluster: &Cluster, at: u64, replicas: &[&Replica]) -> Result<usize> {
        let (key, time) = (key(cluster), time_text(at).await?);
        let mut restore = vec!["restore", &self.url, "--at", &time, "--key-file", &key];
        restore.extend(["--account", BOB, "--dry-run", "--checksums", "--json"]);
        let report: Value = serde_json::from_str(&done(cluster, &restore).await?)?;
        let mut count = 0;
        for shard in list(&report["archive"], "shards") {
            ensure!(shard["stalled"] == false, "at {time}, stalled: {shard}");
            let marks = list(shard, "marks").iter().chain([shard]);
            let marks: BTreeMap<u64, Option<&str>> = marks
                .filter_map(|it| Some((it["index"].as_u64()?, it["rows_checksum"].as_str())))
                .collect();
            for (index, replayed) in marks {
                let there = replicas.iter().filter(|it| it.index == index);
                let mut there = there.filter(|it| shard["shard"] == it.shard);
                if let Some(source) = there.find_map(|it| it.rows_checksum.as_deref()) {
                    ensure!(
                        replayed == Some(source),
                        "shard {} at index {index}: the replay has {replayed:?}, the replicas had {source}",
                        shard["shard"]
                    );
                    count += 1;
                }
            }
        }
        Ok(count)
    }

    /// Starts a cluster from the archive, and lets it deliver its queue.
    async fn restore(&self, arena: &Arena, time: &str) -> Result<Cluster> {
        let key = key(&arena.cluster);
        let builder = match &arena.storage {
            Some(storage) => storage.configure_restored(Cluster::builder()),
            None => Cluster::builder(),
        };
        // Its queue may have mail for the remote servers.
        let builder = match &arena.peers {
            Some(peers) => builder.set("routing.routes", &peers.routes),
            None => builder,
        };
        let cluster = builder
            .stores(1)
            .set("encryption.key_file", &key)
            .set("store.sieve_hourly_limit", 0)
            .restore(Path::new(&self.url))
            .restore_key(Path::new(&key))
            .restore_at(time)
            .start()
            .await?;
        let report = cluster.restore_report()?;
        let is_whole = report["losses"] == json!([]) && report["lost"] == json!([]);
        ensure!(is_whole, "{report:#}");
        cluster.flush_queue(RECOVERY).await?;
        // It also reads every object that the cluster refers to.
        done(&cluster, &["cluster", "verify", "--patience", "60"]).await?;
        Ok(cluster)
    }
}

/// The largest clock jump that the stores follow: they correct only those of over a minute.
fn skew_ms(steps: &[Step]) -> u64 {
    let jump = |fault| match fault {
        Fault::Clock(_, seconds) => Some(seconds.unsigned_abs() * 1000),
        _ => None,
    };
    let jumps = steps.iter().flat_map(Step::faults).filter_map(jump);
    jumps.filter(|ms| *ms <= 60_000).max().unwrap_or(0)
}

/// Checks the mailboxes of a cluster that was restored to a time within `unsure`. Returns the number of
/// acknowledged messages there.
async fn check_mail(
    cluster: &Cluster,
    people: &People,
    journals: [&[Sent]; 2],
    unsure: &Range<u64>,
) -> Result<usize> {
    let [letters, filtered] = journals.map(|it| fates_at(it, unsure.start, unsure.end));
    let (imap, letters) = (cluster.imap()?, people.owed(&letters)?);
    let history = History {
        mailboxes: contents(imap, PASSWORD, letters.keys()).await?,
        texts: texts::read(imap, letters.keys()).await?,
        letters,
        ..History::default()
    };
    let is_there = |id: &String| history.mailboxes.values().any(|it| it.contains_key(id));
    let mut later = journals[0].iter().filter(|it| it.began_ms > unsure.end);
    let later = later.find(|it| is_there(&it.id));
    ensure!(later.is_none(), "{later:?} began later, but is there");
    let found = history.letters()?.found;
    Filtered::of(cluster, filtered).await?.check()?;
    Ok(found)
}

fn key(cluster: &Cluster) -> String {
    cluster.path().join(KEY).display().to_string()
}

/// The times from the first acknowledgement to the last.
fn span(journal: &[Sent]) -> Result<Range<u64>> {
    let acknowledged = journal.iter().filter(|it| it.fate == Fate::Acknowledged);
    let times = acknowledged.map(|it| it.ended_ms + 1);
    let span = times.clone().min().zip(times.max());
    let (first, last) = span.context("no message was accepted")?;
    Ok(first..last)
}

/// The parts of `span` that `backup list` offers.
fn restorable(rows: &[Value], span: Range<u64>) -> Vec<Range<u64>> {
    let part = |row: &Value| {
        Some(row["from_ms"].as_u64()?.max(span.start)..row["to_ms"].as_u64()?.min(span.end))
    };
    let rows = rows.iter().filter(|row| row["state"] == "restorable");
    rows.filter_map(part).filter(|it| !it.is_empty()).collect()
}

fn random_times(parts: &[Range<u64>], random: &mut Rng) -> Option<Vec<u64>> {
    let share = parts.iter().map(|it| it.end - it.start).sum::<u64>() / RESTORES;
    let time = |n: u64| {
        let offset = n * share + random.u64(..share.max(1));
        parts.iter().cloned().flatten().nth(offset as usize)
    };
    (0..RESTORES).map(time).collect()
}

/// RFC 3339, with milliseconds.
async fn time_text(ms: u64) -> Result<String> {
    let at = format!("--date=@{}.{:03}", ms / 1000, ms % 1000);
    let date = run("date", &["--utc", &at, "+%FT%T.%3NZ"]).await?;
    Ok(date.success()?.trim().to_owned())
}
