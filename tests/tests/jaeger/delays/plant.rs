//! Plants a round's delay, sends its message, and times both with the test's own clock.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use postino_tests::PASSWORD;
use postino_tests::cluster::Node;
use postino_tests::faults::drive::Drive;
use postino_tests::imap::Imap;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::pause::Pause;
use postino_tests::wait::{seconds, until};
use rustix::process::Signal;
use tokio::time::sleep_until;

use super::client::{self, Sent};
use super::milter::Action;
use super::plan::{Place, Round, Route};
use super::readers;
use super::site::{SHARD, Site};
use crate::list;

/// A delay, as the test has caused it.
pub(super) struct Planted {
    /// The best estimate of its start and end.
    pub(super) period: Range<Instant>,
    /// The part in which the message has certainly waited there.
    pub(super) certain: Range<Instant>,
    /// The store that was killed.
    pub(super) dead: Option<Node>,
}

impl Planted {
    fn exactly(period: Range<Instant>) -> Self {
        Self {
            certain: period.clone(),
            period,
            dead: None,
        }
    }
}

/// What the test has seen of a round from outside.
pub(super) struct Seen {
    pub(super) planted: Planted,
    /// From the MAIL command to its reply.
    pub(super) mail: Range<Instant>,
    /// The next hop or the mailbox got the message within this time.
    pub(super) arrival: Range<Instant>,
    /// By this time, Postino had logged the delivery.
    pub(super) logged: Instant,
}

/// Returns once the message is delivered. A killed store stays down.
pub(super) async fn play(site: &Site, round: &Round) -> Result<Seen> {
    let (hop, recipient) = (site.hop(round).await?, round.recipient());
    let mut mailbox = None;
    if round.route == Route::Queue {
        mailbox = Some(Imap::login(site.cluster.imap()?, &recipient, PASSWORD).await?);
    }
    let (sent, planted) = plant(site, round, &hop).await?;
    let arrival = if let Some(imap) = &mut mailbox {
        let has_mail = async || imap.count("INBOX").await.is_ok_and(|count| count > 0);
        moment_of("the delivery", planted.certain.end, has_mail).await?
    } else if round.route == Route::Commit {
        planted.certain.end..sent.accepted
    } else {
        let count = 1 + usize::from(round.place == Place::SiteLimit);
        hop.until_accepted(count).await?;
        let at = hop.seen().arrivals.pop().context("no arrival")?.at;
        at..at
    };
    let is_logged = async || readers::log_line(&site.cluster, &recipient);
    until("the delivery's log line", seconds(30), is_logged).await?;
    Ok(Seen {
        planted,
        mail: sent.mail,
        arrival,
        logged: Instant::now(),
    })
}

async fn plant(site: &Site, round: &Round, hop: &NextHop) -> Result<(Sent, Planted)> {
    let pause = Pause::new(round.length);
    match round.place {
        Place::Dns => site.names.delay(&round.domain(), pause.clone()),
        Place::Hop(stage) => hop.delay(stage, pause.clone()),
        Place::Milter => {
            let action = Action::Delay(pause.clone());
            site.milter.set(&round.recipient(), action);
        }
        Place::SiteLimit => return site_limit(site, round, hop).await,
        Place::Suspension => return suspension(site, round).await,
        Place::Quarantine => return quarantine(site, round).await,
        Place::SlowDisk => return slow_disk(site, round).await,
        Place::Failover => return failover(site, round).await,
        Place::Restart => return restart(site, round, hop).await,
    }
    let sent = client::send(&site.cluster, round).await?;
    Ok((sent, Planted::exactly(pause.period().await?)))
}

async fn site_limit(site: &Site, round: &Round, hop: &NextHop) -> Result<(Sent, Planted)> {
    let domain = round.domain();
    hop.set(Mode::Stall);
    site.submit(&format!("first@{domain}")).await?;
    first_arrival(hop).await?;
    let sent = client::send(&site.cluster, round).await?;
    let waits = async || {
        let answer = site.json(&["queue", "sites"]).await.ok()?;
        let mut sites = list(&answer["sites"]).iter();
        let own = sites.find(|it| it["site"].to_string().contains(&domain))?;
        (own["waiting"] == 1).then_some(())
    };
    let planted = keep_waiting(&sent, round.length, waits).await?;
    hop.set(Mode::Accept);
    Ok((sent, planted))
}

async fn suspension(site: &Site, round: &Round) -> Result<(Sent, Planted)> {
    let domain = round.domain();
    site.run(&["queue", "suspend", "--domain", &domain]).await?;
    let sent = client::send(&site.cluster, round).await?;
    let waits = async || {
        let shown = site.json(&["queue", "show", &sent.queue_id]).await.ok()?;
        (shown["suspended"] == true).then_some(())
    };
    let planted = keep_waiting(&sent, round.length, waits).await?;
    site.run(&["queue", "resume", "--domain", &domain]).await?;
    Ok((sent, planted))
}

