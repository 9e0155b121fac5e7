//! Mail clients that use the services of each account all the time, and note every attempt.
//!
//! An account stays with one ingress and one access process, as behind a load balancer that hashes the
//! client's address. It fails over only while that process does not greet.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use futures::future::{FutureExt as _, select_ok};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::PASSWORD;
use super::outage::OUTAGE_LIMIT;
use super::timeline::{Attempt, PENDING, Recorder, Service};
use crate::Cluster;
use crate::imap::Imap;
use crate::letter::{named_letter, names};
use crate::load::journal::Fate;
use crate::load::mailboxes::Fates;
use crate::smtp::Smtp;
use crate::wait::until;

const SENDER: &str = "probe@sender.test";
/// The interval between attempts. It is halved while they fail.
const PERIOD: Duration = Duration::from_secs(2);
/// The timeout of an attempt. It exceeds the limit, and later attempts do not wait for it.
const TIMEOUT: Duration = Duration::from_secs(15);
/// After this time without a greeting, the other process is tried too.
const FAILOVER: Duration = Duration::from_millis(500);
/// The old messages of an account, and their size. Those of 30 accounts exceed the block cache.
const OLD: (usize, usize) = (8, 32 << 10);

#[derive(Default)]
struct Mail {
    fates: BTreeMap<String, Fate>,
    /// Accepted messages that were not seen yet, with the index of their delivery attempt.
    awaited: BTreeMap<String, usize>,
    seen: BTreeSet<String>,
    highest_uid: usize,
    /// Responses that no fault excuses.
    wrong: Vec<String>,
}

struct Account {
    address: String,
    /// The preferred process is the first.
    smtp: [SocketAddr; 2],
    imap: [SocketAddr; 2],
    /// The Message-IDs of the old messages, from UID 1.
    old: Vec<String>,
    fetches: AtomicUsize,
    mail: Mutex<Mail>,
    recorder: Arc<Recorder>,
}

/// The probed accounts.
pub(super) struct Probes(Vec<Arc<Account>>);

impl Probes {
    /// Creates the accounts with their old messages.
    pub(super) async fn prepare(
        cluster: &Cluster,
        count: usize,
        recorder: &Arc<Recorder>,
    ) -> Result<Self> {
        let addresses: Vec<String> = (0..count)
            .map(|number| format!("probe{number:02}@example.org"))
            .collect();
        import(cluster, &addresses).await?;
        let accounts = addresses.into_iter().enumerate();
        let accounts = accounts.map(async |(number, address)| {
            let pair = |role: &str, listener| {
                let at = |n: usize| cluster.address(&format!("{role}-{}", n % 2 + 1), listener);
                anyhow::Ok([at(number)?, at(number + 1)?])
            };
            let mut account = Account {
                address,
                smtp: pair("ingress", "smtp")?,
                imap: pair("access", "imap")?,
                old: Vec::new(),
                fetches: AtomicUsize::new(0),
                mail: Mutex::default(),
                recorder: Arc::clone(recorder),
            };
            account.append_old().await?;
            anyhow::Ok(Arc::new(account))
        });
        Ok(Self(
            stream::iter(accounts).buffered(4).try_collect().await?,
        ))
    }

    /// The probes run until the tasks are dropped.
    pub(super) fn start(&self) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        for (number, account) in self.0.iter().enumerate() {
            let offset = PERIOD.mul_f64(number as f64 / self.0.len() as f64);
            let account = || Arc::clone(account);
            tasks.spawn(repeat(account(), offset, |it, _| it.send()));
            tasks.spawn(repeat(account(), offset + PERIOD / 4, Account::read));
        }
        tasks
    }

    /// Waits until every service has worked again, or long enough to know that one broke its limit.
    pub(super) async fn wait_for_service(&self, recorder: &Recorder) {
        let start = recorder.now();
        let is_new = |attempt: &Attempt| attempt.start >= start && attempt.outcome.is_ok();
        let serves = async || {
            let timeline = recorder.timeline();
            let mut all = timeline.attempts.values().flat_map(BTreeMap::values);
            all.all(|it| it.iter().rev().any(is_new)).then_some(())
        };
        let limit = Duration::from_millis(OUTAGE_LIMIT) + PERIOD;
        // The judge finds what is still out of service.
        let _ = until("all accounts are served", limit, serves).await;
    }

    /// What must be in the mailboxes. An error if a client got a wrong message.
    pub(super) fn owed(&self) -> Result<Fates> {
        let mut owed = Fates::new();
        for account in &self.0 {
            let (address, mail) = (&account.address, account.mail());
            ensure!(mail.wrong.is_empty(), "{address}: {:?}", mail.wrong);
            owed.insert(address.clone(), mail.fates.clone());
        }
        Ok(owed)
    }
}

