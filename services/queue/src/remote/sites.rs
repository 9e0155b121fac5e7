//! The sites this process works: who may connect now, who waits, and connections to use again.

mod ceiling;
mod gate;
mod senders;
#[cfg(test)]
mod simulation;
mod site;
mod throttle;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::Flow;
use postino_types::{EnhancedStatus, Reply, ReversePath};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::gate::{Gate, Turn};
use crate::asked::Asked;
use crate::feedback::{Limits, Signal};

/// A site without work is forgotten after this time, and so is a limit that no reply confirms.
const FORGET: Duration = Duration::from_secs(600);

/// How long a letter stays away from a site with a full waiting room, at most.
const FULL: Duration = Duration::from_secs(5);

/// No attempt is made now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Postponed {
    /// There may be one after this time.
    pub(crate) wait: Duration,
    /// What is said of a letter that waits longer than a moment: what the site last failed with.
    pub(crate) reason: Option<Reply>,
}

impl Postponed {
    /// Only for a moment, for a reason that is not the site's: something inside the cluster, or too
    /// many letters that wait.
    pub(crate) fn briefly(wait: Duration) -> Self {
        Self { wait, reason: None }
    }

    /// Because the site refuses this sender.
    fn sender_paused(wait: Duration, last: &str) -> Self {
        let text = format!("delivery to the site is paused for this sender after: {last}");
        let reason = Some(Reply::new(451, EnhancedStatus::temporary(4, 1), text));
        Self { wait, reason }
    }

    /// Because the site is dead for now.
    fn paused(wait: Duration, last: &str) -> Self {
        let text = format!("delivery to the site is paused after: {last}");
        let reason = Some(Reply::new(451, EnhancedStatus::temporary(4, 1), text));
        Self { wait, reason }
    }

    /// The same, as the process that works the site knows.
    pub(crate) fn paused_elsewhere(wait: Duration) -> Self {
        Self::paused(wait, "failures reported by another process")
    }
}

/// Settings of [`Sites`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct SiteSettings {
    /// Concurrency of one site.
    pub(crate) limits: Limits,
    /// Deliveries to all sites at once.
    pub(crate) connections: usize,
    /// Messages of one lease holder that wait for one site.
    pub(crate) waiting: usize,
    /// How long an unused connection is kept.
    pub(crate) idle: Duration,
}

/// How busy the sites are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SitesState {
    /// Sites that are known.
    pub(crate) sites: usize,
    /// Of them, those that are left alone.
    pub(crate) paused: usize,
    /// Letters that wait for their turn.
    pub(crate) waiting: usize,
    /// Deliveries under way.
    pub(crate) running: usize,
    /// How many there may be.
    pub(crate) limit: usize,
}

/// The limits that an operator set for a site.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Configured {
    pub(crate) connections: Option<u32>,
    /// The shortest time between the starts of two deliveries.
    pub(crate) interval: Option<Duration>,
}

/// A temporary refusal that may show a limit of the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A new connection failed or was refused.
    Connection,
    /// The site says that we send too fast.
    Rate { data_sent: bool },
    /// Any other 4xx reply to MAIL on a new connection. It may concern only this sender.
    Sender,
}

/// What becomes of a refused message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// A limit was lowered. The message waits for another turn, and counts no attempt.
    Again,
    /// The attempt has failed, and the site has counted that.
    Defer,
}

/// The state of one site, for operators.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SiteReport {
    pub(crate) name: String,
    pub(crate) running: u32,
    pub(crate) waiting: usize,
    /// Deliveries that may run at once now.
    pub(crate) connections: u32,
    pub(crate) messages_per_connection: Option<u32>,
    /// The lower of the configured and the learnt rate.
    pub(crate) per_minute: Option<f64>,
    /// The pause for all senders.
    pub(crate) paused_for: Option<Duration>,
    pub(crate) reasons: Vec<Learnt>,
}

/// The reply from which a limit was learnt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Learnt {
    /// `connections`, `messages_per_connection`, `rate`, `pause`, or `sender` for the pause of a sender.
    pub(crate) limit: &'static str,
    pub(crate) reply: String,
    pub(crate) age: Duration,
}

