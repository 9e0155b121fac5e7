//! One letter at one site: the hosts are tried in the plan's order for as long as a recipient needs
//! another one. Who does is decided in `course`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use postino_proto::routing::v1::{Hop, Route};
use postino_smtp::client::{SessionFailure, Stage};
use postino_telemetry::mark;
use postino_types::EmailAddress;
use tokio::time::Instant;
use tracing::{Instrument, Span};

use super::course::{Course, Failure};
use super::options::lacks_tls;
use super::security::{Relay, Security, login_failed, relay_of};
use super::session::{Session, SessionError, TlsUse};
use super::transaction::Transacted;
use super::{Parcel, Remote, source};
use crate::asked::Asked;
use crate::config::Starttls;
use crate::feedback::Signal;
use crate::group::GroupEnd;
use crate::lease::Tenure;
use crate::shaping::Source;
use crate::sites::Slot;
use crate::tracking;

/// So many addresses of a host are tried before the next host is: one with many must not hide the rest.
const FIRST: usize = 2;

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

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}[{}]", self.host, self.address)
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
        let relay = match relay_of(route, &self.smart_hosts).await {
            Ok(relay) => relay,
            Err(reply) => return GroupEnd::results(parcel.all(&reply, "")),
        };
        let lane = self.lane(parcel, route);
        let targets = targets(route, relay.as_ref(), usize::MAX, is_reachable);
        let mut targets = match source::assign(targets, lane.pool, parcel.id) {
            Ok(targets) => targets,
            Err(reply) => return GroupEnd::results(parcel.all(&reply, "")),
        };
        targets.truncate(self.config.addresses);
        let mut end = GroupEnd::results(Vec::new());
        let most = relay.map_or(usize::MAX, |relay| relay.max_recipients);
        for recipients in parcel.recipients.chunks(most.min(self.config.recipients)) {
            match self.admit(parcel, &lane, asked).await {
                Ok(slot) => {
                    let sent = self
                        .send(parcel, recipients, route, &targets, &slot, tenure)
                        .await;
                    end.results.extend(sent.results);
                    end.postponed = sent.postponed;
                }
                Err(postponed) => end.postponed = Some(postponed),
            }
            if end.postponed.is_some() {
                break;
            }
        }
        self.metrics.attempted_at(&route.site, &end.results);
        end
    }

    /// Sends to some of a letter's recipients: first over unused connections, then to each host
    /// that was not asked yet. Postponed: we broke it off ourselves, or some have the letter, which is
    /// to be settled before another host is asked for the others.
    async fn send(
        &self,
        parcel: &Parcel,
        recipients: &[(u32, EmailAddress)],
        route: &Route,
        targets: &[Target],
        slot: &Slot<Session>,
        tenure: &Tenure,
    ) -> GroupEnd {
        let mut course = Course::new(recipients);
        while !course.is_over() && !course.has_taken() {
            let usable = |session: &Session| {
                let target = session.target();
                targets.contains(target) && !course.has_tried(target) && session.is_fresh()
            };
            let Some(session) = slot.take_idle(usable) else {
                break;
            };
            let target = session.target().clone();
            let part = parcel.part(&course);
            let span = deliver_span(&part, &target);
            let transacted = self.transfer(session, &part, tenure).instrument(span);
            match transacted.await {
                Transacted::Done { verdicts, session } => {
                    course.answered(&target, verdicts);
                    put_back(slot, session);
                }
                Transacted::BrokenOff => return self.broken_off(course, slot),
                // The server closed it while nobody used it.
                Transacted::NotBegun(_) => {}
            }
        }
        for target in targets {
            if course.is_over() {
                break;
            }
            if course.has_tried(target) {
                continue;
            }
            if course.has_taken() || !tenure.holds(Instant::now()) {
                return self.broken_off(course, slot);
            }
            let part = parcel.part(&course);
            let span = deliver_span(&part, target);
            let tried = async {
                match self.open(parcel, route, target).await {
                    Ok(session) => self.transfer(session, &part, tenure).await,
                    Err(failure) => Transacted::NotBegun(failure),
                }
            };
            match tried.instrument(span.clone()).await {
                Transacted::Done { verdicts, session } => {
                    course.answered(target, verdicts);
                    put_back(slot, session);
                }
                Transacted::BrokenOff => return self.broken_off(course, slot),
                Transacted::NotBegun(failure) => {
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
        if course.has_filled() {
            return self.broken_off(course, slot);
        }
        match course.site() {
            Ok(()) => slot.learn(Signal::Answered),
            Err(reply) => slot.failed(&reply),
        }
        GroupEnd::results(course.end())
    }

    /// Who needs no other host has a result; for the others it was no attempt.
    fn broken_off(&self, course: Course, slot: &Slot<Session>) -> GroupEnd {
        if course.site().is_ok() {
            slot.learn(Signal::Answered);
        }
        GroupEnd {
            results: course.break_off(),
            postponed: Some(self.soon()),
            filtered: Vec::new(),
        }
    }

    /// A session that is ready for a letter; TLS that fails is done without where the plan allows
    /// it, on a new connection (RFC 7435 section 3).
    async fn open(
        &self,
        parcel: &Parcel,
        route: &Route,
        target: &Target,
    ) -> Result<Session, Failure> {
        let tls = match (&target.security, self.session.starttls) {
            (Security::May, Starttls::Opportunistic) => TlsUse::IfOffered,
            (Security::May, Starttls::Never) | (Security::None, _) => TlsUse::Never,
            _ => TlsUse::Required,
        };
        let opened = Session::open(target, tls, &self.session).await;
        self.metrics.connected(&opened);
        if let Some(counts) = self.tls_counts.get().filter(|_| tls != TlsUse::Never) {
            counts.count(parcel, route, target, &opened);
        }
        if let Some(policy) = target.security.label() {
            let outcome = opened
                .as_ref()
                .map_or_else(SessionError::label, |_| "ready");
            self.metrics.secured(policy, outcome);
        }
        if let Err(SessionError::Failed(SessionFailure::Refused { stage, .. })) = &opened
            && let (Stage::Auth, Some(relay)) = (stage, target.security.relay())
        {
            login_failed(relay, &self.smart_hosts).await;
        }
        if let Err(SessionError::Tls(why, _)) = &opened {
            let reason = match tls {
                TlsUse::IfOffered => format!("{why}; plain text is used"),
                _ => why.clone(),
            };
            tracking::tls_failed(&self.tracker, parcel, &target.host, reason);
        }
        match opened {
            Ok(session) => Ok(session),
            Err(SessionError::Tls(..)) if tls == TlsUse::IfOffered => {
                let again = Session::open(target, TlsUse::Never, &self.session).await;
                self.metrics.connected(&again);
                again.map_err(|error| error.failure(target))
            }
            Err(SessionError::Failed(SessionFailure::TlsNotOffered))
                if parcel.options.needs_tls() && target.security.relay().is_none() =>
            {
                Err(Failure::ours(lacks_tls(&target.host)))
            }
            Err(error) => Err(error.failure(target)),
        }
    }
}

/// The addresses to try: the first ones of each host, host after host, and then the rest. Those that no
/// way leads to come last: without IPv6, they would take the places of others.
fn targets(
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
fn is_reachable(address: SocketAddr) -> bool {
    let ours: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    UdpSocket::bind((ours, 0)).is_ok_and(|socket| socket.connect(address).is_ok())
}

/// Keeps a connection for the next letter, or ends it.
fn put_back(slot: &Slot<Session>, session: Option<Box<Session>>) {
    match session {
        Some(session) if session.may_be_kept() => slot.keep(*session),
        Some(session) => drop(tokio::spawn(session.quit())),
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
