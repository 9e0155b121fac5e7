//! Writes parsed messages into an account, for `postino import` and `postino migrate`.
//!
//! Small messages are sent in batches, and the next batch is read and scanned while the store commits
//! the previous one. Large messages are streamed.
//!
//! A run can be repeated: messages that the mailbox has, or that the account remembers, are only counted. A folder
//! that keeps its UIDs stops at the first message over quota, so that a repeat can still give out the rest.

mod batch;
mod keys;
mod keywords;
mod late;
mod mailbox_limit;
mod memory;
mod rejection;
mod roles;
mod room;
mod stream;
mod tracked;
mod versions;

use std::io::{self, Read, Seek, Write as _};

use bytes::Bytes;
use postino_archive::Attributes;
use postino_client::{CallError, Channel};
use postino_message::keep_whole;
use postino_proto::admin::v1::imports_client::ImportsClient;
use postino_proto::convert;
use postino_proto::store::v1::{
    AppendBegin, AppendFinish, BatchMessage, CreateMailboxRequest, ExpungeRequest, FlagOperation,
    ImportMailboxRequest, ImportMailboxResponse, ListMailboxesResponse, MailboxState,
    MessageOrigin, SetSubscriptionRequest, SpecialUse, StoreFlagsRequest, UidOutcome, UidRange,
};
use postino_types::{EmailAddress, FlagSet, MailboxName};
use tempfile::SpooledTempFile;

use super::account::MailAccount;
use super::held::{Among, Held};
use crate::target::{ANSWER, Target, patiently};
use crate::{AdminError, is_new};
use batch::Batches;
pub(crate) use keys::{DIGESTED, Key, Keys, digest, stem};
use keywords::Keywords;
use late::Late;
pub(crate) use mailbox_limit::check_mailbox_limit;
pub(crate) use memory::Removed;
use memory::{KEYS_PER_CALL, Memory};
use rejection::Rejection;
use room::Room;
pub(crate) use versions::INCOMPLETE;
use versions::Versions;

/// UIDs in one call that changes flags or expunges.
const UIDS_PER_CALL: usize = 2_000;
/// The next step when the outcome of a call is unknown.
const AGAIN: &str = "repeat the command: it resumes where it stopped";
/// The advice for [`Uids::Unfinished`].
pub(crate) const UNFINISHED: &str = "stopped at the quota; raise it with postino account quota and repeat the command to keep the UIDs";
/// Why a mailbox that has the source's UIDVALIDITY does not have all its UIDs.
pub(crate) const RENUMBERED: &str = "some messages were stored after newer ones";

/// A message to be stored.
pub(crate) struct Message {
    /// The whole message, with CRLF line ends. The position does not matter. See
    /// [`postino_archive::read::buffer`].
    pub(crate) content: SpooledTempFile,
    /// Flags, keywords and INTERNALDATE.
    pub(crate) attributes: Attributes,
    /// The time zone of INTERNALDATE, in minutes east of UTC.
    pub(crate) date_offset: i32,
    /// Its UID at the source.
    pub(crate) uid: Option<u32>,
    /// Its POP3 UIDL at the source; only kept in INBOX. Ignored unless it is 1 to 70 visible ASCII
    /// characters (RFC 1939 section 7).
    pub(crate) pop3_uidl: Option<String>,
    /// How a repeated run recognises it.
    pub(crate) identity: Identity,
    /// Names the message in [`Report::refused`], such as its path.
    pub(crate) label: String,
}

/// Equal in every run for the same message, and different for any other in its mailbox.
pub(crate) enum Identity {
    /// The account remembers it; see [`Folder::recall`].
    Imported(Key),
    /// A restore must bring deleted mail back, so only the upload id has this.
    Restored(String),
}

impl Identity {
    fn key(&self) -> Option<Key> {
        match self {
            Self::Imported(key) => Some(*key),
            Self::Restored(_) => None,
        }
    }
}

/// The UID state of a folder at the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SourceUids {
    /// UIDVALIDITY.
    pub(crate) uid_validity: u32,
    /// UIDNEXT.
    pub(crate) uid_next: u32,
}

