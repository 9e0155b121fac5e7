//! Sending letters to other servers: where to, from which process, and how it went.

mod admission;
mod attempt;
mod conversion;
mod course;
mod folding;
mod for_peer;
mod gate;
mod handover;
mod input;
mod opening;
mod options;
mod order;
mod peer;
mod peer_response;
mod prefetched;
pub(crate) mod proxy;
mod pushback;
mod security;
mod session;
pub(crate) mod shaping;
mod signing;
pub(crate) mod sites;
pub(crate) mod smart_hosts;
mod source;
mod started;
mod tls_counts;
mod tls_demand;
mod transaction;
mod transfer;
mod unreachable;
mod verdicts;
mod way_out;

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use postino_client::{QueueClient, Stopwatch};
use postino_proto::mail::v1::{DelayStep, Recipient};
use postino_proto::routing::v1::Route;
use postino_proto::split;
use postino_proto::store::v1::Letter;
use postino_scheduler::lines::{Lines, Turn};
use postino_types::{Domain, EmailAddress, Flow, QueueId, Reply, ReversePath};
use tokio::sync::watch;
use tokio::time::Instant;

pub(crate) use for_peer::PeerAttempts;
pub(crate) use gate::Delivery;
pub(crate) use handover::KEEP_SITES;
pub(crate) use prefetched::Prefetched;
pub(crate) use security::{check_passwords, read_password};
pub(crate) use session::{Session, SessionSettings};
pub(crate) use started::Started;
pub(crate) use tls_counts::TlsCounts;
pub(crate) use unreachable::Unreachable;

use self::course::Course;
use self::options::SenderOptions;
use self::shaping::Shaping;
use self::sites::{Postponed, Sites};
use self::smart_hosts::Configured;
use crate::asked::Asked;
use crate::config::RemoteConfig;
use crate::delay::name_site;
use crate::dkim::{Sender, Signer};
use crate::lease::{Tenure, Terms};
use crate::peers::{Peers, SiteOwner};
use crate::ports::{Routing, Store};
use crate::telemetry::metrics::Metrics;
use crate::work::group::GroupEnd;
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::Schedule;

/// Sends letters to other servers.
pub(crate) struct Remote {
    /// Records tracking events.
    pub(crate) tracker: postino_client::Tracker,
    /// Makes DKIM signatures.
    pub(crate) signer: Signer,
    /// Where letters are read from.
    pub(crate) store: Arc<dyn Store>,
    /// Where a domain's mail goes.
    pub(crate) routing: Arc<dyn Routing>,
    /// Logins and CAs for the smart hosts that routes name.
    pub(crate) smart_hosts: Vec<Configured>,
    /// Sites that this process works.
    pub(crate) sites: Arc<Sites<Session>>,
    /// The messages of this process's shards that wait for a site.
    pub(crate) lines: Arc<Lines>,
    /// Limits per destination, and source address pools.
    pub(crate) shaping: Shaping,
    /// Who works the others.
    pub(crate) peers: watch::Receiver<Peers>,
    /// Calls to them.
    pub(crate) queue: QueueClient,
    /// The attempts that this process makes for them.
    pub(crate) for_peers: PeerAttempts,
    /// Settings.
    pub(crate) config: RemoteConfig,
    /// Settings of connections.
    pub(crate) session: SessionSettings,
    /// Addresses that are tried last.
    pub(crate) unreachable: Unreachable,
    /// How long leases hold.
    pub(crate) terms: Terms,
    /// Wait after a failure inside the cluster.
    pub(crate) retry: Duration,
    /// When letters are tried again.
    pub(crate) schedule: Schedule,
    /// Counters.
    pub(crate) metrics: Metrics,
    /// Set if TLS reports are sent.
    pub(crate) tls_counts: OnceLock<Arc<TlsCounts>>,
}

