//! Evaluates the mail flow rules for the messages that the queue makes: group pages, redirects, vacation
//! replies, notifications, invitations and DSNs.

use bytes::Bytes;
use futures::TryStreamExt;
use postino_message::{Limits, Scanner, Structure, WinmailFiles};
use postino_proto::mail::v1::Envelope;
use postino_rules::{Decision, Message, Stage};
use postino_types::{Flow, QueueId, Reply};
use tracing::Span;

use crate::derived::whole::{self, Reserved};
use crate::ports::{CallError, Store};
use crate::telemetry::metrics::Metrics;

/// Where the message's content is.
pub(crate) enum Source {
    /// In the spool, with this size in bytes.
    Spooled(QueueId, u64),
    Composed(Bytes),
}

/// A message's structure, the headers of its parts, its content if it has an encoded message attached, and
/// the files in its `winmail.dat`.
type Scanned = (Structure, Vec<Bytes>, Bytes, WinmailFiles, Reserved);

/// The largest message that is read into memory to decode an attached one.
const MAX_DECODED: u64 = 16 << 20;

/// Evaluates the rules for one content, which it reads at most once.
pub(crate) struct Evaluator<'a> {
    store: &'a dyn Store,
    metrics: &'a Metrics,
    source: Source,
    structure: Option<Box<Scanned>>,
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(store: &'a dyn Store, metrics: &'a Metrics, source: Source) -> Self {
        Self {
            store,
            metrics,
            source,
            structure: None,
        }
    }

    /// Writes the rules' result into the envelope. After an error the message must be deferred.
    pub(crate) async fn annotate(
        &mut self,
        envelope: &mut Envelope,
        stage: Stage<'_>,
    ) -> Result<(), CallError> {
        if let Some(decision) = Box::pin(self.decide(envelope, stage)).await?
            && !decision.matches.is_empty()
        {
            self.metrics.rules.count(&decision);
            Span::current().record("mail.rules", postino_rules::names(&decision.matches));
        }
        Ok(())
    }

    /// The reply if the rules would reject all recipients of this resolved redirect.
    pub(crate) async fn refusal(
        &mut self,
        mut envelope: Envelope,
    ) -> Result<Option<Reply>, CallError> {
        let decision = Box::pin(self.decide(&mut envelope, Stage::Resolved)).await?;
        Ok(decision.and_then(|it| it.refusal))
    }

    async fn decide(
        &mut self,
        envelope: &mut Envelope,
        stage: Stage<'_>,
    ) -> Result<Option<Decision>, CallError> {
        let Some(client) = self.store.directory() else {
            postino_rules::without_rules(envelope);
            return Ok(None);
        };
        let Some(prepared) = postino_rules::prepare(client, envelope, stage).await? else {
            return Ok(None);
        };
        if prepared.reads_message() && self.structure.is_none() {
            let scanned = scan(self.store, &self.source, envelope.flow()).await?;
            self.structure = Some(Box::new(scanned));
        }
        let message = match (&self.structure, &self.source) {
            (Some(scanned), _) => Message::new(&scanned.0)
                .with_part_headers(&scanned.1)
                .with_content(&scanned.2)
                .with_winmail(&scanned.3),
            (None, Source::Spooled(_, size)) => Message::of_size(*size),
            (None, Source::Composed(content)) => Message::of_size(content.len() as u64),
        };
        Ok(Some(prepared.decide(envelope, &message)))
    }
}

async fn scan(store: &dyn Store, source: &Source, flow: Flow) -> Result<Scanned, CallError> {
    let mut scanner = Scanner::new(Limits::default()).reading_winmail();
    match source {
        Source::Composed(content) => scanner.feed(content),
        Source::Spooled(id, _) => {
            let mut chunks = store.body(*id, 0, 0).await?;
            while let Some(chunk) = chunks.try_next().await? {
                scanner.feed(&chunk);
            }
        }
    }
    let winmail = scanner.take_winmail();
    let (structure, headers) = scanner.finish_with_headers();
    let (content, reserved) = match source {
        _ if structure.size > MAX_DECODED || !postino_rules::has_encoded_messages(&structure) => {
            (Bytes::new(), None)
        }
        Source::Composed(content) => (content.clone(), None),
        Source::Spooled(id, _) => {
            let (content, reserved) = whole::read(store, *id, flow, structure.size).await?;
            (Bytes::from(content), reserved)
        }
    };
    Ok((structure, headers, content, winmail, reserved))
}

/// Whether the cluster has any rule.
pub(crate) async fn has_rules(store: &dyn Store) -> Result<bool, CallError> {
    match store.directory() {
        Some(client) => Ok(client.cached_global_rules().await?.is_some()),
        None => Ok(false),
    }
}
