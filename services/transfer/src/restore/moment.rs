//! `postino restore --at`: its flags, and the report on the moment that a log archive has given.

use std::path::Path;

use clap::Args;
use jiff::Timestamp;
use jiff::civil::Date;
use postino_store::backup::{Finding, Purges, RewindOptions, RewindReport, ShardEnd};
use serde_json::{Value, json};

use crate::{AdminError, output, time};

const LEFT_BEHIND: &str = "a standby, a backup or a store's disk may have that mail; to accept a \
    restore without it, add --accept-loss";
/// What to do with a cluster that was restored from an archive.
pub(super) const ADOPT: &str = "the new cluster archives nothing yet. If it replaces the original \
    for good, run: postino archive adopt. Never do that in a drill: it stops the original cluster";
const PURGES: &str = "to keep purged data out, restore with --repeat-purges, or purge it again with \
    postino account purge";
const REPLACED_MERGE: &str = "an earlier merge was still open at that moment, and cannot be continued; \
    postino restore BACKUP --account adds its mail";

/// The value of `--at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moment {
    Latest,
    /// Unix milliseconds.
    At(u64),
}

fn parse(text: &str) -> Result<Moment, String> {
    if text.eq_ignore_ascii_case("latest") {
        return Ok(Moment::Latest);
    }
    // The parser of dates would drop a time of day that has no zone.
    let lacks_zone = text.contains(['T', 't', ' ', ':'])
        && text.parse::<Date>().is_ok()
        && text.parse::<Timestamp>().is_err();
    let time = time::since(text).ok().filter(|_| !lacks_zone).ok_or_else(|| {
        "expected latest, a time with its zone (2026-01-31T08:00:00Z, 2026-01-31T09:00+01:00), a \
         date, or a duration before now (2h)"
            .to_owned()
    })?;
    Ok(Moment::At(time::unix_ms(time)))
}

/// Which moment of a log archive is restored.
#[derive(Debug, Args)]
pub(super) struct MomentArgs {
    /// Restore this moment of a log archive: latest, 2026-01-31T11:59:30Z, a date, or a duration
    /// before now (2h). Later legal holds, revocations and remote deliveries are kept.
    #[arg(long, value_name = "TIME", value_parser = parse)]
    at: Option<Moment>,
    /// Erase again what was purged after that moment. Without this, it is restored and listed.
    #[arg(long, requires = "at")]
    repeat_purges: bool,
    /// Add each shard's checksums before its repair to the JSON result.
    #[arg(long, requires = "at", hide = true)]
    checksums: bool,
}

impl MomentArgs {
    /// `None` without `--at`.
    pub(super) fn options(&self, skip_damaged: bool) -> Option<RewindOptions> {
        Some(RewindOptions {
            at_ms: match self.at? {
                Moment::Latest => None,
                Moment::At(ms) => Some(ms),
            },
            purges: match self.repeat_purges {
                true => Purges::Repeat,
                false => Purges::List,
            },
            skip_damaged,
            checks_bodies: skip_damaged,
            checksums: self.checksums,
        })
    }
}

/// A moment that was read.
pub(super) struct Reached {
    pub(super) options: RewindOptions,
    pub(super) report: RewindReport,
    /// With `--accept-loss`.
    pub(super) accepts_loss: bool,
}

fn rows(findings: &[Finding]) -> Vec<Value> {
    let row = |it: &Finding| {
        let account = Some(&it.account).filter(|account| !account.is_empty());
        json!({ "shard": it.shard, "account": account, "what": it.what })
    };
    findings.iter().map(row).collect()
}

fn shard(end: &ShardEnd) -> Value {
    let mut row = json!({
        "shard": end.shard,
        "term": end.term,
        "index": end.index,
        "until_ms": end.until_ms,
        "stalled": end.stalled_ms.is_some(),
        "stalled_ms": end.stalled_ms.filter(|ms| *ms > 0),
    });
    if let Some(checksum) = &end.checksum {
        let mark = |(index, sum): &(u64, String)| json!({ "index": index, "rows_checksum": sum });
        row["rows_checksum"] = json!(checksum);
        row["marks"] = end.marks.iter().map(mark).collect();
    }
    row
}

impl Reached {
    /// Leaves only the later events of one account. Its revocations matter only if it is created again.
    pub(super) fn keep_account(&mut self, address: &str, is_created: bool) {
        let later = &mut self.report.later;
        later.purges.retain(|it| it.account == address);
        later.kept.retain(|it| is_created && it.account == address);
        later.undone.clear();
        later.removals.keep_account(address);
        later.mail = None;
        self.report.replaces_merge = false;
        self.report.tail_messages.clear();
    }

    fn undone(&self) -> Vec<Finding> {
        let later = &self.report.later;
        [later.undone.clone(), later.removals.findings()].concat()
    }

