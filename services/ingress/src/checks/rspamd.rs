//! Content filtering with rspamd.
//!
//! A small message goes to rspamd at the end of data, so that a slow client cannot occupy rspamd's
//! connection. A larger one is streamed to it while it arrives.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use postino_message::{Field, fields};
use postino_rspamd::{Action, Endpoint, Envelope, Error, Report, Scan};
use postino_types::{Domain, EnhancedStatus, QueueId, Reply};

use super::{
    Check, Client, Edit, Mail, Message, NewField, Outcome, Pending, Stages, Verdict, pass,
};
use crate::inbound::Inbound;
use crate::spam::client_dns::{ClientDns, ClientName};
use crate::spam::config::{OnFailure, RspamdConfig};
use crate::spam::observer::Observer;
use crate::spam::reasons::Reason;
use crate::waiting::Waiting;

/// The bytes that are collected before they are sent.
const BATCH: usize = 128 << 10;
/// The most symbols in `X-Spam-Status`.
const MAX_SYMBOLS: usize = 100;

pub(super) struct Rspamd {
    pub(super) endpoint: Endpoint,
    pub(super) config: RspamdConfig,
    pub(super) inbound: Arc<Inbound>,
    pub(super) hostname: Domain,
    pub(super) dns: ClientDns,
    pub(super) observer: Observer,
}

impl Check for Arc<Rspamd> {
    fn open(&self, _: &Client) -> Option<Box<dyn Stages>> {
        Some(Box::new(Session {
            check: Self::clone(self),
            client_name: ClientName::default(),
            recipients: Vec::new(),
            upload: None,
        }))
    }
}

struct Session {
    check: Arc<Rspamd>,
    client_name: ClientName,
    recipients: Vec<String>,
    upload: Option<Box<Upload>>,
}

/// A message on its way to rspamd.
struct Upload {
    mail: Mail,
    size: u64,
    batch: BytesMut,
    /// `Ok(None)` until the first batch is sent, and for a message that is too large.
    scan: Result<Option<Scan>, Error>,
}

impl Session {
    async fn take(&mut self, bytes: &[u8]) {
        let Some(upload) = &mut self.upload else {
            return;
        };
        upload.size += bytes.len() as u64;
        if upload.size > self.check.config.max_size.get() {
            (upload.scan, upload.batch) = (Ok(None), BytesMut::new());
        } else if upload.scan.is_ok() {
            upload.batch.extend_from_slice(bytes);
            if upload.batch.len() >= BATCH {
                let _waiting = Waiting::for_filter("rspamd");
                self.send_batch(None).await;
            }
        }
    }

    async fn send_batch(&mut self, queue_id: Option<QueueId>) {
        let Some(upload) = self.upload.as_deref_mut() else {
            return;
        };
        let Ok(scan) = &mut upload.scan else {
            return;
        };
        let scan = scan.get_or_insert_with(|| {
            let (client, check) = (&upload.mail.client, &self.check);
            let sender = upload.mail.reverse_path.address().map(ToString::to_string);
            let queue_id = queue_id.map(|id| id.to_string());
            let envelope = Envelope {
                client: client.address.ip(),
                client_name: match &self.client_name {
                    ClientName::Confirmed(name) => Some(name.as_str()),
                    ClientName::Missing => Some("unknown"),
                    ClientName::Unchecked => None,
                },
                helo: &client.helo,
                sender: sender.as_deref().unwrap_or_default(),
                recipients: &self.recipients,
                user: client.user.as_ref().map(|(_, address)| address.as_str()),
                queue_id: queue_id.as_deref(),
                server_name: check.hostname.as_str(),
            };
            Scan::start(&check.endpoint, &envelope, check.config.timeout.get())
        });
        if let Err(error) = scan.send(std::mem::take(&mut upload.batch).freeze()).await {
            upload.scan = Err(error);
        }
    }

    /// The report; `None` if the message is too large to scan.
    async fn finish(&mut self, queue_id: QueueId) -> Result<Option<Report>, Error> {
        let _waiting = Waiting::for_filter("rspamd");
        let max_size = self.check.config.max_size.get();
        if self
            .upload
            .as_ref()
            .is_some_and(|upload| upload.size <= max_size)
        {
            self.send_batch(Some(queue_id)).await;
        }
        match self.upload.take().map_or(Ok(None), |upload| upload.scan)? {
            Some(scan) => scan.finish().await.map(Some),
            None => Ok(None),
        }
    }
}

impl Stages for Session {
    fn reason(&self) -> Option<Reason> {
        Some(Reason::Rspamd)
    }

    fn connect<'a>(&'a mut self, client: &'a Client) -> Pending<'a> {
        Box::pin(async move {
            self.client_name = self.check.dns.name(client).await;
            Outcome::default()
        })
    }

