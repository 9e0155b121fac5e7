//! Copies the messages of one folder that have no known copy.

use std::collections::HashMap;

use postino_archive::Attributes;

use super::account::Failure;
use super::candidates::Candidates;
use super::download::{Content, Wanted, download, next_batch};
use super::fetched::{Items, ROUND};
use super::meter::Meter;
use super::plan::{Listing, flag_set};
use super::report::FolderReport;
use super::source::Source;
use super::state::Copied;
use crate::archive::sink::{DIGESTED, Folder, Identity, Keys, Message, Sink, digest};

pub(super) struct Transfer<'a> {
    pub(super) sink: &'a Sink,
    pub(super) meter: &'a Meter,
    pub(super) listing: &'a Listing,
    /// Has counted the `known` messages.
    pub(super) keys: Keys,
    pub(super) source_uid_validity: u32,
    /// Whether the mailbox has that UIDVALIDITY too.
    pub(super) shares_uids: bool,
    pub(super) candidates: Candidates,
    /// The source's messages that have a copy.
    pub(super) known: Vec<Copied>,
    /// Messages that the store has not confirmed yet, by label.
    pub(super) pending: HashMap<String, Copied>,
    pub(super) report: &'a mut FolderReport,
}

impl Transfer<'_> {
    /// Copies the messages with these ascending UIDs; only counts them if there is no `folder`.
    pub(super) async fn run(
        &mut self,
        source: &mut Source<'_>,
        mut folder: Option<&mut Folder<'_>>,
        uids: &[u32],
    ) -> Result<(), Failure> {
        self.meter.found(uids.len());
        // Messages that failed in an earlier run cannot get their old UID any more. They go last, so
        // that they take no UID from the others.
        let below = folder.as_deref().map_or(0, Folder::source_uids_below);
        let (late, fresh) = uids.split_at(uids.partition_point(|uid| *uid < below));
        for round in fresh.chunks(ROUND).chain(late.chunks(ROUND)) {
            let wanted = self.describe(source, round).await?;
            let wanted = self.without_stored(source, wanted).await?;
            self.meter.done(round.len() - wanted.len());
            let Some(folder) = folder.as_deref_mut() else {
                self.report.copied += wanted.len() as u64;
                self.report.octets += wanted.iter().map(|message| message.size).sum::<u64>();
                self.meter.done(wanted.len());
                continue;
            };
            let mut rest = wanted.as_slice();
            while !rest.is_empty() {
                let (batch, after) = next_batch(rest);
                for (message, content) in batch.iter().zip(download(source, batch).await?) {
                    match content {
                        Some(Ok(content)) => self.store(folder, message, content).await?,
                        Some(Err(why)) => self.report.skip(label(message.uid), why),
                        None => {}
                    }
                }
                self.meter.done(batch.len());
                rest = after;
            }
        }
        Ok(())
    }

    /// Records the UIDs that the store has assigned so far.
    pub(super) fn confirm(&mut self, folder: &mut Folder<'_>) {
        for (label, outcome) in folder.take_outcomes() {
            match (self.pending.remove(&label), outcome) {
                (Some(copy), Ok(uid)) => {
                    self.report.copied += 1;
                    self.report.octets += copy.size;
                    self.known.push(Copied { uid, ..copy });
                }
                (_, Err(why)) => self.report.skip(label, why),
                (None, Ok(_)) => {}
            }
        }
    }

    async fn describe(
        &mut self,
        source: &mut Source<'_>,
        uids: &[u32],
    ) -> Result<Vec<Wanted>, Failure> {
        let mut wanted = Vec::new();
        for (uid, answer) in source.fetch(uids, Items::DateAndSize).await? {
            match answer {
                Ok(fetched) => {
                    let (arrived_ms, date_offset) = fetched.date.unwrap_or_else(|| {
                        self.report
                            .omit("an invalid INTERNALDATE was replaced by the current time");
                        (jiff::Timestamp::now().as_millisecond(), 0)
                    });
                    wanted.push(Wanted {
                        uid,
                        size: fetched.size.unwrap_or_default(),
                        arrived_ms,
                        date_offset,
                    });
                }
                Err(why) => self.report.skip(label(uid), why),
            }
        }
        Ok(wanted)
    }

    /// Drops the messages that the mailbox has. Downloads only the start of those that it may have.
    async fn without_stored(
        &mut self,
        source: &mut Source<'_>,
        described: Vec<Wanted>,
    ) -> Result<Vec<Wanted>, Failure> {
        let mut unknown = Vec::new();
        for message in described {
            let Wanted {
                uid,
                size,
                arrived_ms,
                ..
            } = message;
            let copy = match self.shares_uids {
                true => {
                    self.candidates
                        .claim_uid(self.sink, uid, size, arrived_ms)
                        .await?
                }
                false => None,
            };
            match copy {
                Some(copy) => self.adopt(&message, copy),
                None => unknown.push(message),
            }
        }
        let alike = unknown
            .iter()
            .filter(|message| self.candidates.has_size(message.size));
        let alike: Vec<u32> = alike.map(|message| message.uid).collect();
        let start = Items::Part {
            offset: 0,
            length: DIGESTED as u64,
        };
        let mut starts = source.fetch(&alike, start).await?;
        let mut wanted = Vec::new();
        for message in unknown {
            let copy = match starts.remove(&message.uid) {
                Some(Ok(fetched)) => {
                    let digest = digest(&fetched.body.unwrap_or_default());
                    self.candidates
                        .claim(self.sink, message.size, digest)
                        .await?
                }
                Some(Err(why)) => {
                    self.report.skip(label(message.uid), why);
                    continue;
                }
                None => None,
            };
            match copy {
                Some(copy) => self.adopt(&message, copy),
                None => wanted.push(message),
            }
        }
        Ok(wanted)
    }

    fn adopt(&mut self, message: &Wanted, copy: Copied) {
        self.report.known += 1;
        self.keys.count(copy.stem());
        self.known.push(Copied {
            source_uid: message.uid,
            source_size: message.size,
            ..copy
        });
    }

    async fn store(
        &mut self,
        folder: &mut Folder<'_>,
        message: &Wanted,
        content: Content,
    ) -> Result<(), Failure> {
        let Content {
            mut file,
            size,
            digest,
        } = content;
        // The source only estimated the size, so the comparison could not be made before.
        if size != message.size
            && let Some(copy) = self.candidates.claim(self.sink, size, digest).await?
        {
            self.adopt(message, copy);
            return Ok(());
        }
        let (uid, validity) = (message.uid, self.source_uid_validity);
        let flags = self.listing.get(&uid).cloned().unwrap_or_default();
        let copy = Copied {
            source_uid: uid,
            source_size: message.size,
            flags: flags.clone(),
            size,
            digest,
            ..Copied::default()
        };
        let key = self.keys.next_key(&mut file, &label(uid))?;
        if folder.memory().skips(key) {
            self.report.known += 1;
            self.report.removed += 1;
            self.known.push(copy);
            return Ok(());
        }
        let stored = Message {
            content: file,
            attributes: Attributes {
                flags: flag_set(&flags),
                arrived_ms: message.arrived_ms,
            },
            date_offset: message.date_offset,
            uid: (uid >= folder.source_uids_below()).then_some(uid),
            // IMAP does not show UIDLs. This is Dovecot's default, `%08Xu%08Xv`.
            pop3_uidl: Some(format!("{uid:08x}{validity:08x}")),
            identity: Identity::Imported(key),
            label: label(uid),
        };
        self.pending.insert(label(uid), copy);
        folder.add(stored).await?;
        self.confirm(folder);
        Ok(())
    }
}

fn label(uid: u32) -> String {
    format!("UID {uid}")
}
