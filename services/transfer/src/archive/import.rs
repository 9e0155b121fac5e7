//! `postino import`: mail files into the mailboxes of an account.

mod acls;
mod outlook;
mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::Args;
use postino_archive::read::{Event, Existing, Message, Plan, Skipped};
use postino_archive::roles;
use postino_archive::uidlist::{DEFAULT_UIDL_FORMAT, UidlFormat};
use postino_command::input::EncodingArg;
use postino_proto::store::v1::ListMailboxesResponse;
use postino_types::{MailboxName, SpecialUse, shell};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::export::at;
use super::sink::{self, Folder, Sink, SourceUids};
use crate::AdminError;
use crate::collections::loader::{Batch, Loader};
use crate::progress::{Progress, Unit};
use crate::sieve::{AccountScripts, copy, files};
use crate::spam::imported::SpamTraining;
use crate::target::Target;
use outlook::Outlook;
use summary::Summary;

/// Events that the reading thread may be ahead.
const READ_AHEAD: usize = 32;
/// Octets that may wait in the batches of several open mailboxes together.
const MAX_PENDING: u64 = 32 << 20;
/// How long a dry run waits for the server.
const DRY_RUN_TIMEOUT: Duration = Duration::from_secs(5);
const NO_SCRIPTS: &str = "Sieve scripts are imported only from an unpacked home directory; \
    postino sieve import ADDRESS DIRECTORY imports them";

/// The arguments of `postino import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// The account that receives the mail.
    address: String,
    /// A Maildir, an mbox, .eml or .msg file, a directory of these, a zip or tar archive, or a PST file.
    path: PathBuf,
    /// The mailbox for a single file, or for the messages of the top directory.
    #[arg(long, value_name = "NAME", default_value = "INBOX")]
    mailbox: String,
    /// Read everything and report what would be imported. It changes nothing, and needs no server.
    #[arg(long)]
    dry_run: bool,
    /// The old Dovecot's pop3_uidl_format, so that POP3 clients download nothing again.
    #[arg(long, value_name = "FORMAT", default_value = DEFAULT_UIDL_FORMAT)]
    pop3_uidl_format: UidlFormat,
    /// The server.
    #[command(flatten)]
    pub target: Target,
    /// Afterwards, train the spam filter from the account's Junk folder and read mail.
    #[arg(long)]
    train_spam: bool,
    /// The Windows code page, such as 1251, of Outlook items that are not Unicode and name none.
    #[arg(long, value_name = "NUMBER", value_parser = outlook::code_page)]
    code_page: Option<u32>,
    /// A CSV export of Exchange, which gives the X.500 addresses in Outlook items their SMTP addresses.
    #[arg(long, value_name = "FILE")]
    addresses: Option<PathBuf>,
    #[command(flatten)]
    encoding: EncodingArg,
}