/// A reply, and when it came.
#[derive(Debug)]
struct Cause {
    reply: String,
    at: Instant,
}

impl Cause {
    fn new(reply: &Reply, at: Instant) -> Self {
        let reply = reply.to_string();
        Self { reply, at }
    }
}

/// An open connection to a site.
pub(crate) trait Connection {
    /// Closes it without waiting, because another one takes its place.
    fn close(self);
}

/// All sites; `C` is an open connection.
pub(crate) struct Sites<C> {
    sites: Mutex<HashMap<String, Arc<Entry<C>>>>,
    all: Arc<Semaphore>,
    settings: SiteSettings,
}

struct Entry<C> {
    gate: Arc<Gate>,
    /// Unused connections, the oldest first. Locked before the gate.
    idle: Mutex<Vec<(Instant, C)>>,
}

/// A delivery's place among those that run at a site; dropping it lets the next one in.
pub(crate) struct Slot<C> {
    turn: Turn,
    entry: Arc<Entry<C>>,
}

impl<C> Sites<C> {
    /// No sites yet.
    pub(crate) fn new(settings: SiteSettings) -> Self {
        let all = Arc::new(Semaphore::new(settings.connections));
        Self {
            sites: Mutex::default(),
            all,
            settings,
        }
    }

    /// Waits for the flow's turn at a site. A message that an operator asked for ends a pause. The future
    /// may be dropped at any time. `holders` is the number of processes that may bring messages.
    pub(crate) async fn enter(
        &self,
        name: &str,
        configured: Configured,
        flow: Flow,
        asked: Option<Asked>,
        holders: usize,
    ) -> Result<Slot<C>, Postponed> {
        let entry = self.entry(name, configured);
        let room = self.settings.waiting.saturating_mul(holders);
        let turn = entry.gate.enter(flow, asked, room).await?;
        Ok(Slot { turn, entry })
    }

    /// Connections that have been unused for too long, for the caller to close. Also forgets old limits,
    /// and the sites that have not been used for long.
    pub(crate) fn expire(&self, now: Instant) -> Vec<C> {
        let mut expired = Vec::new();
        self.lock().retain(|_, entry| {
            let mut idle = entry.idle();
            let old = idle.extract_if(.., |(since, _)| now - *since >= self.settings.idle);
            expired.extend(old.map(|(_, connection)| connection));
            let is_needed = entry.gate.site().expire(now);
            is_needed || !idle.is_empty() || Arc::strong_count(entry) > 1
        });
        expired
    }

    /// All unused connections, for the caller to close.
    pub(crate) fn drain(&self) -> Vec<C> {
        let sites = self.lock();
        let idle = |entry: &Arc<Entry<C>>| std::mem::take(&mut *entry.idle());
        sites
            .values()
            .flat_map(idle)
            .map(|(_, connection)| connection)
            .collect()
    }

    /// How busy they are now.
    pub(crate) fn state(&self) -> SitesState {
        let limit = self.settings.connections;
        let mut all = SitesState {
            running: limit.saturating_sub(self.all.available_permits()),
            limit,
            ..SitesState::default()
        };
        let now = Instant::now();
        for entry in self.lock().values() {
            let site = entry.gate.site();
            all.sites += 1;
            all.waiting += site.waiting();
            all.paused += usize::from(site.paused_for(now).is_some());
        }
        all
    }

