//! One letter at one site: the hosts are tried in the plan's order for as long as a recipient needs
//! another one. Who does is decided in `course`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use postino_client::Stopwatch;
use postino_proto::mail::v1::DelayStep;
use postino_proto::routing::v1::{Hop, Route};
use postino_scheduler::site::{Kind, REPEATS, Retry};
use postino_telemetry::mark;
use postino_types::{EmailAddress, Reply, ReplyClass, Scope};
use tokio::time::{Instant, timeout};
use tracing::{Instrument, Span};

use super::admission::Lane;
use super::course::{Course, Failure};
use super::opening::NotOpened;
use super::order::{Untried, preference};
use super::security::{Relay, Security, relay_of};
use super::session::{Session, SessionError};
use super::source::Choices;
use super::transaction::Transacted;
use super::{Parcel, Remote, source};
use crate::asked::Asked;
use crate::lease::Tenure;
use crate::outcome::Outcome;
use crate::remote::proxy::{Fault, Proxy, ProxyError};
use crate::remote::shaping::Source;
use crate::remote::sites::{Postponed, Slot};
use crate::work::group::GroupEnd;

/// So many addresses of a host are tried before the next host is: one with many must not hide the rest.
const FIRST: usize = 2;

/// Up to this many untried recipients come back at once. Each of them may end another connection.
const AT_ONCE: usize = 10;

/// The longest wait for each turn after the first. Meanwhile earlier results are not settled, and a call from
/// a peer must end within an hour.
const FURTHER_TURN: Duration = Duration::from_secs(120);

/// A host's address to connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) host: String,
    pub(super) address: SocketAddr,
    pub(super) security: Security,
    /// Unset: the system chooses the local address.
    pub(super) source: Option<Source>,
    pub(super) lmtp: bool,
}

impl Target {
    /// The proxy that the connection goes through.
    pub(super) fn proxy(&self) -> Option<&Proxy> {
        self.source.as_ref()?.proxy.as_deref()
    }

    /// Whether the two differ at most in their source.
    pub(super) fn is_same_host(&self, other: &Self) -> bool {
        self.address == other.address
            && self.host == other.host
            && self.security == other.security
            && self.lmtp == other.lmtp
    }
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}[{}]", self.host, self.address)?;
        self.proxy()
            .map_or(Ok(()), |proxy| write!(f, " via {proxy}"))
    }
}

/// Why a pass over the targets ended.
enum Pass {
    /// No recipient or no target is left.
    Complete,
    BrokenOff,
    /// The proxy of this target failed.
    ProxyFailed(Box<Target>, ProxyError),
}

/// The end of one course through the hosts.
struct Sent {
    end: GroupEnd,
    /// The recipients to retry alone.
    alone: Vec<(u32, EmailAddress)>,
    /// Whether the site allows a repeat and no recipient has a final result. Then all of them may
    /// wait for another turn, instead of being deferred by `end`.
    may_repeat: bool,
    /// Whether the site refuses this source address.
    is_blocked: bool,
}

impl From<GroupEnd> for Sent {
    fn from(end: GroupEnd) -> Self {
        Self {
            end,
            alone: Vec::new(),
            may_repeat: false,
            is_blocked: false,
        }
    }
}

