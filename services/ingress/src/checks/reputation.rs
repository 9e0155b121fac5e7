//! Allow and deny lists, the client's score, and then greylisting, for unauthenticated clients.
//!
//! The verdict is reached at `MAIL` and given at `RCPT`, so that a blocked sender can still write to
//! the postmaster (RFC 5321 section 4.5.1).

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use ipnet::IpNet;
use postino_client::CallError;
use postino_message::fields;
use postino_proto::routing::v1::{LookUpClientRequest, NameStatus};
use postino_types::{Domain, EnhancedStatus, Reply};
use tracing::Instrument;

use super::greylist::Greylist;
use super::{Check, Client, Edit, Mail, Message, NewField, Outcome, Pending, Stages, Verdict};
use crate::inbound::Peer;
use crate::spam::client_dns::ClientDns;
use crate::spam::config::{OnFailure, SpamConfig};
use crate::spam::dns_list::Listing;
use crate::spam::observer::Observer;
use crate::spam::reasons::Reasons;
use crate::spam::score::{Helo, Score};
use crate::spam::sender::SenderPattern;

/// The header field that explains the score.
const FIELD: &str = "X-Spam-Reputation";

pub(super) struct Reputation {
    pub(super) config: SpamConfig,
    pub(super) hostname: Domain,
    pub(super) dns: ClientDns,
    pub(super) greylist: Option<Greylist>,
    pub(super) observer: Observer,
}

impl Reputation {
    /// The check, unless all of it is off.
    pub(super) fn if_configured(self) -> Option<Box<dyn Check>> {
        let config = &self.config;
        let denies = !config.deny_networks.is_empty() || !config.deny_senders.is_empty();
        let is_on = denies || config.has_weights() || config.greylist;
        is_on.then(|| Box::new(Arc::new(self)) as Box<dyn Check>)
    }

    /// The verdict of the allow and deny lists, if one has the client or the sender.
    fn listed(&self, mail: &Mail) -> Option<Verdict> {
        let has_sender = |list: &[SenderPattern]| {
            let sender = mail.reverse_path.address();
            sender.is_some_and(|sender| list.iter().any(|pattern| pattern.matches(sender)))
        };
        let refuse = |text| Verdict::Refuse(Reply::new(554, EnhancedStatus::permanent(7, 1), text));
        // Any client can name an allowed sender, so the network comes first.
        if contains(&self.config.deny_networks, &mail.client) {
            Some(refuse("Mail from this network is not accepted"))
        } else if has_sender(&self.config.allow_senders) {
            Some(Verdict::Pass)
        } else if has_sender(&self.config.deny_senders) {
            Some(refuse("Mail from this sender is not accepted"))
        } else {
            None
        }
    }

    async fn score(&self, client: &Client) -> Result<Score, CallError> {
        let config = &self.config;
        let helo = Helo::classify(&client.helo, address(client), &self.hostname);
        let mut zones: Vec<String> = config.dns_lists.iter().map(|l| l.zone.clone()).collect();
        zones.sort();
        zones.dedup();
        let request = LookUpClientRequest {
            address: address(client).to_string(),
            zones: zones.clone(),
            reverse_dns: config.no_reverse_dns > 0,
            helo: match &helo {
                Helo::Name(name) if config.unknown_helo > 0 => name.to_string(),
                _ => String::new(),
            },
            ..LookUpClientRequest::default()
        };
        let found = self.dns.look_up(request).await?;
        let mut score = Score::default();
        for list in &config.dns_lists {
            let mut answers = zones.iter().zip(&found.lists);
            let listing = match answers.find(|(zone, _)| **zone == list.zone) {
                Some((_, answer)) if !answer.failed => {
                    list.listing(answer.addresses.iter().copied().map(Ipv4Addr::from_bits))
                }
                _ => Listing::Error,
            };
            self.observer.listing(list, listing);
            match listing {
                Listing::Listed => score.add(list.name(), list.weight),
                Listing::Error => score.add_unanswered(list.weight),
                Listing::NotListed => {}
            }
        }
        if found.reverse_dns() == NameStatus::Missing {
            score.add("no_reverse_dns", config.no_reverse_dns);
        }
        if helo == Helo::Invalid {
            score.add("invalid_helo", config.invalid_helo);
        }
        if found.helo() == NameStatus::Missing {
            score.add("unknown_helo", config.unknown_helo);
        }
        Ok(score)
    }

