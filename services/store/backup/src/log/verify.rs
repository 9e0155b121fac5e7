//! Checks the files of base backups, and reads a whole archive back. It writes nothing.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;

use postino_proto::raft::v1::SnapshotRows;
use postino_store_raft::Place;

use super::continuity::Continuity;
use super::layout;
use super::window::Origin;
use super::{Archive, Base, Claim, Damage, Fork, Part};
use crate::catalog::survey;
use crate::chunked::Unlocked;
use crate::earlier::Earlier;
use crate::index::Chunk;
use crate::{BackupError, Source, State, Tell, Told, in_parallel, manifest};

/// The result of reading an archive.
#[derive(Debug, Default)]
pub struct Verified {
    /// The base backups whose files are intact.
    pub intact: Vec<Base>,
    /// What a restore cannot do without.
    pub damage: Vec<Damage>,
    /// A sentence for each damaged segment, and for each base backup that no restore would choose.
    pub files: Vec<String>,
}

impl Archive {
    /// Checks that each file of a base backup exists, with the right size.
    pub(super) fn check_base(
        &self,
        history: &str,
        name: &str,
        taken_ms: u64,
    ) -> Result<Option<Damage>, BackupError> {
        self.judge_base(history, name, taken_ms, &mut compare_sizes)
    }

    /// Reads the base backups and the segments of all histories. It fails if a file cannot be fetched, or needs
    /// another key. What the stores prune meanwhile is no damage.
    pub fn verify(&self, tell: &Tell) -> Result<Verified, BackupError> {
        let (claims, mut verified) = (self.claims()?, Verified::default());
        for claim in &claims {
            self.verify_bases(&claim.history, &mut verified, tell)?;
            tell(Told::Line(&format!("reading {}/log", claim.history)));
            self.verify_log(&claims, claim, &mut verified)?;
        }
        Ok(verified)
    }

    fn verify_bases(
        &self,
        history: &str,
        verified: &mut Verified,
        tell: &Tell,
    ) -> Result<(), BackupError> {
        let (mut read, mut judged) = (HashSet::new(), Vec::new());
        for base in self.bases(history)? {
            tell(Told::Line(&format!("reading {history}/base/{}", base.name)));
            let mut check = |base: &Unlocked| read_chunks(base, &mut read);
            let damage = self.judge_base(history, &base.name, base.taken_ms, &mut check)?;
            judged.push((base, damage));
        }
        let series = self.base_storage(history);
        let mut remaining = layout::or_empty(&series, survey(&series))?;
        // A base that is pruned while it is listed looks unreadable.
        if remaining.iter().any(|it| it.state == State::Unreadable) {
            remaining = layout::or_empty(&series, survey(&series))?;
        }
        for (base, damage) in judged {
            let mut complete = remaining.iter().filter(|it| it.state == State::Complete);
            match (complete.any(|it| it.name == base.name), damage) {
                (false, _) => {}
                (true, Some(damage)) => verified.damage.push(damage),
                (true, None) => verified.intact.push(base),
            }
        }
        for base in remaining {
            let why = match base.state {
                State::Damaged => "it has failed its check".to_owned(),
                State::Archived => "its storage class cannot be read at once".to_owned(),
                State::Unreadable => base.problem.unwrap_or_default(),
                _ => continue,
            };
            let sentence = format!("{history}/base/{} cannot be restored: {why}", base.name);
            verified.files.push(sentence);
        }
        Ok(())
    }

    fn verify_log(
        &self,
        claims: &[Claim],
        claim: &Claim,
        verified: &mut Verified,
    ) -> Result<(), BackupError> {
        let origins = self.origins(claims, claim)?;
        let mut stretches = Vec::new();
        for (at, from) in origins.iter().enumerate() {
            stretches.push((from, origins.get(at + 1).cloned()));
        }
        // A promoted history needs this log up to its fork, until it has a base backup.
        let forks = claims.iter().filter_map(|it| it.fork.as_ref());
        for to in forks
            .filter(|it| it.history == claim.history)
            .map(committed)
        {
            let from = origins.iter().rfind(|from| precedes(from, &to));
            stretches.extend(from.map(|from| (from, Some(to))));
        }
        let mut log = Continuity::thorough(self.clone(), &claim.history);
        let mut found = Vec::new();
        for (from, to) in stretches {
            found.push((from, log.holes(from, to.as_ref())?));
        }
        // Pruning deletes a base before its log.
        let remaining = self.origins(claims, claim)?;
        found.retain(|(from, _)| remaining.contains(from));
        for hole in found.into_iter().flat_map(|(_, holes)| holes) {
            let is_same = |it: &Damage| it.history == hole.history && it.part == hole.part;
            if !verified.damage.iter().any(is_same) {
                verified.damage.push(hole);
            }
        }
        let since_ms = remaining.first().map_or(u64::MAX, |(time_ms, _)| *time_ms);
        verified.files.extend(log.damaged(since_ms));
        Ok(())
    }

