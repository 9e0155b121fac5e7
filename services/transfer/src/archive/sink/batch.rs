//! Collects small messages into batches. One batch is committed while the next one fills.

use std::mem;
use std::time::Duration;

use postino_client::{CallError, Channel};
use postino_proto::admin::v1::imports_client::ImportsClient;
use postino_proto::store::v1::{Account, AppendBatchRequest, BatchMessage, BatchResult};
use postino_types::MailboxName;
use prost::Message;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::Request;

use super::{Key, Outcome, Rejection, Sink, failed};
use crate::AdminError;

/// Larger messages are streamed.
pub(super) const LARGEST_MESSAGE: u64 = 256 << 10;
/// Octets of a batch: below the smallest `grpc.max_message`.
const OCTETS: usize = 960 << 10;
/// Messages of a batch.
const MESSAGES: usize = 1_024;
/// How long a batch is retried, such as during an election or an account move.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The wait between attempts.
const PAUSE: Duration = Duration::from_millis(200);

/// The label and the key of a message.
type Label = (String, Option<Key>);

/// The batches for one mailbox.
pub(super) struct Batches {
    client: ImportsClient<Channel>,
    account: Account,
    mailbox: String,
    messages: Vec<BatchMessage>,
    labels: Vec<Label>,
    octets: usize,
    in_flight: Option<JoinHandle<Result<Vec<Outcome>, CallError>>>,
}

impl Batches {
    pub(super) fn new(sink: &Sink, mailbox: &MailboxName) -> Self {
        Self {
            client: sink.imports.clone(),
            account: sink.account.account,
            mailbox: mailbox.to_string(),
            messages: Vec::new(),
            labels: Vec::new(),
            octets: 0,
            in_flight: None,
        }
    }

    /// Adds a message. Returns the outcomes of an earlier batch if it had to wait for one.
    pub(super) async fn push(
        &mut self,
        message: BatchMessage,
        label: String,
        key: Option<Key>,
    ) -> Result<Vec<Outcome>, AdminError> {
        let octets = message.encoded_len();
        let mut outcomes = Vec::new();
        if self.octets + octets > OCTETS || self.messages.len() == MESSAGES {
            outcomes = self.rotate().await?;
        }
        self.octets += octets;
        self.messages.push(message);
        self.labels.push((label, key));
        Ok(outcomes)
    }

    /// Waits until everything is committed.
    pub(super) async fn flush(&mut self) -> Result<Vec<Outcome>, AdminError> {
        let mut outcomes = self.rotate().await?;
        outcomes.extend(self.rotate().await?);
        Ok(outcomes)
    }

    /// Waits for the batch in flight, then sends the collected one.
    async fn rotate(&mut self) -> Result<Vec<Outcome>, AdminError> {
        let outcomes = match self.in_flight.take() {
            Some(task) => {
                let lost = |error| Err(CallError::Unknown(format!("{error}")));
                task.await.unwrap_or_else(lost).map_err(failed)?
            }
            None => Vec::new(),
        };
        if !self.messages.is_empty() {
            let request = AppendBatchRequest {
                account: Some(self.account),
                mailbox: self.mailbox.clone(),
                messages: mem::take(&mut self.messages),
            };
            let labels = mem::take(&mut self.labels);
            self.octets = 0;
            self.in_flight = Some(tokio::spawn(send(self.client.clone(), request, labels)));
        }
        Ok(outcomes)
    }
}

/// Retrying is safe: the store knows each message by its upload id.
async fn send(
    mut client: ImportsClient<Channel>,
    batch: AppendBatchRequest,
    labels: Vec<Label>,
) -> Result<Vec<Outcome>, CallError> {
    let deadline = Instant::now() + TIMEOUT;
    let results = loop {
        let mut request = Request::new(batch.clone());
        request.set_timeout(TIMEOUT);
        match client.append_batch(request).await.map_err(CallError::from) {
            Ok(response) => break response.into_inner().results,
            Err(error) if error.is_temporary() && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => return Err(error),
        }
    };
    if results.len() != labels.len() {
        let why = "the store did not answer for every message";
        return Err(CallError::Unknown(why.to_owned()));
    }
    let outcome =
        |((message, (label, key)), result): ((BatchMessage, Label), BatchResult)| Outcome {
            label,
            key,
            size: message.content.len() as u64,
            uid: match result.uid {
                0 => Err(Rejection::of_batch(result.rejection)),
                uid => Ok(uid),
            },
        };
    let sent = batch.messages.into_iter().zip(labels);
    Ok(sent.zip(results).map(outcome).collect())
}
