//! Warns users whose usage has crossed a threshold of their quota, by a message in INBOX.
//!
//! A shard's leader examines the accounts that have changed, off the acceptance path. A document of the
//! account holds the last threshold, so it survives restarts, new leaders and account moves. A warning takes
//! three commits: the document names a queue id, the message is delivered under that id, and the document
//! drops the id. A round that finds an id repeats the delivery, which is deduplicated.

mod config;
mod message;

use std::collections::{BTreeMap, BTreeSet};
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
use postino_store_state::model::account::{self, AccountRow, Standing};
use postino_store_state::model::{Rows, documents, mailbox};
use postino_types::{EmailAddress, QueueId, ShardId};
use prost::Message as _;
use tokio::time::{Instant, sleep_until};
use tonic::{Code, Status};

use crate::worklist::{self, PAGE, Worklist};
pub use config::QuotaConfig;

/// The id of the account's document.
const DOCUMENT: &str = "last";
/// A threshold warns again after the usage was more than this many points below it.
const HYSTERESIS: u32 = 5;

/// Runs until the future is dropped. `interval` is the pause between rounds.
pub(crate) async fn run(shards: Shards, config: QuotaConfig, interval: Duration) {
    let mut warner = Warner::new(&shards, &config);
    while !config.warn_at.is_empty() {
        warner.round().await;
        let round_at = Instant::now() + interval;
        loop {
            let page_at = Instant::now() + worklist::pause();
            if page_at >= round_at {
                break;
            }
            sleep_until(page_at).await;
            if !warner.scan().await {
                break;
            }
        }
        sleep_until(round_at).await;
    }
}

pub(crate) struct Warner<'a> {
    shards: &'a Shards,
    config: &'a QuotaConfig,
    replicas: BTreeMap<ShardId, Replica>,
}

struct Replica {
    list: Worklist,
    /// On a follower, the accounts that were due in the last round.
    recent: BTreeSet<u64>,
    /// The group, if this node led it in the last round.
    led: Option<Group>,
}

impl<'a> Warner<'a> {
    pub(crate) fn new(shards: &'a Shards, config: &'a QuotaConfig) -> Self {
        Self {
            shards,
            config,
            replicas: BTreeMap::new(),
        }
    }

    /// Examines the accounts that have changed, and those whose warning may be unfinished.
    pub(crate) async fn round(&mut self) {
        let shards = self.shards;
        let mut groups = shards.node().map(|node| node.groups()).unwrap_or_default();
        groups.retain(|group| !group.shard().is_control());
        for group in groups {
            let shard = group.shard();
            let replica = self.replicas.entry(shard).or_insert_with(|| Replica {
                list: Worklist::new(shards, shard),
                recent: BTreeSet::new(),
                led: None,
            });
            let list = &mut replica.list;
            list.refresh();
            if shards.led(shard).is_err() {
                // A new leader begins with the changes that the last one may not have seen.
                replica.recent = std::mem::take(&mut list.due);
                list.start_scan();
                replica.led = None;
                continue;
            }
            list.due.append(&mut replica.recent);
            let ids = Vec::from_iter(list.due.iter().copied());
            for ids in ids.chunks(PAGE) {
                if let Err(status) = examine(shards, &group, self.config, list, ids.to_vec()).await
                {
                    tracing::debug!(%shard, %status, "quotas are checked again later");
                }
            }
            replica.led = Some(group);
        }
    }

    /// Examines the next page of a full pass. Returns whether there was one.
    pub(crate) async fn scan(&mut self) -> bool {
        for Replica { list, led, .. } in self.replicas.values_mut() {
            let Some(group) = led.as_ref().filter(|_| list.is_scanning()) else {
                continue;
            };
            // Below all thresholds, an outdated document can wait for the account's next change.
            let lowest = self
                .config
                .warn_at
                .iter()
                .copied()
                .min()
                .unwrap_or(u32::MAX);
            let page = list.scan(self.shards, move |it| Ok(percent(&it.row) >= lowest));
            let examined = match page.await {
                Ok(ids) => examine(self.shards, group, self.config, list, ids).await,
                Err(status) => Err(status),
            };
            match examined {
                Ok(took) => {
                    worklist::count_read(took);
                    return true;
                }
                Err(status) => {
                    tracing::debug!(shard = %group.shard(), %status, "quotas are checked again later");
                }
            }
        }
        false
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

/// Whether the old server may still issue INBOX's next UID. If a warning took it, the next import would have to
/// change the UIDVALIDITY. The first delivery ends this state, and makes the account due again.
fn has_only_imported_uids(rows: &impl Rows, space: Space, id: u64) -> Result<bool, DbError> {
    let inbox = mailbox::find(rows, space, id, mailbox::INBOX)?;
    Ok(inbox.is_some_and(|row| row.import.is_some_and(|it| it.uid_next == row.uid_next)))
}

fn due(rows: &impl Rows, space: Space, id: u64, warn_at: &[u32]) -> Result<Option<Due>, DbError> {
    let Standing::Here(row) = account::standing(rows, space, id)? else {
        return Ok(None);
    };
    let document = documents::find(rows, space, id, DocumentKind::QuotaWarning, DOCUMENT)?;
    let document = document.unwrap_or_default();
    let last = QuotaWarning::decode(document.value).unwrap_or_default();
    let threshold = threshold(warn_at, last.percent, percent(&row));
    if threshold > last.percent
        && last.pending.is_empty()
        && has_only_imported_uids(rows, space, id)?
    {
        return Ok(None);
    }
    let is_due = threshold != last.percent || !last.pending.is_empty();
    Ok(is_due.then_some(Due {
        account: id,
        row,
        last,
        version: document.version,
        threshold,
    }))
}

/// Updates those of `ids` that need it, and returns how long the read took. They stay due, so the next
/// round sees whether that worked. Reads without a barrier: a stale document fails its compare-and-set.
async fn examine(
    shards: &Shards,
    group: &Group,
    config: &QuotaConfig,
    list: &mut Worklist,
    ids: Vec<u64>,
) -> Result<Duration, Status> {
    let warn_at = config.warn_at.clone();
    let read = shards.look(group.shard(), move |snapshot, space| {
        let (began, mut found) = (Instant::now(), Vec::with_capacity(ids.len()));
        for id in ids {
            found.push((id, due(snapshot, space, id, &warn_at).map_err(broken)?));
        }
        Ok((found, began.elapsed()))
    });
    let (found, took) = read.await?;
    for (account, due) in found {
        let Some(due) = due else {
            list.due.remove(&account);
            continue;
        };
        // An account that is moving or removed must not hold up the others.
        if let Err(status) = update(shards, group, &due).await {
            tracing::debug!(account, %status, "the quota warning is retried later");
        }
    }
    Ok(took)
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
        let level = postino_store_state::apply::commands::needed_level(&command);
        assert_eq!(level, 9);
    }
}
