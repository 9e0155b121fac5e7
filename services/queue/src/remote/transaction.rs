//! One transaction: a letter goes over a session, and each recipient gets a result.

use bytes::Bytes;
use futures::StreamExt;
use postino_client::Stopwatch;
use postino_proto::mail::v1::DelayStep;
use postino_smtp::Internationalized;
use postino_smtp::client::Letter;
use postino_types::{EnhancedStatus, Recipient, Reply};
use tokio::time::Instant;
use tracing::Span;

use super::conversion::Content;
use super::course::{Failure, Verdict};
use super::handover::transfer_expired;
use super::pushback::Pushback;
use super::session::{Session, Step};
use super::signing::NotSigned;
use super::verdicts::lost;
use super::{Parcel, Remote};
use crate::delay::from_store;
use crate::lease::Tenure;
use crate::ports::CallError;
use crate::work::result::RecipientResult;

/// What is said of a letter that is not what was accepted.
const NOT_WHOLE: &str = "the message cannot be read completely";

/// What came of a transaction.
pub(super) enum Transacted {
    /// A result for each recipient, and the session if it can be used again.
    Done {
        /// The results, in the order of the parcel.
        verdicts: Vec<Verdict>,
        /// Ready for another letter.
        session: Option<Box<Session>>,
        /// Set if the site can learn from a recipient's failure.
        pushback: Option<Pushback>,
    },
    /// The server certainly took nothing and would not go on: another host may.
    NotBegun(Failure),
    /// We broke it off before the final dot, for a reason that is not the server's.
    BrokenOff,
}

impl Remote {
    /// Sends a letter over a session that is ready.
    pub(super) async fn transact(
        &self,
        mut session: Session,
        parcel: &Parcel,
        tenure: &Tenure,
    ) -> Transacted {
        if let Some(version) = session.tls_version() {
            // The number alone, by the semantic conventions.
            let number = version.trim_start_matches("TLSv");
            Span::current().record("tls.protocol.version", number);
        }
        Stopwatch::step(DelayStep::Signing);
        let content = match self.content(parcel, session.takes_eight_bit()).await {
            Ok(content) => content,
            Err(error) => {
                postino_task::spawn(session.quit());
                return unread(parcel, &error);
            }
        };
        let signed = match session.target().security.relay() {
            Some(relay) if !relay.sign => Ok(content),
            _ => self.signed(parcel, content).await,
        };
        let content = match signed {
            Ok(mut content) => {
                for fields in [&parcel.split_fields, &parcel.passage_fields] {
                    content.signatures.insert_str(0, fields);
                    content.size += fields.len() as u64;
                }
                content
            }
            Err(error) => {
                postino_task::spawn(session.quit());
                return not_signed(parcel, &error);
            }
        };
        let options = parcel.options.for_client(&parcel.recipients);
        session.begin(letter(parcel, &content), options);
        // After the content the server may have the message, so its reply is awaited in any case.
        let mut is_sent = false;
        loop {
            let step = tokio::select! {
                biased;
                () = tenure.leaving().cancelled(), if !is_sent => return Transacted::BrokenOff,
                step = session.step() => step,
            };
            match step {
                Step::Body => {
                    let sent = tokio::select! {
                        sent = self.send_body(&mut session, parcel, &content, tenure) => sent,
                        () = transfer_expired(tenure) => Err(Transacted::BrokenOff),
                    };
                    if let Err(end) = sent {
                        session.abandon();
                        return end;
                    }
                    is_sent = true;
                }
                Step::Done(report) => return self.conclude(session, parcel, report).await,
                Step::Failed(failure) => {
                    let reply = lost(session.target(), &failure.to_string());
                    return Transacted::NotBegun(Failure::ours(reply));
                }
                Step::Closed => {
                    let reply = lost(session.target(), "the connection was closed");
                    return Transacted::NotBegun(Failure::ours(reply));
                }
                Step::Ready => {}
            }
        }
    }

