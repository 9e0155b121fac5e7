//! Brings one mailbox up to date with its source folder: messages, flags, expunges, subscription.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use postino_archive::roles;
use postino_proto::store::v1::MailboxState;
use postino_types::{Flag, FlagSet, MailboxName};

use super::account::Failure;
use super::candidates::Candidates;
use super::claims::Claims;
use super::folders::{SourceFolder, of_state_key};
use super::meter::Meter;
use super::plan::{Listing, Mailbox, flag_set, merged, plan};
use super::report::FolderReport;
use super::server::SourceError;
use super::source::Source;
use super::state::{Copied, FolderState, StateFiles};
use super::transfer::Transfer;
use super::views::Remainder;
use super::{Mode, Vanished};
use crate::archive::sink::{
    Folder, Keys, RENUMBERED, Removed, Sink, SourceUids, UNFINISHED, Uids, check_mailbox_limit,
};
use crate::{AdminError, output};

const LAST_COPIES: &str =
    "copies that were not expunged, since the source may have their message in another folder";

/// What the folders of one account share.
pub(super) struct FolderRun<'a> {
    pub(super) sink: &'a Sink,
    pub(super) files: StateFiles,
    pub(super) meter: &'a Meter,
    pub(super) mode: Mode,
    pub(super) vanished: Vanished,
    /// Whether every folder has been copied. Until then a vanished message may be on its way to another
    /// mailbox, so its old copy stays.
    pub(super) all_copied: bool,
    /// The subscribed folders on the source, in modified UTF-7.
    pub(super) subscribed: BTreeSet<String>,
    /// What is to be copied of each virtual folder, once they have been compared with the others.
    pub(super) remainders: BTreeMap<String, Remainder>,
    pub(super) claims: RefCell<Claims>,
    pub(super) removed: Removed,
}

