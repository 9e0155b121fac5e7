//! The claim of a cluster that was promoted without the archive.
//!
//! It begins a history without a fork. A fork would end the parent's history there, and hide the archived mail that
//! the standby lacked.

use postino_proto::admin::v1::Fork;
use postino_proto::cluster::v1::{ArchiveNote, ArchiveStanding};
use postino_store_cluster::backup::log::Claim;
use postino_store_cluster::shards::{broken, internal};
use tonic::Status;

use crate::survey::Survey;
use crate::{Archiver, detached};

pub(crate) const AWAITED: &str = "this cluster was promoted without the archive, and claims it when it \
    returns. Until then, the old primary is not fenced: keep it stopped, and take backups";
pub(crate) const EMPTY: &str = "this cluster was promoted without the archive, which is empty now: \
    restore it, or start a new one with postino archive adopt. Until then, the old primary is not fenced";

/// What another cluster's claim means for this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// It is the one that the standby followed.
    Parent,
    /// A rival has taken the parent's place.
    Rival,
    /// The operator decides.
    Other,
}

/// `claim` is the newest one, and `histories` are those of all claims.
fn judge(fork: &Fork, claim: &Claim, histories: &[String], survey: &Survey) -> Verdict {
    let Some(own) = &fork.unclaimed else {
        return Verdict::Other;
    };
    let is_own = |volume: &String| own.volumes.contains(volume);
    if !survey.nodes.iter().any(|node| is_own(&node.volume)) {
        return Verdict::Other;
    }
    if claim.history == fork.parent_history {
        return Verdict::Parent;
    }
    // Neither shows that a rival runs: the primary's claim from before its loss, or these stores' earlier attempt.
    let is_old = claim.cluster == fork.parent_cluster && claim.time_ms < fork.promoted_ms;
    let is_ours = claim.cluster == own.cluster || claim.volumes.iter().any(is_own);
    match histories.contains(&fork.parent_history) && !is_old && !is_ours {
        true => Verdict::Rival,
        false => Verdict::Other,
    }
}

impl Archiver {
    /// The fork of this cluster, if it was promoted without the archive and this node has never been an owner.
    pub(crate) async fn awaiting_fork(
        &self,
        cluster: &str,
        note: &ArchiveNote,
    ) -> Result<Option<Fork>, Status> {
        if note.cluster == cluster {
            return Ok(None);
        }
        self.own_fork(cluster).await
    }

    /// The fork of this cluster, if it was promoted without the archive.
    pub(crate) async fn own_fork(&self, cluster: &str) -> Result<Option<Fork>, Status> {
        let node = self.shards().cluster().clone();
        let read = postino_task::blocking(move || node.unclaimed_fork()).await;
        let fork = read.map_err(internal)?.map_err(broken)?;
        Ok(fork.filter(|fork| {
            fork.unclaimed
                .as_ref()
                .is_some_and(|it| it.cluster == cluster)
        }))
    }

    /// Claims the next epoch if the parent still has the newest, and this node may. Returns the standing, unless the
    /// promotion has no bearing on it.
    pub(crate) async fn claim_late(
        &self,
        fork: &Fork,
        claim: &Claim,
        histories: &[String],
        survey: &Survey,
    ) -> Result<Option<(ArchiveStanding, String)>, Status> {
        Ok(match judge(fork, claim, histories, survey) {
            Verdict::Parent if survey.has_majority() => {
                let reason = self.claim_as_leader(claim.epoch + 1, survey).await?;
                Some((ArchiveStanding::Unclaimed, reason))
            }
            Verdict::Parent => Some((ArchiveStanding::Unclaimed, AWAITED.to_owned())),
            Verdict::Rival => {
                let reason = format!(
                    "cluster {} has claimed the archive before this one could, with epoch {}",
                    claim.cluster, claim.epoch
                );
                Some((ArchiveStanding::Fenced, reason))
            }
            Verdict::Other => None,
        })
    }

    /// Writes the parent's claim into an empty archive, as epoch 1. A primary is fenced only if it finds its own
    /// history before the newest claim.
    pub(crate) async fn restate_parent(&self, fork: Fork) -> Result<(), Status> {
        let claim = Claim {
            epoch: 1,
            history: fork.parent_history,
            cluster: fork.parent_cluster,
            time_ms: fork.promoted_ms,
            ..Claim::default()
        };
        let archive = self.reachable()?;
        match detached(move || archive.claim(&claim)).await? {
            true => Ok(()),
            false => Err(Status::aborted("another claim of the archive came first")),
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::fork::Unclaimed;

    use super::*;
    use crate::survey::tests::survey;

    #[test]
    fn only_the_parents_claim_is_overridden_and_only_a_rivals_fences() {
        use Verdict::{Other, Parent, Rival};
        // This node's volume is `v1`.
        let fork = |volume: &str| Fork {
            parent_cluster: "p".into(),
            parent_history: "h".into(),
            promoted_ms: 50,
            unclaimed: Some(Unclaimed {
                cluster: "c".into(),
                volumes: vec![volume.into()],
            }),
            ..Fork::default()
        };
        let claim = |cluster: &str, history: &str, volume: &str, time_ms| Claim {
            cluster: cluster.into(),
            history: history.into(),
            volumes: vec![volume.into()],
            time_ms,
            ..Claim::default()
        };
        let cases = [
            ("bucket returns", "v1", claim("p", "h", "x", 1), "h", Parent),
            ("clone", "v9", claim("p", "h", "x", 1), "h", Other),
            ("other standby", "v1", claim("d", "i", "x", 9), "h", Rival),
            ("primary adopts", "v1", claim("p", "i", "x", 60), "h", Rival),
            (
                "primary had adopted",
                "v1",
                claim("p", "i", "x", 9),
                "h",
                Other,
            ),
            (
                "earlier attempt",
                "v1",
                claim("d", "i", "v1", 9),
                "h",
                Other,
            ),
            ("own claim", "v1", claim("c", "i", "x", 60), "h", Other),
            (
                "another archive",
                "v1",
                claim("d", "i", "x", 60),
                "g",
                Other,
            ),
        ];
        let survey = survey(&[ArchiveStanding::Unclaimed]);
        for (name, volume, claim, first, expected) in cases {
            let histories = [first.to_owned(), claim.history.clone()];
            let verdict = judge(&fork(volume), &claim, &histories, &survey);
            assert_eq!(verdict, expected, "{name}");
        }
    }
}