impl Remote {
    /// Sends a letter from this process. Its recipients go into one transaction, unless a smart host
    /// takes fewer or a lease holder with other settings asks for more of them.
    pub(crate) async fn deliver_here(
        &self,
        parcel: &Parcel,
        route: &Route,
        asked: Option<Asked>,
        tenure: &Tenure,
    ) -> GroupEnd {
        if !route.smart_host.is_empty() {
            // Its login may need a token from another server.
            Stopwatch::step(DelayStep::Handshake);
        }
        let relay = match relay_of(route, &self.smart_hosts).await {
            Ok(relay) => relay,
            Err(reply) => return GroupEnd::results(parcel.all(&reply, "")),
        };
        let lane = self.lane(parcel, route);
        let has_route = |address| source::is_proxied(lane.pool, address) || is_reachable(address);
        let targets = targets(route, relay.as_ref(), usize::MAX, has_route);
        let mut choices = match self.choose(parcel, &lane, targets.clone(), &[]) {
            Ok(choices) => choices,
            Err(reply) => return GroupEnd::results(parcel.all(&reply, "")),
        };
        let mut blocked = Vec::new();
        let mut end = GroupEnd::results(Vec::new());
        let most = relay.map_or(usize::MAX, |relay| relay.max_recipients);
        let mut batches = parcel.recipients.chunks(most.min(self.config.recipients));
        let (mut batch, mut repeats) = (batches.next(), 0);
        let mut longest = Duration::MAX;
        while let Some(recipients) = batch {
            let source = choices.source();
            let mail = self.mail(parcel, recipients, source);
            let admitted =
                timeout(longest, self.await_turn(parcel, mail, &lane, asked, tenure)).await;
            longest = FURTHER_TURN;
            let crowded = |_| Err(Postponed::crowded(self.soon().wait));
            let mut sent = match admitted.unwrap_or_else(crowded) {
                Ok(slot) => {
                    self.send_batch(parcel, recipients, route, choices.clone(), &slot, tenure)
                        .await
                }
                Err(postponed) => Sent {
                    is_blocked: source.is_some_and(|it| self.sites.is_down(&lane.name, it)),
                    ..GroupEnd::postponed(postponed).into()
                },
            };
            if let Some(source) = source.filter(|_| sent.is_blocked) {
                blocked.push(source);
                let other = self.choose(parcel, &lane, targets.clone(), &blocked).ok();
                let works = |it| !self.is_blocked(&lane, it, &blocked);
                if let Some(other) = other.filter(|it| it.source().is_some_and(works)) {
                    (choices, sent.may_repeat) = (other, true);
                }
            }
            if sent.may_repeat && repeats < REPEATS {
                repeats += 1;
                if end.results.is_empty() {
                    continue;
                }
                // The results of earlier batches are settled before the message waits again.
                end.postponed = Some(self.soon());
                break;
            }
            end.results.extend(sent.end.results);
            end.postponed = sent.end.postponed;
            batch = batches.next();
            if end.postponed.is_some() {
                break;
            }
        }
        self.metrics.attempted_at(&route.site, &end.results);
        let is_deferred = end
            .results
            .iter()
            .any(|it| it.outcome == Outcome::Temporary);
        if (is_deferred || end.postponed.is_some())
            && let Some((_, first)) = parcel.recipients.first()
        {
            let deferrals = &self.sites.deferrals;
            deferrals.record(&lane.name, first.domain().to_string(), Instant::now());
        }
        end
    }

    /// The addresses to try, each with its sources.
    fn choose(
        &self,
        parcel: &Parcel,
        lane: &Lane<'_>,
        targets: Vec<Target>,
        blocked: &[IpAddr],
    ) -> Result<Choices, Reply> {
        let is_blocked = |source| self.is_blocked(lane, source, blocked);
        let mut choices = Choices::new(targets, lane.pool, parcel.id, is_blocked)?;
        choices.truncate(self.config.addresses);
        Ok(choices)
    }

    /// Whether a source is paused at the site, or among those that were just `blocked`.
    fn is_blocked(&self, lane: &Lane<'_>, source: IpAddr, blocked: &[IpAddr]) -> bool {
        blocked.contains(&source) || self.sites.is_down(&lane.name, source)
    }

    /// Sends to the recipients together, and then separately to those whose refusal was ambiguous. All use one
    /// slot: a rate limit could otherwise admit only the joint transaction, at every attempt.
    async fn send_batch(
        &self,
        parcel: &Parcel,
        recipients: &[(u32, EmailAddress)],
        route: &Route,
        choices: Choices,
        slot: &Slot<Session>,
        tenure: &Tenure,
    ) -> Sent {
        let mut joint = self
            .send(parcel, recipients, route, choices.clone(), slot, tenure)
            .await;
        let end = &mut joint.end;
        let mut is_deferred = false;
        for recipient in std::mem::take(&mut joint.alone) {
            // The host may be down, and each further recipient would wait for a timeout.
            if is_deferred || end.postponed.is_some() {
                end.postponed = Some(self.soon());
                break;
            }
            let only = [recipient];
            let Sent { end: sent, .. } =
                Box::pin(self.send(parcel, &only, route, choices.clone(), slot, tenure)).await;
            is_deferred = sent
                .results
                .iter()
                .any(|it| it.outcome == Outcome::Temporary);
            end.results.extend(sent.results);
            end.postponed = sent.postponed;
        }
        joint
    }

