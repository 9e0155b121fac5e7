//! The feature level of the shard: what it allows, and how it rises.

use postino_proto::CREATED_AT_LEVEL;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    ChecksumAnswer, ColdStart, Done, PutRecordRequest, RaiseLevelCommand, RecordKind, RefusalKind,
};
use postino_store_raft::ApplyHalt;

use super::commit::{Commit, Outcome, Rejection, refuse};
use crate::apply::backup::cold_start;
use crate::apply::commands::needed_level;
use crate::apply::directory::records;
use crate::apply::queue::pending_events;
use crate::levels::{self, Levels};

/// Whether a command can be done by this process, and in a shard of this level. What this process
/// does not know halts it; what the shard's level does not allow is refused, by all replicas alike.
pub(in crate::apply) fn check(
    commit: &Commit<'_>,
    known: Levels,
    kind: &Kind,
) -> Result<(), Rejection> {
    let shard = commit.space().shard();
    let needed = match kind {
        Kind::RaiseLevel(command) => command.level.max(needed_level(kind)),
        kind => needed_level(kind),
    };
    if needed > known.highest {
        let reason = known.refusal(shard, needed).unwrap_or_default();
        return Err(Rejection::Halt(ApplyHalt::new(reason)));
    }
    let level = commit.shard.level();
    if needed > level && !matches!(kind, Kind::RaiseLevel(_)) {
        let message = format!("shard {shard} is at feature level {level}; that needs {needed}");
        return Err(refuse(RefusalKind::FailedPrecondition, message));
    }
    Ok(())
}

/// Raising it to what it is, or was before, changes nothing.
pub(in crate::apply) fn raise(commit: &mut Commit<'_>, command: &RaiseLevelCommand) -> Outcome {
    // A new cluster goes from the first level straight to that of its build.
    let is_new = commit.space().shard().is_control() && commit.shard.level() < levels::MARKS;
    if is_new && command.level >= levels::RECORDS {
        let created = PutRecordRequest {
            kind: RecordKind::Cluster.into(),
            key: CREATED_AT_LEVEL.to_owned(),
            value: command.level.to_string().into(),
            ..PutRecordRequest::default()
        };
        records::put(commit, created)?;
    }
    // The volumes may have been rolled back to before the level, which no start has noticed.
    let was_below = (levels::MARKS..levels::COLD_STARTS).contains(&commit.shard.level());
    if was_below && command.level >= levels::COLD_STARTS {
        let start = ColdStart {
            time_ms: commit.stamp_ms(),
            stopped_ms: commit.stamp_ms(),
            ..ColdStart::default()
        };
        cold_start::begin(commit, start)?;
    }
    if command.level > commit.shard.level() {
        pending_events::before_rise(commit, command.level);
        commit.shard.feature_level = command.level;
    }
    Ok(Answer::Done(Done {}))
}

/// Changes nothing: the replicas are compared right behind its entry.
pub(in crate::apply) fn mark(commit: &Commit<'_>) -> Outcome {
    Ok(Answer::Marked(ChecksumAnswer {
        index: commit.index,
    }))
}
