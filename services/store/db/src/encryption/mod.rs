//! Encryption at rest: values are sealed on their way into RocksDB, and opened on their way out.
//!
//! Row keys, empty values, the links of bodies and the rows of [`Family::Meta`] are stored as they are.

mod convert;
mod key_file;
#[cfg(test)]
mod tests;
mod value;

use std::borrow::Cow;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use parking_lot::{RwLock, RwLockReadGuard};
use postino_seal::{DataKey, Keyring};

use crate::arrival::Content;
use crate::columns::ColumnOptions;
use crate::family::Merging;
use crate::write::acquire;
use crate::{Db, DbError, DbSettings, Family, Read};
pub use convert::Conversion;
pub use key_file::KeyError;
use value::Codec;

/// Starts the name of an empty column family. RocksDB refuses to open a database without all of them, so
/// neither an older release nor another data key can.
const GUARD: &str = "encrypted-";
/// A Meta row that repeats the phase. With an outdated copy of the key file, sealed values would count as plain.
const COMPLETE: &[u8] = b"encrypted";
/// In place of a family, for files beside the database.
const FILES: &str = "files";

/// Whether plaintext may be left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Converting,
    Complete,
}

/// The encryption of an open database.
pub(crate) struct Encryption {
    keyring: Keyring,
    key: DataKey,
    codec: Codec,
    is_converting: AtomicBool,
    /// The phase at the start. Values keep their mark after a conversion, for reads that began before its end.
    writing: Phase,
    /// Writers share it during a conversion, which holds it alone to replace rows.
    gate: RwLock<()>,
}

impl Encryption {
    /// Loads the directory's data key, or creates one.
    fn prepare(directory: &Path, keyring: &Keyring) -> Result<Self, DbError> {
        let (key, mut phase) = match key_file::load(directory, Some(keyring))? {
            Some(stored) => stored.rewrap(directory, keyring)?,
            None => {
                std::fs::create_dir_all(directory)?;
                let key = DataKey::random();
                key_file::store(directory, keyring, &key, Phase::Converting)?;
                (key, Phase::Converting)
            }
        };
        // The file says so only once the guard exists: until then an older release could add rows.
        if !key_file::has_database(directory)? {
            phase = Phase::Complete;
        }
        Ok(Self {
            codec: Codec::new(key.clone(), postino_seal::random()),
            keyring: keyring.clone(),
            key,
            is_converting: AtomicBool::new(phase == Phase::Converting),
            writing: phase,
            gate: RwLock::default(),
        })
    }

    fn phase(&self) -> Phase {
        match self.is_converting.load(Ordering::Acquire) {
            true => Phase::Converting,
            false => Phase::Complete,
        }
    }

    /// Records that no plaintext is left. From now on, a value that is not sealed is damaged.
    fn complete(&self, db: &Db) -> Result<(), DbError> {
        let mut batch = db.batch();
        batch.put(Family::Meta, COMPLETE, b"");
        db.write(batch)?;
        db.sync_wal()?;
        key_file::store(db.path(), &self.keyring, &self.key, Phase::Complete)?;
        self.is_converting.store(false, Ordering::Release);
        Ok(())
    }

    /// Whether no plaintext is left.
    pub(crate) fn is_complete(&self) -> bool {
        self.phase() == Phase::Complete
    }

    /// The column family that only this data key opens.
    pub(crate) fn guard(&self) -> String {
        guard_of(&self.key)
    }
}

fn guard_of(key: &DataKey) -> String {
    let derived = key.derive(b"guard");
    GUARD.to_owned() + &HEXLOWER.encode(&derived.expose()[..8])
}

/// Opens the values of one read. It must be created before RocksDB is asked: a conversion may end meanwhile.
#[derive(Clone, Copy)]
pub(crate) struct Opener<'a> {
    db: &'a Db,
    family: Family,
    sealed: Option<(&'a Codec, Phase)>,
}

impl Opener<'_> {
    /// The plaintext of a stored value: the value itself, or the content of `buffer`.
    pub(crate) fn lend<'b>(
        &self,
        key: &[u8],
        stored: &'b [u8],
        buffer: &'b mut Vec<u8>,
    ) -> Result<&'b [u8], DbError> {
        match self.open(key, stored, buffer)? {
            true => Ok(buffer),
            false => Ok(stored),
        }
    }

    /// A copy of the plaintext of a stored value.
    pub(crate) fn copy(&self, key: &[u8], stored: &[u8]) -> Result<Bytes, DbError> {
        let mut buffer = Vec::new();
        match self.open(key, stored, &mut buffer)? {
            true => Ok(buffer.into()),
            false => Ok(Bytes::copy_from_slice(stored)),
        }
    }

    /// Whether the value was sealed. If so, `buffer` has the plaintext.
    #[inline]
    fn open(&self, key: &[u8], stored: &[u8], buffer: &mut Vec<u8>) -> Result<bool, DbError> {
        let Some((codec, phase)) = self.sealed else {
            return Ok(false);
        };
        if stored.is_empty() || (phase == Phase::Converting && !codec.is_marked(stored)) {
            return Ok(false);
        }
        let family = self.family.name();
        match codec.open(family, key, stored, buffer) {
            Ok(()) => Ok(true),
            // The guard has proved the key, so the disk has changed the value.
            Err(_) => Err(self.db.report_damage(DbError::corrupt(format!(
                "an encrypted value in the family {family} fails authentication"
            )))),
        }
    }
}