    /// Sends to some of a letter's recipients, host after host.
    /// Postponed: we broke it off ourselves, or some have the letter, which is
    /// to be settled before another host is asked for the others.
    async fn send(
        &self,
        parcel: &Parcel,
        recipients: &[(u32, EmailAddress)],
        route: &Route,
        mut choices: Choices,
        slot: &Slot<Session>,
        tenure: &Tenure,
    ) -> Sent {
        let mut course = Course::new(recipients);
        if parcel.past.refusal == Some(ReplyClass::Rate) {
            course.go_on_after_rate();
        }
        let has_pool = choices.source().is_some();
        choices.prefer_working(&self.unreachable);
        loop {
            let targets = choices.targets();
            match self
                .pass(parcel, route, &targets, &mut course, slot, tenure)
                .await
            {
                Pass::Complete => break,
                Pass::BrokenOff => {
                    if course.took_part() {
                        slot.answered();
                    }
                    return self.broken_off(course).into();
                }
                Pass::ProxyFailed(target, error) => {
                    let reply = proxy_reply(&target, &error);
                    for left in choices.discard(&target, error.fault) {
                        match error.fault {
                            _ if course.has_tried(&left) => {}
                            Fault::Down | Fault::Refused => course.skipped(&left, reply.clone()),
                            Fault::Silent | Fault::Unreachable => {
                                course.failed(&left, &Failure::ours(reply.clone()))
                            }
                        }
                    }
                }
            }
        }
        let is_blocked = has_pool && course.is_source_blocked();
        let mut is_again = false;
        if let Some(pushback) = course.pushback() {
            let refusal = pushback.refusal(parcel);
            let (retry, scope) = slot.refused(&refusal);
            is_again = retry == Retry::Again;
            if scope != refusal.scope {
                course.widen(&refusal.recipients, scope);
            }
        } else if course.took_part() {
            slot.answered();
        }
        // Final results are settled before the other recipients wait again.
        if course.has_filled() || (is_again && course.has_results()) {
            return self.broken_off(course).into();
        }
        let alone = course.take_alone();
        Sent {
            may_repeat: is_again && alone.is_empty(),
            is_blocked,
            alone,
            end: GroupEnd {
                // Another recipient has a result, so this cannot go on for ever.
                postponed: match course.untried() {
                    0 => None,
                    1..=AT_ONCE => Some(Postponed::briefly(Duration::ZERO)),
                    _ => Some(self.soon()),
                },
                ..GroupEnd::results(course.end())
            },
        }
    }

