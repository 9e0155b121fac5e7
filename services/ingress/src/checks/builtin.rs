//! The built-in spam filter. It runs after the other spam checks, and writes the field that explains
//! the verdict of all of them. Its own verdict only selects the mailbox.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use postino_classifier::{Features, Model, PREFIX_BYTES};
use postino_learning::{LiveModel, is_gtube};
use postino_message::fields;
use postino_proto::senders::SPAM_FIELD;
use postino_types::{Domain, ReversePath};
use tracing::Instrument;

use super::{
    Check, Client, Edit, Mail, Message, NewField, Outcome, Pending, Stages, Verdict, edited, pass,
};
use crate::inbound::Peer;
use crate::server::Port;
use crate::spam::client_dns::ClientDns;
use crate::spam::config::SpamConfig;
use crate::spam::defaults;
use crate::spam::observer::Observer;
use crate::spam::reasons::{Explanation, Reason, Reasons};
use crate::waiting::Waiting;

/// The strongest tokens of either kind, among which the signs of spam are found.
const CANDIDATES: usize = 24;

pub(super) struct Builtin {
    pub(super) live: LiveModel,
    pub(super) config: SpamConfig,
    pub(super) hostname: Domain,
    pub(super) dns: ClientDns,
    pub(super) observer: Observer,
}

impl Check for Arc<Builtin> {
    // No client is exempt from the removal of forged fields.
    fn open(&self, _client: &Client) -> Option<Box<dyn Stages>> {
        Some(Box::new(Session {
            check: Self::clone(self),
            model: None,
            body: Vec::new(),
            inspected: None,
        }))
    }
}

struct Session {
    check: Arc<Builtin>,
    /// Set while the filter applies to the current message.
    model: Option<Arc<Model>>,
    /// The start of the body.
    body: Vec<u8>,
    /// The latest HELO name, and what DNS says about it and the client.
    inspected: Option<(String, Reasons)>,
}

impl Session {
    /// `added` is what authentication and reputation add to the content's score, in log-odds.
    fn classify(&self, model: &Model, header: &[u8], earlier: &Outcome, added: f32) -> Explanation {
        let observation = self.check.observer.start("content");
        // The message as it is stored, since samples are taken from that.
        let edited = edited(header, &earlier.edits);
        let header = edited.header.as_deref().unwrap_or(header);
        let prefix = [&edited.top[..], header, b"\r\n", &self.body[..]].concat();
        let found = model.classify(&Features::of_message(&prefix));
        let log_odds = found.score() + added;
        let probability = 1.0 / (1.0 + (-log_odds).exp());
        let mut explanation = Explanation {
            is_junk: log_odds > 0.0,
            score: Some(probability),
            ..Explanation::default()
        };
        if explanation.is_junk {
            explanation.reasons.insert(Reason::Content);
            let tokens = model.explain(&prefix, CANDIDATES).into_iter();
            explanation.tokens = tokens
                .filter_map(|(token, part)| (part > 0.0).then_some(token))
                .collect();
        }
        observation.span.record("spam.score", probability);
        observation.decided(verdict(&explanation));
        explanation
    }

    /// Whether the signs of authentication count against a client.
    fn is_judged(&self, client: &Client, earlier: &Outcome) -> bool {
        let is_judged = client.peer != Peer::Other
            || defaults::is_judged(&self.check.config, client.address.ip());
        is_judged && !earlier.is_allow_listed
    }

    /// Content, authentication and reputation together. The last two can also decide alone.
    async fn judge(
        &mut self,
        model: &Model,
        message: Message<'_>,
        earlier: &Outcome,
    ) -> Explanation {
        let mut signs = self.score_by_default(message.mail, earlier).await;
        let is_judged = self.is_judged(&message.mail.client, earlier);
        signs.is_junk |= is_judged
            && defaults::FORGERIES
                .iter()
                .any(|it| earlier.reasons.contains(it));
        if !model.is_ready() {
            return signs;
        }
        if is_judged {
            signs.reasons.extend(&earlier.reasons);
        }
        let added = defaults::log_odds(&signs.reasons);
        let _waiting = Waiting::for_filter("built-in");
        let mut explanation = self.classify(model, message.header, earlier, added);
        explanation.is_junk |= signs.is_junk;
        explanation.reasons.extend(signs.reasons);
        explanation
    }

    async fn score_by_default(&mut self, mail: &Mail, earlier: &Outcome) -> Explanation {
        let Builtin {
            config,
            hostname,
            dns,
            observer,
            ..
        } = &*self.check;
        if earlier.is_allow_listed
            || mail.client.peer != Peer::Other
            || !defaults::applies(config, mail.client.address.ip())
        {
            return Explanation::default();
        }
        let observation = observer.start("defaults");
        let mut reasons = match &self.inspected {
            Some((helo, reasons)) if *helo == mail.client.helo => reasons.clone(),
            _ => {
                let inspecting = defaults::inspect(dns, &mail.client, hostname);
                let reasons = inspecting.instrument(observation.span.clone()).await;
                self.inspected = Some((mail.client.helo.clone(), reasons.clone()));
                reasons
            }
        };
        reasons.extend(&earlier.reasons);
        let score = defaults::score(&reasons);
        let explanation = Explanation {
            is_junk: score >= defaults::JUNK_SCORE && !earlier.is_client_excused,
            reasons,
            ..Explanation::default()
        };
        observation.span.record("spam.score", score);
        observation.decided(verdict(&explanation));
        explanation
    }
}

