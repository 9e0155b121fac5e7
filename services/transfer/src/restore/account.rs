//! `postino restore --account`: appends an account's saved messages through the sink of `postino import`.

use std::collections::{HashMap, HashSet};
use std::io::Write as _;

use bytes::Bytes;
use postino_archive::Attributes;
use postino_proto::admin::v1::backup_reader_client::BackupReaderClient;
use postino_proto::admin::v1::bucket_client::BucketClient;
use postino_proto::admin::v1::restores_client::RestoresClient;
use postino_proto::admin::v1::{DescribeReaderRequest, RestoreAccountRequest};
use postino_proto::convert;
use postino_proto::store::v1::{MailboxState, MessageRow};
use postino_store::backup::{SavedAccount, SavedMailbox, Source};
use postino_types::{EmailAddress, MailboxName};

use super::collections::Collections;
use super::moment::Reached;
use super::repair::{Repair, Repairs};
use super::summary::Summary;
use super::{RestoreCommand, groups, kept, recreate, renamed};
use crate::AdminError;
use crate::archive::sink::{Folder, Identity, Message, Sink, check_mailbox_limit};
use crate::collections::kind::Kind;
use crate::collections::owner::Owner;
use crate::progress::{Progress, Unit};
use crate::target::{ANSWER, Target, patiently};

/// Octets that may wait in the batches of all mailboxes together.
const MAX_PENDING: u64 = 32 << 20;

/// Restores an account and prints a summary. Fails after the summary if messages are left out.
pub(super) async fn restore(
    command: &RestoreCommand,
    source: &Source,
    reached: Option<Reached>,
    address: &EmailAddress,
) -> Result<(), AdminError> {
    let (selection, target) = (&command.selection, &command.target);
    let mut to = selection.to.as_ref().unwrap_or(address).clone();
    // Before the backup is read: a wrong endpoint or --to is known at once.
    let mut entry = recreate::look_up(target, &to).await?;
    if selection.to.is_some() {
        Sink::connect(target, &to.to_string()).await?;
    }
    if source.summary().is_encrypted && !command.unencrypted && !selection.dry_run {
        check_key(target).await?;
    }
    let progress = Progress::new(Unit::Messages, 0);
    progress.step(&format!("looking for {address} in the backup"));
    let named = (address, entry.as_ref().filter(|_| selection.to.is_none()));
    let saved = renamed::read(target, source, named, selection.mailbox.as_ref()).await?;
    // Before anything changes, so that the command can start again from an older base backup.
    if !selection.dry_run && reached.as_ref().is_some_and(|it| !it.options.checks_bodies) {
        saved.check_bodies(source).await?;
    }
    if selection.to.is_none() {
        if let Some(new) = renamed::successor(target, &saved, entry.as_ref()).await? {
            entry = recreate::look_up(target, &new).await?;
            to = new;
        }
        match &entry {
            Some(entry) => recreate::check_owner(target, &saved, entry).await?,
            None => warn_of_removed(target, &to).await?,
        }
    }
    let (to, exists) = (&to, entry.is_some());
    let sink = match exists {
        true => Some(Sink::connect(target, &to.to_string()).await?),
        false => None,
    };
    let mut run = Run {
        names: destinations(&saved.mailboxes, selection.into.as_ref())?,
        summary: Summary::new(to, source.taken_ms(), selection.dry_run),
        repairs: Repairs::default(),
        command,
        saved,
        progress,
    };
    let backup = match &reached {
        Some(it) => format!(
            "{} at {}",
            command.backup.display(),
            crate::output::time(it.report.reached_ms)
        ),
        None => command.backup.display().to_string(),
    };
    run.summary.reached = reached;
    if !selection.dry_run {
        audit(command, backup, address, to).await?;
    }
    if let Err(error) = run.repair(source, to).await {
        return run.finish(Err(error));
    }
    let mut done = match selection.dry_run {
        true => run.count(sink.as_ref()).await,
        false => {
            let is_new = match entry.filter(|_| selection.to.is_none()) {
                Some(entry) => recreate::is_unfinished(target, &run.saved, &entry).await?,
                None => !exists,
            };
            if is_new {
                run.summary.created = true;
                run.summary.warnings = recreate::create(target, &run.saved).await?;
                let targets = super::targets::restore(target, source, &run.saved).await?;
                run.summary.warnings.extend(targets);
                let groups = groups::rejoin(target, source, &run.saved).await?;
                run.summary.warnings.extend(groups);
            }
            run.store(source, &Sink::connect(target, &to.to_string()).await?)
                .await
        }
    };
    if done.is_ok() && selection.into.is_none() {
        done = run.collections(&to.to_string()).await;
    }
    if done.is_ok() {
        done = run.kept(source, to).await;
    }
    if done.is_ok() && !run.saved.profile.shared && recreate::lacks_password(target, to).await {
        run.summary.warnings.push(format!(
            "its password is lost; logins are refused until: postino account passwd {to}"
        ));
    }
    run.finish(done)
}

