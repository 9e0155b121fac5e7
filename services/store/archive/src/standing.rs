//! Decides whether a node may write to the archive.

use postino_proto::cluster::v1::{ArchiveNote, ArchiveStanding, NodeProgress};
use postino_store_cluster::backup::log::Claim;

use crate::survey::Survey;

const ADOPT: &str = "postino archive adopt";

/// What a node knows.
pub(crate) struct Evidence<'a> {
    pub(crate) cluster: &'a str,
    /// The newest one.
    pub(crate) claim: Option<&'a Claim>,
    /// From the node's volume, which may be a copy.
    pub(crate) note: &'a ArchiveNote,
    /// Whether one of the archive's earlier claims is of the note's history.
    pub(crate) note_is_ancestor: bool,
    pub(crate) survey: &'a Survey,
}

impl Evidence<'_> {
    /// Whether this cluster has written the note, on this very volume.
    fn has_own_note(&self) -> bool {
        self.note.cluster == self.cluster && self.note.volume == self.survey.own().volume
    }

    /// Whether this node or another one has found the archive to be ahead of the cluster.
    pub(crate) fn is_rolled_back(&self) -> bool {
        let Some(claim) = self.claim else {
            return false;
        };
        let (note, mut peers) = (self.note, self.survey.peers().iter());
        note.rolled_back && note.cluster == self.cluster && note.history == claim.history
            || peers.any(|peer| peer.rolled_back && peer.history == claim.history)
    }

    /// The standing and its reason. An owner has yet to compare its log with the archive.
    pub(crate) fn judge(&self) -> (ArchiveStanding, String) {
        let was_owner = self.has_own_note() && !self.note.rolled_back;
        let Some(claim) = self.claim else {
            if was_owner && self.note.url == self.survey.own().url {
                let why = format!(
                    "the archive is empty, but this cluster has written to it: mount or restore \
                     it, or start a new one with {ADOPT}"
                );
                return (ArchiveStanding::Lost, why);
            }
            return (ArchiveStanding::Unclaimed, String::new());
        };
        if self.is_rolled_back() {
            let why = format!(
                "the archive has entries that this cluster lacks, so the cluster was rolled back \
                 or is a clone; {ADOPT} starts a new history"
            );
            return (ArchiveStanding::Foreign, why);
        }
        let is_named = |node: &NodeProgress| claim.volumes.contains(&node.volume);
        let (own, peers) = (self.survey.own(), self.survey.peers());
        let reads_it = |peer: &&NodeProgress| peer.history == claim.history;
        let peer_is = |standing: ArchiveStanding| {
            let mut readers = peers.iter().filter(reads_it);
            readers.any(|peer| peer.standing() == standing)
        };
        if claim.cluster == self.cluster {
            let is_noted = was_owner && self.note.history == claim.history;
            if is_named(own) || is_noted || peer_is(ArchiveStanding::Owner) {
                return (ArchiveStanding::Owner, String::new());
            }
            // This node may have been added or down when the others claimed.
            let is_starting = |peer: &NodeProgress| {
                peer.standing() == ArchiveStanding::Checking && peer.reason.is_empty()
            };
            let may_learn = |peer: &NodeProgress| is_named(peer) || is_starting(peer);
            if !self.survey.has_majority() || peers.iter().any(may_learn) {
                let why = "the other stores have yet to confirm the claim";
                return (ArchiveStanding::Checking, why.to_owned());
            }
        }
        let (epoch, owner) = (claim.epoch, &claim.cluster);
        if was_owner && self.note_is_ancestor {
            let why = format!("cluster {owner} has taken over the archive, with epoch {epoch}");
            return (ArchiveStanding::Fenced, why);
        }
        let whose = match claim.cluster == self.cluster {
            true => "another copy of this cluster, on other volumes".to_owned(),
            false => format!("cluster {owner}"),
        };
        let why = format!(
            "the archive belongs to {whose}; set another archive.url, or run {ADOPT} once that \
             cluster is gone for good"
        );
        (ArchiveStanding::Foreign, why)
    }

    /// Why the cluster does not claim an empty archive by itself; `None` if it does.
    pub(crate) fn obstacle(&self, is_restored: bool) -> Option<String> {
        use ArchiveStanding::{Checking, Unclaimed};
        let is_copy = self.note.cluster == self.cluster && !self.has_own_note();
        if is_copy || is_restored && !self.has_own_note() {
            return Some(format!(
                "a restored or copied cluster does not claim an archive by itself: run {ADOPT}"
            ));
        }
        let url = &self.survey.own().url;
        for peer in self.survey.peers() {
            let node = peer.node;
            if peer.url != *url {
                return Some(format!("node {node} has another archive.url"));
            }
            match peer.standing() {
                Unclaimed => {}
                Checking if !peer.error.is_empty() => {}
                Checking => return Some(format!("node {node} has yet to read the archive")),
                _ => {
                    return Some(format!(
                        "node {node} has found a claim where this node finds none: all stores \
                         must share the archive"
                    ));
                }
            }
        }
        (!self.survey.has_majority()).then(|| "most stores do not answer".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use ArchiveStanding::{Checking, Fenced, Foreign, Lost, Off, Owner, Unclaimed};

    use super::*;
    use crate::survey::tests::survey;

    fn claim(cluster: &str, history: &str, volume: &str) -> Claim {
        Claim {
            cluster: cluster.into(),
            history: history.into(),
            volumes: vec![volume.into()],
            ..Claim::default()
        }
    }

    /// Of the cluster `c` and the history `h`. This node's volume is `v1`.
    fn note(volume: &str) -> ArchiveNote {
        ArchiveNote {
            cluster: "c".into(),
            volume: volume.into(),
            url: "/a".into(),
            history: "h".into(),
            rolled_back: false,
        }
    }

    fn evidence<'a>(
        claim: Option<&'a Claim>,
        note: &'a ArchiveNote,
        survey: &'a Survey,
    ) -> Evidence<'a> {
        Evidence {
            cluster: "c",
            claim,
            note,
            note_is_ancestor: claim.is_some_and(|claim| claim.history != note.history),
            survey,
        }
    }

    #[test]
    fn the_standing_follows_from_the_claim_the_note_and_the_peers() {
        let none = ArchiveNote::default;
        let rolled_back = ArchiveNote {
            rolled_back: true,
            ..note("v1")
        };
        let (named, unnamed) = (|| claim("c", "h", "v1"), || claim("c", "h", "x"));
        let (promoted, adopted) = (|| claim("d", "i", "x"), || claim("c", "i", "x"));
        let cases = [
            ("first start", None, none(), Unclaimed, Unclaimed),
            ("unmounted", None, note("v1"), Owner, Lost),
            ("claimed", Some(named()), none(), Checking, Owner),
            ("restart", Some(unnamed()), note("v1"), Checking, Owner),
            ("new node", Some(unnamed()), none(), Owner, Owner),
            (
                "early new node",
                Some(unnamed()),
                none(),
                Checking,
                Checking,
            ),
            ("clone", Some(unnamed()), note("x"), Foreign, Foreign),
            ("drill", Some(promoted()), none(), Foreign, Foreign),
            ("rollback", Some(named()), rolled_back, Owner, Foreign),
            ("promotion", Some(promoted()), note("v1"), Owner, Fenced),
            ("clone adopts", Some(adopted()), note("v1"), Owner, Fenced),
        ];
        for (name, claim, note, peer, expected) in cases {
            let survey = survey(&[Checking, peer]);
            let (standing, _) = evidence(claim.as_ref(), &note, &survey).judge();
            assert_eq!(standing, expected, "{name}");
        }
        // It was down when its own cluster adopted the archive.
        let (claim, note, alone) = (adopted(), note("v1"), survey(&[Checking]));
        assert_eq!(evidence(Some(&claim), &note, &alone).judge().0, Checking);
    }

    #[test]
    fn only_an_original_cluster_whose_nodes_agree_claims_an_empty_archive() {
        let claims = |note: &ArchiveNote, peer, is_restored| {
            let survey = survey(&[Unclaimed, peer]);
            let obstacle = evidence(None, note, &survey).obstacle(is_restored);
            obstacle.is_none()
        };
        let none = ArchiveNote::default();
        assert!(claims(&none, Unclaimed, false) && claims(&note("v1"), Unclaimed, true));
        assert!(!claims(&none, Unclaimed, true) && !claims(&note("x"), Unclaimed, false));
        for peer in [Off, Checking, Owner, Lost] {
            assert!(!claims(&none, peer, false), "{peer:?}");
        }
    }
}
