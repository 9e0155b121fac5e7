//! Opens the directories of stopped stores. Everything here blocks.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use postino_seal::Keyring;
use postino_store_backup::scratch::{self, unusable};
use postino_store_db::identity::Identity;
use postino_store_db::{Db, DbError, KeyError};
use postino_store_state::apply::Applier;
use postino_store_state::levels::Levels;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use tempfile::TempDir;

use crate::backup::BackupError;
use crate::backup::standby::Remains;
use crate::count::KnownCount;

/// Where the database is: in a data directory; in its `store`, or a directory that was set aside there.
const DATABASES: [&str; 2] = ["store/db", "db"];
/// How long a store that was just killed may still hold its lock.
const EXIT: Duration = Duration::from_secs(5);

/// A stopped store. It cannot start while this exists.
pub(in crate::backup) struct Stopped {
    /// As the operator has named it.
    pub(in crate::backup) path: PathBuf,
    /// The overlay.
    pub(in crate::backup) db: Db,
    pub(in crate::backup) identity: Identity,
    /// The mail shards that it has heard of, and those of them that were in use.
    pub(super) shards_created: u32,
    pub(super) shards_ready: u32,
    /// Whether it has all that it acknowledged, as far as it knows.
    pub(super) is_whole: bool,
    /// Set if it is a standby. It then has the primary's cluster id.
    pub(in crate::backup) standby: Option<Remains>,
    _overlay: TempDir,
    _lock: Option<File>,
}

fn refused(path: &Path, why: impl std::fmt::Display) -> BackupError {
    BackupError::Refused(format!("{}: {why}", path.display()))
}

impl Stopped {
    /// At least one store, and all of one cluster. Directories without usable data only cause a warning.
    pub(super) fn open_all(
        paths: &[PathBuf],
        keys: Option<&Keyring>,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Self>, BackupError> {
        let (mut stores, mut seen) = (Vec::<Self>::new(), BTreeSet::new());
        for path in paths {
            if !seen.insert(path.canonicalize().map_err(BackupError::io(path))?) {
                return Err(refused(path, "it is named twice"));
            }
            let mut warn = |what: &str| warnings.push(format!("{}: {what}", path.display()));
            stores.extend(Self::open(path, keys, &mut warn)?);
        }
        if stores.iter().any(|it| it.standby.is_none()) {
            for standby in stores.extract_if(.., |it| it.standby.is_some()) {
                let path = standby.path.display();
                warnings.push(format!("{path}: it is a standby, and is left out"));
            }
        } else if let Some(second) = stores.get(1) {
            let why = "each store of a standby has all shards; salvage each by itself";
            return Err(refused(&second.path, why));
        }
        let Some(first) = stores.first() else {
            let why = format!("no directory has a usable store: {}", warnings.join("; "));
            return Err(BackupError::Refused(why));
        };
        let cluster = first.identity.cluster;
        let mut nodes = BTreeSet::new();
        let mut own = stores.iter().filter(|it| it.identity.cluster == cluster);
        if let Some(copy) = own.find(|it| !nodes.insert(it.identity.node)) {
            let why = "another directory is of the same node, and a copy may have another history; \
                salvage each by itself";
            return Err(refused(&copy.path, why));
        }
        match stores.iter().find(|it| it.identity.cluster != cluster) {
            Some(other) => Err(BackupError::Refused(format!(
                "{} is {}, but {} is {}; name the stores of one cluster",
                first.path.display(),
                first.identity,
                other.path.display(),
                other.identity
            ))),
            None => Ok(stores),
        }
    }

    fn open(
        path: &Path,
        keys: Option<&Keyring>,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Option<Self>, BackupError> {
        let mut database = None;
        for candidate in DATABASES.map(|name| path.join(name)) {
            let exists = candidate.join("CURRENT").try_exists();
            if exists.map_err(BackupError::io(path))? {
                database.get_or_insert(candidate);
            }
        }
        let Some(database) = database else {
            warn("it has no database, and is left out");
            return Ok(None);
        };
        let lock = lock(&database)?;
        let keyed = Db::check_key(&database, keys);
        keyed.map_err(|error| refused(path, key_advice(error)))?;
        let overlay = scratch::directory()?;
        let opened = Db::open_overlay(&database, &overlay.path().join("db"), keys);
        let (db, damage) = match opened {
            Ok(opened) => opened,
            Err(error) if error.is_damage() || is_bad_sector(&error) => {
                warn(&format!("it is left out: {error}"));
                return Ok(None);
            }
            Err(error) => return Err(refused(path, unusable(error))),
        };
        let known = Identity::load(&db, overlay.path()).map_err(|error| error.to_string());
        let counts = KnownCount::load(db.clone()).map_err(|error| error.to_string());
        let (identity, counts, standby) = match (known, counts) {
            (Ok(Some(identity)), Ok(counts)) => (identity, counts, None),
            (Ok(None), Ok(counts)) => match Remains::open(&db) {
                Ok(Ok(standby)) => (standby.identity, counts, Some(standby)),
                Ok(Err(why)) => {
                    warn(&format!("{why}, and is left out"));
                    return Ok(None);
                }
                Err(error) => {
                    warn(&format!("it is left out: {error}"));
                    return Ok(None);
                }
            },
            (Err(error), _) | (_, Err(error)) => {
                warn(&format!("it is left out: {error}"));
                return Ok(None);
            }
        };
        if let Some(damage) = &damage {
            warn(&format!("it is damaged, and may lack changes: {damage}"));
        }
        let created = standby.as_ref().map_or(counts.created(), |it| it.shards);
        Ok(Some(Self {
            path: path.to_owned(),
            db,
            identity,
            shards_created: identity.shard_count.max(created),
            shards_ready: identity.shard_count.max(counts.ready()),
            is_whole: damage.is_none() && !database.join("old-volume").exists(),
            standby,
            _overlay: overlay,
            _lock: lock,
        }))
    }

    /// The state machine on the overlay.
    pub(super) fn machine(&self) -> Applier {
        let machine = Applier::new(
            self.db.clone(),
            Arc::default(),
            Levels::of_this_process(),
            0,
        );
        machine.checksummer().close();
        machine
    }
}

fn is_bad_sector(error: &DbError) -> bool {
    matches!(error, DbError::Io(error) if Errno::from_io_error(error) == Some(Errno::IO))
}

/// Shares RocksDB's lock, which a running store holds alone. That works on a read-only mount too.
fn lock(database: &Path) -> Result<Option<File>, BackupError> {
    let path = database.join("LOCK");
    let file = match File::open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(BackupError::io(&path))?,
    };
    let share = || fcntl_lock(&file, FlockOperation::NonBlockingLockShared);
    let deadline = Instant::now() + EXIT;
    while matches!(share(), Err(Errno::AGAIN | Errno::ACCESS)) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(50));
    }
    match share() {
        Ok(()) => Ok(Some(file)),
        Err(Errno::AGAIN | Errno::ACCESS) => Err(refused(
            database,
            "its store is running; stop it first, or use postino backup create",
        )),
        Err(error) => Err(BackupError::io(&path)(error.into())),
    }
}

/// The text of a [`KeyError`] names the settings of a store, which these commands do not read.
fn key_advice(error: KeyError) -> String {
    match error {
        KeyError::Missing { needed, .. } => {
            format!("it is encrypted with master key {needed}; name that key with --key-file")
        }
        KeyError::Wrong { needed, given, .. } => format!(
            "it is encrypted with master key {needed}, not {given}; name that key with --key-file \
             or --previous-key-file"
        ),
        error => error.to_string(),
    }
}