    /// Says how much later mail a restored cluster lacks, and how to add it.
    pub(super) fn advise_merge(&self, root: &Path) {
        if self.report.merge_point.is_none() {
            return;
        }
        let count = match self.report.later.mail {
            Some(mail) => format!(
                "{} in mailboxes and {} in the queue",
                output::counted(mail.messages, "message", "messages"),
                mail.queued
            ),
            None => "not counted".to_owned(),
        };
        output::aside(&format_args!(
            "postino: mail from after that moment is not restored ({count}). To add it, run: \
             postino cluster merge {}\n         Then, or if you do not want it, run: postino \
             cluster merge --finish",
            root.display()
        ));
    }

    /// The key `archive` of the JSON result.
    pub(super) fn json(&self) -> Value {
        let report = &self.report;
        let mail = report.later.mail;
        let mail = mail.map(|it| json!({ "messages": it.messages, "queued": it.queued }));
        json!({
            "history": report.history,
            "base_ms": report.base_ms,
            "asked_ms": self.options.at_ms,
            "reached_ms": report.reached_ms,
            "reached": output::time(report.reached_ms),
            "gap_ms": report.gap_ms,
            "left_behind": report.left_behind.as_ref().map(|it| json!({
                "messages": it.messages,
                "entries": it.entries,
                "reasons": it.reasons,
            })),
            "shards": report.shards.iter().map(shard).collect::<Vec<_>>(),
            "tail_messages": report.tail_messages,
            "replay": {
                "entries": report.entries,
                "bytes": report.bytes,
                "duration_ms": report.replay_ms,
            },
            "later_until_ms": report.later_until_ms,
            "later_mail": mail,
            "kept": rows(&report.later.kept),
            "undone": rows(&self.undone()),
            "purges": rows(&report.later.purges),
            "repeat_purges": self.options.purges == Purges::Repeat,
            "warnings": self.warnings(),
        })
    }

    /// The error of a restore that leaves known mail behind, unless the operator has accepted that.
    pub(super) fn loss(&self) -> Option<AdminError> {
        let what = self.left_behind().filter(|_| !self.accepts_loss)?;
        Some(AdminError::Known {
            error: Box::new(AdminError::Input(what)),
            next: LEFT_BEHIND,
        })
    }

    fn left_behind(&self) -> Option<String> {
        let left = self.report.left_behind.as_ref()?;
        Some(format!(
            "{}. The restore lacks the later changes of all accounts: at least {}, with at least {}",
            left.reasons.join("; "),
            output::counted(left.entries, "log entry", "log entries"),
            output::counted(left.messages, "accepted message", "accepted messages")
        ))
    }

    fn warnings(&self) -> Vec<String> {
        let report = &self.report;
        let mut warnings = report.warnings.clone();
        warnings.extend(self.left_behind().filter(|_| self.accepts_loss));
        warnings.extend(report.gap_ms.map(|ms| {
            let time = output::time(ms);
            format!("the archive has a gap from {time} on; later changes are not restored")
        }));
        for end in &report.shards {
            let Some(reach_ms) = end.stalled_ms else {
                continue;
            };
            warnings.push(format!(
                "shard {} had stalled, and is archived only up to {}; any later change of it is missing",
                end.shard,
                output::time(reach_ms.max(end.until_ms))
            ));
        }
        if report.replaces_merge {
            warnings.push(REPLACED_MERGE.to_owned());
        }
        if !report.tail_messages.is_empty() {
            warnings.push(format!(
                "these messages may never have been acknowledged, so their senders may send them again: {}",
                report.tail_messages.join(", ")
            ));
        }
        warnings
    }

    /// Prints the later events, unless the output is JSON, and the warnings.
    pub(super) fn show(&self, json: bool) {
        let (later, undone) = (&self.report.later, self.undone());
        for (title, list) in [
            ("kept from after that moment", &later.kept),
            ("not kept", &undone),
            ("purged after that moment", &later.purges),
        ] {
            if !json && !list.is_empty() {
                output::line(&format_args!("\n{title}:"));
                output::rows(false, &["shard", "account", "what"], &rows(list));
            }
        }
        output::warnings(&self.warnings());
        if !later.purges.is_empty() && self.options.purges == Purges::List {
            output::aside(&format_args!("postino: {PURGES}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_its_zone() {
        assert_eq!(parse("latest"), Ok(Moment::Latest));
        for text in ["1970-01-01T00:01:00.5Z", "1970-01-01 01:01:00.500+01:00"] {
            assert_eq!(parse(text), Ok(Moment::At(60_500)), "{text}");
        }
        assert!(matches!(parse("2h"), Ok(Moment::At(_))));
        for mistake in [
            "",
            "noon",
            "12:00",
            "2026-01-31T12:00:00",
            "2026-01-31 12:00",
        ] {
            assert!(parse(mistake).is_err(), "{mistake}");
        }
    }
}
