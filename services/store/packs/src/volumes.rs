//! The volumes of the cluster's nodes. Nodes are replaced one at a time, whereas a clone has only new ones.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use postino_proto::cluster::v1::StatusRequest;
use postino_proto::cluster::v1::cluster_client::ClusterClient;
use postino_proto::store::v1::NodeVolume;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::Packs;

/// How long a node may take to name its volume.
const ANSWER: Duration = Duration::from_secs(3);

/// By node; `None` if it has not answered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Volumes(BTreeMap<u64, Option<String>>);

impl Volumes {
    /// Whether one of them is among the recorded ones.
    pub(crate) fn shares(&self, recorded: &[NodeVolume]) -> bool {
        let mut present = self.0.values().flatten();
        present.any(|volume| recorded.iter().any(|it| it.volume == *volume))
    }

    /// Whether most nodes have answered.
    pub(crate) fn has_majority(&self) -> bool {
        self.0.values().flatten().count() * 2 > self.0.len()
    }

    /// What to record. A node that has not answered keeps its recorded volume.
    pub(crate) fn updated(&self, recorded: &[NodeVolume]) -> Vec<NodeVolume> {
        let entry = |(&node, volume): (&u64, &Option<String>)| match volume.clone() {
            Some(volume) => Some(NodeVolume { node, volume }),
            None => recorded.iter().find(|it| it.node == node).cloned(),
        };
        self.0.iter().filter_map(entry).collect()
    }
}

impl Packs {
    /// Asks the nodes, unless their answers are younger than `max_age`.
    pub(crate) async fn volumes(&self, max_age: Duration) -> Result<Volumes, Status> {
        let mut known = self.inner.volumes.lock().await;
        if let Some((_, volumes)) = known.as_ref().filter(|(at, _)| at.elapsed() < max_age) {
            return Ok(volumes.clone());
        }
        let own = self.shards().node()?.identity().node.get();
        let mut peers = self.shards().cluster().peers().all();
        peers.retain(|peer| peer.id.get() != own);
        let answers = join_all(peers.iter().map(|peer| self.volume_at(&peer.endpoint))).await;
        let ids = peers.iter().map(|peer| peer.id.get());
        let mut volumes = Volumes(ids.zip(answers).collect());
        volumes.0.insert(own, Some(self.shards().db().volume().id));
        *known = Some((Instant::now(), volumes.clone()));
        Ok(volumes)
    }

    async fn volume_at(&self, endpoint: &str) -> Option<String> {
        let client = ClusterClient::new(self.shards().channel_to(endpoint).ok()?);
        let mut client = client.max_decoding_message_size(self.shards().max_message());
        let answer = timeout(ANSWER, client.status(StatusRequest {})).await;
        let status = answer.ok()?.ok()?.into_inner();
        let cluster = status.identity?.cluster_id;
        self.shards().check_cluster(&cluster).ok()?;
        Some(status.volume).filter(|volume| !volume.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter per node; `?` has not answered.
    fn present(letters: &str) -> Volumes {
        let volume = |letter: char| (letter != '?').then(|| letter.to_string());
        Volumes((1..).zip(letters.chars().map(volume)).collect())
    }

    #[test]
    fn volumes_that_are_replaced_in_turn_stay_the_owner_and_a_clone_does_not() {
        let mut recorded = present("abc").updated(&[]);
        assert!(!present("xyz").shares(&recorded) && !present("x??").shares(&recorded));
        for (now, expected) in [("x?c", "xbc"), ("xy?", "xyc"), ("?yz", "xyz"), ("x", "x")] {
            assert!(present(now).shares(&recorded), "{now}");
            recorded = present(now).updated(&recorded);
            assert_eq!(recorded, present(expected).updated(&[]));
        }
    }
}