    /// The states from which a restore replays a history's log.
    fn origins(&self, claims: &[Claim], claim: &Claim) -> Result<Vec<Origin>, BackupError> {
        let mut origins = Vec::new();
        let mut earlier = claims.iter().filter(|it| it.epoch < claim.epoch);
        if let Some(fork) = &claim.fork
            && let Some(parent) = earlier.find(|it| it.history == fork.history)
            && !self.origins(claims, parent)?.is_empty()
        {
            let ends = fork.ends.iter().map(|end| (end.shard, end.place()));
            origins.push((fork.time_ms, ends.collect()));
        }
        let bases = self.bases(&claim.history)?.into_iter();
        origins.extend(bases.map(|base| (base.taken_ms, base.positions)));
        Ok(origins)
    }

    /// The damage that `check` meets. A failure to read is an error instead.
    fn judge_base(
        &self,
        history: &str,
        name: &str,
        taken_ms: u64,
        check: &mut dyn FnMut(&Unlocked) -> Result<(), BackupError>,
    ) -> Result<Option<Damage>, BackupError> {
        let storage = self.base_storage(history).child(name);
        let source = Source::read(storage.clone(), self.keys());
        let what = match source.and_then(|it| it.unlocked().map_or(Ok(()), check)) {
            Ok(()) => return Ok(None),
            Err(BackupError::Damaged { path, what }) => {
                format!("is damaged: {}: {what}", path.display())
            }
            Err(BackupError::Refused(_)) if storage.get(manifest::NAME)?.is_none() => {
                "is missing".to_owned()
            }
            Err(error) => return Err(error),
        };
        Ok(Some(Damage {
            history: history.to_owned(),
            part: Part::Base { taken_ms },
            resumed_ms: 0,
            what: format!("the base backup {name} {what}"),
        }))
    }
}

/// The entries that a fork's parent is known to have committed.
fn committed(fork: &Fork) -> Origin {
    let ends = fork.ends.iter().map(|end| {
        let (term, index) = (end.term, end.committed);
        (end.shard, Place { term, index })
    });
    (fork.time_ms, ends.collect())
}

fn precedes((_, from): &Origin, (_, to): &Origin) -> bool {
    let index = |shard: &u32| to.get(shard).map_or(0, |place| place.index);
    from.iter()
        .all(|(shard, place)| place.index <= index(shard))
}

/// Fails if a file of a base backup is missing, or has the wrong size.
pub(crate) fn compare_sizes(base: &Unlocked) -> Result<(), BackupError> {
    let files = Earlier(Arc::new(base.clone()));
    let shards: Vec<u32> = (0..).take(base.backup.index.shards.len()).collect();
    in_parallel(shards.len(), &|at| {
        files.shard(shards[at])?.damage.map_or(Ok(()), Err)
    })
}

/// Reads the chunks that are not in `intact`, and adds them. Incremental base backups share most of theirs.
pub(crate) fn read_chunks(
    base: &Unlocked,
    intact: &mut HashSet<PathBuf>,
) -> Result<(), BackupError> {
    let backup = &base.backup;
    for (shard, _) in (0..).zip(&backup.index.shards) {
        let list = backup.list(shard)?;
        let path = |chunk: &Chunk| backup.home(chunk).path(&chunk.name(shard));
        let mut chunks: Vec<&Chunk> = list.state.iter().chain(&list.bodies).collect();
        chunks.retain(|chunk| !intact.contains(&path(chunk)));
        in_parallel(chunks.len(), &|at| {
            let rows = backup.chunk::<SnapshotRows>(&base.codec, shard, chunks[at]);
            rows.map(drop)
        })?;
        intact.extend(chunks.into_iter().map(path));
    }
    Ok(())
}