impl Db {
    /// As [`Db::open`], with encryption. A database without it needs [`Db::convert`] afterwards. If a
    /// previous master key wraps the data key, the current one replaces it.
    pub fn open_encrypted(
        directory: &Path,
        settings: &DbSettings,
        keyring: &Keyring,
    ) -> Result<Self, DbError> {
        Self::open_sealed(directory, keyring, &|encryption| {
            Self::open_with(directory, settings, Merging::Automatic, encryption)
        })
    }

    /// Whether the closed database in `directory` has a data key that `keyring` opens.
    pub(crate) fn has_key(directory: &Path, keyring: Option<&Keyring>) -> Result<bool, KeyError> {
        Ok(key_file::load(directory, keyring)?.is_some())
    }

    pub(crate) fn open_sealed(
        directory: &Path,
        keyring: &Keyring,
        open: &dyn Fn(Option<Encryption>) -> Result<Self, DbError>,
    ) -> Result<Self, DbError> {
        let is_new = !key_file::has_database(directory)?;
        let db = open(Some(Encryption::prepare(directory, keyring)?))?;
        let is_complete = is_new || (db.is_converting() && db.contains(Family::Meta, COMPLETE)?);
        match &db.inner.encryption {
            Some(encryption) if is_complete => encryption.complete(&db)?,
            // What a crash has left of a snapshot may be plaintext.
            _ if db.is_converting() => db.clear_sorted_files()?,
            _ => {}
        }
        Ok(db)
    }

    /// Checks that the keyring, or none, can open the database in `directory`. Changes no file.
    pub fn check_key(directory: &Path, keyring: Option<&Keyring>) -> Result<(), KeyError> {
        key_file::load(directory, keyring).map(drop)
    }

    /// Rotates the master key of a closed database. Returns whether it is free of plaintext.
    pub fn rotate_key(directory: &Path, keyring: &Keyring) -> Result<bool, DbError> {
        match key_file::load(directory, Some(keyring))? {
            Some(stored) => Ok(stored.rewrap(directory, keyring)?.1 == Phase::Complete),
            None => Ok(false),
        }
    }

    /// Whether the database was opened with a key.
    pub fn is_encrypted(&self) -> bool {
        self.inner.encryption.is_some()
    }

    /// Whether it was opened with a key, and plaintext may be left.
    pub fn is_converting(&self) -> bool {
        let encryption = self.inner.encryption.as_ref();
        encryption.is_some_and(|encryption| !encryption.is_complete())
    }

    /// What to store as the file `name` beside the database: ciphertext if the database has a key.
    pub fn seal_file<'a>(&self, name: &str, content: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(Encryption { codec, .. }) = &self.inner.encryption else {
            return content.into();
        };
        let sealed = codec.seal(FILES, name.as_bytes(), content, Phase::Complete);
        sealed.into()
    }

    /// The reverse of [`Db::seal_file`]. With a key, it refuses a file that is changed or not sealed.
    pub fn open_file(&self, name: &str, stored: Vec<u8>) -> std::io::Result<Vec<u8>> {
        let Some(Encryption { codec, .. }) = &self.inner.encryption else {
            return Ok(stored);
        };
        let mut content = Vec::new();
        let opened = codec.open(FILES, name.as_bytes(), &stored, &mut content);
        opened.map(|()| content).map_err(std::io::Error::other)
    }

    /// Shows the keys and values of a closed database as they are stored, which needs no key. This is what
    /// anyone can read who has the disk.
    pub fn visit_stored(directory: &Path, visit: &mut dyn FnMut(&[u8])) -> Result<(), DbError> {
        // With options that differ from the writer's, RocksDB crashes in a read-only open.
        let settings = DbSettings::default();
        let options = settings.database_options();
        let columns = rocksdb::DB::list_cf(&options, directory)?;
        let families =
            ColumnOptions::new(&settings, Merging::Automatic, None).descriptors(directory);
        let rocks =
            rocksdb::DB::open_cf_descriptors_read_only(&options, directory, families, false)?;
        for handle in columns.iter().filter_map(|name| rocks.cf_handle(name)) {
            for row in rocks.iterator_cf(handle, rocksdb::IteratorMode::Start) {
                let (key, value) = row?;
                visit(&key);
                visit(&value);
                let content = Content::decode(&value).ok();
                if let Some(Ok(body)) = content.map(|it| postino_store_packing::unpack(it.body)) {
                    visit(&body);
                }
            }
        }
        Ok(())
    }

    fn sealing(&self, family: Family) -> Option<&Encryption> {
        let encryption = self.inner.encryption.as_ref();
        encryption.filter(|_| family != Family::Meta)
    }

    /// A value as it is stored.
    pub(crate) fn seal<'a>(&self, family: Family, key: &[u8], value: &'a [u8]) -> Cow<'a, [u8]> {
        match self.sealing(family).filter(|_| !value.is_empty()) {
            Some(it) => it.codec.seal(family.name(), key, value, it.writing).into(),
            None => value.into(),
        }
    }

    pub(crate) fn opener(&self, family: Family) -> Opener<'_> {
        Opener {
            db: self,
            family,
            sealed: self.sealing(family).map(|it| (&it.codec, it.phase())),
        }
    }

    /// To be held during each write, so that a conversion cannot undo it.
    pub(crate) fn pause_conversion(&self) -> Option<RwLockReadGuard<'_, ()>> {
        let encryption = self.inner.encryption.as_ref()?;
        let gate = &encryption.gate;
        (!encryption.is_complete()).then(|| acquire(|it| gate.try_read_for(it), || gate.read()))
    }
}
