//! Mail flow rules, at the end of a message. They refuse it, or annotate its envelope for the queue.

use std::collections::HashSet;

use bytes::Bytes;
use postino_message::rewrite::HeaderEdits;
use postino_message::{Structure, WinmailFiles};
use postino_proto::mail::v1::{Assessment, Envelope, Flow, Origin, Screening, TreatmentKind};
use postino_proto::passage::Stop;
use postino_proto::probe;
use postino_rules::{Message, Stage};
use postino_types::Reply;

use super::Session;
use super::mail::Transaction;

/// What the rules have decided.
#[derive(Debug, Default)]
pub(super) struct Ruling {
    pub(super) flow: Option<Box<Flow>>,
    /// The edits that all local copies share. They are made at acceptance.
    pub(super) local_edits: Option<Box<HeaderEdits>>,
}

/// A message as the checks have left it.
pub(super) struct Arrival<'a> {
    pub(super) origin: &'a Origin,
    pub(super) assessment: &'a Assessment,
    pub(super) screening: Screening,
    pub(super) spam: bool,
    /// Why a check asks for quarantine.
    pub(super) quarantine: Option<&'a str>,
    /// The remote targets whose copies are spam that nobody else has.
    pub(super) unforwarded: &'a HashSet<String>,
    pub(super) structure: &'a Structure,
    /// The fields that checks add above the header.
    pub(super) top: &'a [u8],
    pub(super) part_headers: Vec<Bytes>,
    pub(super) winmail: WinmailFiles,
    /// The header and the rest, if the message is in memory.
    pub(super) whole: Option<[&'a [u8]; 2]>,
}

impl Session {
    fn rules_unreadable(&self, error: postino_client::CallError) -> Reply {
        tracing::warn!(%error, "the mail flow rules cannot be read");
        self.fail(format_args!("the mail flow rules cannot be read: {error}"))
    }

    /// Gives the targets their treatments, and appends the archives. Fails if all targets are rejected.
    pub(super) async fn apply_rules(
        &self,
        transaction: &mut Transaction,
        arrival: Arrival<'_>,
    ) -> Result<(), Reply> {
        let rules = self.server.clients.store.cached_global_rules().await;
        let has_rules = rules.map_err(|it| self.rules_unreadable(it))?.is_some();
        let is_exempt = self.is_probe() && probe::is_only_recipient(&transaction.targets);
        let quarantines = arrival.quarantine.is_some() || !arrival.unforwarded.is_empty();
        if !is_exempt && (has_rules || quarantines) {
            return Box::pin(self.evaluate(transaction, arrival)).await;
        }
        for target in &mut transaction.targets {
            target.paths = Vec::new();
        }
        Ok(())
    }

    async fn evaluate(
        &self,
        transaction: &mut Transaction,
        arrival: Arrival<'_>,
    ) -> Result<(), Reply> {
        let mut envelope = Envelope {
            reverse_path: transaction.reverse_path.to_string(),
            recipients: std::mem::take(&mut transaction.targets),
            origin: Some(arrival.origin.clone()),
            assessment: Some(arrival.assessment.clone()),
            screening: Some(arrival.screening),
            spam: arrival.spam,
            ..Envelope::default()
        };
        let store = &self.server.clients.store;
        let prepared = postino_rules::prepare(store, &mut envelope, Stage::Arrival).await;
        if let Some(prepared) = prepared.map_err(|it| self.rules_unreadable(it))? {
            let content = match arrival.whole {
                Some(whole) if postino_rules::has_encoded_messages(arrival.structure) => {
                    whole.concat()
                }
                _ => Vec::new(),
            };
            let message = Message::new(arrival.structure)
                .with_top(arrival.top)
                .with_content(&content)
                .with_winmail(&arrival.winmail)
                .with_part_headers(&arrival.part_headers);
            let decision = prepared.decide(&mut envelope, &message);
            self.server.metrics.rules.count(&decision);
            if !decision.matches.is_empty() {
                let names = postino_rules::names(&decision.matches);
                transaction.span.record("mail.rules", names);
            }
            self.track_rules(decision.matches);
            if let Some(reply) = decision.refusal {
                return Err(reply);
            }
        }
        if let Some(reason) = arrival.quarantine {
            postino_rules::quarantine_all(&mut envelope, reason);
        } else if !arrival.unforwarded.is_empty() {
            postino_rules::quarantine(&mut envelope, Stop::Spam.reason(), &|it| {
                !it.is_hosted() && arrival.unforwarded.contains(&it.address)
            });
        }
        let structure = arrival.structure;
        let is_header_whole = structure.root().header.len() <= structure.header.len() as u64 + 2;
        if is_header_whole {
            transaction.ruling.local_edits = take_local_edits(&mut envelope).map(Box::new);
        }
        // An account that keeps what it may not forward needs no hidden copy for its legal hold.
        for target in envelope
            .recipients
            .iter()
            .filter(|it| !envelope.is_sent_copy(it))
        {
            if let Some(local) = target.local {
                transaction.held.remove(&local.account);
            }
        }
        transaction.targets = envelope.recipients;
        transaction.ruling.flow = envelope.flow;
        Ok(())
    }
}

/// Takes the treatment from the local recipients, if it is the same for all and edits only the header. They
/// then need no child message.
fn take_local_edits(envelope: &mut Envelope) -> Option<HeaderEdits> {
    let mut local = envelope.recipients.iter().filter(|it| it.local.is_some());
    let first = local.next()?;
    let treatment = envelope.treatment_of(first)?;
    let edits = treatment.edits.as_ref()?;
    if treatment.kind() != TreatmentKind::Edit
        || !edits.footers.is_empty()
        || !edits.sender.is_empty()
        || local.any(|other| other.treatment != first.treatment)
    {
        return None;
    }
    let edits = postino_rules::header_edits(edits);
    for recipient in envelope
        .recipients
        .iter_mut()
        .filter(|it| it.local.is_some())
    {
        recipient.treatment = 0;
    }
    if !envelope.has_treatments() {
        envelope.flow.as_mut()?.treatments.clear();
    }
    Some(edits)
}