/// Fails if the store that the command calls has no master key.
async fn check_key(target: &Target) -> Result<(), AdminError> {
    let endpoint = target.endpoint()?;
    let (channel, _) = target.reach(&endpoint)?;
    let described = patiently(ANSWER, DescribeReaderRequest {}, async |request| {
        let mut client = BackupReaderClient::new(channel.clone());
        client.describe(request).await
    });
    match described.await?.encrypted {
        true => Ok(()),
        false => Err(AdminError::Input(format!(
            "the backup is encrypted, but {endpoint} has no encryption.key_file, and would store \
             the mail unencrypted; give every store a key, or add --unencrypted"
        ))),
    }
}

async fn warn_of_removed(target: &Target, to: &EmailAddress) -> Result<(), AdminError> {
    let removed = crate::pages::removed_addresses(&target.admin()?, to.domain().as_str()).await?;
    if removed
        .iter()
        .any(|it| it.eq_ignore_ascii_case(&to.folded()))
    {
        crate::output::aside(&format_args!(
            "warning: the removed account {to} may have newer mail than this backup, and its \
             meetings will be cancelled when it is erased; \
             postino account restore brings it back while its address is free"
        ));
    }
    Ok(())
}

/// The name in the live account of each saved mailbox.
fn destinations(
    mailboxes: &[SavedMailbox],
    into: Option<&MailboxName>,
) -> Result<Vec<MailboxName>, AdminError> {
    let destination = |mailbox: &SavedMailbox| {
        let Some(into) = into else {
            return Ok(mailbox.name.clone());
        };
        let name = format!("{into}/{}", mailbox.name);
        let parsed = name.parse();
        parsed.map_err(|error| AdminError::Input(format!("{name}: {error}")))
    };
    mailboxes.iter().map(destination).collect()
}

async fn audit(
    command: &RestoreCommand,
    backup: String,
    address: &EmailAddress,
    to: &EmailAddress,
) -> Result<(), AdminError> {
    let text = |name: &Option<MailboxName>| name.iter().map(MailboxName::as_str).collect();
    let request = RestoreAccountRequest {
        backup,
        address: address.to_string(),
        to: to.to_string(),
        mailbox: text(&command.selection.mailbox),
        into: text(&command.selection.into),
    };
    let (channel, _) = command.target.reach(&command.target.endpoint()?)?;
    let recorded = patiently(ANSWER, request, async |request| {
        let mut client = RestoresClient::new(channel.clone());
        client.restore_account(request).await
    });
    recorded.await.map(drop)
}

struct Run<'a> {
    command: &'a RestoreCommand,
    saved: SavedAccount,
    /// Of `saved.mailboxes`, in the live account.
    names: Vec<MailboxName>,
    summary: Summary,
    repairs: Repairs,
    progress: Progress,
}

/// A mailbox that receives messages.
struct Destination<'a> {
    folder: Folder<'a>,
    /// The start of each [`Message::source`].
    source: String,
}