/// Whether a mailbox has the source's UIDVALIDITY and UIDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Uids {
    /// It has, so clients download nothing again.
    Kept,
    /// The source has none.
    Absent,
    /// The folder stopped at a message over quota. A repeat with enough quota keeps the UIDs.
    Unfinished,
    /// Clients download some or all messages again. The text says why, for the operator.
    New(&'static str),
}

/// What happened to the messages of one folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Report {
    /// Messages stored by this run.
    pub(crate) stored: u64,
    /// Their size in octets.
    pub(crate) octets: u64,
    /// Messages that an earlier run stored.
    pub(crate) known: u64,
    /// Those of them that the user has deleted or moved since.
    pub(crate) removed: u64,
    /// Messages that the store rejected, such as for size or quota.
    pub(crate) refused: Vec<Refused>,
    /// Whether the source's UIDs are kept.
    pub(crate) uids: Uids,
    /// Whether a message was rejected for the quota.
    pub(crate) is_over_quota: bool,
    /// Names the keywords that were left out.
    pub(crate) keyword_warning: Option<String>,
}

/// A message that was not stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refused {
    /// [`Message::label`].
    pub(crate) label: String,
    /// Why.
    pub(crate) reason: String,
}

/// A message in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stored {
    /// Its UID in the store; see [`Folder::source_uids_below`].
    pub(crate) uid: u32,
    /// Flags and keywords.
    pub(crate) flags: FlagSet,
    /// Size in octets.
    pub(crate) size: u64,
    /// INTERNALDATE, in Unix milliseconds.
    pub(crate) arrived_ms: i64,
}

/// The account that receives the messages.
pub(crate) struct Sink {
    account: MailAccount,
    imports: ImportsClient<Channel>,
}

impl Sink {
    /// Finds the account with this address. Changes nothing.
    pub(crate) async fn connect(target: &Target, address: &str) -> Result<Self, AdminError> {
        Ok(Self {
            account: MailAccount::find(target, address).await?,
            imports: target.imports()?,
        })
    }

    /// The account's address.
    pub(crate) fn address(&self) -> &EmailAddress {
        &self.account.address
    }

    /// The account's mailboxes. Changes nothing.
    pub(crate) async fn mailboxes(&self) -> Result<Vec<MailboxState>, AdminError> {
        self.account.mailboxes().await
    }

    /// The same with the store's limits.
    pub(crate) async fn listing(&self) -> Result<ListMailboxesResponse, AdminError> {
        self.account.listing().await
    }

