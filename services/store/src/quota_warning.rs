//! Warns users whose usage has crossed a threshold of their quota, by a message in INBOX.
//!
//! A shard's leader passes over its accounts, off the acceptance path. A document of the account holds
//! the last threshold, so it survives restarts, new leaders and account moves. A warning takes three
//! commits: the document names a queue id, the message is delivered under that id, and the document
//! drops the id. A pass that finds an id repeats the delivery, which is deduplicated.

mod config;
mod message;

use std::time::Duration;

use bytes::Bytes;
use postino_message::{Limits, Scanner};
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    BodySource, DeliverCommand, DeliverStatus, DeliverTarget, Destination, DocumentKind,
    DocumentWrite, FilterPlan, PlannedCopy, QuotaWarning, WriteDocumentsCommand,
};
use postino_store_cluster::shards::{Shards, broken, internal, unexpected};
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_state::levels;
use postino_store_state::model::account::{self, AccountRow, Standing};
use postino_store_state::model::{Rows, documents};
use postino_types::{EmailAddress, QueueId};
use prost::Message as _;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

pub use config::QuotaConfig;

/// The id of the account's document.
const DOCUMENT: &str = "last";
/// A threshold warns again after the usage was more than this many points below it.
const HYSTERESIS: u32 = 5;
/// Accounts that one read examines.
const ACCOUNTS: usize = 1000;
/// The pauses in and after a pass are at least this many times as long as its reads took.
const PAUSE: u32 = 50;

/// Runs until the future is dropped. `interval` is the shortest pause between passes.
pub(crate) async fn run(shards: Shards, config: QuotaConfig, interval: Duration) {
    while !config.warn_at.is_empty() {
        let mut reading = Duration::ZERO;
        let groups = shards.node().map(|node| node.groups()).unwrap_or_default();
        for group in groups.iter().filter(|group| group.is_leader()) {
            let shard = group.shard();
            if !shard.is_control()
                && shards.level(shard) >= levels::QUOTA_WARNINGS
                && let Err(status) = pass(&shards, group, &config, &mut reading).await
            {
                tracing::debug!(%shard, %status, "quotas are checked again later");
            }
        }
        sleep(interval.max(reading * PAUSE)).await;
    }
}

/// The usage in percent of the limit that is closer; 0 without a quota.
fn percent(row: &AccountRow) -> u32 {
    let share = |used: u64, quota: u64| used.saturating_mul(100).checked_div(quota);
    let share = share(row.octets, row.quota_octets).max(share(row.messages, row.quota_messages));
    u32::try_from(share.unwrap_or(0)).unwrap_or(u32::MAX)
}

/// The threshold to store for an account that was warned at `warned`. A higher one needs a warning.
fn threshold(warn_at: &[u32], warned: u32, percent: u32) -> u32 {
    let reached = |usage: u32| warn_at.iter().copied().filter(|it| *it <= usage).max();
    let kept = reached(percent.saturating_add(HYSTERESIS)).unwrap_or(0);
    reached(percent).unwrap_or(0).max(kept.min(warned))
}

/// An account whose document is out of date, or whose warning is pending.
struct Due {
    account: u64,
    row: AccountRow,
    last: QuotaWarning,
    /// Of the document; 0 if there is none.
    version: u64,
    threshold: u32,
}

fn due(rows: &impl Rows, space: Space, id: u64, warn_at: &[u32]) -> Result<Option<Due>, DbError> {
    let Standing::Here(row) = account::standing(rows, space, id)? else {
        return Ok(None);
    };
    let document = documents::find(rows, space, id, DocumentKind::QuotaWarning, DOCUMENT)?;
    let document = document.unwrap_or_default();
    let last = QuotaWarning::decode(document.value).unwrap_or_default();
    let threshold = threshold(warn_at, last.percent, percent(&row));
    let is_due = threshold != last.percent || !last.pending.is_empty();
    Ok(is_due.then_some(Due {
        account: id,
        row,
        last,
        version: document.version,
        threshold,
    }))
}

/// The due accounts among some from `from` on, and where the next page starts.
fn page(
    rows: &impl Rows,
    space: Space,
    mut from: u64,
    warn_at: &[u32],
) -> Result<(Vec<Due>, Option<u64>), DbError> {
    let mut found = Vec::new();
    for _ in 0..ACCOUNTS {
        let Some(id) = account::next_id(rows, space, from)? else {
            return Ok((found, None));
        };
        found.extend(due(rows, space, id, warn_at)?);
        match id.checked_add(1) {
            Some(next) => from = next,
            None => return Ok((found, None)),
        }
    }
    Ok((found, Some(from)))
}

/// Reads without a barrier: a stale document fails its compare-and-set.
async fn pass(
    shards: &Shards,
    group: &Group,
    config: &QuotaConfig,
    reading: &mut Duration,
) -> Result<(), Status> {
    let mut next = Some(0);
    while let Some(from) = next.filter(|_| group.is_leader()) {
        let warn_at = config.warn_at.clone();
        let read = shards.look(group.shard(), move |snapshot, space| {
            let began = Instant::now();
            let page = page(snapshot, space, from, &warn_at).map_err(broken)?;
            Ok((page, began.elapsed()))
        });
        let ((found, rest), took) = read.await?;
        next = rest;
        for due in found {
            // An account that is moving or removed must not hold up the others.
            if let Err(status) = update(shards, group, &due).await {
                tracing::debug!(account = due.account, %status, "the quota warning is retried later");
            }
        }
        // A large shard must not take a core for seconds. Small ones share one pause.
        match next {
            Some(_) => sleep(took * PAUSE).await,
            None => *reading += took,
        }
    }
    Ok(())
}

