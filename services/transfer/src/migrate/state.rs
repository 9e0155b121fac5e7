//! What earlier runs copied: one JSON file per source folder, in one directory per account.
//!
//! A file is written after the store has the messages that it lists. Messages that it lacks after a
//! crash are recognised by their content.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufReader, BufWriter, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::logins::Login;
use super::views::Fingerprints;
use crate::archive::sink::stem;
use crate::share::copy::Acls;

/// The file with the copied ACLs. Without an extension, it is no folder's file.
const ACLS: &str = "acls";
/// The file with the fingerprints of an account that has virtual folders.
const FINGERPRINTS: &str = "fingerprints";

/// A source folder and its copy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FolderState {
    /// The name on the source, in modified UTF-7; see `SourceFolder::state_key`.
    pub(super) folder: String,
    /// The mailbox name that the folder maps to, whatever the user has renamed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mapped: Option<String>,
    pub(super) source_uid_validity: u32,
    /// Whether the source had it subscribed at the last run.
    pub(super) subscribed: bool,
    /// The id of the mailbox in Postino, which survives a rename.
    pub(super) mailbox: u64,
    pub(super) uid_validity: u32,
    pub(super) messages: Vec<Copied>,
}

/// A source message and its copy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Copied {
    /// 0 once the source's UIDVALIDITY has changed.
    pub(super) source_uid: u32,
    /// RFC822.SIZE, which some servers estimate.
    pub(super) source_size: u64,
    /// The flags on the source at the last run.
    pub(super) flags: Vec<String>,
    /// 0 if an earlier import has stored the message, and the user had removed that copy.
    pub(super) uid: u32,
    pub(super) size: u64,
    pub(super) digest: u64,
    /// Whether the account remembered the import at the last run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_remembered: bool,
}

impl Copied {
    pub(super) fn stem(&self) -> u64 {
        stem(self.size, self.digest)
    }
}

/// The state files of one account.
pub(super) struct StateFiles(PathBuf);

impl StateFiles {
    /// The server's name is not part of the key: it often changes at the cutover.
    pub(super) fn of(root: &Path, login: &Login) -> Self {
        Self(root.join(file_name(&format!("{}\0{}", login.address, login.user))))
    }

    pub(super) fn load(&self, folder: &str) -> io::Result<Option<FolderState>> {
        match read(&self.path(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            state => state.map(Some),
        }
    }

    /// The names of the folders that have a file, apart from `listed`.
    pub(super) fn others(&self, listed: &[String]) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let known: Vec<PathBuf> = listed.iter().map(|folder| self.path(folder)).collect();
        let mut others = Vec::new();
        for entry in entries {
            let path = entry?.path();
            if path.extension().is_some_and(|end| end == "json") && !known.contains(&path) {
                others.push(read::<FolderState>(&path)?.folder);
            }
        }
        Ok(others)
    }

    /// Replaces the folder's file atomically.
    pub(super) fn save(&self, state: &FolderState) -> io::Result<()> {
        self.write(&self.path(&state.folder), state)
    }

    pub(super) fn load_acls(&self) -> io::Result<Acls> {
        read_or_default(&self.0.join(ACLS))
    }

    pub(super) fn save_acls(&self, acls: &Acls) -> io::Result<()> {
        self.write(&self.0.join(ACLS), acls)
    }

    pub(super) fn load_fingerprints(&self) -> io::Result<Fingerprints> {
        read_or_default(&self.0.join(FINGERPRINTS))
    }

    pub(super) fn save_fingerprints(&self, fingerprints: &Fingerprints) -> io::Result<()> {
        self.write(&self.0.join(FINGERPRINTS), fingerprints)
    }

    /// The default if there is no file for the key.
    pub(super) fn load_value<T: DeserializeOwned + Default>(&self, key: &str) -> io::Result<T> {
        read_or_default(&self.path(key))
    }

    pub(super) fn save_value(&self, key: &str, value: &impl Serialize) -> io::Result<()> {
        self.write(&self.path(key), value)
    }

    fn write(&self, path: &Path, state: &impl Serialize) -> io::Result<()> {
        create(&self.0)?;
        let file = tempfile::NamedTempFile::new_in(&self.0)?;
        let mut writer = BufWriter::new(file.as_file());
        serde_json::to_writer(&mut writer, state)?;
        writer.flush()?;
        drop(writer);
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    }

    pub(super) fn remove(&self, folder: &str) -> io::Result<()> {
        fs::remove_file(self.path(folder))
    }

    fn path(&self, folder: &str) -> PathBuf {
        self.0.join(format!("{}.json", file_name(folder)))
    }
}

/// Creates a state directory that only its owner can read.
pub(super) fn create(directory: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    builder.recursive(true).mode(0o700).create(directory)
}

fn read_or_default<T: DeserializeOwned + Default>(path: &Path) -> io::Result<T> {
    match read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        value => value,
    }
}

fn read<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    serde_json::from_reader(BufReader::new(File::open(path)?)).map_err(|error| {
        io::Error::other(format!(
            "{} is damaged ({error}); delete it to compare the folder by content",
            path.display()
        ))
    })
}

fn file_name(key: &str) -> String {
    blake3::hash(key.as_bytes()).to_hex()[..32].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_format_is_stable() {
        let text = r#"{"folder":"../a","source_uid_validity":7,"subscribed":true,"mailbox":2,"uid_validity":9,"messages":[{"source_uid":4,"source_size":5,"flags":["\\Seen"],"uid":6,"size":5,"digest":1}]}"#;
        let state: FolderState = serde_json::from_str(text).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let files = StateFiles(directory.path().join("account"));
        assert_eq!(files.load("../a").unwrap(), None);
        files.save(&state).unwrap();
        assert_eq!(fs::read_to_string(files.path("../a")).unwrap(), text);
        assert_eq!(files.others(&["INBOX".into()]).unwrap(), ["../a"]);
        assert!(files.others(&["../a".into()]).unwrap().is_empty());
    }
}
