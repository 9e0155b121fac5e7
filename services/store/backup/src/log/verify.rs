//! Checks the files of base backups, and reads a whole archive back. It writes nothing.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;

use postino_proto::raft::v1::SnapshotRows;

use super::layout;
use super::window::Origin;
use super::{Archive, Base, Claim, Continuity, Damage, Part};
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
    pub fn check_base(
        &self,
        history: &str,
        name: &str,
        taken_ms: u64,
    ) -> Result<Option<Damage>, BackupError> {
        self.judge_base(history, name, taken_ms, &mut |base| {
            let earlier = Earlier(Arc::new(base.clone()));
            for (shard, _) in (0..).zip(&base.backup.index.shards) {
                if let Some(damage) = earlier.shard(shard)?.damage {
                    return Err(damage);
                }
            }
            Ok(())
        })
    }

    /// Reads the base backups and the segments of all histories. It fails if a file cannot be fetched, or needs
    /// another key. What the stores prune meanwhile is no damage.
    pub fn verify(&self, tell: &Tell) -> Result<Verified, BackupError> {
        let mut verified = Verified::default();
        for claim in self.claims()? {
            self.verify_bases(&claim.history, &mut verified, tell)?;
            tell(Told::Line(&format!("reading {}/log", claim.history)));
            self.verify_log(&claim, &mut verified)?;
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
        let remaining = layout::or_empty(&series, survey(&series))?;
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

    fn verify_log(&self, claim: &Claim, verified: &mut Verified) -> Result<(), BackupError> {
        let mut log = Continuity::thorough(self.clone(), &claim.history);
        let mut origins = self.origins(claim)?;
        loop {
            let holes = log.holes(&origins)?;
            // Pruning deletes a base before its log.
            let remaining = self.origins(claim)?;
            if holes.is_empty() || remaining.first() == origins.first() {
                verified.damage.extend(holes);
                let since_ms = remaining.first().map_or(u64::MAX, |(time_ms, _)| *time_ms);
                verified.files.extend(log.damaged(since_ms));
                return Ok(());
            }
            origins = remaining;
        }
    }

    /// The states from which a restore replays a history's log.
    fn origins(&self, claim: &Claim) -> Result<Vec<Origin>, BackupError> {
        let mut origins = Vec::new();
        if let Some(fork) = &claim.fork
            && !self.bases(&fork.history)?.is_empty()
        {
            let ends = fork.ends.iter().map(|end| (end.shard, end.place()));
            origins.push((fork.time_ms, ends.collect()));
        }
        let bases = self.bases(&claim.history)?.into_iter();
        origins.extend(bases.map(|base| (base.taken_ms, base.positions)));
        Ok(origins)
    }

    /// Tells the damage that `check` meets from a failure to read.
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

/// Reads the chunks that are not in `intact`, and adds them. Incremental base backups share most of theirs.
fn read_chunks(base: &Unlocked, intact: &mut HashSet<PathBuf>) -> Result<(), BackupError> {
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
