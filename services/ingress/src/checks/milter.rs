//! One milter. Each transaction has a connection of its own, from `MAIL` to the end of data.

mod changes;
mod link;

use std::sync::Arc;

use bytes::Bytes;
use postino_message::{Field, fields};
use postino_milter::{Decision, Step};
use postino_net::{LetterMemory, LetterShare};
use postino_types::{Domain, EnhancedStatus, Reply};

use super::{Check, Client, Mail, Message, Outcome, Pending, Stages, Verdict};
use crate::inbound::Inbound;
use crate::server::Port;
use crate::spam::client_dns::{ClientDns, ClientName};
use crate::spam::config::{MilterConfig, OnFailure};
use crate::spam::observer::{Observation, Observer};
use crate::spam::reasons::Reason;
use crate::waiting::Waiting;

use changes::Changes;
use link::{Link, MilterError};

pub(super) struct Milter {
    /// Names it in a message's delay by its place in `ingress.milters`, such as `milter 1`.
    pub(super) name: String,
    pub(super) config: MilterConfig,
    pub(super) inbound: Arc<Inbound>,
    pub(super) hostname: Domain,
    /// The largest replacement body, in bytes.
    pub(super) max_body: usize,
    /// The memory for replacement bodies.
    pub(super) memory: LetterMemory,
    pub(super) dns: ClientDns,
    pub(super) observer: Observer,
}

impl Check for Arc<Milter> {
    fn open(&self, _: &Client) -> Option<Box<dyn Stages>> {
        Some(Box::new(Session {
            check: Self::clone(self),
            client_name: ClientName::default(),
            link: None,
            verdict: Verdict::Pass,
            body_memory: None,
        }))
    }
}

impl Milter {
    /// Records the milter's last word on a message.
    fn verdict(
        &self,
        observation: Observation<'_>,
        result: Result<Verdict, MilterError>,
    ) -> Verdict {
        match result {
            Ok(verdict) => observation.decided(verdict),
            Err(error) => {
                let error = format!("{}: {error}", self.config.address);
                observation.failed(error, self.config.on_failure)
            }
        }
    }
}

struct Session {
    check: Arc<Milter>,
    client_name: ClientName,
    /// `None` outside a transaction, and once the milter has decided or failed.
    link: Option<Box<Link>>,
    /// The verdict of every stage that runs without a link.
    verdict: Verdict,
    /// Held until the replacement body has been stored.
    body_memory: Option<LetterShare>,
}

impl Session {
    /// Connects, and sends the steps up to `MAIL`.
    async fn begin(&mut self, mail: &Mail) -> Result<Decision, MilterError> {
        let link = Link::open(&self.check.config).await?;
        let link = self.link.insert(Box::new(link));
        let client = &mail.client;
        let ip = client.address.ip().to_canonical().to_string();
        let (name, resolve) = match &self.client_name {
            ClientName::Confirmed(name) => (name.to_string(), "OK"),
            ClientName::Missing => (format!("[{ip}]"), "FAIL"),
            ClientName::Unchecked => (format!("[{ip}]"), "TEMP"),
        };
        let (origin, port) = (format!("{name} [{ip}]"), client.address.port().to_string());
        let daemon = match client.port {
            Port::Exchange => "smtp",
            Port::Submission => "submission",
            Port::Submissions => "submissions",
            Port::Relay => "relay",
            Port::Lmtp => "lmtp",
        };
        let connect = [
            ("j", self.check.hostname.as_str()),
            ("_", &origin),
            ("{daemon_name}", daemon),
            ("{client_addr}", &ip),
            ("{client_port}", &port),
            ("{client_name}", &name),
            ("{client_resolve}", resolve),
        ];
        let sender = mail
            .reverse_path
            .address()
            .map(ToString::to_string)
            .unwrap_or_default();
        let mut envelope = vec![("{mail_addr}", sender.as_str())];
        if let Some((_, user)) = &client.user {
            // Both mechanisms send a plain password. Milters test the macro to recognize users.
            envelope.extend([("{auth_authen}", user.as_str()), ("{auth_type}", "PLAIN")]);
        }
        let (name, address) = (name.as_str(), client.address);
        let mut decision = link.step(Step::Connect { name, address }, &connect).await?;
        if decision == Decision::Continue {
            decision = link.step(Step::Helo(&client.helo), &[]).await?;
        }
        if decision == Decision::Continue {
            decision = link.step(Step::Mail(&sender), &envelope).await?;
        }
        Ok(decision)
    }

    /// Turns the result of a stage before the end of data into its outcome.
    async fn settle(&mut self, result: Result<Decision, MilterError>) -> Outcome {
        if matches!(result, Ok(Decision::Continue)) {
            return Outcome::default();
        }
        // After the refusal of one recipient the transaction goes on.
        let goes_on = result.is_ok() && self.link.as_ref().is_some_and(|link| !link.is_done());
        let observation = self.check.observer.start("milter");
        let verdict = self.check.verdict(observation, result.map(verdict));
        if !goes_on {
            self.verdict = verdict.clone();
            if let Some(link) = self.link.take() {
                link.close().await;
            }
        }
        verdict.into()
    }
}

impl Stages for Session {
    fn reason(&self) -> Option<Reason> {
        Some(Reason::Milter)
    }