    /// Streams the accepted message from the spool. The final dot is asked for only if the letter
    /// is whole and the tenure holds: after it, the letter is the server's. If the session ends, the
    /// next step tells how; an error is what came of the transaction otherwise.
    #[expect(
        clippy::result_large_err,
        reason = "a copy is cheap beside the network call"
    )]
    async fn send_body(
        &self,
        session: &mut Session,
        parcel: &Parcel,
        content: &Content,
        tenure: &Tenure,
    ) -> Result<(), Transacted> {
        let unread = |error: CallError| unread(parcel, &error);
        let mut writer = content.writer();
        Stopwatch::step(DelayStep::Data);
        let mut chunks = from_store(self.body(parcel)).await.map_err(unread)?;
        if !content.signatures.is_empty() && !session.body(content.signatures.as_bytes()).await {
            return Ok(());
        }
        let mut sent = 0;
        while let Some(chunk) = from_store(chunks.next()).await {
            let chunk: Bytes = chunk.map_err(unread)?;
            sent += chunk.len() as u64;
            let Ok(piece) = writer.next(chunk) else {
                broken_off(parcel, "the conversion failed during transfer");
                return Err(damaged(parcel, NOT_WHOLE));
            };
            if !session.body(&piece).await {
                return Ok(());
            }
        }
        if !session.body(&writer.finish()).await {
            return Ok(());
        }
        if sent != parcel.size {
            broken_off(
                parcel,
                "the spool returned a different length than the message has",
            );
            return Err(damaged(parcel, NOT_WHOLE));
        }
        if !tenure.is_acknowledged().await {
            return Err(Transacted::BrokenOff);
        }
        if !tenure.holds(Instant::now()) {
            return Err(broken_off(parcel, "the lease has expired"));
        }
        session.finish_body();
        Ok(())
    }
}

fn letter(parcel: &Parcel, content: &Content) -> Letter {
    let mut addresses = parcel.recipients.iter().map(|(_, address)| address);
    let beyond_ascii = addresses.any(|address| address.needs_smtputf8())
        || parcel
            .reverse_path
            .address()
            .is_some_and(|address| address.needs_smtputf8());
    Letter {
        reverse_path: parcel.reverse_path.clone(),
        recipients: parcel
            .recipients
            .iter()
            .map(|(_, address)| Recipient::Address(address.clone()))
            .collect(),
        size: content.size,
        body: content.kind,
        // Without SMTPUTF8 from the sender, a header in UTF-8 is eight-bit data like any other.
        internationalized: match beyond_ascii || parcel.options.utf8_header {
            true => Internationalized::Yes,
            false => Internationalized::No,
        },
    }
}

fn broken_off(parcel: &Parcel, why: &str) -> Transacted {
    tracing::warn!(queue_id = %parcel.id, why, "a message was not sent completely");
    Transacted::BrokenOff
}

/// A store that is away will be back in a moment; one that cannot read the letter has to be mended.
fn unread(parcel: &Parcel, error: &CallError) -> Transacted {
    let end = broken_off(parcel, &error.to_string());
    match error {
        CallError::Refused(_) => {
            let indexes = parcel.recipients.iter().map(|(index, _)| *index);
            unsendable(indexes.map(RecipientResult::unread).collect())
        }
        CallError::Unavailable(_) | CallError::LeaseLost => end,
    }
}

/// A message that should be signed is deferred, never sent unsigned.
fn not_signed(parcel: &Parcel, error: &NotSigned) -> Transacted {
    match error {
        NotSigned::Message(error) => unread(parcel, error),
        NotSigned::Keys(error) => {
            let why = format!("the message cannot be signed: {error}");
            let end = broken_off(parcel, &why);
            match error {
                CallError::Refused(_) => damaged(parcel, &why),
                CallError::Unavailable(_) | CallError::LeaseLost => end,
            }
        }
    }
}

/// No host can get the letter. That counts as an attempt, so that it waits longer and longer; and so that
/// it comes back in the end, unless it is only unread.
fn damaged(parcel: &Parcel, why: &str) -> Transacted {
    let reply = Reply::new(451, EnhancedStatus::temporary(3, 0), why);
    unsendable(parcel.all(&reply, ""))
}

fn unsendable(results: Vec<RecipientResult>) -> Transacted {
    Transacted::Done {
        verdicts: results.into_iter().map(Verdict::Final).collect(),
        session: None,
        pushback: None,
    }
}
