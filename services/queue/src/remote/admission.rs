//! When a delivery may begin: it waits for its turn at the site.

use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use postino_clock::now_ms;
use postino_proto::routing::v1::Route;
use postino_proto::store::v1::{Letter, SmtpStage};
use postino_scheduler::site::{Configured, Mail};
use postino_types::{EmailAddress, EnhancedStatus, Reply, ReplyClass, Scope};
use tokio::time::{Instant, timeout};

use super::{Parcel, Remote, Session};
use crate::asked::Asked;
use crate::delay::from_store;
use crate::remote::shaping::{Destination, Pool};
use crate::remote::sites::{Connection, Postponed, Slot};
use crate::work::record::{history, is_wanted, state_of};
use postino_scheduler::schedule::millis;

/// A message that waited longer is read again, since an operator may have stopped it meanwhile.
const STALE: Duration = Duration::from_secs(1);
/// How often a waiting message is read again, so that a stopped one frees its place.
const RECHECK: Duration = Duration::from_secs(30);
/// The longest wait for a turn. A call from a peer must end within an hour.
const LONGEST: Duration = Duration::from_secs(45 * 60);

/// What a message's record says of its earlier attempts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Past {
    /// The class of the reply with which a host last deferred it; `Other` if the host fell silent.
    pub(super) refusal: Option<ReplyClass>,
    /// When its lifetime began, in Unix milliseconds.
    accepted_ms: u64,
}

impl Past {
    pub(super) fn of(letter: &Letter, recipients: &[u32]) -> Self {
        let first = recipients.first().copied().unwrap_or_default();
        let refusal =
            state_of(letter, first).and_then(|state| match state.last_remote.is_empty() {
                false => Some(ReplyClass::of(&state.last_reply)),
                true => {
                    (state.record.as_ref()?.stage() >= SmtpStage::Mail).then_some(ReplyClass::Other)
                }
            });
        Self {
            refusal,
            accepted_ms: history(letter, first).accepted_ms,
        }
    }
}

/// The deliveries that share connections and a rate: those with the same site, limits and pool. A destination
/// with `mx` takes the place of the site.
pub(super) struct Lane<'a> {
    pub(super) name: String,
    owner_key: String,
    destination: Option<&'a Destination>,
    pub(super) pool: Option<&'a Pool>,
}

impl Lane<'_> {
    /// Chooses the process that delivers: the site, or the destination if that spans sites.
    pub(super) fn owner_key(&self) -> &str {
        &self.owner_key
    }

    /// Whether a configured destination applies.
    pub(super) fn is_limited(&self) -> bool {
        self.destination.is_some()
    }

    /// The configured time between two starts.
    pub(super) fn interval(&self) -> Option<Duration> {
        self.destination.and_then(|limits| limits.interval)
    }
}

impl Connection for Session {
    fn close(self) {
        // Sends QUIT. The next connection must not wait for the reply, nor be open beside this one.
        let _ = self.quit().now_or_never();
    }
}

/// The next hop that an operator chose for a group of recipients.
pub(super) fn next_hop(letter: &Letter, recipients: &[u32]) -> String {
    let state = recipients
        .first()
        .and_then(|first| state_of(letter, *first));
    state.map_or_else(String::new, |state| state.next_hop.clone())
}

impl Remote {
    pub(super) fn lane(&self, parcel: &Parcel, route: &Route) -> Lane<'_> {
        let domain = parcel.recipients.first().map(|(_, first)| first.domain());
        let sender = parcel.reverse_path.address().map(EmailAddress::domain);
        let hosts = route.hops.iter().filter_map(|hop| hop.host.as_ref());
        let hosts: Vec<&str> = hosts.map(|host| host.name.as_str()).collect();
        let destination = domain.and_then(|domain| self.shaping.destination_at(domain, &hosts));
        let pool = domain.and_then(|domain| self.shaping.pool(domain, sender));
        let site = &route.site;
        let (owner_key, mut name) = match destination {
            Some(shared) if shared.spans_sites() => {
                let name = format!("all sites to {}", shared.name);
                (name.clone(), name)
            }
            Some(limits) => (site.clone(), format!("{site} to {}", limits.name)),
            None => (site.clone(), site.clone()),
        };
        if let Some(pool) = pool {
            name = format!("{name} from {}", pool.name);
        }
        Lane {
            name,
            owner_key,
            destination,
            pool,
        }
    }

    /// Describes one transaction to the site.
    pub(super) fn mail(
        &self,
        parcel: &Parcel,
        recipients: &[(u32, EmailAddress)],
        source: Option<IpAddr>,
    ) -> Mail {
        let addresses = recipients.iter().map(|(_, address)| address);
        let mut mail = Mail::new(parcel.id, parcel.flow, &parcel.reverse_path, addresses);
        mail.source = source;
        // The lease holder decides on the expiry, by a clock that may be ahead.
        let soon_ms = now_ms().saturating_add(millis(self.retry));
        mail.is_expiring = soon_ms >= self.schedule.expiry_ms(parcel.past.accepted_ms);
        mail
    }

    /// Waits until the message may be sent, or postpones it without an attempt.
    pub(super) async fn admit(
        &self,
        parcel: &Parcel,
        mail: Mail,
        lane: &Lane<'_>,
        asked: Option<Asked>,
    ) -> Result<Slot<Session>, Postponed> {
        let began = Instant::now();
        let configured = Configured {
            connections: lane.destination.and_then(|limits| limits.connections),
            interval: lane.interval(),
        };
        let has_reason = lane.is_limited() || !mail.is_expiring;
        let holders = self.peers.borrow().count();
        let entering = self
            .sites
            .enter(&lane.name, configured, mail, asked, holders);
        let mut entering = pin!(entering);
        let slot = loop {
            if let Ok(entered) = timeout(RECHECK, &mut entering).await {
                break match lane.destination.is_some_and(|it| it.spans_sites()) {
                    true => entered.map_err(Postponed::without_hosts)?,
                    false => entered?,
                };
            }
            if !self.is_unchanged(parcel).await {
                return Err(self.soon());
            }
            if began.elapsed() > LONGEST {
                // Only a message with a reason gets its delay notice, or expires, without an attempt.
                let text = "waiting for its turn at the site";
                return Err(Postponed {
                    reason: has_reason
                        .then(|| Reply::new(451, EnhancedStatus::temporary(4, 5), text)),
                    scope: Some(Scope::Site),
                    ..self.soon()
                });
            }
        };
        if began.elapsed() > STALE && !self.is_unchanged(parcel).await {
            return Err(self.soon());
        }
        Ok(slot)
    }

    /// Whether the store confirms that no recipient was held, suspended, rerouted or removed.
    async fn is_unchanged(&self, parcel: &Parcel) -> bool {
        let Ok(Some(letter)) = from_store(self.store.letter(parcel.id)).await else {
            return false;
        };
        let mut recipients = parcel.recipients.iter();
        recipients.all(|(index, _)| is_wanted(&letter, *index, &parcel.next_hop))
    }
}