async fn update(shards: &Shards, group: &Group, due: &Due) -> Result<(), Status> {
    let (mut warning, mut version) = (due.last.clone(), due.version);
    if warning.pending.is_empty() {
        warning.percent = due.threshold;
        if due.threshold > due.last.percent {
            let id = QueueId::mint(group.shard(), postino_clock::now_ms(), fastrand::u64(..));
            warning.pending = id.ok_or_else(|| internal("no queue id"))?.to_string();
        }
        let written = write(shards, group, due.account, &warning, version).await?;
        match written.filter(|_| !warning.pending.is_empty()) {
            Some(new) => version = new,
            None => return Ok(()),
        }
    }
    let id = warning.pending.parse().ok();
    if let Some(id) = id
        && !deliver(shards, group, due, id).await?
    {
        return Ok(());
    }
    warning.pending.clear();
    write(shards, group, due.account, &warning, version).await?;
    Ok(())
}

/// Writes the document if it has `version`. Returns its new version, if it still has this value.
async fn write(
    shards: &Shards,
    group: &Group,
    account: u64,
    warning: &QuotaWarning,
    version: u64,
) -> Result<Option<u64>, Status> {
    let (kind, value) = (DocumentKind::QuotaWarning, warning.encode_to_vec());
    let writes = vec![DocumentWrite {
        kind: kind.into(),
        id: DOCUMENT.to_owned(),
        value: value.clone().into(),
        if_version: Some(version),
        ..DocumentWrite::default()
    }];
    let command = Kind::WriteDocuments(WriteDocumentsCommand { account, writes });
    shards.propose(group, command, None).await?;
    let stored = shards.look(group.shard(), move |snapshot, space| {
        documents::find(snapshot, space, account, kind, DOCUMENT).map_err(broken)
    });
    let stored = stored.await?.filter(|document| document.value == value);
    Ok(stored.map(|document| document.version))
}

/// Delivers the warning to INBOX, past scripts and the quota. False if it must be tried again.
async fn deliver(shards: &Shards, group: &Group, due: &Due, id: QueueId) -> Result<bool, Status> {
    let to: EmailAddress = due.row.address.parse().map_err(internal)?;
    let percent = percent(&due.row);
    let body = Bytes::from(message::compose(id, &to, &due.row, percent));
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(&body);
    let email = postino_message::deliver(&scanner.finish(), b"", b"Return-Path: <>\r\n");
    let email = EmailContent::from(email);
    let plan = FilterPlan {
        version: due.row.sieve.unwrap_or_default().version,
        copies: vec![PlannedCopy::default()],
        ..FilterPlan::default()
    };
    let command = Kind::Deliver(DeliverCommand {
        queue_id: id.to_string(),
        targets: vec![DeliverTarget {
            recipient: 0,
            account: due.account,
            destination: Some(Destination {
                plan: Some(plan),
                ..Destination::default()
            }),
        }],
        email_size: email.size,
        email: email.encode_to_vec().into(),
        body: Some(BodySource {
            length: body.len() as u64,
            ..BodySource::default()
        }),
        trace: Bytes::new(),
    });
    let answer = match shards.propose(group, command, Some(body)).await {
        // The id is older than the deduplication records, so the warning is given up.
        Err(status) if status.code() == Code::FailedPrecondition => return Ok(true),
        committed => committed?.answer,
    };
    let Answer::Delivered(delivered) = answer else {
        return unexpected(&answer);
    };
    let status = delivered.results.first().map(|result| result.status());
    if status == Some(DeliverStatus::Filed) {
        tracing::info!(account = due.account, percent, "quota warning delivered");
    }
    Ok(matches!(
        status,
        Some(DeliverStatus::Filed | DeliverStatus::Duplicate)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_crossing_warns_once() {
        let (mut warned, mut warnings) = (0, Vec::new());
        for percent in [79, 80, 85, 76, 81, 96, 120, 91, 97, 89, 95, 74, 99, 0, 83] {
            let next = threshold(&[95, 80], warned, percent);
            warnings.extend((next > warned).then_some(percent));
            warned = next;
        }
        assert_eq!(warnings, [80, 96, 95, 99, 83]);
    }

    #[test]
    fn the_document_is_golden_and_needs_level_9() {
        let warning = QuotaWarning {
            percent: 80,
            pending: "q".to_owned(),
        };
        assert_eq!(warning.encode_to_vec(), b"\x08\x50\x12\x01q");
        let writes = vec![DocumentWrite {
            kind: 40,
            ..DocumentWrite::default()
        }];
        let command = Kind::WriteDocuments(WriteDocumentsCommand { account: 1, writes });
        assert_eq!(levels::needed(&command), 9);
    }
}