/// A letter and those of its recipients that are sent to together: all of one domain.
#[derive(Debug, Clone)]
pub(crate) struct Parcel {
    pub(crate) id: QueueId,
    pub(crate) reverse_path: ReversePath,
    /// Indexes in the envelope, and addresses.
    pub(crate) recipients: Vec<(u32, EmailAddress)>,
    pub(crate) size: u64,
    pub(crate) eight_bit: bool,
    /// Decides whether the message is signed.
    pub(crate) sender: Sender,
    /// Decides when the message gets its turn at a site.
    pub(crate) flow: Flow,
    /// For traces; empty if the letter has none.
    pub(crate) message_id: String,
    /// Set by an operator; empty for the normal route.
    pub(crate) next_hop: String,
    pub(crate) prefetched: Option<Prefetched>,
    /// The fields that name who has passed the message on, which go above its content.
    pub(crate) passage_fields: String,
    /// The fields for the old server of a split domain; empty for any other.
    split_fields: String,
    /// The next hop that asks routing for the route of the recipient's address; empty if it has none.
    own_route: String,
    options: Arc<SenderOptions>,
    past: admission::Past,
    pub(crate) started: Started,
}

impl Parcel {
    /// What a letter's record says about these recipients.
    pub(crate) fn new(
        id: QueueId,
        letter: &Letter,
        recipients: &[u32],
        cluster: &str,
    ) -> Result<Self, Reply> {
        let broken =
            |why: &str| Reply::new(554, postino_types::EnhancedStatus::permanent(3, 0), why);
        let envelope = letter
            .envelope
            .as_ref()
            .ok_or_else(|| broken("no envelope"))?;
        let address = |&index: &u32| {
            let address = envelope.recipient(index)?.parsed_address().ok()?;
            Some((index, address))
        };
        let mut legs = recipients
            .iter()
            .filter_map(|&index| envelope.recipient(index)?.split);
        if legs.any(|leg| leg.looped) {
            let status = postino_types::EnhancedStatus::permanent(4, 6);
            return Err(Reply::new(554, status, split::LOOP));
        }
        let named = recipients
            .iter()
            .filter_map(|&index| envelope.recipient(index));
        let first = with_common_way(named.clone());
        let routed = first.as_ref().filter(|it| it.has_route);
        let own_route = routed.map(|it| format!("{}{}", Recipient::OWN_ROUTE, it.address));
        let reverse_path = envelope.sender_for(named).parse::<ReversePath>();
        Ok(Self {
            id,
            reverse_path: reverse_path
                .map_err(|_| broken("the envelope sender is not a valid address"))?,
            recipients: recipients.iter().filter_map(address).collect(),
            size: letter.size,
            eight_bit: envelope.eight_bit,
            sender: Sender::of(envelope),
            flow: envelope.flow(),
            message_id: envelope.message_id.clone(),
            next_hop: admission::next_hop(letter, recipients),
            prefetched: None,
            passage_fields: first
                .map(|to| envelope.passage_fields(&to, cluster))
                .unwrap_or_default(),
            split_fields: envelope.split_fields(recipients, &id.to_string()),
            own_route: own_route.unwrap_or_default(),
            options: Arc::new(SenderOptions::of(envelope, recipients)),
            past: admission::Past::of(letter, recipients),
            started: Started::default(),
        })
    }

    /// The letter for those of its recipients that still need a host.
    fn part(&self, course: &Course) -> Self {
        Self {
            recipients: course.recipients(),
            ..self.clone()
        }
    }

    /// The same result for every recipient.
    pub(crate) fn all(&self, reply: &Reply, remote: &str) -> Vec<RecipientResult> {
        let result = |&(index, _): &(u32, EmailAddress)| RecipientResult {
            remote: remote.to_owned(),
            ..RecipientResult::ours(index, reply)
        };
        self.recipients.iter().map(result).collect()
    }
}

/// The first recipient, with only that part of its `via` that all have.
fn with_common_way<'a>(mut recipients: impl Iterator<Item = &'a Recipient>) -> Option<Recipient> {
    let mut first = recipients.next()?.clone();
    for other in recipients {
        first.via.retain(|address| other.via.contains(address));
    }
    Some(first)
}