/// Imports the mail at a path and prints a summary. Fails after the summary if mail was left behind.
#[postino_boxed::boxed(local)]
pub async fn import(arguments: ImportArgs) -> Result<(), AdminError> {
    let ImportArgs {
        address,
        path,
        mailbox,
        dry_run,
        pop3_uidl_format,
        target,
        train_spam,
        code_page,
        addresses,
        encoding,
    } = arguments;
    let list = addresses.map(|path| outlook::address_list(&path, encoding));
    let list = list.transpose()?.unwrap_or_default();
    if train_spam && !dry_run {
        // Fails before the import if the caller may not use the filter.
        target.admin()?.spam_status().await?;
    }
    let sink = match dry_run {
        true => None,
        false => Some(Sink::connect(&target, &address).await?),
    };
    let top: MailboxName = mailbox
        .parse()
        .map_err(|error| AdminError::Input(format!("{mailbox:?}: {error}")))?;
    let progress = Progress::new(Unit::Octets, 0);
    progress.now("looking for mail");
    let owner = sink.as_ref().map(|sink| sink.address().to_string());
    let owner = owner.unwrap_or_else(|| address.clone());
    let searched = path.clone();
    let listing = match &sink {
        Some(sink) => sink.listing().await?,
        None => listing_if_running(&target, &address)
            .await
            .unwrap_or_default(),
    };
    let states = listing.mailboxes.clone();
    let found = spawn_blocking(move || -> io::Result<_> {
        let mut plan = Plan::new(&searched, &top)?;
        let existing = states.iter().map(|state| Existing {
            name: &state.name,
            uid_validity: state.uid_validity,
            uid_next: state.uid_next,
        });
        let home_folder = plan.resume_home(&Vec::from_iter(existing))?;
        let outlook = Outlook::open(plan.take_outlook_files(), owner, code_page, list)?;
        Ok((plan, outlook, home_folder))
    });
    let found = found.await.map_err(io::Error::other).flatten();
    let (plan, outlook, home_folder) = found.map_err(|error| at(&path, &error))?;
    let scripts = files::find(&path)?;
    if plan.is_empty() && outlook.is_empty() && scripts.is_empty() {
        let what = "neither a Maildir nor an mbox file nor a message was found";
        let error = AdminError::Input(format!("{}: {what}", path.display()));
        return Err(crate::collections::other_command(&path, error));
    }
    let mut mailboxes = outlook.mailboxes();
    mailboxes.extend(plan.mailboxes().map(|name| (name.clone(), None)));
    let roles = roles::choose(mailboxes.iter().map(|(name, role)| (name, *role)));
    let names: Vec<&MailboxName> = mailboxes.iter().map(|(name, _)| name).collect();
    let uses: Vec<SpecialUse> = roles.iter().map(|(_, role)| *role).collect();
    let warning = sink::check_mailbox_limit(&listing, &names, &uses)?;
    let mut import = Import {
        mailboxes: names,
        roles: roles.into_iter().collect(),
        sink: sink.as_ref(),
        path: path.display().to_string(),
        subscriptions: plan.subscriptions().cloned(),
        open: BTreeMap::new(),
        pending: 0,
        has_scripts: !scripts.is_empty(),
        summary: Summary::new(dry_run),
    };
    if let Some(text) = warning {
        import.summary.warn(address.clone(), text);
    }
    if let Some(folder) = home_folder {
        let text =
            format!("the mail goes to the folder {folder}, where an earlier import has put it");
        import.summary.warn(import.path.clone(), text);
    }
    if let Some((home, names)) = files::beside(&path).filter(|_| scripts.is_empty()) {
        let (home, names) = (home.to_string_lossy(), names.join(", "));
        let text = format!(
            "the Sieve scripts beside it are not imported: {names}; postino sieve import {} {} imports them",
            shell::quoted(&address),
            shell::quoted(&home)
        );
        import.summary.warn(import.path.clone(), text);
    }
    let acls = acls::read(&plan, &address, &mut import.summary);
    let mut loader = Loader::new((!dry_run).then_some(&target), &address);
    let reading = import.read(plan, outlook, pop3_uidl_format, &mut loader, &progress);
    let mut imported = reading.await;
    import.summary.collections = loader.into_tallies();
    if imported.is_ok() && !scripts.is_empty() {
        imported = import.scripts(scripts, &target, &address).await;
    }
    if imported.is_ok() {
        let target = (!dry_run).then_some(&target);
        imported = acls::store(acls, target, &address, &mut import.summary).await;
    }
    progress.end();
    let address = sink
        .as_ref()
        .map_or(address, |sink| sink.address().to_string());
    let addresses = std::slice::from_ref(&address);
    import.summary.spam_training = match train_spam {
        _ if dry_run || imported.is_err() => None,
        true => Some(SpamTraining::run(&target, addresses).await),
        false => import
            .summary
            .has_junk()
            .then(|| SpamTraining::offer(addresses)),
    };
    import.summary.print(&address, imported, target.json)
}

/// The account's mailboxes for a dry run, which also works before the server or the account exists.
async fn listing_if_running(target: &Target, address: &str) -> Option<ListMailboxesResponse> {
    if !target.is_listening() {
        return None;
    }
    let listed = async { Sink::connect(target, address).await?.listing().await };
    timeout(DRY_RUN_TIMEOUT, listed).await.ok()?.ok()
}

/// What the reading thread sends.
enum Found {
    Mail(Event),
    /// A message that was converted, so that the mailbox may have it with other bytes.
    Converted(Box<Message>),
    Objects(Batch),
}

struct Import<'a> {
    /// `None` in a dry run.
    sink: Option<&'a Sink>,
    path: String,
    /// The mailboxes that files are named for, and the special uses among them.
    mailboxes: Vec<&'a MailboxName>,
    roles: BTreeMap<&'a MailboxName, SpecialUse>,
    subscriptions: Option<BTreeSet<MailboxName>>,
    open: BTreeMap<MailboxName, Folder<'a>>,
    /// Octets added since all open mailboxes were flushed.
    pending: u64,
    has_scripts: bool,
    summary: Summary,
}