    /// Opens a mailbox, and creates it and its parents if they are missing. With `source`, a mailbox
    /// that has never held a message takes over the source's UIDs, and an earlier import resumes.
    pub(crate) async fn open(
        &self,
        name: &MailboxName,
        source: Option<SourceUids>,
    ) -> Result<Folder<'_>, AdminError> {
        let source = source.filter(|source| source.uid_validity != 0);
        let listing = self.listing().await?;
        let mut mailboxes = listing.mailboxes.into_iter();
        let state = match mailboxes.find(|state| state.name == name.as_str()) {
            Some(state) => state,
            None => self.create(name, SpecialUse::default()).await?,
        };
        let begun = self.import_mailbox(name, source, Stage::Begin).await?;
        let uids = uids(source, begun);
        let room = match uids {
            Uids::Kept => Room::of(self).await?,
            _ => Room::UNLIMITED,
        };
        Ok(Folder {
            sink: self,
            name: name.clone(),
            mailbox: state.mailbox,
            mod_seq: state.highest_mod_seq,
            source,
            source_uids_below: begun.source_uids_below,
            is_sealed: false,
            is_renumbered: false,
            room,
            keywords: Keywords::new(&state, listing.extra_keywords),
            late: Late::new(),
            held: Held::of(&self.account, &state).await?,
            memory: Memory::default(),
            versions: Versions::default(),
            batches: Batches::new(self, name),
            outcomes: None,
            report: Report {
                stored: 0,
                octets: 0,
                known: 0,
                removed: 0,
                refused: Vec::new(),
                uids,
                is_over_quota: false,
                keyword_warning: None,
            },
        })
    }

    /// Adds a message to the account's held mail; `finish.origin` says how it was kept. `source` is its
    /// [`Identity`]. Returns why the store rejected it, if it did.
    pub(crate) async fn keep_held(
        &self,
        finish: AppendFinish,
        pieces: &[Bytes],
        source: &str,
    ) -> Result<Option<String>, AdminError> {
        // Never on disk: the backup may be encrypted.
        let mut content = SpooledTempFile::new(usize::MAX);
        let written = pieces.iter().try_for_each(|it| content.write_all(it));
        written.map_err(|error| unreadable(source, &error))?;
        let begin = AppendBegin {
            account: Some(self.account.account),
            mailbox: String::new(),
            size: pieces.iter().map(|it| it.len() as u64).sum(),
            upload_id: format!("held-{}", blake3::hash(source.as_bytes()).to_hex()),
        };
        let stored = stream::append(self.account.mail(), begin, finish, &mut content, source);
        Ok(stored.await?.err().map(|rejection| rejection.reason))
    }

    /// Subscribes to a name.
    pub(crate) async fn subscribe(&self, name: &MailboxName) -> Result<(), AdminError> {
        self.set_subscription(name, Subscription::On).await
    }

    async fn set_subscription(
        &self,
        name: &MailboxName,
        state: Subscription,
    ) -> Result<(), AdminError> {
        let request = SetSubscriptionRequest {
            account: Some(self.account.account),
            name: name.to_string(),
            subscribed: state == Subscription::On,
        };
        let done = patiently(ANSWER, request, async |request| {
            self.imports.clone().set_subscription(request).await
        });
        done.await.map(drop)
    }

    async fn find(&self, name: &MailboxName) -> Result<Option<MailboxState>, AdminError> {
        let mut mailboxes = self.mailboxes().await?.into_iter();
        Ok(mailboxes.find(|state| state.name == name.as_str()))
    }

    async fn create(
        &self,
        name: &MailboxName,
        special_use: SpecialUse,
    ) -> Result<MailboxState, AdminError> {
        let request = CreateMailboxRequest {
            account: Some(self.account.account),
            name: name.to_string(),
            special_use: special_use.into(),
            // At its source, the folder may have been private below a shared one.
            unshared: true,
        };
        let created = patiently(ANSWER, request, async |request| {
            self.account.mail().create_mailbox(request).await
        });
        // It exists already if the answer to an earlier attempt was lost.
        is_new(created.await)?;
        let removed = || AdminError::Input(format!("{name}: the mailbox was deleted meanwhile"));
        self.find(name).await?.ok_or_else(removed)
    }

    async fn import_mailbox(
        &self,
        name: &MailboxName,
        source: Option<SourceUids>,
        stage: Stage,
    ) -> Result<ImportMailboxResponse, AdminError> {
        let request = ImportMailboxRequest {
            account: Some(self.account.account),
            name: name.to_string(),
            uid_validity: source.map_or(0, |source| source.uid_validity),
            uid_next: source.map_or(0, |source| source.uid_next),
            finish: stage == Stage::Finish,
        };
        let answer = patiently(ANSWER, request, async |request| {
            self.imports.clone().import_mailbox(request).await
        });
        answer.await
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Begin,
    Finish,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Subscription {
    On,
    Off,
}

fn uids(source: Option<SourceUids>, answer: ImportMailboxResponse) -> Uids {
    if source.is_none() {
        return Uids::Absent;
    }
    match answer.outcome() {
        UidOutcome::Kept => Uids::Kept,
        UidOutcome::HadMail => Uids::New("the mailbox already had mail"),
        UidOutcome::NewMail => Uids::New("other mail has taken UIDs that the source uses"),
        UidOutcome::AddedAbove => Uids::New(
            "the mailbox has received other mail, so only the messages from before that keep their UIDs",
        ),
        UidOutcome::ValidityUsed => Uids::New("the account has already used this UIDVALIDITY"),
        UidOutcome::TooHigh => Uids::New("the source's UIDs are nearly used up"),
        UidOutcome::Unspecified => Uids::New("the store gave no reason"),
    }
}

/// An open mailbox. Call [`finish`](Self::finish), or the last messages are not stored.
pub(crate) struct Folder<'a> {
    sink: &'a Sink,
    name: MailboxName,
    mailbox: u64,
    /// HIGHESTMODSEQ when it was opened.
    mod_seq: u64,
    source: Option<SourceUids>,
    source_uids_below: u32,
    /// Whether the store was told that all messages with UIDs have been sent.
    is_sealed: bool,
    /// Whether a message is in the mailbox under another UID than at the source.
    is_renumbered: bool,
    room: Room,
    keywords: Keywords,
    late: Late,
    held: Held,
    memory: Memory,
    versions: Versions,
    batches: Batches,
    /// Set by [`Sink::track`].
    outcomes: Option<Vec<tracked::Placement>>,
    report: Report,
}