    /// The limits of each site and their reasons, in no order.
    pub(crate) fn report(&self) -> Vec<SiteReport> {
        let now = Instant::now();
        let mut reports = Vec::new();
        for (name, entry) in self.lock().iter() {
            reports.push(entry.gate.site().report(name, now));
        }
        reports
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Arc<Entry<C>>>> {
        self.sites.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn entry(&self, name: &str, configured: Configured) -> Arc<Entry<C>> {
        let mut sites = self.lock();
        if let Some(entry) = sites.get(name) {
            return Arc::clone(entry);
        }
        let gate = Gate::new(self.settings, configured, Arc::clone(&self.all));
        let entry = Arc::new(Entry {
            gate: Arc::new(gate),
            idle: Mutex::default(),
        });
        sites.insert(name.to_owned(), Arc::clone(&entry));
        entry
    }
}

impl<C> Entry<C> {
    fn idle(&self) -> MutexGuard<'_, Vec<(Instant, C)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<C: Connection> Slot<C> {
    /// Tells the site how the delivery went.
    pub(crate) fn learn(&self, signal: Signal) {
        let mut site = self.turn.gate.site();
        site.learn(self.turn.ticket, signal, Instant::now());
    }

    /// Tells the site that a host accepted the final dot.
    pub(crate) fn delivered(&self) {
        self.turn.gate.site().passed(self.turn.ticket);
    }

    /// Tells the site that no host of it took part, and why.
    pub(crate) fn failed(&self, reply: &Reply) {
        let mut site = self.turn.gate.site();
        site.failed(self.turn.ticket, reply, Instant::now());
    }

    /// Tells the site of a refusal, in place of [`learn`](Self::learn) or [`failed`](Self::failed).
    pub(crate) fn refused(&self, refusal: Refusal, reply: &Reply, sender: &ReversePath) -> Retry {
        let idle = self.entry.idle();
        let mut site = self.turn.gate.site();
        site.refused(
            self.turn.ticket,
            refusal,
            reply,
            sender,
            idle.len(),
            Instant::now(),
        )
    }

    /// Tells the site that a host took only `messages` on one connection.
    pub(crate) fn session_full(&self, messages: u32, reply: &Reply) {
        let mut site = self.turn.gate.site();
        site.session_full(messages, reply, Instant::now());
    }

    /// The learnt limit on messages per connection.
    pub(crate) fn messages_per_connection(&self) -> Option<u32> {
        self.turn.gate.site().messages_per_connection()
    }

    /// The unused connection with the lowest rank, and of those the one used last. If none has a rank, the
    /// caller may open one: an unused connection is closed for it if the site's limit requires that.
    pub(crate) fn take_idle(&self, rank: impl Fn(&C) -> Option<u32>) -> Option<C> {
        let mut idle = self.entry.idle();
        let newest_first = idle.iter().enumerate().rev();
        let ranked = newest_first.filter_map(|(place, (_, it))| Some((place, rank(it)?)));
        let best = ranked.min_by_key(|(_, rank)| *rank);
        let taken = best.map(|(place, _)| idle.remove(place).1);
        let most = self.turn.gate.site().connect(self.turn.ticket);
        close_oldest(idle, most);
        taken
    }

    /// Keeps a connection for the next message.
    pub(crate) fn keep(&self, connection: C) {
        let mut idle = self.entry.idle();
        idle.push((Instant::now(), connection));
        let most = self.turn.gate.site().disconnect(self.turn.ticket);
        close_oldest(idle, most);
    }
}

/// Closes unused connections until at most `most` are left.
fn close_oldest<C: Connection>(mut idle: MutexGuard<'_, Vec<(Instant, C)>>, most: usize) {
    let surplus = idle.len().saturating_sub(most);
    let closed: Vec<(Instant, C)> = idle.drain(..surplus).collect();
    drop(idle);
    for (_, connection) in closed {
        connection.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use postino_clock::now_ms;

    impl Connection for u32 {
        fn close(self) {}
    }

    async fn enter(
        sites: &Sites<u32>,
        name: &str,
        asked: Option<Asked>,
    ) -> Result<Slot<u32>, Postponed> {
        let (configured, flow) = (Configured::default(), Flow::default());
        sites.enter(name, configured, flow, asked, 1).await
    }

    fn sites(most: u32, waiting: usize) -> Sites<u32> {
        Sites::new(SiteSettings {
            limits: Limits {
                initial: most,
                most,
                failed_cohorts: 1,
                min_pause: Duration::from_secs(60),
                max_pause: Duration::from_secs(60),
            },
            connections: 100,
            waiting,
            idle: Duration::from_secs(5),
        })
    }

    fn slot(entered: Option<Result<Slot<u32>, Postponed>>) -> Slot<u32> {
        entered
            .expect("entered at once")
            .unwrap_or_else(|_| panic!("postponed"))
    }

    #[tokio::test]
    async fn a_site_lets_in_as_many_as_it_takes_and_then_in_order() {
        let sites = sites(2, 10);
        let first = slot(enter(&sites, "a", None).now_or_never());
        let _second = slot(enter(&sites, "a", None).now_or_never());
        let mut third = Box::pin(enter(&sites, "a", None));
        let mut fourth = Box::pin(enter(&sites, "a", None));
        assert!((&mut third).now_or_never().is_none());
        assert!((&mut fourth).now_or_never().is_none());
        slot(enter(&sites, "b", None).now_or_never());
        drop(first);
        assert!((&mut fourth).now_or_never().is_none(), "third comes first");
        drop(slot(third.now_or_never()));
        slot(fourth.now_or_never());
    }

    #[tokio::test]
    async fn one_who_gives_up_waiting_does_not_take_the_place_along() {
        let sites = sites(1, 10);
        let first = slot(enter(&sites, "a", None).now_or_never());
        let mut gone = Box::pin(enter(&sites, "a", None));
        assert!((&mut gone).now_or_never().is_none());
        let mut stays = Box::pin(enter(&sites, "a", None));
        assert!((&mut stays).now_or_never().is_none());
        drop(gone);
        drop(first);
        // Granted, and dropped before it is looked at.
        drop(stays);
        slot(enter(&sites, "a", None).now_or_never());
    }

    #[tokio::test]
    async fn a_dead_site_sends_everybody_away() {
        let sites = sites(1, 10);
        let first = slot(enter(&sites, "a", None).now_or_never());
        let mut second = Box::pin(enter(&sites, "a", None));
        assert!((&mut second).now_or_never().is_none());
        first.failed(&Reply::plain(421, "not today"));
        drop(first);
        let why = "451 4.4.1 delivery to the site is paused after: 421 not today";
        for entered in [
            second.now_or_never(),
            enter(&sites, "a", None).now_or_never(),
        ] {
            let Some(Err(postponed)) = entered else {
                panic!("let in");
            };
            let reason = postponed.reason.map(|reply| reply.to_string());
            assert_eq!(reason.as_deref(), Some(why));
        }
    }

    #[tokio::test]
    async fn an_operator_ends_the_pause() {
        let sites = sites(5, 10);
        let asked_before = Some(Asked::at(now_ms() - 10_000));
        for _ in 0..5 {
            slot(enter(&sites, "a", None).now_or_never()).failed(&Reply::plain(421, "x"));
        }
        let refused = enter(&sites, "a", asked_before).now_or_never();
        assert!(matches!(refused, Some(Err(_))), "the pause began later");
        let state = sites.state();
        assert_eq!((state.sites, state.paused, state.running), (1, 1, 0));
        let asked_later = Some(Asked::at(now_ms() + 10_000));
        let probe = slot(enter(&sites, "a", asked_later).now_or_never());
        let mut second = Box::pin(enter(&sites, "a", None));
        assert!((&mut second).now_or_never().is_none(), "one finds out");
        probe.learn(Signal::Answered);
        drop(probe);
        slot(second.now_or_never());
    }

    #[tokio::test]
    async fn a_full_waiting_room_postpones() {
        let sites = sites(1, 1);
        let _first = slot(enter(&sites, "a", None).now_or_never());
        let mut second = Box::pin(enter(&sites, "a", None));
        assert!((&mut second).now_or_never().is_none());
        let third = enter(&sites, "a", None).now_or_never();
        let postponed = third.and_then(Result::err).expect("postponed");
        assert_eq!(postponed.reason, None);
        assert!(postponed.wait <= FULL);
    }

    #[tokio::test]
    async fn the_waiting_room_fits_the_places_of_every_lease_holder() {
        let sites = sites(1, 2);
        let _first = slot(enter(&sites, "a", None).now_or_never());
        let arrive = || sites.enter("a", Configured::default(), Flow::default(), None, 3);
        let mut waiting = [(); 6].map(|()| Box::pin(arrive()));
        for message in &mut waiting {
            assert!(message.now_or_never().is_none());
        }
        assert!(matches!(arrive().now_or_never(), Some(Err(_))));
    }

    #[tokio::test]
    async fn a_message_that_stops_waiting_leaves_the_room() {
        let sites = sites(1, 1);
        let _first = slot(enter(&sites, "a", None).now_or_never());
        for _ in 0..3 {
            assert!(enter(&sites, "a", None).now_or_never().is_none());
            assert_eq!(sites.state().waiting, 0);
        }
    }

    #[tokio::test]
    async fn sites_take_turns_at_the_connections_of_the_process() {
        let sites = Sites::new(SiteSettings {
            connections: 1,
            ..sites(5, 10).settings
        });
        let mut running = slot(enter(&sites, "a", None).now_or_never());
        let mut waiting = ["a", "a", "b"].map(|name| Box::pin(enter(&sites, name, None)));
        for message in &mut waiting {
            assert!(message.now_or_never().is_none());
        }
        for next in [0, 2] {
            drop(running);
            running = slot((&mut waiting[next]).now_or_never());
            assert!((&mut waiting[1]).now_or_never().is_none());
        }
        drop(waiting);
        drop(running);
        slot(enter(&sites, "a", None).now_or_never());
    }

    #[tokio::test]
    async fn a_timer_grants_the_turn_that_waits_for_the_rate() {
        let sites = sites(2, 10);
        let interval = Duration::from_millis(30);
        let configured = Configured {
            connections: None,
            interval: Some(interval),
        };
        let began = Instant::now();
        for _ in 0..3 {
            let entered = sites.enter("a", configured, Flow::default(), None, 1).await;
            assert_eq!(slot(Some(entered)).take_idle(|_| Some(0)), None);
        }
        assert!(began.elapsed() >= interval * 2);
    }

    #[tokio::test]
    async fn idle_connections_count_towards_a_configured_limit() {
        let sites = sites(20, 10);
        let configured = Configured {
            connections: Some(2),
            interval: None,
        };
        for source in 1..=4 {
            let entered = sites.enter("a", configured, Flow::default(), None, 1).await;
            let slot = slot(Some(entered));
            assert_eq!(slot.take_idle(|&idle| (idle == source).then_some(0)), None);
            assert!(slot.entry.idle().len() < 2, "room for the new one");
            slot.keep(source);
        }
        assert_eq!(sites.drain(), [3, 4]);
    }

    #[tokio::test]
    async fn a_connection_to_a_further_host_stays_within_the_limit() {
        let sites = sites(20, 10);
        let configured = Configured {
            connections: Some(1),
            interval: None,
        };
        let entered = sites.enter("a", configured, Flow::default(), None, 1).await;
        let slot = slot(Some(entered));
        for host in 1..=2 {
            assert_eq!(slot.take_idle(|_| None), None);
            assert!(slot.entry.idle().is_empty());
            slot.keep(host);
        }
    }

    #[tokio::test]
    async fn idle_connections_are_taken_by_rank_and_then_newest_first() {
        let sites = sites(2, 1);
        let slot = slot(enter(&sites, "a", None).now_or_never());
        for connection in [10, 11, 20] {
            slot.keep(connection);
        }
        for expected in [11, 10, 20] {
            assert_eq!(slot.take_idle(|idle| Some(idle / 10)), Some(expected));
        }
    }

    #[tokio::test]
    async fn connections_are_used_again_while_they_are_young() {
        let sites = sites(2, 1);
        let first = slot(enter(&sites, "a", None).now_or_never());
        first.keep(7);
        first.keep(8);
        assert_eq!(first.take_idle(|&idle| (idle != 8).then_some(0)), Some(7));
        assert!(sites.expire(Instant::now()).is_empty());
        assert_eq!(sites.expire(Instant::now() + Duration::from_secs(6)), [8]);
        first.keep(9);
        assert_eq!(sites.drain(), [9]);
        drop(first);
        sites.expire(Instant::now() + FORGET * 2);
        assert!(sites.sites.lock().expect("lock").is_empty());
    }
}