    fn rcpt<'a>(&'a mut self, _: &'a Mail, recipient: &'a str) -> Pending<'a> {
        if self.recipients.len() < Envelope::MAX_RECIPIENTS {
            self.recipients.push(recipient.to_owned());
        }
        pass()
    }

    fn header<'a>(&'a mut self, mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        self.upload = Some(Box::new(Upload {
            mail: mail.clone(),
            size: 0,
            batch: BytesMut::new(),
            scan: Ok(None),
        }));
        Box::pin(async move {
            self.take(header).await;
            self.take(b"\r\n").await;
            Outcome::default()
        })
    }

    fn body<'a>(&'a mut self, chunk: &'a Bytes) -> Pending<'a> {
        Box::pin(async move {
            self.take(chunk).await;
            Outcome::default()
        })
    }

    fn end<'a>(&'a mut self, message: Message<'a>, _: &'a Outcome) -> Pending<'a> {
        Box::pin(async move {
            let check = Arc::clone(&self.check);
            let observation = check.observer.start("rspamd");
            let forged = fields(message.header)
                .enumerate()
                .filter(|(_, field)| is_ours(field));
            let mut outcome = Outcome::default();
            outcome
                .edits
                .extend(forged.map(|(number, _)| Edit::Remove(number)));
            match self.finish(message.queue_id).await {
                Ok(Some(report)) => {
                    observation.span.record("spam.score", report.score);
                    let client = &message.mail.client;
                    let mut decided = verdict(&report, client);
                    if matches!(report.action, Action::Quarantine) {
                        (decided, outcome.quarantine) =
                            super::quarantine::decide(&check.inbound, client, "rspamd", decided);
                    }
                    outcome.verdict = observation.decided(decided);
                    if !client.is_submitter() {
                        outcome
                            .edits
                            .extend(status_fields(&report, &outcome.verdict));
                    }
                }
                Ok(None) if check.config.on_failure == OnFailure::Accept => observation.skipped(),
                Ok(None) => outcome.verdict = observation.decided(too_large(&check.config)),
                Err(error) => outcome.verdict = observation.failed(error, check.config.on_failure),
            }
            outcome
        })
    }

    fn reset(&mut self) {
        self.recipients = Vec::new();
        self.upload = None;
    }

    fn memory(&self) -> usize {
        self.upload.as_ref().map_or(0, |upload| match upload.scan {
            // One batch is being collected, one is queued, and one is being written.
            Ok(Some(_)) => 3 * BATCH,
            _ => upload.batch.len(),
        })
    }
}

/// Whether a field looks like a scan result, which a mail client's rules may trust.
fn is_ours(field: &Field<'_>) -> bool {
    let name = field.name.to_ascii_lowercase();
    let prefixes: [&[u8]; 3] = [b"x-spam-", b"x-spamd-", b"x-rspamd-"];
    name == b"x-spam" || prefixes.iter().any(|prefix| name.starts_with(prefix))
}

/// A retry would be as large, so the refusal is permanent (RFC 1870 section 6.3).
fn too_large(config: &RspamdConfig) -> Verdict {
    let limit = config.max_size.get();
    let text =
        format!("The message is too large for the content filter, whose limit is {limit} bytes");
    Verdict::Refuse(Reply::new(552, EnhancedStatus::permanent(3, 4), text))
}

fn verdict(report: &Report, client: &Client) -> Verdict {
    let text = |default: &str| -> String {
        let text = report.smtp_message.as_deref().unwrap_or(default);
        text.chars().filter(char::is_ascii).take(400).collect()
    };
    match (report.action, client.is_submitter()) {
        (Action::SoftReject, _) => {
            let status = EnhancedStatus::temporary(7, 1);
            Verdict::Defer(Reply::new(451, status, text("Try again later")))
        }
        // Junk would not stop a user's message to other servers, and the user should learn of it.
        (Action::Reject, _) | (Action::Quarantine | Action::Discard, true) => {
            let status = EnhancedStatus::permanent(7, 1);
            Verdict::Refuse(Reply::new(
                554,
                status,
                text("The message was rejected as spam"),
            ))
        }
        (Action::Discard, false) => Verdict::Discard,
        (Action::AddHeader | Action::RewriteSubject | Action::Quarantine, false) => Verdict::Spam,
        (Action::AddHeader | Action::RewriteSubject, true)
        | (Action::None | Action::Greylist, _) => Verdict::Pass,
    }
}

fn status_fields(report: &Report, verdict: &Verdict) -> impl Iterator<Item = Edit> + use<> {
    let is_spam = *verdict == Verdict::Spam;
    let score = format!("{:.2}", report.score);
    let mut status = format!("{}, score={score}", if is_spam { "Yes" } else { "No" });
    let symbols = report
        .symbols
        .iter()
        .filter(|name| name.len() <= 100 && name.is_ascii());
    for (number, symbol) in symbols.take(MAX_SYMBOLS).enumerate() {
        status.push_str(match number {
            0 => "\n tests=",
            _ if number % 3 == 0 => ",\n ",
            _ => ",",
        });
        status.push_str(symbol);
    }
    let fields = [
        NewField::new("X-Spam-Flag", "YES").filter(|_| is_spam),
        NewField::new("X-Spam-Score", score),
        NewField::new("X-Spam-Status", status),
    ];
    fields.into_iter().flatten().map(Edit::Prepend)
}