    fn connect<'a>(&'a mut self, client: &'a Client) -> Pending<'a> {
        Box::pin(async move {
            self.client_name = self.check.dns.name(client).await;
            Outcome::default()
        })
    }

    fn mail<'a>(&'a mut self, mail: &'a Mail) -> Pending<'a> {
        Box::pin(async move {
            let _waiting = Waiting::for_filter(&self.check.name);
            let result = self.begin(mail).await;
            self.settle(result).await
        })
    }

    fn rcpt<'a>(&'a mut self, _: &'a Mail, recipient: &'a str) -> Pending<'a> {
        Box::pin(async move {
            let Some(link) = &mut self.link else {
                return self.verdict.clone().into();
            };
            let _waiting = Waiting::for_filter(&self.check.name);
            let result = link
                .step(Step::Rcpt(recipient), &[("{rcpt_addr}", recipient)])
                .await;
            self.settle(result).await
        })
    }

    fn header<'a>(&'a mut self, _: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        Box::pin(async move {
            let Some(link) = &mut self.link else {
                return self.verdict.clone().into();
            };
            if self.check.config.on_failure == OnFailure::Defer
                && fields(header).any(|field| hides_content(&field))
            {
                let text = "A header field is too long for the content filter";
                let reply = Reply::new(552, EnhancedStatus::permanent(3, 4), text);
                let observation = self.check.observer.start("milter");
                (self.link, self.verdict) = (None, observation.decided(Verdict::Refuse(reply)));
                return self.verdict.clone().into();
            }
            let _waiting = Waiting::for_filter(&self.check.name);
            let mut steps = vec![Step::Data];
            let mut fields = fields(header);
            // In batches, because a header can have very many fields.
            let result = loop {
                for field in fields.by_ref().take(100) {
                    let (name, value) = (field.name, field.raw);
                    steps.push(Step::Header { name, value });
                }
                if steps.is_empty() {
                    break link.step(Step::EndOfHeader, &[]).await;
                }
                match link.steps(&std::mem::take(&mut steps)).await {
                    Ok(Decision::Continue) => {}
                    result => break result,
                }
            };
            self.settle(result).await
        })
    }

    fn body<'a>(&'a mut self, chunk: &'a Bytes) -> Pending<'a> {
        Box::pin(async move {
            let Some(link) = &mut self.link else {
                return self.verdict.clone().into();
            };
            let _waiting = Waiting::for_filter(&self.check.name);
            let steps: Vec<Step<'_>> = chunk.chunks(Step::MAX_BODY).map(Step::Body).collect();
            let result = link.steps(&steps).await;
            self.settle(result).await
        })
    }

    fn end<'a>(&'a mut self, message: Message<'a>, _: &'a Outcome) -> Pending<'a> {
        Box::pin(async move {
            let Some(mut link) = self.link.take() else {
                return self.verdict.clone().into();
            };
            let _waiting = Waiting::for_filter(&self.check.name);
            let (check, client) = (&self.check, &message.mail.client);
            let observation = check.observer.start("milter");
            let memory = self
                .body_memory
                .insert(check.memory.share(client.address.ip()));
            let mut changes = Changes::new(message.header, check.max_body, memory);
            let result = link.end(&message.queue_id.to_string(), &mut changes).await;
            let (envelope_changes, reason) = link.take_requests();
            link.close().await;
            let (mut result, mut outcome) = (result.map(verdict), Outcome::default());
            if changes.is_quarantined() && matches!(result, Ok(Verdict::Pass)) {
                let (reason, otherwise) = (format!("milter: {reason}"), quarantine(client));
                let (decided, reason) =
                    super::quarantine::decide(&check.inbound, client, &reason, otherwise);
                (result, outcome.quarantine) = (Ok(decided), reason);
            }
            // The changes of a milter that has failed may be incomplete.
            if result.is_ok() {
                outcome.edits = changes.into_edits();
                outcome.envelope_changes = envelope_changes;
            }
            outcome.verdict = check.verdict(observation, result);
            outcome
        })
    }

    fn reset(&mut self) {
        (self.link, self.body_memory) = (None, None);
        self.verdict = Verdict::Pass;
    }
}

/// Whether a milter would miss the end of a field, such as the boundary in `Content-Type`. Lists of
/// recipients and of message ids get that long in wanted mail, and their end says nothing about the content.
fn hides_content(field: &Field<'_>) -> bool {
    let is_list = || {
        ["To", "Cc", "Bcc", "References"]
            .iter()
            .any(|name| field.is(name))
    };
    field.raw.len() > Step::MAX_HEADER_VALUE && !is_list()
}

fn verdict(decision: Decision) -> Verdict {
    match decision {
        Decision::Continue | Decision::Accept => Verdict::Pass,
        Decision::Discard => Verdict::Discard,
        Decision::Refuse(reply) if reply.code() < 500 => Verdict::Defer(reply),
        Decision::Refuse(reply) => Verdict::Refuse(reply),
    }
}

/// The verdict without a quarantine. Junk would not stop a user's message to other servers, so that is rejected instead.
fn quarantine(client: &Client) -> Verdict {
    match client.is_submitter() {
        true => {
            let status = EnhancedStatus::permanent(7, 1);
            Verdict::Refuse(Reply::new(550, status, "Rejected by a filter"))
        }
        false => Verdict::Spam,
    }
}
