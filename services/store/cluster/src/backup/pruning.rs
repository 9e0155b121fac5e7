//! Whose backups a prune may delete.

use std::collections::BTreeSet;

use postino_client::Channels;

use super::catalog::{self, Listed, State};
use super::nodes::Nodes;
use super::owner::Owner;
use super::storage::Storage;
use super::{BackupError, Location, Retention, Tell, Told, blocking, prune};

const CONFIRM: &str =
    "name the cluster whose backups may go with --cluster ID; see postino backup list";

/// The settings of a prune. It deletes only backups of the running cluster, and of `clusters`. Without
/// either, all backups must be of one cluster.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Pruning {
    /// The directory or prefix that holds the backups.
    pub root: Location,
    /// The rule, which counts the backups of all these clusters together.
    pub retention: Retention,
    /// The ids of further clusters. An id includes the cluster's copies.
    pub clusters: Vec<String>,
    /// Whether it fails if no store answers and `clusters` is empty.
    pub needs_cluster: bool,
}

impl Pruning {
    /// A prune that works without a running cluster too.
    pub fn new(root: Location, retention: Retention) -> Self {
        Self {
            root,
            retention,
            clusters: Vec::new(),
            needs_cluster: false,
        }
    }

    /// The names of the backups that [`Self::run`] would delete.
    #[postino_boxed::boxed]
    pub async fn preview(
        &self,
        channels: &Channels,
        endpoints: &[String],
        tell: &Tell,
    ) -> Result<Vec<String>, BackupError> {
        let running = self.running(channels, endpoints).await?;
        self.expired(running, tell).await
    }

    /// Deletes the backups that the rule does not keep, and returns their names. `endpoints` are those of
    /// the running cluster, which releases their pins.
    #[postino_boxed::boxed]
    pub async fn run(
        &self,
        channels: &Channels,
        endpoints: &[String],
        tell: &Tell,
    ) -> Result<Vec<String>, BackupError> {
        let running = self.running(channels, endpoints).await?;
        let root = Storage::open(&self.root)?;
        let (owner, _) = self.survey(&root, running, tell).await?;
        prune::delete(channels, endpoints, root, self.retention, owner, tell).await
    }

    pub(super) async fn expired(
        &self,
        running: Option<Owner>,
        tell: &Tell,
    ) -> Result<Vec<String>, BackupError> {
        let root = Storage::open(&self.root)?;
        let (_, own) = self.survey(&root, running, tell).await?;
        let expired = prune::select(&root, &own, self.retention);
        Ok(expired.into_iter().map(|backup| backup.name).collect())
    }

    /// `None` if it goes on without a running cluster.
    async fn running(
        &self,
        channels: &Channels,
        endpoints: &[String],
    ) -> Result<Option<Owner>, BackupError> {
        let asked = match endpoints.split_first() {
            None => Err(BackupError::Refused("no store is running".to_owned())),
            // A prune reads no mail, so it needs no key for an encrypted store.
            Some((first, others)) => match Nodes::connect(channels, first, others, true).await {
                Ok(nodes) => Owner::ask(&nodes).await,
                // The node belongs to no cluster.
                Err(BackupError::Refused(_)) => Ok(Owner::default()),
                Err(error) => Err(error),
            },
        };
        match asked {
            Err(error) if self.needs_cluster && self.clusters.is_empty() => {
                Err(BackupError::Refused(format!(
                    "it is unknown which backups are this cluster's own ({error}); start the \
                     cluster, or {CONFIRM}"
                )))
            }
            asked => Ok(asked.ok()),
        }
    }

    /// Returns the owner and its backups.
    async fn survey(
        &self,
        root: &Storage,
        running: Option<Owner>,
        tell: &Tell,
    ) -> Result<(Owner, Vec<Listed>), BackupError> {
        let storage = root.clone();
        let all = blocking(move || catalog::survey(&storage)).await?;
        let is_listed = |id: &&String| all.iter().any(|it| it.cluster() == Some(id.as_str()));
        if let Some(id) = self.clusters.iter().find(|id| !is_listed(id)) {
            return Err(BackupError::Refused(format!(
                "{} has no backup of cluster {id:?}; see postino backup list",
                self.root
            )));
        }
        let is_guessed = running.is_none() && self.clusters.is_empty();
        let mut owner = match is_guessed {
            true => Owner::of_newest(&all),
            false => running.unwrap_or_default(),
        };
        owner.confirmed.clone_from(&self.clusters);
        owner.may_prune()?;
        let (own, others) = owner.divide(all);
        let is_rival = |backup: &Listed| {
            backup.state != State::Deleted
                && backup.origin.as_ref().is_some_and(|it| !it.is_salvaged)
        };
        if is_guessed && others.iter().any(is_rival) {
            return Err(BackupError::Refused(format!(
                "{} has backups of several clusters, or of copies of one; name the running cluster \
                 with --endpoint or --data, or {CONFIRM}",
                self.root
            )));
        }
        report_kept(&own, &others, tell);
        Ok((owner, own))
    }
}

/// Names the backups that no rule deletes.
pub(super) fn report_kept(own: &[Listed], others: &[Listed], tell: &Tell) {
    let others = others
        .iter()
        .filter(|backup| backup.state != State::Deleted);
    let clusters: BTreeSet<&str> = others.clone().filter_map(Listed::cluster).collect();
    for cluster in clusters {
        let count = others
            .clone()
            .filter(|it| it.cluster() == Some(cluster))
            .count();
        tell(Told::Line(&format!(
            "keeping {count} backups that are salvaged, or of another cluster or copy; once you no \
             longer need them, run postino backup prune with --cluster {}",
            cluster.escape_debug()
        )));
    }
    let now_ms = postino_clock::now_ms();
    for backup in own.iter().filter(|backup| backup.time_ms > now_ms) {
        tell(Told::Line(&format!(
            "{} is dated in the future, so it is kept and not counted; check the clocks",
            backup.name.escape_debug()
        )));
    }
}