/// Whether the operator allows the sender or the client. Loopback is in `allow_networks` by default, but
/// may be a proxy.
fn is_exempt(config: &SpamConfig, client: IpAddr, sender: &ReversePath) -> bool {
    let client = client.to_canonical();
    is_allowed(config, sender)
        || (!client.is_loopback() && postino_net::is_within(&config.allow_networks, client))
}

fn is_allowed(config: &SpamConfig, sender: &ReversePath) -> bool {
    let is_listed = |sender| config.allow_senders.iter().any(|it| it.matches(sender));
    sender.address().is_some_and(is_listed)
}

/// Whether the operator's lists excuse a forgery. A gateway's address does not: it brings everyone's mail.
fn may_forge(config: &SpamConfig, mail: &Mail) -> bool {
    match mail.client.peer {
        Peer::Other => is_exempt(config, mail.client.address.ip(), &mail.reverse_path),
        Peer::Gateway | Peer::Internal => is_allowed(config, &mail.reverse_path),
    }
}

fn verdict(explanation: &Explanation) -> Verdict {
    match explanation.is_junk {
        true => Verdict::Spam,
        false => Verdict::Pass,
    }
}

impl Stages for Session {
    fn header<'a>(&'a mut self, mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        Box::pin(async move {
            if mail.client.port == Port::Exchange
                && !is_exempt(
                    &self.check.config,
                    mail.client.address.ip(),
                    &mail.reverse_path,
                )
            {
                self.model = self.check.live.active().await;
            }
            let forged = fields(header)
                .enumerate()
                .filter(|(_, field)| field.is(SPAM_FIELD));
            Outcome {
                edits: forged.map(|(number, _)| Edit::Remove(number)).collect(),
                ..Outcome::default()
            }
        })
    }

    fn body<'a>(&'a mut self, chunk: &'a Bytes) -> Pending<'a> {
        if self.model.is_some() {
            let wanted = chunk.len().min(PREFIX_BYTES - self.body.len());
            self.body.extend_from_slice(&chunk[..wanted]);
        }
        pass()
    }

    fn end<'a>(&'a mut self, message: Message<'a>, earlier: &'a Outcome) -> Pending<'a> {
        let is_ours = message.mail.client.is_submitter() || earlier.is_internal;
        if earlier.verdict != Verdict::Spam && (is_ours || earlier.verdict != Verdict::Pass) {
            return pass();
        }
        Box::pin(async move {
            let is_on = self.model.is_some();
            let reported = is_on.then(|| self.check.live.reported(message.header, &self.body));
            let reported = reported.flatten();
            let junk_for = match is_on && self.is_judged(&message.mail.client, earlier) {
                true => earlier.resembled.clone(),
                false => Vec::new(),
            };
            let mut explanation = match self.model.take() {
                Some(model) => self.judge(&model, message, earlier).await,
                None => Explanation::default(),
            };
            if earlier.is_forged && !may_forge(&self.check.config, message.mail) {
                explanation.is_junk = true;
                explanation.reasons.insert(Reason::ForgedDomain);
            }
            if is_on && is_gtube(&self.body) {
                explanation.is_junk = true;
                explanation.reasons.insert(Reason::Gtube);
            }
            let is_filtered = explanation.is_junk;
            explanation.is_junk |= earlier.verdict == Verdict::Spam;
            if explanation.is_junk {
                explanation.reasons.extend(&earlier.reasons);
            }
            if explanation.is_junk && earlier.is_author_allowed {
                explanation.is_junk = false;
                explanation.reasons.insert(Reason::AllowedAuthor);
            }
            let Some(value) = explanation.value() else {
                return Outcome {
                    reported,
                    junk_for,
                    ..Outcome::default()
                };
            };
            let field = NewField::new(SPAM_FIELD, value.replace("; tokens=", ";\n tokens="));
            Outcome {
                edits: field.into_iter().map(Edit::Prepend).collect(),
                is_filtered,
                junk_for,
                reported,
                explanation: value,
                ..Outcome::default()
            }
        })
    }

    fn reset(&mut self) {
        (self.model, self.body) = (None, Vec::new());
    }

    fn memory(&self) -> usize {
        self.body.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_allowed_network_is_exempt_unless_it_is_loopback() {
        let mut config = SpamConfig::default();
        config.allow_networks.push("192.0.2.0/24".parse().unwrap());
        let exempt = ["192.0.2.7", "198.51.100.7", "127.0.0.1"]
            .map(|client| is_exempt(&config, client.parse().unwrap(), &ReversePath::Null));
        assert_eq!(exempt, [true, false, false]);
    }
}