impl Remote {
    /// Sends a letter to recipients of one domain, from the process that works their site, or parks it.
    pub(crate) async fn deliver(
        &self,
        id: QueueId,
        (letter, prefetched): (&Letter, Option<Prefetched>),
        domain: &Domain,
        recipients: &[u32],
        tenure: &Tenure,
        (turn, asked): (Turn, Option<Asked>),
    ) -> Delivery {
        let mut parcel = match Parcel::new(id, letter, recipients, self.cluster()) {
            Ok(parcel) => Parcel {
                prefetched,
                ..parcel
            },
            Err(reply) => {
                let result = |&recipient: &u32| RecipientResult::ours(recipient, &reply);
                return Delivery::Ended(GroupEnd::results(recipients.iter().map(result).collect()));
            }
        };
        let route = match self.plan_unless_leaving(&parcel, domain, tenure).await {
            Ok(route) => route,
            Err(end) => return Delivery::Ended(end),
        };
        let lane = self.lane(&parcel, &route);
        let deadlines = self.deadlines(letter, recipients);
        let place = match self.gate(&parcel, letter, domain, &lane, deadlines, turn) {
            Ok(place) => place,
            Err(delivery) => return *delivery,
        };
        let deadlines = deadlines.in_lane(lane.is_limited());
        parcel.started = Started::new(place.releaser());
        let request = peer::Request {
            parcel: &parcel,
            domain,
            letter,
            route: &route,
        };
        let told = asked.filter(|asked| asked.is_about(letter, recipients));
        let asked = told.max(Asked::of(letter, recipients, &self.schedule));
        let owner = self.peers.borrow().site_owner(lane.owner_key());
        let attempt = async {
            if let SiteOwner::There(endpoint) = &owner {
                match self.ask_peer(endpoint, &request, tenure).await {
                    // Who asked for it does not wait for what the peer knows of the site.
                    // A configured limit is kept by one process, though.
                    peer::Answer::End(end)
                        if told.is_some() && end.is_postponed() && !lane.is_limited() => {}
                    peer::Answer::End(end) => return end,
                    // Nobody is there: better two processes at a site than a letter that waits.
                    peer::Answer::NotReached => {}
                }
            }
            self.deliver_here(&parcel, &route, asked, tenure).await
        };
        let mut attempt = pin!(attempt);
        let late = tokio::select! {
            biased;
            end = &mut attempt => return Delivery::Ended(end.at_site(&route.site)),
            late = self.withdraw_when_late(&parcel, domain, deadlines, tenure) => late,
        };
        // The attempt may have started meanwhile, and may still deliver.
        let end = attempt.await;
        match end.is_postponed() {
            true => late,
            false => Delivery::Ended(end.at_site(&route.site)),
        }
    }

    /// The cluster's id, for loop marks.
    pub(crate) fn cluster(&self) -> &str {
        self.store
            .directory()
            .and_then(|it| it.channels().cluster_id())
            .unwrap_or_default()
    }

    /// When something is tried again that failed inside the cluster.
    fn soon(&self) -> Postponed {
        Postponed::briefly(self.retry.mul_f64(1.0 + 2.0 * fastrand::f64()))
    }

    /// Where the domain's mail goes, or the end of the attempt.
    #[expect(
        clippy::result_large_err,
        reason = "a copy is cheap beside the network call"
    )]
    pub(crate) async fn plan(&self, parcel: &Parcel, domain: &Domain) -> Result<Route, GroupEnd> {
        let sender = parcel.reverse_path.address().map(EmailAddress::domain);
        let tls = parcel.options.tls;
        let next_hop = match parcel.next_hop.as_str() {
            "" if !parcel.split_fields.is_empty() => split::OLD_SERVER,
            "" => parcel.own_route.as_str(),
            next_hop => next_hop,
        };
        let routing = &self.routing;
        Stopwatch::step(DelayStep::Dns);
        let route = routing
            .route(parcel.flow, domain, sender, next_hop, tls)
            .await;
        if let Ok(Ok(route)) = &route {
            name_site(&route.site);
        }
        Stopwatch::step(DelayStep::Turn);
        match route {
            Ok(Ok(route)) => Ok(route),
            Ok(Err(reply)) => Err(GroupEnd::results(parcel.all(&reply, ""))),
            Err(error) => {
                tracing::debug!(queue_id = %parcel.id, %error, "the next hop is not known yet");
                Err(GroupEnd::postponed(self.soon()))
            }
        }
    }

    /// Closes connections that are unused for too long, until it is dropped.
    pub(crate) async fn close_idle(self: Arc<Self>) {
        loop {
            tokio::time::sleep(Duration::from_secs(1).min(self.config.idle.get())).await;
            for session in self.sites.expire(Instant::now()) {
                postino_task::spawn(session.quit());
            }
        }
    }

    /// Says goodbye on all unused connections.
    pub(crate) async fn close_all(&self) {
        futures::future::join_all(self.sites.drain().into_iter().map(Session::quit)).await;
    }
}
