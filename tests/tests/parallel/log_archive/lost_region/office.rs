//! The load: mail to accounts and to a group, invitations to people and a room, and account moves.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use postino_tests::dav::{Dav, event};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, named_letter, names};
use postino_tests::load::journal::{Fate, Journal, Sent, fates_at};
use postino_tests::load::mailboxes::{Contents, Fates, judge};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::{STALLED, done};

const SENDER: &str = "x@example.net";
/// An account on the shard that loses its quorum.
const CAROL: &str = "carol@example.org";
/// An account that moves between the other shards.
const DAVE: &str = "dave@example.org";
/// An account that moves between all shards.
const ERIN: &str = "erin@example.org";
const ROOM: &str = "room@example.org";
const STAFF: &str = "staff@example.org";
/// The group's members, and the attendees of each meeting. Alice is the organiser.
const MEMBERS: [&str; 4] = [BOB, CAROL, DAVE, ERIN];
/// The journal's recipient of an invitation.
const MEETING: &str = "meeting";
/// The recipients in the journal.
pub(super) const RECIPIENTS: [&str; 6] = [BOB, CAROL, DAVE, ERIN, STAFF, MEETING];
/// The pause of each client between two messages.
const PAUSE: Duration = Duration::from_millis(2000);
/// How long a client waits for its answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Creates the accounts, each on its shard.
pub(super) async fn create(cluster: &Cluster) -> Result<()> {
    let path = cluster.path().join("people.csv");
    let rows = [CAROL, DAVE, ERIN].map(|it| format!("{it}:{{PLAIN}}{PASSWORD}\n"));
    fs::write(&path, rows.concat())?;
    done(cluster, &format!("account import {}", path.display())).await?;
    done(cluster, &format!("account add {ROOM} --room")).await?;
    let group = format!("group add {STAFF} {} --senders anyone", MEMBERS.join(" "));
    done(cluster, &group).await?;
    for (account, shard) in [(ALICE, 1), (BOB, 2), (ROOM, 2), (CAROL, STALLED), (DAVE, 1)] {
        if shard_of(cluster, account).await? != shard {
            done(
                cluster,
                &format!("account move {account} --to {shard} --wait"),
            )
            .await?;
        }
    }
    Ok(())
}

async fn shard_of(cluster: &Cluster, account: &str) -> Result<usize> {
    let rows: Vec<Value> = serde_json::from_str(&done(cluster, "account list --json").await?)?;
    let row = rows.iter().find(|row| row["address"] == account);
    let shard = row.and_then(|row| row["shard"].as_u64());
    Ok(shard.context("the account's shard")?.try_into()?)
}

/// The clients, and what they were told.
pub(super) struct Office {
    smtp: SocketAddr,
    web: SocketAddr,
    path: PathBuf,
    journal: Journal,
    meetings: AtomicUsize,
    moves: AtomicUsize,
}

impl Office {
    pub(super) fn new(cluster: &Cluster, journal: &Path) -> Result<Self> {
        Ok(Self {
            smtp: cluster.smtp()?,
            web: cluster.address("access-1", "web")?,
            path: journal.to_owned(),
            journal: Journal::open(journal)?,
            meetings: AtomicUsize::new(0),
            moves: AtomicUsize::new(0),
        })
    }

    pub(super) fn journal(&self) -> Result<Vec<Sent>> {
        Journal::lines(&self.path)
    }

    /// The account moves that have been completed.
    pub(super) fn moves(&self) -> usize {
        self.moves.load(Ordering::Relaxed)
    }

    /// Ends only with an error.
    pub(super) async fn work(&self, cluster: &Cluster) -> Result<()> {
        tokio::try_join!(
            try_join_all(RECIPIENTS.map(|to| self.send(to))),
            self.wander(cluster, DAVE, STALLED - 1),
            self.wander(cluster, ERIN, STALLED),
        )?;
        Ok(())
    }

    async fn send(&self, to: &str) -> Result<()> {
        for number in 1_usize.. {
            // Some are large enough for an upload in chunks.
            let size = if number.is_multiple_of(16) {
                300_000
            } else {
                3000
            };
            let (id, message) = named_letter(SENDER, to, size);
            let sending = async {
                match to {
                    MEETING => self.invite(self.web, &id).await,
                    _ => smtp::send(self.smtp, SENDER, &[to], &message)
                        .await
                        .map(drop),
                }
            };
            let start = Instant::now();
            let fate = match timeout(TIMEOUT, sending).await {
                Ok(Ok(())) => Fate::Acknowledged,
                _ => Fate::Unknown,
            };
            self.journal.add(fate, to, &id, start.elapsed())?;
            sleep(if to == MEETING { PAUSE * 2 } else { PAUSE }).await;
        }
        Ok(())
    }