impl Import<'_> {
    /// Reads the files on another thread, and stores the messages as they come.
    async fn read(
        &mut self,
        plan: Plan,
        outlook: Outlook,
        uidls: UidlFormat,
        loader: &mut Loader<'_>,
        progress: &Progress,
    ) -> Result<(), AdminError> {
        let (total, done) = (plan.size() + outlook.size(), Arc::new(AtomicU64::new(0)));
        let (sender, mut events) = mpsc::channel(READ_AHEAD);
        let counter = Arc::clone(&done);
        let reading = spawn_blocking(move || {
            let stopped = |_| io::Error::other("the import has stopped");
            let send = |found: Found| sender.blocking_send(found).map_err(stopped);
            plan.read(&uidls, &counter, &mut |event| send(Found::Mail(event)))?;
            outlook.read(&counter, &send)
        });
        let mut handled = Ok(());
        while handled.is_ok()
            && let Some(event) = events.recv().await
        {
            if let Found::Mail(Event::Open(mailbox, _)) = &event {
                progress.now(mailbox.as_str());
            }
            handled = match event {
                Found::Mail(event) => self.handle(event).await,
                Found::Converted(message) => self.add_converted(*message).await,
                Found::Objects(batch) => loader.store(batch).await,
            };
            progress.reach(done.load(Ordering::Relaxed), total);
        }
        // The thread stops at its next event, and removes its temporary files.
        drop(events);
        let read = reading.await.map_err(io::Error::other).flatten();
        handled?;
        read.map_err(|error| AdminError::Input(format!("{}: {error}", self.path)))
    }

    /// Imports the Sieve scripts of a Dovecot home directory.
    async fn scripts(
        &mut self,
        found: copy::Found,
        target: &Target,
        address: &str,
    ) -> Result<(), AdminError> {
        let reports = match self.sink {
            Some(_) => copy::import(&AccountScripts::new(&target.admin()?, address), found).await?,
            None => copy::check(&found),
        };
        for report in reports {
            if matches!(report.outcome, copy::Outcome::Copied | copy::Outcome::Known) {
                self.summary.scripts.push(report.name);
            }
            if let Some(reason) = report.cause {
                self.summary.skip(Skipped {
                    path: "Sieve script".to_owned(),
                    reason,
                    is_mail: true,
                });
            }
        }
        Ok(())
    }

    /// Whether a file that is not mail belongs to the scripts, which have their own report.
    fn is_script(&self, skipped: &Skipped) -> bool {
        self.has_scripts && !skipped.is_mail && skipped.path.ends_with(".sieve")
    }

    async fn handle(&mut self, event: Event) -> Result<(), AdminError> {
        match (event, self.sink) {
            (Event::Skipped(skipped), _) if self.is_script(&skipped) => {}
            (Event::Skipped(mut skipped), _) => {
                if !skipped.is_mail && skipped.path.ends_with(".sieve") {
                    (skipped.reason, skipped.is_mail) = (NO_SCRIPTS.to_owned(), true);
                }
                self.summary.skip(skipped);
            }
            (Event::Warning { path, text }, _) => self.summary.warn(path, text),
            (Event::Open(mailbox, uids), None) => self.summary.found(&mailbox, uids.is_some()),
            (Event::Message(message), None) => self.summary.count(&message.mailbox, message.size),
            (Event::Close, None) => {}
            (Event::Open(mailbox, uids), Some(sink)) => {
                let uids = uids.map(|uids| SourceUids {
                    uid_validity: uids.validity,
                    uid_next: uids.next,
                });
                if let Some(role) = self.role(&mailbox)
                    && let Some(note) = sink.assign_role(&mailbox, role, &self.mailboxes).await?
                {
                    self.summary.warn(mailbox.to_string(), note);
                }
                let folder = sink.open(&mailbox, uids).await?;
                self.open.insert(mailbox, folder);
            }
            (Event::Message(message), Some(_)) => self.add(*message).await?,
            (Event::Close, Some(sink)) => self.close(sink).await?,
        }
        Ok(())
    }

    /// The special use of a mailbox. That of a Takeout label is not in the plan.
    fn role(&self, mailbox: &MailboxName) -> Option<SpecialUse> {
        let is_archive = mailbox.as_str() == "Archive" && !self.mailboxes.contains(&mailbox);
        let planned = self.roles.get(mailbox).copied();
        planned.or(is_archive.then_some(SpecialUse::Archive))
    }

    async fn add(&mut self, message: Message) -> Result<(), AdminError> {
        let folder = self.open.get_mut(&message.mailbox);
        let folder = folder.expect("a mailbox is opened before its messages");
        self.pending += message.size;
        folder.add(for_sink(message)).await?;
        if self.open.len() > 1 && self.pending > MAX_PENDING {
            self.pending = 0;
            for folder in self.open.values_mut() {
                folder.flush().await?;
            }
        }
        Ok(())
    }

    async fn add_converted(&mut self, message: Message) -> Result<(), AdminError> {
        // A dry run opens none.
        let Some(folder) = self.open.get_mut(&message.mailbox) else {
            return self.handle(Event::Message(Box::new(message))).await;
        };
        let label = message.label.clone();
        if let Some(text) = folder.add_version(for_sink(message)).await? {
            self.summary.warn(label, text.to_owned());
        }
        Ok(())
    }

    async fn close(&mut self, sink: &Sink) -> Result<(), AdminError> {
        while let Some((mailbox, folder)) = self.open.pop_first() {
            let mut report = folder.finish().await?;
            if let Some(text) = report.keyword_warning.take() {
                self.summary.warn(mailbox.to_string(), text);
            }
            // Without a list, a repeated import must not undo what the user has unsubscribed from.
            let subscribe = match &self.subscriptions {
                Some(subscribed) => subscribed.contains(&mailbox),
                None => report.known == 0,
            };
            self.summary.stored(&mailbox, report);
            if subscribe {
                sink.subscribe(&mailbox).await?;
            }
        }
        Ok(())
    }
}

fn for_sink(message: Message) -> sink::Message {
    sink::Message {
        content: message.content,
        attributes: message.attributes,
        date_offset: 0,
        uid: message.uid,
        pop3_uidl: message.pop3_uidl,
        source: message.source,
        label: message.label,
    }
}