    async fn assess(&self, mail: &Mail) -> Assessment {
        if let Some(verdict) = self.listed(mail) {
            return Assessment {
                is_trusted: verdict == Verdict::Pass,
                verdict: self.observer.start("lists").decided(verdict),
                ..Assessment::default()
            };
        }
        // The address of a trusted server says nothing about the sender.
        if mail.client.peer != Peer::Other || !self.config.has_weights() {
            return Assessment::default();
        }
        let observation = self.observer.start("reputation");
        match self
            .score(&mail.client)
            .instrument(observation.span.clone())
            .await
        {
            Ok(score) => {
                observation.span.record("spam.score", score.total);
                Assessment {
                    verdict: observation
                        .decided(score.verdict(&self.config, address(&mail.client))),
                    is_trusted: score.total < 0,
                    summary: score.summary(),
                    reasons: score.reasons(),
                }
            }
            Err(error) => Assessment {
                verdict: observation.failed(error, OnFailure::Accept),
                ..Assessment::default()
            },
        }
    }
}

impl Check for Arc<Reputation> {
    fn open(&self, client: &Client) -> Option<Box<dyn Stages>> {
        if contains(&self.config.allow_networks, client) {
            return None;
        }
        Some(Box::new(Session {
            check: Self::clone(self),
            assessment: None,
        }))
    }
}

/// The result for one transaction.
#[derive(Default)]
struct Assessment {
    verdict: Verdict,
    /// An allow list has the sender or the client, so greylisting is skipped.
    is_trusted: bool,
    /// The value of [`FIELD`].
    summary: Option<String>,
    reasons: Reasons,
}

struct Session {
    check: Arc<Reputation>,
    /// `None` for an authenticated user.
    assessment: Option<Assessment>,
}

impl Stages for Session {
    fn mail<'a>(&'a mut self, mail: &'a Mail) -> Pending<'a> {
        Box::pin(async move {
            if !mail.client.is_trusted() {
                self.assessment = Some(self.check.assess(mail).await);
            }
            Outcome::default()
        })
    }

    fn rcpt<'a>(&'a mut self, mail: &'a Mail, recipient: &'a str) -> Pending<'a> {
        Box::pin(async move {
            let Some(assessment) = &self.assessment else {
                return Outcome::default();
            };
            let verdict = assessment.verdict.clone();
            let greylist = self.check.greylist.as_ref();
            let greylist = greylist.filter(|_| mail.client.peer == Peer::Other);
            match (verdict.reply(), greylist) {
                (Some(_), _) if is_postmaster(recipient) => Verdict::Spam.into(),
                (None, Some(greylist)) if !assessment.is_trusted && !is_postmaster(recipient) => {
                    let greylisted = greylist.verdict(mail, recipient).await;
                    super::combine(verdict.into(), greylisted.into())
                }
                _ => verdict.into(),
            }
        })
    }

    fn end<'a>(&'a mut self, message: Message<'a>, _: &'a Outcome) -> Pending<'a> {
        let forged = fields(message.header)
            .enumerate()
            .filter(|(_, field)| field.is(FIELD));
        let mut outcome = Outcome::default();
        outcome
            .edits
            .extend(forged.map(|(number, _)| Edit::Remove(number)));
        let assessment = self.assessment.take().unwrap_or_default();
        outcome.is_allow_listed = assessment.is_trusted;
        outcome.reasons = assessment.reasons;
        let field = assessment
            .summary
            .and_then(|summary| NewField::new(FIELD, summary));
        outcome.edits.extend(field.map(Edit::Prepend));
        Box::pin(std::future::ready(outcome))
    }

    fn reset(&mut self) {
        self.assessment = None;
    }
}

fn address(client: &Client) -> IpAddr {
    client.address.ip().to_canonical()
}

fn contains(networks: &[IpNet], client: &Client) -> bool {
    networks
        .iter()
        .any(|network| network.contains(&address(client)))
}

pub(super) fn is_postmaster(recipient: &str) -> bool {
    let local = recipient
        .rsplit_once('@')
        .map_or(recipient, |(local, _)| local);
    local.eq_ignore_ascii_case("postmaster")
}