impl Run<'_> {
    async fn repair(&mut self, source: &Source, to: &EmailAddress) -> Result<(), AdminError> {
        let selection = &self.command.selection;
        if selection.into.is_some() {
            return Ok(());
        }
        self.progress
            .step(&format!("looking for lost messages of {to}"));
        let repair = Repair {
            target: &self.command.target,
            source,
            saved: &self.saved,
            is_selection: selection.mailbox.is_some(),
            dry_run: selection.dry_run,
        };
        repair.run(to, &mut self.repairs).await
    }

    /// Restores the held mail that the account lacks, and warns of other deleted mail that it lacks.
    async fn kept(&mut self, source: &Source, to: &EmailAddress) -> Result<(), AdminError> {
        let (target, saved, summary) = (&self.command.target, &mut self.saved, &mut self.summary);
        if saved.kept.is_empty() {
            return Ok(());
        }
        let dry_run = self.command.selection.dry_run;
        let (missing, is_held) = match dry_run && summary.created {
            true => (saved.kept.clone(), saved.held),
            false => (
                kept::missing(target, saved, to).await?,
                saved.held && kept::is_held(target, to).await?,
            ),
        };
        let count = missing.len() as u64;
        match (is_held, dry_run) {
            _ if count == 0 => {}
            (false, _) => {
                summary.kept_missing = count;
                summary.warnings.push(kept::warning(saved, count, to));
            }
            (true, true) => summary.held_restored = count,
            (true, false) => {
                self.progress
                    .step(&format!("restoring the held mail of {to}"));
                let sink = Sink::connect(target, &to.to_string()).await?;
                kept::restore(target, source, saved, missing, &sink, summary).await?;
            }
        }
        Ok(())
    }

    fn finish(mut self, outcome: Result<(), AdminError>) -> Result<(), AdminError> {
        let mut saved = HashSet::new();
        for mailbox in self
            .saved
            .mailboxes
            .iter()
            .filter(|_| !self.repairs.repaired.is_empty())
        {
            saved.extend(
                mailbox
                    .messages
                    .iter()
                    .map(|row| (mailbox.name.as_str(), row.email)),
            );
        }
        for (message, email) in &self.repairs.repaired {
            // It was counted as present if it is still in its saved mailbox.
            if message.uid != 0
                && saved.contains(&(message.mailbox.as_str(), *email))
                && let Ok(name) = message.mailbox.parse()
            {
                let row = self.summary.row(&name);
                row.present = row.present.saturating_sub(1);
            }
        }
        self.summary.repaired = self.repairs.repaired.len() as u64;
        self.summary.lost = self.repairs.left.len() as u64;
        if let Some(reached) = &mut self.summary.reached {
            reached.keep_account(&self.saved.address, self.summary.created);
        }
        self.progress.end();
        self.summary.print(outcome, self.command.target.json)
    }

    /// Fails if the saved mailboxes do not fit into the account.
    async fn check_limit(&mut self, sink: Option<&Sink>) -> Result<(), AdminError> {
        let names: Vec<&MailboxName> = self.names.iter().collect();
        // Only an account that this command has created loses its unused default mailboxes.
        let roles: Vec<_> = match self.summary.created {
            true => self
                .saved
                .mailboxes
                .iter()
                .filter_map(|it| it.special_use)
                .collect(),
            false => Vec::new(),
        };
        let listing = match sink {
            Some(sink) => Some(sink.listing().await?),
            None => None,
        };
        let warning = check_mailbox_limit(&listing.unwrap_or_default(), &names, &roles)?;
        self.summary.warnings.extend(warning);
        Ok(())
    }

    /// A dry run compares messages by size and date.
    async fn count(&mut self, sink: Option<&Sink>) -> Result<(), AdminError> {
        self.summary.created = sink.is_none();
        self.check_limit(sink).await?;
        let live = match sink {
            Some(sink) => sink.mailboxes().await?,
            None => Vec::new(),
        };
        let lost = self.repairs.left.iter().map(|it| (it.mailbox_id, it.uid));
        let lost: HashSet<(u64, u32)> = lost.collect();
        for (mailbox, name) in self.saved.mailboxes.iter().zip(&self.names) {
            let mut there: HashMap<(u64, i64), usize> = HashMap::new();
            if let (Some(sink), Some(state)) = (sink, find(&live, name)) {
                let stored = sink.stored(state.mailbox).await?.into_iter();
                for message in stored.filter(|it| !lost.contains(&(state.mailbox, it.uid))) {
                    *there.entry((message.size, message.arrived_ms)).or_default() += 1;
                }
            }
            self.summary.row(name);
            for message in &mailbox.messages {
                if let Some(why) = self.repairs.unreadable.get(&message.email) {
                    let label = format!("{} UID {}", mailbox.name, message.uid);
                    self.summary.fail(name, label, why.clone());
                    continue;
                }
                let row = self.summary.row(name);
                match there.get_mut(&(message.size, message.internal_date_ms)) {
                    Some(left @ 1..) => (*left, row.present) = (*left - 1, row.present + 1),
                    _ => (row.restored, row.octets) = (row.restored + 1, row.octets + message.size),
                }
            }
        }
        Ok(())
    }

    async fn store(&mut self, source: &Source, sink: &Sink) -> Result<(), AdminError> {
        self.check_limit(Some(sink)).await?;
        let mut destinations = self.open(source, sink).await?;
        let mut outcome = self.append(source, &mut destinations).await;
        // Also after an error, so that the summary counts what was stored.
        for (destination, name) in destinations.into_iter().zip(&self.names) {
            match destination.folder.finish().await {
                Ok(report) => {
                    let warning = report
                        .keyword_warning
                        .as_ref()
                        .map(|it| format!("{name}: {it}"));
                    self.summary.warnings.extend(warning);
                    self.summary.is_over_quota |= report.is_over_quota;
                    self.summary.stored(name, report);
                }
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    async fn collections(&mut self, address: &str) -> Result<(), AdminError> {
        let dry_run = self.command.selection.dry_run;
        let owner = match dry_run && self.summary.created {
            true => None,
            false => Some(Owner::find(&self.command.target, address).await?),
        };
        let collections = Collections {
            saved: &self.saved,
            address,
            owner,
            dry_run,
        };
        for kind in Kind::ALL {
            collections
                .restore(kind, &mut self.summary.collections)
                .await?;
        }
        collections.restore_preferences().await
    }

    /// Creates the missing mailboxes, and opens all.
    async fn open<'s>(
        &mut self,
        source: &Source,
        sink: &'s Sink,
    ) -> Result<Vec<Destination<'s>>, AdminError> {
        let live = sink.mailboxes().await?;
        // A default mailbox that was never used may pass its special use on. It is then deleted only
        // if this command has created it.
        let existing = live.iter().filter(|_| !self.summary.created);
        let existing: Vec<MailboxName> = existing.flat_map(|it| it.name.parse()).collect();
        let kept: Vec<&MailboxName> = existing.iter().chain(&self.names).collect();
        let mut folders = Vec::new();
        for (mailbox, name) in self.saved.mailboxes.iter().zip(&self.names) {
            self.progress.now(name.as_str());
            if self.summary.created || find(&live, name).is_none() {
                // First, so that an interruption leaves no mailbox without its subscription.
                if mailbox.subscribed {
                    sink.subscribe(name).await?;
                } else if self.summary.created {
                    sink.unsubscribe(name).await?;
                }
                if let Some(role) = mailbox.special_use.filter(|_| mailbox.name == *name) {
                    let note = sink.assign_role(name, role, &kept).await?;
                    self.summary.warnings.extend(note);
                }
            }
            let unused = find(&live, name).filter(|it| it.uid_next <= 1);
            if let (None, Some(unused)) = (mailbox.special_use, unused) {
                sink.clear_archive_role(unused).await?;
            }
            folders.push(sink.open(name, None).await?);
        }
        self.progress.now("");
        let live = sink.mailboxes().await?;
        let all = folders.into_iter().zip(&self.names);
        let destinations = all.map(|(folder, name)| {
            // The store ignores an append whose source it has seen lately. That protects against the
            // late appends of an interrupted run, but a message that was deleted again must return.
            let expunged = find(&live, name).map_or(0, |it| {
                it.uid_next.saturating_sub(it.exists + it.skipped_uids)
            });
            let (cluster, taken_ms, id) = (source.cluster(), source.taken_ms(), self.saved.id);
            let source = format!("restore {cluster} {taken_ms} {id} {expunged}");
            Destination { folder, source }
        });
        Ok(destinations.collect())
    }

    async fn append(
        &mut self,
        source: &Source,
        destinations: &mut [Destination<'_>],
    ) -> Result<(), AdminError> {
        let target = &self.command.target;
        let (channel, max) = target.reach(&target.endpoint()?)?;
        let bucket = BucketClient::new(channel).max_decoding_message_size(max);
        let mut contents = self.saved.contents(source, bucket);
        let mut copies: Vec<(usize, &MessageRow)> = Vec::new();
        for (position, mailbox) in self.saved.mailboxes.iter().enumerate() {
            copies.extend(mailbox.messages.iter().map(|row| (position, row)));
        }
        copies.sort_by_key(|(_, row)| row.email);
        self.progress.begin(copies.len() as u64);
        let mut pending = 0;
        while let Some(content) = contents.next().await? {
            let first = copies.partition_point(|(_, row)| row.email < content.email);
            let own = copies[first..].iter();
            for &(position, row) in own.take_while(|(_, row)| row.email == content.email) {
                let label = format!("{} UID {}", self.saved.mailboxes[position].name, row.uid);
                let destination = &mut destinations[position];
                match &content.pieces {
                    Ok(pieces) => {
                        let mut message = message(row, pieces, &destination.source, label)?;
                        if !self.summary.created {
                            message.pop3_uidl.take_if(|uidl| is_derived(uidl));
                        }
                        destination.folder.add(message).await?;
                        pending += row.size;
                    }
                    Err(why) => self.summary.fail(&self.names[position], label, why.clone()),
                }
                self.progress.add(1);
            }
            if pending > MAX_PENDING {
                pending = 0;
                for destination in &mut *destinations {
                    destination.folder.commit().await?;
                }
            }
        }
        Ok(())
    }
}

/// Whether a UIDL is a UIDVALIDITY and a UID. An existing account may have it for another message: it
/// may be another account, or its store may have been rolled back.
fn is_derived(uidl: &str) -> bool {
    let numbers = uidl.split_once('.');
    numbers.is_some_and(|(one, other)| [one, other].iter().all(|it| it.parse::<u32>().is_ok()))
}

fn find<'a>(live: &'a [MailboxState], name: &MailboxName) -> Option<&'a MailboxState> {
    live.iter().find(|state| state.name == name.as_str())
}

pub(super) fn message(
    row: &MessageRow,
    pieces: &[Bytes],
    source: &str,
    label: String,
) -> Result<Message, AdminError> {
    let failed = |error: &dyn std::fmt::Display| AdminError::Input(format!("{label}: {error}"));
    // Never on disk: the backup may be encrypted.
    let mut content = tempfile::SpooledTempFile::new(usize::MAX);
    let written = pieces.iter().try_for_each(|it| content.write_all(it));
    written.map_err(|error| failed(&error))?;
    let flags = convert::flag_set(row.system_flags, &row.keywords);
    Ok(Message {
        content,
        attributes: Attributes {
            flags: flags.map_err(|error| failed(&error))?,
            arrived_ms: row.internal_date_ms,
        },
        date_offset: row.internal_date_offset,
        uid: None,
        pop3_uidl: Some(row.pop3_uidl.clone()),
        identity: Identity::Restored(format!("{source} {label}")),
        label,
    })
}
