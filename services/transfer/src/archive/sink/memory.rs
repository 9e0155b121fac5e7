//! What an account has imported from a source folder. A message that the user has deleted or moved since is not
//! stored again.
//!
//! A key is saved only after the store has its message. So an interruption can cost a duplicate, but never a message.

use std::collections::BTreeSet;

use bytes::Bytes;
use postino_proto::store::v1::{ListImportedRequest, RememberImportedRequest};

use super::keys::{Key, digest};
use super::{Folder, Message};
use crate::AdminError;
use crate::target::{ANSWER, patiently};

/// Keys in one call.
pub(super) const KEYS_PER_CALL: usize = 2_000;

/// What happens to a message that was imported earlier, and is no longer in its mailbox.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Removed {
    /// It stays away.
    #[default]
    Skip,
    /// It is stored again.
    Again,
}

impl Removed {
    /// From the flag `--again`.
    pub(crate) fn of_flag(again: bool) -> Self {
        if again { Self::Again } else { Self::Skip }
    }
}

/// The keys of one source folder.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// The folder's id. Unset if nothing is remembered: in a restore, and below feature level 14.
    folder: Option<u64>,
    removed: Removed,
    keys: BTreeSet<Key>,
    pub(super) unsaved: Vec<Key>,
    /// A part of the upload ids. It changes whenever a message may have to be stored a second time, since the store
    /// ignores an upload id that it has seen lately.
    pub(super) attempt: String,
}

impl Memory {
    /// Whether the message with this key stays away if the mailbox lacks it.
    pub(crate) fn skips(&self, key: Key) -> bool {
        self.removed == Removed::Skip && self.keys.contains(&key)
    }

    /// Whether a message with this stem was imported.
    pub(crate) fn has_stem(&self, stem: u64) -> bool {
        self.with_stem(stem).next().is_some()
    }

    fn with_stem(&self, stem: u64) -> impl Iterator<Item = Key> {
        let first = Key::from(stem) << 64;
        self.keys
            .range(first..=(first | Key::from(u64::MAX)))
            .copied()
    }

    /// Notes a message that the store has.
    pub(super) fn add(&mut self, key: Option<Key>) {
        if let Some(key) = key
            && self.folder.is_some()
            && self.keys.insert(key)
        {
            self.unsaved.push(key);
        }
    }
}

impl Folder<'_> {
    /// Loads what was imported from the source folder that maps to the mailbox name `mapped`.
    pub(crate) async fn recall(
        &mut self,
        mapped: &str,
        removed: Removed,
    ) -> Result<(), AdminError> {
        let (sink, folder) = (self.sink, digest(mapped.as_bytes()));
        let mut after = Bytes::new();
        let last = loop {
            let request = ListImportedRequest {
                account: Some(sink.account.account),
                folder,
                after,
            };
            let page = patiently(ANSWER, request, async |request| {
                sink.imports.clone().list_imported(request).await
            });
            let page = page.await?;
            let keys = page
                .keys
                .iter()
                .filter_map(|key| <[u8; 16]>::try_from(&key[..]).ok());
            self.memory.keys.extend(keys.map(Key::from_be_bytes));
            if page.next.is_empty() {
                break page;
            }
            after = page.next;
        };
        self.memory.folder = last.is_supported.then_some(folder);
        self.memory.removed = removed;
        // A caller with its own record takes the UID in each answer for that of a new copy.
        self.memory.attempt = match removed == Removed::Again || self.outcomes.is_some() {
            true => format!("mod-sequence {}", self.mod_seq),
            false => format!("generation {}", last.generation),
        };
        Ok(())
    }

    /// What [`Self::recall`] has loaded, and what was stored since.
    pub(crate) fn memory(&self) -> &Memory {
        &self.memory
    }

    /// Forgets all messages with these stems.
    pub(crate) async fn forget(&mut self, stems: &[u64]) -> Result<(), AdminError> {
        self.save_keys().await?;
        let keys = Vec::from_iter(stems.iter().flat_map(|stem| self.memory.with_stem(*stem)));
        for keys in keys.chunks(KEYS_PER_CALL) {
            self.change_keys(&[], keys).await?;
        }
        for key in &keys {
            self.memory.keys.remove(key);
        }
        Ok(())
    }

    /// Whether an earlier import has stored a message that the mailbox does not have in its place. Counts it if so.
    pub(super) async fn was_imported(
        &mut self,
        message: &mut Message,
        size: u64,
    ) -> Result<bool, AdminError> {
        let key = message.identity.key();
        let Some(key) = key.filter(|key| self.memory.keys.contains(key)) else {
            return Ok(false);
        };
        // A copy of the source may have other dates.
        let (account, content) = (&self.sink.account, &mut message.content);
        let is_present = match self.held.since_uid(0) {
            Some(all) => self.held.take(account, all, size, content).await?,
            None => false,
        };
        let is_removed = !is_present && self.memory.skips(key);
        self.report.known += u64::from(is_present || is_removed);
        self.report.removed += u64::from(is_removed);
        Ok(is_present || is_removed)
    }

    pub(super) async fn save_keys(&mut self) -> Result<(), AdminError> {
        let unsaved = std::mem::take(&mut self.memory.unsaved);
        for keys in unsaved.chunks(KEYS_PER_CALL) {
            self.change_keys(keys, &[]).await?;
        }
        Ok(())
    }

    async fn change_keys(&mut self, remember: &[Key], forget: &[Key]) -> Result<(), AdminError> {
        let encode = |key: &Key| Bytes::copy_from_slice(&key.to_be_bytes());
        let sink = self.sink;
        let request = RememberImportedRequest {
            account: Some(sink.account.account),
            folder: self.memory.folder.unwrap_or_default(),
            remember: remember.iter().map(encode).collect(),
            forget: forget.iter().map(encode).collect(),
        };
        let done = patiently(ANSWER, request, async |request| {
            sink.imports.clone().remember_imported(request).await
        });
        done.await.map(drop)
    }
}
