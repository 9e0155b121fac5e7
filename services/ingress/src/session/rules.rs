//! Reads the mail flow rules for [`decide`], and records their matches.

use bytes::Bytes;
use postino_message::{Structure, WinmailFiles};
use postino_proto::mail::v1::Envelope;
use postino_proto::probe;
use postino_rules::{Decision as Ruling, Message, Prepared, Stage};
use postino_types::Reply;
use tracing::Span;

use super::Session;
use crate::copies::{Arrival, Copies, Decision, decide};

/// What the rules see of a message, as the checks have left it.
pub(super) struct Content<'a> {
    pub(super) structure: &'a Structure,
    /// The fields that checks add above the header.
    pub(super) top: &'a [u8],
    pub(super) part_headers: Vec<Bytes>,
    pub(super) winmail: WinmailFiles,
    /// The header and the rest, if the message is in memory.
    pub(super) whole: Option<[&'a [u8]; 2]>,
}

impl Content<'_> {
    fn evaluate(&self, rules: &Prepared, envelope: &mut Envelope) -> Ruling {
        let content = match self.whole {
            Some(whole) if postino_rules::has_encoded_messages(self.structure) => whole.concat(),
            _ => Vec::new(),
        };
        let message = Message::new(self.structure)
            .with_top(self.top)
            .with_content(&content)
            .with_winmail(&self.winmail)
            .with_part_headers(&self.part_headers);
        rules.decide(envelope, &message)
    }
}

impl Session {
    /// Fails if the rules cannot be read, or reject every copy.
    pub(super) async fn decide_with_rules(
        &self,
        mut envelope: Envelope,
        copies: Copies,
        arrival: Arrival<'_>,
        content: Content<'_>,
        span: &Span,
    ) -> Result<Decision, Reply> {
        let store = &self.server.clients.store;
        let is_exempt = self.is_probe() && probe::is_only_recipient(&envelope.recipients);
        let rules = match store.cached_global_rules().await.map(|it| it.is_some()) {
            Ok(true) if !is_exempt => {
                Box::pin(postino_rules::prepare(store, &mut envelope, Stage::Arrival)).await
            }
            read => read.map(|_| None),
        };
        let rules = rules.map_err(|error| {
            tracing::warn!(%error, "the mail flow rules cannot be read");
            self.fail(format_args!("the mail flow rules cannot be read: {error}"))
        })?;
        let rules = rules.map(|rules| move |to: &mut Envelope| content.evaluate(&rules, to));
        let mut decision = decide(envelope, copies, arrival, rules);
        let ruling = &mut decision.ruling;
        if !ruling.matches.is_empty() {
            self.server.metrics.rules.count(ruling);
            span.record("mail.rules", postino_rules::names(&ruling.matches));
            self.track_rules(std::mem::take(&mut ruling.matches));
        }
        let refusal = ruling.refusal.take();
        refusal.map_or(Ok(decision), Err)
    }
}