    /// Tries the targets that `course` has not tried, until a proxy fails.
    async fn pass(
        &self,
        parcel: &Parcel,
        route: &Route,
        targets: &[Target],
        course: &mut Course,
        slot: &Slot<Session>,
        tenure: &Tenure,
    ) -> Pass {
        loop {
            let left = targets.iter().filter(|target| !course.has_tried(target));
            let is_down = |it: &Target| self.unreachable.is_down(it.address, Instant::now());
            let mut untried = Untried::new(route, left, is_down);
            let best = untried.best();
            course.confirm(best);
            if course.has_unconfirmed() {
                untried.keep_best();
            }
            let Some(first) = untried.first().filter(|_| !course.is_over()) else {
                return Pass::Complete;
            };
            if course.has_taken() || !tenure.holds(Instant::now()) {
                return Pass::BrokenOff;
            }
            let idle = slot.take_idle(|it| untried.rank(it.target()).filter(|_| it.is_fresh()));
            let target = &idle.as_ref().map_or(first, Session::target).clone();
            let preference = preference(route, target);
            course.turn_to(preference);
            let part = parcel.part(course);
            // The earlier steps end before the span begins, and the last one ends within it.
            Stopwatch::step(match idle {
                Some(_) => DelayStep::Signing,
                None => DelayStep::Connect,
            });
            let span = deliver_span(&part, target);
            let tried = async {
                if let Some(session) = idle
                    && let Some(transacted) = self.reuse(session, &part, slot, tenure).await
                {
                    return Ok(transacted);
                }
                let opening = Box::pin(self.open(parcel, route, target));
                let Some(opened) = tenure.leaving().run_until_cancelled(opening).await else {
                    return Ok(Transacted::BrokenOff);
                };
                let session = match opened {
                    Ok(session) => session,
                    Err(NotOpened::Host(failure)) => return Ok(Transacted::NotBegun(failure)),
                    Err(NotOpened::Proxy(error)) => return Err(error),
                };
                slot.begin();
                let transacted = self.transfer(session, &part, tenure).await;
                if let Transacted::NotBegun(_) = &transacted {
                    source::probe(target, self.config.connect_timeout.get()).await?;
                }
                Ok(transacted)
            };
            let tried = tried.instrument(span.clone()).await;
            span.in_scope(|| Stopwatch::step(DelayStep::Turn));
            match tried {
                Ok(Transacted::Done {
                    verdicts,
                    session,
                    pushback,
                }) => {
                    // An address that drops only extra connections keeps its place.
                    self.unreachable.answered(target.address);
                    match Some(preference) == best {
                        true => course.answered(target, verdicts),
                        false => course.answered_early(target, verdicts),
                    }
                    course.note_pushback(pushback);
                    // No transaction follows one that delivered, so this counts once.
                    if course.has_taken() {
                        slot.delivered();
                    }
                    put_back(slot, session);
                }
                Ok(Transacted::BrokenOff) => return Pass::BrokenOff,
                Err(error) => {
                    let reply = proxy_reply(target, &error);
                    mark::reply(&span, &reply);
                    span.record("mail.outcome", "unavailable");
                    mark::failed(&span, "the proxy gave no connection");
                    tracing::info!(queue_id = %parcel.id, host = target.host, %reply, "cannot connect through a proxy");
                    return Pass::ProxyFailed(Box::new(target.clone()), error);
                }
                Ok(Transacted::NotBegun(failure)) => {
                    mark::reply(&span, &failure.reply);
                    span.record("mail.outcome", "unavailable");
                    mark::failed(&span, "the host did not accept a session");
                    tracing::info!(
                        queue_id = %parcel.id,
                        host = target.host,
                        address = %target.address,
                        reply = %failure.reply,
                        "cannot start an SMTP session with the host"
                    );
                    course.failed(target, &failure);
                }
            }
        }
    }

    /// Sends over an idle connection. `None` if the host must be asked on a new one.
    async fn reuse(
        &self,
        session: Session,
        part: &Parcel,
        slot: &Slot<Session>,
        tenure: &Tenure,
    ) -> Option<Transacted> {
        let (messages, began) = (session.messages(), Instant::now());
        session.show_source();
        slot.begin();
        let transacted = self.transfer(session, part, tenure).await;
        let Transacted::NotBegun(failure) = &transacted else {
            return Some(transacted);
        };
        let pushback = failure.pushback.as_ref()?;
        if pushback.is_session_full() {
            slot.session_full(messages, &pushback.reply);
        }
        let is_timeout = pushback.kind == Kind::Dropped
            && pushback.scope < Scope::Sender
            && began.elapsed() >= self.config.rcpt_timeout.min(self.config.data_timeout).get();
        // Any other failure may concern only this connection.
        (pushback.is_overload() || is_timeout).then_some(transacted)
    }

    /// Who needs no other host has a result; for the others it was no attempt.
    fn broken_off(&self, course: Course) -> GroupEnd {
        GroupEnd {
            postponed: Some(self.soon()),
            ..GroupEnd::results(course.break_off())
        }
    }
}

/// The deferral after a failed connection through a proxy. It names the host only if the proxy tried it.
pub(super) fn proxy_reply(target: &Target, error: &ProxyError) -> Reply {
    match (error.fault, target.proxy()) {
        (Fault::Down | Fault::Refused, Some(proxy)) => proxy.deferral(&error.why),
        _ => SessionError::Proxy(error.clone()).failure(target).reply,
    }
}