/// Creates accounts.
pub(super) async fn import(cluster: &Cluster, addresses: &[String]) -> Result<()> {
    if addresses.is_empty() {
        return Ok(());
    }
    let path = cluster.path().join("accounts.csv");
    let lines = addresses.iter().map(|it| format!("{it},{PASSWORD}\n"));
    fs::write(&path, lines.collect::<String>())?;
    let command = ["account", "import", &path.to_string_lossy()];
    cluster.command(&command).await?.success().map(drop)
}

/// Starts attempts without waiting for earlier ones. Each gets the start time of the one before.
async fn repeat<F>(account: Arc<Account>, offset: Duration, attempt: fn(Arc<Account>, u64) -> F)
where
    F: Future<Output = bool> + Send + 'static,
{
    sleep(offset).await;
    let (recorder, period) = (&account.recorder, PERIOD.as_millis() as u64);
    let succeeded = Arc::new(AtomicU64::new(recorder.now()));
    let (mut running, mut previous) = (JoinSet::new(), 0);
    loop {
        while running.try_join_next().is_some() {}
        let attempt = attempt(Arc::clone(&account), previous);
        previous = recorder.now();
        let (clock, success) = (Arc::clone(recorder), Arc::clone(&succeeded));
        running.spawn(async move {
            if attempt.await {
                success.store(clock.now(), Ordering::Relaxed);
            }
        });
        sleep(PERIOD / 2).await;
        if recorder.now() < succeeded.load(Ordering::Relaxed) + period + period / 4 {
            sleep(PERIOD / 2).await;
        }
    }
}

/// Connects to the first process, or to whichever greets first if that one does not.
async fn balance<T, F>(servers: [SocketAddr; 2], connect: fn(SocketAddr) -> F) -> Result<T>
where
    F: Future<Output = Result<T>> + Send,
{
    let mut first = connect(servers[0]).boxed();
    match timeout(FAILOVER, &mut first).await {
        Ok(Ok(connection)) => Ok(connection),
        Ok(Err(_)) => connect(servers[1]).await,
        Err(_) => Ok(select_ok([first, connect(servers[1]).boxed()]).await?.0),
    }
}

async fn before<T>(deadline: Instant, work: impl Future<Output = Result<T>>) -> Result<T> {
    let done = timeout_at(deadline, work).await;
    done.map_err(|_| anyhow!("no response in {TIMEOUT:?}"))?
}

impl Account {
    fn mail(&self) -> MutexGuard<'_, Mail> {
        self.mail.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn attempts<T>(&self, service: Service, change: impl FnOnce(&mut Vec<Attempt>) -> T) -> T {
        let mut timeline = self.recorder.timeline();
        let services = timeline.attempts.entry(self.address.clone()).or_default();
        change(services.entry(service).or_default())
    }

    /// Notes an attempt that has no outcome yet, and returns its index.
    fn begin(&self, service: Service) -> usize {
        let (start, outcome) = (self.recorder.now(), Err(PENDING.to_owned()));
        self.attempts(service, |attempts| {
            attempts.push(Attempt { start, outcome });
            attempts.len() - 1
        })
    }

    /// Notes the outcome, and returns whether it is a success.
    fn end<T>(&self, service: Service, index: usize, result: &Result<T>) -> bool {
        let outcome = result.as_ref().map(|_| self.recorder.now());
        let outcome = outcome.map_err(|error| format!("{error:#}"));
        self.attempts(service, |attempts| attempts[index].outcome = outcome);
        result.is_ok()
    }

    async fn append_old(&mut self) -> Result<()> {
        let mut imap = Imap::login(self.imap[0], &self.address, PASSWORD).await?;
        for _ in 0..OLD.0 {
            let (id, message) = named_letter(SENDER, &self.address, OLD.1);
            let tagged = imap.append("INBOX", &message).await?.tagged;
            ensure!(tagged.starts_with("OK"), "APPEND: {tagged}");
            self.mail().fates.insert(id.clone(), Fate::Acknowledged);
            self.old.push(id);
        }
        self.mail().highest_uid = OLD.0;
        Ok(())
    }