async fn quarantine(site: &Site, round: &Round) -> Result<(Sent, Planted)> {
    site.milter.set(&round.recipient(), Action::Quarantine);
    let sent = client::send(&site.cluster, round).await?;
    let show = ["quarantine", "show", sent.queue_id.as_str()];
    let waits = async || site.run(&show).await.ok().map(drop);
    let planted = keep_waiting(&sent, round.length, waits).await?;
    site.run(&["quarantine", "release", &sent.queue_id]).await?;
    Ok((sent, planted))
}

/// Confirms that an accepted message waits, and returns when the caller must release it.
async fn keep_waiting(
    sent: &Sent,
    length: Duration,
    waits: impl AsyncFnMut() -> Option<()>,
) -> Result<Planted> {
    until("the message waits", seconds(30), waits).await?;
    let confirmed = Instant::now();
    sleep_until((sent.accepted + length).into()).await;
    let end = Instant::now();
    Ok(Planted {
        period: sent.accepted..end,
        certain: confirmed..end,
        dead: None,
    })
}

/// An empty pause in the milter. It shows when the checks end, and the message goes to the store.
fn mark_hand_over(site: &Site, round: &Round) -> Pause {
    let mark = Pause::new(Duration::ZERO);
    let action = Action::Delay(mark.clone());
    site.milter.set(&round.recipient(), action);
    mark
}

async fn slow_disk(site: &Site, round: &Round) -> Result<(Sent, Planted)> {
    let hand_over = mark_hand_over(site, round);
    let transaction = client::begin(&site.cluster, round).await?;
    site.set_drives(Drive::Hung)?;
    let stall = async {
        let start = hand_over.period().await.map(|period| period.start);
        if let Ok(start) = &start {
            sleep_until((*start + round.length).into()).await;
        }
        let end = Instant::now();
        site.set_drives(Drive::Healthy)?;
        anyhow::Ok(start?..end)
    };
    let (sent, stall) = tokio::join!(transaction.finish(), stall);
    Ok((sent?, Planted::exactly(stall?)))
}

/// The client's wait is the estimate. The other stores say how long the shard certainly had no leader.
async fn failover(site: &Site, round: &Round) -> Result<(Sent, Planted)> {
    let hand_over = mark_hand_over(site, round);
    let leader = site.cluster.leader(SHARD).await?;
    let transaction = client::begin(&site.cluster, round).await?;
    site.cluster.signal(&leader, Signal::KILL)?;
    let is_led = async || site.has_leader_besides(&leader).await.unwrap_or(false);
    let election = moment_of("the election", Instant::now(), is_led);
    let (sent, election) = tokio::join!(transaction.finish(), election);
    let (sent, start) = (sent?, hand_over.period().await?.start);
    let planted = Planted {
        period: start..sent.accepted,
        certain: start..election?.start.max(start),
        dead: Some(site.cluster.node(&leader)?),
    };
    Ok((sent, planted))
}

/// The retry is due in five minutes, so the test's command decides when it comes.
async fn restart(site: &Site, round: &Round, hop: &NextHop) -> Result<(Sent, Planted)> {
    hop.set(Mode::Defer);
    let sent = client::send(&site.cluster, round).await?;
    let deferred = first_arrival(hop).await?;
    site.cluster.stop("queue-1").await?;
    hop.set(Mode::Accept);
    site.cluster.start("queue-1").await?;
    site.recover().await?;
    sleep_until((deferred + round.length).into()).await;
    ensure!(hop.accepted() == 0, "the restart has lost the deferral");
    let planted = Planted::exactly(deferred..Instant::now());
    site.run(&["queue", "retry", &sent.queue_id]).await?;
    Ok((sent, planted))
}

async fn first_arrival(hop: &NextHop) -> Result<Instant> {
    let arrived = async || hop.seen().arrivals.first().map(|it| it.at);
    until("a message reaches the next hop", seconds(30), arrived).await
}

/// When something has happened that cannot precede `earliest`: from the start of the last probe that denies it, to
/// the end of the first that confirms it.
async fn moment_of(
    what: &str,
    mut earliest: Instant,
    mut has_happened: impl AsyncFnMut() -> bool,
) -> Result<Range<Instant>> {
    let probe = async || {
        let start = Instant::now();
        if has_happened().await {
            return Some(Instant::now());
        }
        earliest = start;
        None
    };
    let latest = until(what, seconds(60), probe).await?;
    Ok(earliest..latest)
}