impl FolderRun<'_> {
    pub(super) async fn copy(
        &self,
        source: &mut Source<'_>,
        from: &SourceFolder,
        name: &MailboxName,
        report: &mut FolderReport,
    ) -> Result<(), Failure> {
        let (selected, mut listing) = source.select(&from.wire).await?;
        let unlisted = (selected.exists as usize).saturating_sub(listing.len());
        if unlisted > 0 {
            let why = "the source counts them, but does not list them".to_owned();
            report.skip(format!("{unlisted} of {} messages", selected.exists), why);
        }
        let key = from.state_key();
        let last_run = self.last_run(&key).await?;
        if let Some(remainder) = self.remainders.get(&from.wire) {
            if remainder.uid_validity != selected.uid_validity {
                return Err(SourceError::Replaced.into());
            }
            listing.retain(|uid, _| remainder.uids.contains(uid));
            report.note("a virtual folder; only the messages that no other folder has are copied");
            if listing.is_empty() && last_run.is_none() {
                return Ok(());
            }
        }
        report.messages = listing.len() as u64;
        for flag in listing.values().flatten() {
            if !flag.starts_with('\\') && flag.parse::<Flag>().is_err() {
                report.omit(&format!("the invalid keyword {flag:.120}"));
            }
        }
        let mapped = name.to_string();
        let (mut state, name) = last_run.unwrap_or_else(|| (FolderState::default(), name.clone()));
        report.mailbox = Some(name.to_string());
        (state.folder, state.mapped) = (key, Some(mapped));
        if state.source_uid_validity != selected.uid_validity && !state.messages.is_empty() {
            report.note("UIDVALIDITY changed on the source; messages were compared by content");
            state
                .messages
                .iter_mut()
                .for_each(|copy| copy.source_uid = 0);
        }
        state.source_uid_validity = selected.uid_validity;

        let uids = (!from.is_view()).then_some(SourceUids {
            uid_validity: selected.uid_validity,
            uid_next: selected.uid_next,
        });
        let mut folder = self.open(&name, uids, &state).await?;
        let target = self.find(|mailbox| mailbox.name == name.as_str()).await?;
        let target = target.unwrap_or_default();
        // Tracking may have changed the UIDVALIDITY, by which an interrupted run finds its state.
        if !state.messages.is_empty() && state.uid_validity != target.uid_validity {
            self.save(&mut state).await?;
        }
        let mailbox = self.messages(target.mailbox).await?;
        let mut copied = std::mem::take(&mut state.messages);
        copied.retain(|copy| {
            let has_left = copy.source_uid != 0 && !listing.contains_key(&copy.source_uid);
            has_left || self.is_copied(copy, &mailbox, folder.as_ref())
        });
        state.mailbox = target.mailbox;
        let mut plan = plan(copied, &listing, &mailbox, target.uid_next);
        plan.unclaimed
            .retain(|uid| !self.claims.borrow().is_foreign(&state, *uid));
        forget(folder.as_mut(), &plan.gone).await?;
        report.known = plan.known.len() as u64;
        if let Some(folder) = &mut folder {
            for copy in plan.known.iter().filter(|it| mailbox.contains_key(&it.uid)) {
                // Changed flags are checked when they are stored.
                if listing.get(&copy.source_uid) == Some(&copy.flags) {
                    folder.recheck_keywords(&flag_set(&copy.flags));
                }
            }
        }
        let mut transfer = Transfer {
            sink: self.sink,
            meter: self.meter,
            listing: &listing,
            keys: Keys::after(plan.known.iter().map(Copied::stem)),
            source_uid_validity: selected.uid_validity,
            shares_uids: uids.is_some() && target.uid_validity == selected.uid_validity,
            candidates: Candidates::new(target.mailbox, &mailbox, plan.vanished, &plan.unclaimed),
            known: plan.known,
            pending: HashMap::new(),
            report: &mut *report,
        };
        drop(mailbox);
        let mut outcome = transfer.run(source, folder.as_mut(), &plan.new).await;
        if let Some(folder) = &mut folder {
            outcome = outcome.and(folder.commit().await.map_err(Failure::from));
            transfer.confirm(folder);
        }
        let mut vanished = transfer.candidates.take_vanished();
        state.messages = transfer.known;
        let highest_uid = listing.keys().next_back().copied().unwrap_or(0);
        self.claims.borrow_mut().add(&state, highest_uid);
        if let Some(folder) = &folder {
            for copy in &mut state.messages {
                copy.is_remembered = folder.memory().has_stem(copy.stem());
            }
        }

        // From here on the state is saved whatever fails.
        if outcome.is_ok() {
            let rest = async {
                self.update_flags(folder.as_mut(), &mut state, &listing, report)
                    .await?;
                // A skipped message may be the original of a copy that seems to have vanished.
                if report.has_all_messages() {
                    self.expunge(folder.as_mut(), &state, &mut vanished, report)
                        .await?;
                }
                match folder.take() {
                    Some(folder) => self.finish(folder, &name, &mut state, report).await,
                    None => Ok(()),
                }
            };
            outcome = rest.await.map_err(Failure::from);
        }
        state.messages.append(&mut vanished);
        outcome.and(self.save(&mut state).await)
    }

    /// Opens the mailbox of a folder, unless this is a dry run.
    async fn open(
        &self,
        name: &MailboxName,
        uids: Option<SourceUids>,
        state: &FolderState,
    ) -> Result<Option<Folder<'_>>, AdminError> {
        if self.mode == Mode::DryRun {
            return Ok(None);
        }
        let mut folder = self.sink.track(name, uids).await?;
        let mapped = state.mapped.as_deref().unwrap_or(name.as_str());
        folder.recall(mapped, self.removed).await?;
        Ok(Some(folder))
    }

    /// Whether a source message counts as copied. One without a copy does not if the account has forgotten it, as
    /// after a restore from an earlier backup.
    fn is_copied(&self, copy: &Copied, mailbox: &Mailbox, folder: Option<&Folder<'_>>) -> bool {
        let is_forgotten = folder.is_some_and(|it| !it.memory().has_stem(copy.stem()));
        let is_lost = copy.is_remembered && is_forgotten;
        mailbox.contains_key(&copy.uid) || (self.removed == Removed::Skip && !is_lost)
    }

    /// Fails if the folders do not fit into the account. A repeated run is not checked, so that it still updates
    /// the folders that fit.
    pub(super) async fn check_limit(&self, folders: &[SourceFolder]) -> Result<(), AdminError> {
        let has_state = |folder: &SourceFolder| !matches!(self.files.load(&folder.wire), Ok(None));
        if folders.iter().any(has_state) {
            return Ok(());
        }
        let copied: Vec<_> = folders
            .iter()
            .filter_map(|folder| Some((folder.mailbox()?, folder.special_use)))
            .collect();
        let names: Vec<&MailboxName> = copied.iter().map(|(name, _)| *name).collect();
        let uses: Vec<_> = roles::choose(copied)
            .iter()
            .map(|(_, role)| *role)
            .collect();
        let warning = check_mailbox_limit(&self.sink.listing().await?, &names, &uses)?;
        output::warnings(warning.as_slice());
        Ok(())
    }

    /// Gives mailboxes their special uses. Returns notes by the name of the source folder.
    pub(super) async fn assign_roles<'f>(
        &self,
        folders: &'f [SourceFolder],
    ) -> BTreeMap<&'f str, String> {
        let mut notes = BTreeMap::new();
        let copied = || {
            folders
                .iter()
                .filter_map(|folder| Some((folder.mailbox()?, folder)))
        };
        let names: Vec<&MailboxName> = copied().map(|(name, _)| name).collect();
        let roles = roles::choose(copied().map(|(name, folder)| (name, folder.special_use)));
        for (name, folder) in copied().filter(|_| self.mode == Mode::Write) {
            let Some((_, role)) = roles.iter().find(|(chosen, _)| *chosen == name) else {
                continue;
            };
            // The user may have renamed the mailbox. A damaged state is reported with its folder.
            let Ok(last_run) = self.last_run(&folder.wire).await else {
                continue;
            };
            let name = last_run.as_ref().map_or(name, |(_, name)| name);
            let note = match self.sink.assign_role(name, *role, &names).await {
                Ok(note) => note,
                Err(error) => Some(format!("{} was not set: {error}", role.attribute())),
            };
            notes.extend(note.map(|note| (folder.wire.as_str(), note)));
        }
        notes
    }

    /// Expunges the copies from a folder that the source no longer has. The mailbox stays.
    pub(super) async fn expunge_folder(
        &self,
        wire: &str,
        report: &mut FolderReport,
    ) -> Result<(), Failure> {
        let Some((mut state, name)) = self.last_run(wire).await? else {
            return Ok(());
        };
        report.mailbox = Some(name.to_string());
        let mailbox = self.messages(state.mailbox).await?;
        let copied = std::mem::take(&mut state.messages);
        let plan = plan(copied, &Listing::new(), &mailbox, u32::MAX);
        let mut vanished = [plan.vanished, plan.gone].concat();
        let mut folder = self.open(&name, None, &state).await?;
        self.expunge(folder.as_mut(), &state, &mut vanished, report)
            .await?;
        if self.mode == Mode::Write {
            self.files.remove(wire)?;
        }
        Ok(())
    }

    /// The state of the last run and the current name of its mailbox, if that still exists.
    async fn last_run(&self, wire: &str) -> Result<Option<(FolderState, MailboxName)>, Failure> {
        let Some(state) = self.files.load(wire)? else {
            return Ok(None);
        };
        let identity = (state.mailbox, state.uid_validity);
        let found = self.find(|mailbox| (mailbox.mailbox, mailbox.uid_validity) == identity);
        let name: Option<MailboxName> = found.await?.and_then(|mailbox| mailbox.name.parse().ok());
        // A new mailbox can get the same id and UIDVALIDITY, and the stale file would then seem valid.
        if name.is_none() && self.mode == Mode::Write {
            self.files.remove(wire)?;
        }
        Ok(name.map(|name| (state, name)))
    }

    async fn save(&self, state: &mut FolderState) -> Result<(), Failure> {
        // Read last: finishing an import changes the UIDVALIDITY.
        if self.mode == Mode::Write
            && let Some(mailbox) = self.find(|found| found.mailbox == state.mailbox).await?
        {
            state.uid_validity = mailbox.uid_validity;
            self.files.save(state)?;
        }
        Ok(())
    }

    async fn update_flags(
        &self,
        folder: Option<&mut Folder<'_>>,
        state: &mut FolderState,
        listing: &Listing,
        report: &mut FolderReport,
    ) -> Result<(), AdminError> {
        let changed = state.messages.iter_mut().filter_map(|copy| {
            let flags = listing.get(&copy.source_uid)?;
            (copy.flags != *flags).then_some((copy, flags))
        });
        let changed: Vec<(&mut Copied, &Vec<String>)> = changed.collect();
        if changed.is_empty() {
            return Ok(());
        }
        // Listed again, since users may have changed flags during the transfer.
        let mailbox = self.messages(state.mailbox).await?;
        let mut updates: BTreeMap<FlagSet, Vec<u32>> = BTreeMap::new();
        for (copy, flags) in &changed {
            if let Some(stored) = mailbox.get(&copy.uid) {
                let flags = merged(&flag_set(&copy.flags), &flag_set(flags), &stored.flags);
                if flags != stored.flags {
                    updates.entry(flags).or_default().push(copy.uid);
                    report.flags_changed += 1;
                }
            }
        }
        if let Some(folder) = folder {
            for (flags, mut uids) in updates {
                uids.sort_unstable();
                folder.set_flags(&uids, &flags).await?;
            }
        }
        for (copy, flags) in changed {
            copy.flags.clone_from(flags);
        }
        Ok(())
    }

    /// Expunges the copies of messages that left the source, if that was asked for.
    async fn expunge(
        &self,
        mut folder: Option<&mut Folder<'_>>,
        state: &FolderState,
        vanished: &mut Vec<Copied>,
        report: &mut FolderReport,
    ) -> Result<(), AdminError> {
        if vanished.is_empty() {
            return Ok(());
        }
        let mailbox = self.messages(state.mailbox).await?;
        let gone = Vec::from_iter(vanished.extract_if(.., |it| !mailbox.contains_key(&it.uid)));
        forget(folder.as_deref_mut(), &gone).await?;
        vanished.retain(|copy| !self.claims.borrow().is_foreign(state, copy.uid));
        match (self.vanished, vanished.len()) {
            (_, 0) => {}
            (Vanished::Keep, count) => report.note(&format!(
                "copies of messages that are no longer on the source: {count}; --expunge deletes them"
            )),
            (Vanished::Expunge, count) if !self.all_copied && self.mode == Mode::Write => { report.to_expunge = count; }
            (Vanished::Expunge, _) => {
                let is_spare = |copy: &Copied| !self.claims.borrow().needs(state, copy);
                let spare = Vec::from_iter(vanished.iter().filter(|it| is_spare(it)).cloned());
                // First, so that a failure leaves no message that is remembered but has no copy.
                forget(folder.as_deref_mut(), &spare).await?;
                if let Some(folder) = folder {
                    let mut uids = Vec::from_iter(spare.iter().map(|copy| copy.uid));
                    uids.sort_unstable();
                    folder.expunge(&uids).await?;
                }
                report.expunged = spare.len() as u64;
                vanished.retain(|copy| !is_spare(copy));
                if !vanished.is_empty() {
                    let count = vanished.len();
                    report.note(&format!("{LAST_COPIES}: {count}"));
                }
            }
        }
        Ok(())
    }

    async fn finish(
        &self,
        folder: Folder<'_>,
        name: &MailboxName,
        state: &mut FolderState,
        report: &mut FolderReport,
    ) -> Result<(), AdminError> {
        let is_renumbered =
            |copy: &Copied| copy.source_uid != 0 && copy.uid != 0 && copy.uid != copy.source_uid;
        let finished = folder.finish().await?;
        if let Some(text) = &finished.keyword_warning {
            report.omit(text);
        }
        let uids = match finished.uids {
            Uids::Kept if state.messages.iter().any(is_renumbered) => Uids::New(RENUMBERED),
            uids => uids,
        };
        report.uids_kept = (uids != Uids::Unfinished).then_some(uids == Uids::Kept);
        match uids {
            Uids::Unfinished => report.note(UNFINISHED),
            Uids::New(why) if report.copied > 0 => {
                report.note(&format!("the copied messages have new UIDs: {why}"));
            }
            _ => {}
        }
        let subscribed = self.subscribed.contains(of_state_key(&state.folder));
        match (state.subscribed, subscribed) {
            (false, true) => {
                self.sink.subscribe(name).await?;
                state.subscribed = true;
            }
            (true, false) => {
                self.sink.unsubscribe(name).await?;
                state.subscribed = false;
            }
            _ => {}
        }
        Ok(())
    }

    async fn find(
        &self,
        wanted: impl FnMut(&MailboxState) -> bool,
    ) -> Result<Option<MailboxState>, AdminError> {
        Ok(self.sink.mailboxes().await?.into_iter().find(wanted))
    }

    /// The id 0 stands for a mailbox that a dry run has not created.
    async fn messages(&self, id: u64) -> Result<Mailbox, AdminError> {
        let stored = match id {
            0 => Vec::new(),
            id => self.sink.stored(id).await?,
        };
        Ok(stored.into_iter().map(|row| (row.uid, row)).collect())
    }
}

/// Lets the account forget messages that have left the source folder, so that they are copied if they come back.
async fn forget(folder: Option<&mut Folder<'_>>, copies: &[Copied]) -> Result<(), AdminError> {
    match folder {
        Some(folder) => {
            folder
                .forget(&Vec::from_iter(copies.iter().map(Copied::stem)))
                .await
        }
        None => Ok(()),
    }
}