    async fn send(self: Arc<Self>) -> bool {
        let attempt = self.begin(Service::Smtp);
        let (id, message) = named_letter(SENDER, &self.address, 500);
        self.mail().fates.insert(id.clone(), Fate::Unknown);
        let sending = async {
            let mut smtp = balance(self.smtp, Smtp::greet).await?;
            let reply = smtp.transaction(SENDER, &[&self.address], &message).await?;
            ensure!(reply.code == 250, "{} {}", reply.code, reply.text());
            Ok(())
        };
        let sent = before(Instant::now() + TIMEOUT, sending).await;
        if sent.is_ok() {
            let (delivery, mut mail) = (self.begin(Service::Delivery), self.mail());
            mail.fates.insert(id.clone(), Fate::Acknowledged);
            if mail.seen.remove(&id) {
                self.end(Service::Delivery, delivery, &sent);
            } else {
                mail.awaited.insert(id, delivery);
            }
        }
        self.end(Service::Smtp, attempt, &sent)
    }

    /// One IMAP session. The one before it began at `previous`.
    async fn read(self: Arc<Self>, previous: u64) -> bool {
        let (fetch, write) = (self.begin(Service::Fetch), self.begin(Service::Imap));
        let deadline = Instant::now() + TIMEOUT;
        let mut imap = match before(deadline, self.open(previous)).await {
            Ok(imap) => imap,
            failed => {
                self.end(Service::Fetch, fetch, &failed);
                return self.end(Service::Imap, write, &failed);
            }
        };
        let fetched = before(deadline, self.fetch_old(&mut imap)).await;
        self.end(Service::Fetch, fetch, &fetched);
        let written = before(deadline, toggle_flag(&mut imap)).await;
        self.end(Service::Imap, write, &written) && fetched.is_ok()
    }

    /// Selects INBOX, and looks for new messages. One that is new counts as delivered when the
    /// previous session began, so that the interval between sessions adds nothing to an outage.
    async fn open(&self, previous: u64) -> Result<Imap> {
        let mut imap = balance(self.imap, Imap::connect).await?;
        imap.ok(&format!("LOGIN {} {PASSWORD}", self.address))
            .await?;
        imap.ok("SELECT INBOX").await?;
        let known = self.mail().highest_uid;
        let fetch = "(BODY.PEEK[HEADER.FIELDS (MESSAGE-ID)])";
        let fetch = format!("UID FETCH {}:* {fetch}", known + 1);
        for line in imap.ok(&fetch).await?.untagged {
            let Some((id, _)) = line.literals.first().and_then(|header| names(header)) else {
                continue;
            };
            let uid = line.text.split_once("UID ").context("no UID")?.1;
            let uid: usize = uid.split([' ', ')']).next().unwrap_or(uid).parse()?;
            let mut mail = self.mail();
            mail.highest_uid = mail.highest_uid.max(uid);
            match mail.awaited.remove(&id) {
                Some(index) => self.attempts(Service::Delivery, |attempts| {
                    attempts[index].outcome = Ok(previous.max(attempts[index].start));
                }),
                // Its 250 may still come.
                None => _ = mail.seen.insert(id),
            }
        }
        Ok(imap)
    }

    async fn fetch_old(&self, imap: &mut Imap) -> Result<()> {
        let index = self.fetches.fetch_add(1, Ordering::Relaxed) % self.old.len();
        let fetch = format!("UID FETCH {} (BODY.PEEK[])", index + 1);
        let literals = imap.ok(&fetch).await?.literals();
        let found: Vec<_> = literals.iter().map(|message| names(message)).collect();
        let id = &self.old[index];
        if found != [Some((id.clone(), id.clone()))] {
            let wrong = format!("{fetch}: {found:?} instead of {id}");
            self.mail().wrong.push(wrong);
        }
        Ok(())
    }
}

/// Reads the flag first, since a STORE that changes nothing needs no commit.
async fn toggle_flag(imap: &mut Imap) -> Result<()> {
    let flags = imap.ok("FETCH 1 (FLAGS)").await?;
    let flags = flags
        .untagged
        .iter()
        .rfind(|it| it.text.starts_with("* 1 FETCH"));
    let is_set = flags.context("no FLAGS")?.text.contains("\\Flagged");
    let sign = if is_set { '-' } else { '+' };
    let store = format!("STORE 1 {sign}FLAGS.SILENT (\\Flagged)");
    imap.ok(&store).await.map(drop)
}