/// The addresses to try: the first ones of each host, host after host, and then the rest. Those that no
/// way leads to come last: without IPv6, they would take the places of others.
pub(super) fn targets(
    route: &Route,
    relay: Option<&Arc<Relay>>,
    most: usize,
    is_reachable: impl Fn(SocketAddr) -> bool,
) -> Vec<Target> {
    let of_host = |hop: &Hop| -> Vec<Target> {
        let (Some(host), Some(security)) = (&hop.host, Security::of(hop, relay)) else {
            return Vec::new();
        };
        let port = u16::try_from(host.port).unwrap_or(25);
        let addresses = host.addresses.iter();
        let addresses = addresses.filter_map(|address| address.parse::<IpAddr>().ok());
        let target = |address| Target {
            host: host.name.clone(),
            address: SocketAddr::new(address, port),
            security: security.clone(),
            source: None,
            lmtp: hop.lmtp,
        };
        addresses.map(target).collect()
    };
    let hosts: Vec<Vec<Target>> = route.hops.iter().map(of_host).collect();
    let first = hosts.iter().flat_map(|host| host.iter().take(FIRST));
    let rest = hosts.iter().flat_map(|host| host.iter().skip(FIRST));
    let mut targets: Vec<Target> = first.chain(rest).cloned().collect();
    targets.sort_by_cached_key(|target| !is_reachable(target.address));
    targets.truncate(most);
    targets
}

/// Whether this machine knows a way to an address (RFC 6724 section 6, rule 1). Nothing is sent.
pub(super) fn is_reachable(address: SocketAddr) -> bool {
    let ours: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    UdpSocket::bind((ours, 0)).is_ok_and(|socket| socket.connect(address).is_ok())
}

/// Keeps a connection for the next letter, or ends it.
fn put_back(slot: &Slot<Session>, session: Option<Box<Session>>) {
    let has_room = |session: &Session| {
        let limit = slot.messages_per_connection();
        limit.is_none_or(|most| session.messages() < most)
    };
    match session {
        Some(session) if session.may_be_kept() && has_room(&session) => slot.keep(*session),
        Some(session) => drop(postino_task::spawn(session.quit())),
        None => {}
    }
}

fn deliver_span(parcel: &Parcel, target: &Target) -> Span {
    tracing::info_span!(
        "smtp.deliver",
        otel.kind = "client",
        mail.queue_id = %parcel.id,
        email.message_id = parcel.message_id,
        mail.recipients = parcel.recipients.len(),
        mail.size = parcel.size,
        server.address = target.host,
        server.port = target.address.port(),
        network.peer.address = %target.address.ip(),
        network.peer.port = target.address.port(),
        tls.protocol.version = tracing::field::Empty,
        smtp.reply_code = tracing::field::Empty,
        mail.outcome = tracing::field::Empty,
    )
}

#[cfg(test)]
mod tests {
    use postino_proto::routing::v1::{Host, Hosts, TlsPolicy};

    use super::*;

    #[test]
    fn hosts_are_tried_in_order_and_bounded() {
        let host = |name: &str, addresses: &[&str], tls: TlsPolicy| Host {
            name: name.into(),
            port: 2525,
            addresses: addresses
                .iter()
                .map(|&address| address.to_owned())
                .collect(),
            preference: 1,
            tls: tls.into(),
        };
        let hosts = Hosts {
            hosts: vec![
                host(
                    "a",
                    &[
                        "192.0.2.1",
                        "broken",
                        "2001:db8::1",
                        "192.0.2.4",
                        "192.0.2.5",
                    ],
                    TlsPolicy::Verified,
                ),
                host("b", &["192.0.2.2", "192.0.2.3"], TlsPolicy::Opportunistic),
            ],
            ..Hosts::default()
        };
        let route = Route::from(hosts);
        let tried = |most, is_reachable: fn(SocketAddr) -> bool| -> Vec<String> {
            targets(&route, None, most, is_reachable)
                .iter()
                .map(|target| {
                    format!(
                        "{}@{} {}",
                        target.host,
                        target.address,
                        target.security == Security::Verify
                    )
                })
                .collect()
        };
        let expected = [
            "a@192.0.2.1:2525 true",
            "a@[2001:db8::1]:2525 true",
            "b@192.0.2.2:2525 false",
            "b@192.0.2.3:2525 false",
            "a@192.0.2.4:2525 true",
        ];
        assert_eq!(tried(5, |_| true), expected);
        // Without IPv6, the third host of a domain was never tried.
        let expected = [expected[0], expected[2], expected[3]];
        assert_eq!(tried(3, |address| address.is_ipv4()), expected);
    }
}