impl Folder<'_> {
    /// A stored message with a UID below this came from the source's message with the same UID, in
    /// an earlier run. Higher UIDs say nothing about the source, and may be new mail. At most 1 if
    /// no UIDs were kept.
    pub(crate) fn source_uids_below(&self) -> u32 {
        self.source_uids_below
    }

    /// Stores a message, possibly later. Add messages in ascending order of UID, and those without a
    /// UID last. A rejected message goes into the report; an error ends the folder.
    pub(crate) async fn add(&mut self, mut message: Message) -> Result<(), AdminError> {
        let size = message.content.seek(io::SeekFrom::End(0));
        let size = size.map_err(|error| unreadable(&message.label, &error))?;
        match (&mut self.source, message.uid) {
            (Some(source), Some(uid)) => {
                source.uid_next = source.uid_next.max(uid.saturating_add(1));
            }
            (Some(_), None) if !self.is_sealed => self.seal().await?,
            _ => {}
        }
        if self.memory.unsaved.len() >= KEYS_PER_CALL {
            self.save_keys().await?;
        }
        if self.is_known(&mut message, size).await? {
            self.count_known(&message);
            return Ok(());
        }
        if self.was_imported(&mut message, size).await? {
            return Ok(());
        }
        if !self.is_keeping_uids() {
            return self.send(message, size).await;
        }
        if message.uid.is_some_and(|uid| uid < self.source_uids_below) {
            return self.late.push(message);
        }
        let fits = self.room.take(size);
        self.send(message, size).await?;
        if !fits {
            self.flush().await?;
            // The message may be in all the same, such as after the quota was raised.
            self.room = Room::of(self.sink).await?;
        }
        Ok(())
    }

    /// Whether the next messages can still get the source's UIDs.
    fn is_keeping_uids(&self) -> bool {
        self.report.uids == Uids::Kept && !self.is_sealed
    }

    async fn send(&mut self, mut message: Message, size: u64) -> Result<(), AdminError> {
        let is_batched = size <= batch::LARGEST_MESSAGE;
        if !is_batched {
            self.flush().await?;
        }
        let key = message.identity.key();
        if self.report.uids == Uids::Unfinished {
            let (label, uid) = (message.label, Err(Rejection::over_quota()));
            self.count(Outcome {
                label,
                key,
                size,
                uid,
            });
            return Ok(());
        }
        let upload_id = self.upload_id(&message.identity);
        let mut finish = AppendFinish {
            system_flags: convert::system_flag_bits(&message.attributes.flags),
            keywords: self.keywords.fitting(&message.attributes.flags, 1),
            internal_date_ms: message.attributes.arrived_ms,
            internal_date_offset: message.date_offset,
            email: None,
            origin: Some(self.origin(&message)),
            sequence: None,
        };
        if is_batched {
            let content = read_all(&mut message.content, size);
            let content = content.map_err(|error| unreadable(&message.label, &error))?;
            finish.email = Some(keep_whole(&content).into());
            let batched = BatchMessage {
                upload_id,
                content: content.into(),
                finish: Some(finish),
            };
            for outcome in self.batches.push(batched, message.label, key).await? {
                self.count(outcome);
            }
            return Ok(());
        }
        let begin = AppendBegin {
            account: Some(self.sink.account.account),
            mailbox: self.name.to_string(),
            size,
            upload_id,
        };
        let (mail, label) = (self.sink.account.mail(), message.label);
        let uid = stream::append(mail, begin, finish, &mut message.content, &label).await?;
        self.count(Outcome {
            label,
            key,
            size,
            uid,
        });
        Ok(())
    }

    /// Reports again the keywords that an earlier run has left out of a message with these flags.
    pub(crate) fn recheck_keywords(&mut self, flags: &FlagSet) {
        self.keywords.recheck(flags);
    }

    /// Replaces the flags and keywords of the messages with these UIDs in the store. Needs feature
    /// level 8.
    pub(crate) async fn set_flags(
        &mut self,
        uids: &[u32],
        flags: &FlagSet,
    ) -> Result<(), AdminError> {
        self.flush().await?;
        let keywords = self.keywords.fitting(flags, uids.len());
        for uids in uids.chunks(UIDS_PER_CALL) {
            let request = StoreFlagsRequest {
                account: Some(self.sink.account.account),
                mailbox: self.mailbox,
                uids: ranges(uids),
                operation: FlagOperation::Replace.into(),
                system_flags: convert::system_flag_bits(flags),
                keywords: keywords.clone(),
                unchanged_since: None,
                packs_rows: false,
            };
            let done = patiently(ANSWER, request, async |request| {
                self.sink.imports.clone().store_flags(request).await
            });
            done.await?;
        }
        Ok(())
    }

    /// Deletes the messages with these UIDs in the store, whatever their flags.
    pub(crate) async fn expunge(&mut self, uids: &[u32]) -> Result<(), AdminError> {
        self.flush().await?;
        for uids in uids.chunks(UIDS_PER_CALL) {
            let request = ExpungeRequest {
                account: Some(self.sink.account.account),
                mailbox: self.mailbox,
                uids: ranges(uids),
                ignore_deleted_flag: true,
                copied: None,
            };
            let done = patiently(ANSWER, request, async |request| {
                self.sink.imports.clone().expunge(request).await
            });
            done.await?;
        }
        Ok(())
    }

    /// Waits until all messages are committed. The mailbox then gets the source's UIDVALIDITY and
    /// UIDNEXT, if its UIDs were kept and it did not stop at the quota.
    pub(crate) async fn finish(mut self) -> Result<Report, AdminError> {
        self.seal().await?;
        let stored = self.report.stored;
        while let Some((message, size)) = self.late.pop()? {
            self.send(message, size).await?;
        }
        self.commit().await?;
        if self.report.uids == Uids::Kept && (self.is_renumbered || self.report.stored > stored) {
            self.report.uids = Uids::New(RENUMBERED);
        }
        self.report.keyword_warning = self.keywords.take_warning();
        Ok(self.report)
    }

    async fn seal(&mut self) -> Result<(), AdminError> {
        self.flush().await?;
        self.is_sealed = true;
        if self.source.is_some() && self.report.uids != Uids::Unfinished {
            let sink = self.sink;
            let answer = sink.import_mailbox(&self.name, self.source, Stage::Finish);
            self.report.uids = uids(self.source, answer.await?);
        }
        Ok(())
    }

    pub(super) async fn flush(&mut self) -> Result<(), AdminError> {
        for outcome in self.batches.flush().await? {
            self.count(outcome);
        }
        Ok(())
    }

    /// Whether an earlier run stored the message. With the same UID, size and date, the content is not
    /// compared. The date of a message with a UID may differ, since a copy of a Maildir can lose the file times.
    async fn is_known(&mut self, message: &mut Message, size: u64) -> Result<bool, AdminError> {
        let (account, arrived_ms) = (&self.sink.account, message.attributes.arrived_ms);
        let (held, content) = (&mut self.held, &mut message.content);
        if let Some(uid) = message.uid.filter(|uid| *uid < self.source_uids_below) {
            if held.take_uid(arrived_ms, size, uid) {
                return Ok(true);
            }
            if let Some(among) = held.at_uid(uid)
                && held.take(account, among, size, content).await?
            {
                return Ok(true);
            }
        }
        let same_date = Among::arrived_at(arrived_ms);
        let mut is_known = held.take(account, same_date, size, content).await?;
        // The store does not know which UID these messages had at the source.
        let renumbered = held.since_uid(self.source_uids_below);
        if let Some(among) = renumbered.filter(|_| !is_known && message.uid.is_some()) {
            is_known = held.take(account, among, size, content).await?;
        }
        self.is_renumbered |= is_known && message.uid.is_some();
        Ok(is_known)
    }

    fn origin(&self, message: &Message) -> MessageOrigin {
        let is_valid = |uidl: &String| {
            (1..=70).contains(&uidl.len()) && uidl.bytes().all(|byte| byte.is_ascii_graphic())
        };
        let uidl = message.pop3_uidl.clone().filter(|_| self.name.is_inbox());
        MessageOrigin {
            uid_validity: self.source.map_or(0, |source| source.uid_validity),
            uid: message.uid.unwrap_or(0),
            pop3_uidl: uidl.filter(is_valid).unwrap_or_default(),
            kept: None,
        }
    }

    /// Lets the store drop a repeated call, and the same message from an import that runs beside this one.
    fn upload_id(&self, identity: &Identity) -> String {
        let prefix = format!("{}\0{}\0", self.sink.account.account.account, self.name);
        let name = match identity {
            Identity::Imported(key) => format!("{prefix}{key:x} {}", self.memory.attempt),
            Identity::Restored(source) => format!("{prefix}{source}"),
        };
        format!("import-{}", blake3::hash(name.as_bytes()).to_hex())
    }

    /// Counts a message that the mailbox already has.
    fn count_known(&mut self, message: &Message) {
        self.report.known += 1;
        if let Some(key) = message.identity.key() {
            self.memory.add(Some(key));
            self.recheck_keywords(&message.attributes.flags);
        }
    }

    fn count(
        &mut self,
        Outcome {
            label,
            key,
            size,
            uid,
        }: Outcome,
    ) {
        self.memory.add(key.filter(|_| uid.is_ok()));
        if uid.as_ref().is_err_and(|rejection| rejection.is_over_quota) {
            self.report.is_over_quota = true;
            if self.is_keeping_uids() {
                self.report.uids = Uids::Unfinished;
            }
        }
        let uid = uid.map_err(|rejection| rejection.reason);
        if let Some(outcomes) = &mut self.outcomes {
            outcomes.push((label, uid));
            return;
        }
        match uid {
            Ok(uid) if self.held.had(uid) => self.report.known += 1,
            Ok(_) => {
                self.report.stored += 1;
                self.report.octets += size;
            }
            Err(reason) => self.report.refused.push(Refused { label, reason }),
        }
    }
}

/// The store's answer for one message.
struct Outcome {
    label: String,
    key: Option<Key>,
    size: u64,
    /// Its UID, or why it was rejected.
    uid: Result<u32, Rejection>,
}

fn read_all(content: &mut SpooledTempFile, size: u64) -> io::Result<Vec<u8>> {
    let mut octets = vec![0; usize::try_from(size).map_err(io::Error::other)?];
    content.rewind()?;
    content.read_exact(&mut octets)?;
    Ok(octets)
}

fn ranges(uids: &[u32]) -> Vec<UidRange> {
    let range = |&uid: &u32| UidRange {
        first: uid,
        last: uid,
    };
    uids.iter().map(range).collect()
}

fn unreadable(label: &str, error: &io::Error) -> AdminError {
    AdminError::Input(format!("{label}: {error}"))
}

/// A failed call, with the next step if it may have stored messages.
fn failed(error: CallError) -> AdminError {
    match error.is_unknown() {
        true => AdminError::Known {
            error: Box::new(error.into()),
            next: AGAIN,
        },
        false => error.into(),
    }
}