    /// Each meeting has its own year, so the room is free.
    async fn invite(&self, web: SocketAddr, id: &str) -> Result<()> {
        let year = 2090 + self.meetings.fetch_add(1, Ordering::Relaxed);
        let mut lines = format!(
            "DTSTART:{year}0101T090000Z\nDURATION:PT1H\nSUMMARY:{id}\nORGANIZER:mailto:{ALICE}"
        );
        for attendee in MEMBERS.iter().chain([&ROOM]) {
            lines += &format!("\nATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{attendee}");
        }
        let dav = Dav::new(web, ALICE, PASSWORD);
        let path = dav.calendar(&format!("default/{year}.ics"));
        dav.put(&path, &event(id, &lines)).await.map(drop)
    }

    /// Moves an account round the first `shards` shards.
    async fn wander(&self, cluster: &Cluster, account: &str, shards: usize) -> Result<()> {
        loop {
            sleep(PAUSE * 2).await;
            let Ok(from) = shard_of(cluster, account).await else {
                continue;
            };
            let line = format!("account move {account} --to {} --wait", from % shards + 1);
            let is_moved = done(cluster, &line).await.is_ok();
            self.moves.fetch_add(is_moved.into(), Ordering::Relaxed);
        }
    }

    /// Every message that was acknowledged before `safe_ms` is there once, and no other one twice.
    pub(super) async fn check(&self, cluster: &Cluster, safe_ms: u64) -> Result<()> {
        cluster.flush_queue(seconds(120)).await?;
        // Invitations are processed in order. So once the room has answered this one, it has answered all.
        let (last, imap) = (fresh_id(), cluster.imap()?);
        let web = cluster.address("access-1", "web")?;
        self.invite(web, &last).await?;
        let is_answered = async || inbox(imap, ALICE).await.ok()?.get(&last).copied();
        until("the room answers", seconds(120), is_answered).await?;
        cluster.flush_queue(seconds(120)).await?;

        let mut sent = fates_at(&self.journal()?, safe_ms, u64::MAX);
        let meetings = sent.entry(MEETING.into()).or_default();
        meetings.insert(last, Fate::Acknowledged);
        let mut owed = Fates::new();
        for (to, fates) in &sent {
            let accounts = match to.as_str() {
                STAFF => MEMBERS.to_vec(),
                // Alice gets the room's reply.
                MEETING => [&MEMBERS[..], &[ALICE]].concat(),
                account => vec![account],
            };
            for account in accounts {
                owed.entry(account.into())
                    .or_default()
                    .extend(fates.clone());
            }
        }
        let mut found = Contents::new();
        for account in owed.keys() {
            found.insert(account.clone(), inbox(imap, account).await?);
        }
        let verdict = judge(&owed, &found);
        println!("{} account moves; {verdict:?}", self.moves());
        let mut wrong = self.journal()?;
        wrong.retain(|it| verdict.lost.contains(&it.id) || verdict.doubled.contains(&it.id));
        verdict.check().with_context(|| format!("{wrong:?}"))?;

        for member in MEMBERS {
            let dav = Dav::new(web, member, PASSWORD);
            let invitations = found[member].keys();
            let count = invitations
                .filter(|id| sent[MEETING].contains_key(*id))
                .count();
            let has_all = async || {
                let events = dav.list(&dav.calendar("default/")).await.ok()?;
                (events.len() == count).then_some(())
            };
            until(
                &format!("{member} has {count} events"),
                seconds(120),
                has_all,
            )
            .await?;
        }
        Ok(())
    }
}

/// How often each id is in a subject. A message whose text has changed is an error.
async fn inbox(server: SocketAddr, account: &str) -> Result<BTreeMap<String, usize>> {
    let mut imap = Imap::login(server, account, PASSWORD).await?;
    let mut ids = BTreeMap::new();
    for message in imap.messages("INBOX").await? {
        let text = String::from_utf8_lossy(&message).replace("\r\n ", " ");
        let subject = text.lines().find(|line| line.starts_with("Subject:"));
        let mut words = subject.unwrap_or_default().split(' ');
        let id = words.find(|word| word.ends_with("@e2e.test"));
        let id = id.with_context(|| format!("{account} has a message that nobody sent: {text}"))?;
        let is_changed = |(name, hash): (String, String)| name == id && hash != id;
        ensure!(
            !names(&message).is_some_and(is_changed),
            "{id} has another text"
        );
        *ids.entry(id.to_owned()).or_default() += 1;
    }
    Ok(ids)
}
