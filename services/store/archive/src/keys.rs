//! Keeps plaintext out of an encrypted archive, and finds the nodes whose keys differ.
//!
//! The archive itself says whether it is encrypted, so a node needs no answer from the others.

use std::ops::Range;

use postino_clock::now_ms;
use postino_proto::cluster::v1::NodeProgress;
use tonic::Status;

use crate::survey::Survey;
use crate::{Archiver, detached};

/// What one check of the key leaves for the next.
#[derive(Default)]
pub(crate) struct Checked {
    history: String,
    /// With a key: the times that its last record covers.
    recorded: Range<u64>,
    /// Without one: a key of the archive. It stays known if its record is deleted.
    needed: Option<String>,
    /// Whether the base backups were searched for such a key.
    has_read_bases: bool,
}

impl Archiver {
    /// Call it before writing mail to the archive. A node with a key records the key's id. A node without one
    /// fails if the archive is encrypted.
    pub(crate) async fn check_key(&self, history: &str) -> Result<(), Status> {
        let mut checked = self.inner.key.lock().await;
        if checked.history != history {
            *checked = Checked {
                history: history.to_owned(),
                ..Checked::default()
            };
        }
        if let Some(id) = self.keyring().map(|keys| keys.id().to_string()) {
            if !checked.recorded.contains(&now_ms()) {
                checked.recorded = self.record_key(id).await?;
            }
            return Ok(());
        }
        if checked.needed.is_none() {
            let archive = self.reachable()?;
            checked.needed = detached(move || archive.recorded_key()).await?;
        }
        if checked.needed.is_none() && !checked.has_read_bases {
            let archive = self.reachable()?;
            checked.needed = detached(move || archive.newest_base_key()).await?;
            checked.has_read_bases = true;
        }
        self.book().lacks_key = checked.needed.is_some();
        match &checked.needed {
            None => Ok(()),
            Some(id) => Err(Status::failed_precondition(format!(
                "it has no key and uploads nothing, because the archive is encrypted with the key {id}; \
                 set archive.key_file, or set archive.url to an empty location to archive without \
                 encryption"
            ))),
        }
    }

    /// Call it before a claim, so that a node without a key cannot upload before the others have recorded theirs.
    pub(crate) async fn record_keys(&self, survey: &Survey) -> Result<(), Status> {
        let nodes = survey.nodes.iter().filter(|it| it.url == self.config().url);
        let mut ids: Vec<String> = nodes.filter_map(|it| it.keys.first().cloned()).collect();
        ids.sort_unstable();
        ids.dedup();
        // `check_key` writes the same names.
        let _checked = self.inner.key.lock().await;
        for id in ids {
            self.record_key(id).await?;
        }
        Ok(())
    }

    async fn record_key(&self, id: String) -> Result<Range<u64>, Status> {
        let node = self.shards().node()?.identity().node.get();
        let archive = self.reachable()?;
        detached(move || archive.record_key(&id, node, now_ms())).await
    }

    /// The ids of this node's keys, the current one first.
    pub(crate) fn key_ids(&self) -> Vec<String> {
        let ids = self.keyring().map(|keys| keys.ids()).unwrap_or_default();
        ids.iter().map(ToString::to_string).collect()
    }
}

/// The error of a node whose current key other nodes lack. Nodes without any key report themselves.
pub(crate) fn unshared(node: &NodeProgress, nodes: &[NodeProgress]) -> Option<String> {
    let key = node.keys.first()?;
    let lacks =
        |it: &&NodeProgress| it.url == node.url && !it.keys.is_empty() && !it.keys.contains(key);
    let others = nodes.iter().filter(lacks);
    let others: Vec<String> = others.map(|it| it.node.to_string()).collect();
    (!others.is_empty()).then(|| {
        format!(
            "it encrypts the archive with the key {key}, which is missing on node {}; give all stores \
             the same archive.key_file",
            others.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::ArchiveStanding::Owner;

    use super::*;
    use crate::survey::tests::survey;

    #[test]
    fn a_node_is_named_if_another_lacks_its_current_key() {
        for (keys, expected) in [
            (["a", "a", "a"], [false, false, false]),
            (["a", "a", ""], [false, false, false]),
            (["ba", "a", "a"], [true, false, false]),
            (["ba", "ab", "ab"], [false, false, false]),
            (["a", "b", "c"], [true, true, true]),
        ] {
            let mut nodes = survey(&[Owner; 3]).nodes;
            for (node, ids) in nodes.iter_mut().zip(keys) {
                node.keys = ids.chars().map(String::from).collect();
            }
            let named = [0, 1, 2].map(|at: usize| unshared(&nodes[at], &nodes).is_some());
            assert_eq!(named, expected, "{keys:?}");
        }
    }
}
