//! Decides which `Archived` command the leader of a shard proposes.

use postino_proto::cluster::v1::{NodeProgress, ShardProgress};
use postino_proto::store::v1::{ArchivedCommand, Cause};
use postino_store_state::model::archive::{ArchiveState, Wait};

use crate::survey::Survey;

/// A shard, as its leader sees it.
#[derive(Default)]
pub(crate) struct Led {
    pub(crate) shard: u32,
    pub(crate) state: ArchiveState,
    pub(crate) backlog_bytes: u64,
    pub(crate) waits: Vec<Wait>,
    pub(crate) voters: Vec<u64>,
}

impl Led {
    /// `None` if a command would release nothing. So an idle shard stays idle.
    pub(crate) fn command(&self, survey: &Survey) -> Option<ArchivedCommand> {
        let state = &self.state;
        if let Some(history) = survey.wanted_history().filter(|it| *it != state.history) {
            return Some(ArchivedCommand {
                history: history.to_owned(),
                ..ArchivedCommand::default()
            });
        }
        if !state.is_on() {
            return None;
        }
        let mut command = ArchivedCommand {
            history: state.history.clone(),
            ..ArchivedCommand::default()
        };
        if survey.is_abandoned() {
            command.off = true;
            return Some(command);
        }
        command.upto = survey.uploaded(&state.history, self.shard).max(state.upto);
        command.known = self
            .waits
            .iter()
            .filter_map(|it| self.cause(it, survey))
            .collect();
        command.gap = state.last_change > command.upto
            && (self.is_too_large(survey) || self.is_unreadable(survey, command.upto));
        let advances = state.is_behind() && command.upto > state.upto;
        let releases = !command.known.is_empty() || state.has_releasable_bodies();
        (advances || releases || command.gap).then_some(command)
    }

    /// Each cause becomes a need of the archive, so it names no higher index than a row waits for.
    fn cause(&self, wait: &Wait, survey: &Survey) -> Option<Cause> {
        let settled = survey.settled(&self.state.history, wait.shard);
        let (shard, index) = (wait.shard, settled.min(wait.highest));
        (index > wait.released).then_some(Cause { shard, index })
    }

    /// Whether a node needs the space of this shard's backlog. A much larger one than the leader's is outdated.
    fn is_too_large(&self, survey: &Survey) -> bool {
        let current = 1..=self.backlog_bytes.saturating_mul(2);
        let mut replicas = survey.replicas(self.shard);
        replicas.any(|(node, replica)| node.needs_room && current.contains(&replica.backlog_bytes))
    }

    /// Whether no voter has the entry after `upto`, as when all were filled from snapshots.
    fn is_unreadable(&self, survey: &Survey, upto: u64) -> bool {
        let lacks = |voter: &u64| {
            let is_it = |(node, replica): (&NodeProgress, &ShardProgress)| {
                node.node == *voter && replica.lacks_after == Some(upto)
            };
            survey.replicas(self.shard).any(is_it)
        };
        !self.voters.is_empty() && self.voters.iter().all(lacks)
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::ArchiveStanding::{Checking, Foreign, Off, Owner};

    use super::*;
    use crate::survey::tests::survey;

    /// Shard 1, archived up to 10.
    fn led(last_change: u64) -> Led {
        let mut led = Led {
            shard: 1,
            backlog_bytes: 1000,
            voters: vec![1, 2, 3],
            ..Led::default()
        };
        led.state.history = "h".into();
        (led.state.upto, led.state.last_change) = (10, last_change);
        led
    }

    #[test]
    fn an_upload_of_only_archived_commands_causes_no_further_one() {
        let mut survey = survey(&[Off, Owner, Owner]);
        assert_eq!(led(12).command(&survey), None);
        survey.nodes[2].shards[1].uploaded = 12;
        assert_eq!(led(12).command(&survey).unwrap().upto, 12);
        assert_eq!(led(10).command(&survey), None);
        survey.nodes[2].history = "other".into();
        survey.nodes[2].epoch = 0;
        assert_eq!(led(12).command(&survey), None);
    }

    #[test]
    fn another_shards_upload_or_gap_releases_rows_of_an_idle_shard() {
        let (mut led, mut survey) = (led(10), survey(&[Checking, Checking]));
        let mut wait = Wait::default();
        (wait.shard, wait.released, wait.highest) = (2, 30, 40);
        led.waits.push(wait);
        survey.nodes[1].shards[2].uploaded = 30;
        assert_eq!(led.command(&survey), None);
        let other = &mut survey.nodes[1].shards[2];
        (other.history, other.archived) = ("h".into(), 99);
        let (shard, index) = (2, 40);
        assert_eq!(
            led.command(&survey).unwrap().known,
            [Cause { shard, index }]
        );
    }

    #[test]
    fn a_gap_needs_a_current_backlog_or_a_log_that_all_voters_lack() {
        let is_gap = |survey: &Survey| led(12).command(survey).is_some_and(|it| it.gap);
        let mut full = survey(&[Owner; 3]);
        full.nodes[1].needs_room = true;
        for (bytes, expected) in [(0, false), (1000, true), (9000, false)] {
            full.nodes[1].shards[1].backlog_bytes = bytes;
            assert_eq!(is_gap(&full), expected, "{bytes}");
        }
        let mut lacking = survey(&[Owner; 3]);
        for node in 0..3 {
            assert!(!is_gap(&lacking));
            lacking.nodes[node].shards[1].lacks_after = Some(10);
        }
        assert!(is_gap(&lacking));
    }

    #[test]
    fn archiving_starts_with_an_owner_and_ends_without_any() {
        let start = Led::default().command(&survey(&[Owner, Checking])).unwrap();
        assert!(start.history == "h" && !start.off);
        assert!(led(12).command(&survey(&[Foreign, Off])).unwrap().off);
        assert_eq!(Led::default().command(&survey(&[Foreign, Off])), None);
    }
}
