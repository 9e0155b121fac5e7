//! An account whose mail is appended, read and expunged all the time, so that packs are rewritten and
//! deleted while faults happen.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use tokio::time::{sleep, timeout};

use super::PASSWORD;
use super::texts::{self, Texts};
use crate::imap::Imap;
use crate::letter::{named_letter, names};
use crate::wait::seconds;
use crate::{BOB, Cluster};

const ACCOUNT: &str = "churn@example.org";
/// Beyond this many messages, each append is followed by an expunge.
const MOST: usize = 300;

/// The Message-IDs of messages that were acknowledged, and that nobody tried to expunge.
pub(super) type Owed = BTreeSet<String>;

#[derive(Default)]
struct Ledger {
    /// The Message-ID of each owed message, by UID.
    owed: BTreeMap<u32, String>,
    expunged: BTreeSet<String>,
    read: usize,
    /// Responses that no fault excuses.
    wrong: Vec<String>,
}

pub(super) struct Churn {
    server: SocketAddr,
    ledger: Mutex<Ledger>,
}

impl Churn {
    /// Creates the account.
    pub(super) async fn prepare(cluster: &Cluster) -> Result<()> {
        let path = cluster.path().join("churn.csv");
        fs::write(&path, format!("{ACCOUNT},{PASSWORD}\n"))?;
        let import = ["account", "import", &path.to_string_lossy()];
        cluster.command(&import).await?.success().map(drop)
    }

    pub(super) fn new(cluster: &Cluster) -> Result<Self> {
        Ok(Self {
            server: cluster.imap()?,
            ledger: Mutex::default(),
        })
    }

    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn owed(&self) -> Owed {
        self.ledger().owed.values().cloned().collect()
    }

    /// Returns how many messages it has read and expunged.
    pub(super) async fn work(&self, mut random: Rng, stop: Instant) -> Result<(usize, usize)> {
        while Instant::now() < stop {
            // A fault may end a session at any point.
            let _ = timeout(seconds(15), self.session(&mut random, stop)).await;
            sleep(Duration::from_millis(200)).await;
        }
        let ledger = self.ledger();
        ensure!(ledger.wrong.is_empty(), "{:#?}", ledger.wrong);
        Ok((ledger.read, ledger.expunged.len()))
    }

    async fn session(&self, random: &mut Rng, stop: Instant) -> Result<()> {
        let mut imap = Imap::login(self.server, ACCOUNT, PASSWORD).await?;
        imap.ok("SELECT INBOX").await?;
        while Instant::now() < stop {
            self.append(&mut imap, random).await?;
            self.read(&mut imap, random).await?;
            if random.bool() || self.ledger().owed.len() > MOST {
                self.expunge(&mut imap, random).await?;
            }
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    async fn append(&self, imap: &mut Imap, random: &mut Rng) -> Result<()> {
        let longest = if random.u8(..10) == 0 { 300_000 } else { 8000 };
        let (id, message) = named_letter(BOB, ACCOUNT, random.usize(500..longest));
        let tagged = imap.append("INBOX", &message).await?.tagged;
        let code = tagged.strip_prefix("OK [APPENDUID ").context("refused")?;
        let uid = code.split([' ', ']']).nth(1).context("a UID")?.parse()?;
        self.ledger().owed.insert(uid, id);
        imap.ok("NOOP").await.map(drop)
    }

    fn any(&self, random: &mut Rng) -> Result<(u32, String)> {
        let ledger = self.ledger();
        let (uid, id) = random.choice(&ledger.owed).context("no mail")?;
        Ok((*uid, id.clone()))
    }

    async fn read(&self, imap: &mut Imap, random: &mut Rng) -> Result<()> {
        let (uid, id) = self.any(random)?;
        let fetch = format!("UID FETCH {uid} (BODY.PEEK[])");
        let response = imap.command(&fetch).await?;
        let tagged = response.tagged.clone();
        let found: Vec<_> = response.literals().iter().map(|it| names(it)).collect();
        let mut ledger = self.ledger();
        if found == [Some((id.clone(), id.clone()))] {
            ledger.read += 1;
        } else if !found.is_empty() || !tagged.starts_with("NO [UNAVAILABLE]") {
            let wrong = format!("{fetch}: {tagged}: {found:?} instead of {id}");
            ledger.wrong.push(wrong);
        }
        Ok(())
    }

    async fn expunge(&self, imap: &mut Imap, random: &mut Rng) -> Result<()> {
        let (uid, id) = self.any(random)?;
        self.ledger().owed.remove(&uid);
        imap.ok(&format!("UID STORE {uid} +FLAGS.SILENT (\\Deleted)"))
            .await?;
        imap.ok(&format!("UID EXPUNGE {uid}")).await?;
        self.ledger().expunged.insert(id);
        Ok(())
    }

    /// Fails unless the mailbox has all that is owed, and nothing that was expunged.
    pub(super) async fn check(&self) -> Result<()> {
        let found = texts::read(self.server, [ACCOUNT.to_owned()].iter()).await?;
        Self::is_in(&self.owed(), &found)?;
        let ledger = self.ledger();
        let is_back = |id: &&String| found[ACCOUNT].contains_key(*id);
        let back = ledger.expunged.iter().find(is_back);
        ensure!(back.is_none(), "{back:?} was expunged, and is back");
        Ok(())
    }

    /// Fails unless each owed message was found with the text that was sent.
    pub(super) fn is_in(owed: &Owed, found: &Texts) -> Result<()> {
        let found = found.get(ACCOUNT).context("the account is missing")?;
        let lost = owed.iter().find(|id| found.get(*id) != Some(id));
        ensure!(lost.is_none(), "{lost:?} is lost or damaged");
        Ok(())
    }
}
