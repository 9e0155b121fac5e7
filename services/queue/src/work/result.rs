//! The result of an attempt for one recipient, with its outcome record.

use postino_proto::legacy::{PASSED_ON, UNREAD};
use postino_proto::store::v1::{OutcomeCause, OutcomeRecord, SmtpStage};
use postino_smtp::client::Stage;
use postino_types::{EnhancedStatus, Reply, Scope};

use crate::outcome::{Decision, Outcome, Reason, status_in};

/// Octets of a reply that are kept. A host may say a megabyte to each of many recipients, and their
/// outcomes have to fit into one commit: else the letter is sent again and again.
const MAX_REPLY: usize = 1000;

/// The result of an attempt for one recipient.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RecipientResult {
    /// Index in the envelope.
    pub(crate) recipient: u32,
    pub(crate) outcome: Outcome,
    /// The reply, or our own text in its place, on one line.
    pub(crate) reply: String,
    /// The host that replied; empty for our own replies.
    pub(crate) remote: String,
    pub(crate) record: OutcomeRecord,
}

impl RecipientResult {
    /// One of our own replies, and what it stands for. A long one is cut.
    pub(crate) fn new(recipient: u32, reply: &Reply, record: impl Into<OutcomeRecord>) -> Self {
        let outcome = match reply.code() {
            200..=299 => Outcome::Delivered,
            500..=599 => Outcome::Permanent,
            _ => Outcome::Temporary,
        };
        let mut reply = reply.to_string();
        if let Some((end, _)) = reply
            .char_indices()
            .find(|(at, c)| at + c.len_utf8() > MAX_REPLY)
        {
            reply.truncate(end);
        }
        Self {
            recipient,
            outcome,
            reply,
            remote: String::new(),
            record: record.into(),
        }
    }

    /// One of our own replies, as the result of an ordinary attempt.
    pub(crate) fn ours(recipient: u32, reply: &Reply) -> Self {
        Self::new(recipient, reply, OutcomeCause::Attempted)
    }

    /// The recipient waits without an attempt, because of a pause or a limit.
    pub(crate) fn untried(recipient: u32, reason: &Reply, scope: Option<Scope>) -> Self {
        Self::new(recipient, reason, OutcomeCause::Untried).with_scope(scope)
    }

    /// There was no attempt, because the store cannot read the message.
    pub(crate) fn unread(recipient: u32) -> Self {
        let reply = Reply::new(451, EnhancedStatus::temporary(3, 0), UNREAD);
        Self::new(recipient, &reply, OutcomeCause::Unreadable)
    }

    pub(crate) fn is_unread(&self) -> bool {
        self.record.cause() == OutcomeCause::Unreadable
    }

    /// Sets the SMTP stage of a failure.
    pub(crate) fn with_stage(mut self, stage: impl Into<Option<Stage>>) -> Self {
        self.record.set_stage(match stage.into() {
            None => SmtpStage::Unspecified,
            Some(Stage::Greeting) => SmtpStage::Connect,
            Some(Stage::Hello) => SmtpStage::Helo,
            Some(Stage::StartTls) => SmtpStage::Starttls,
            Some(Stage::Auth) => SmtpStage::Auth,
            Some(Stage::Mail) => SmtpStage::Mail,
            Some(Stage::Rcpt) => SmtpStage::Rcpt,
            Some(Stage::Data) => SmtpStage::Data,
            Some(Stage::EndOfData) => SmtpStage::EndOfData,
        });
        self
    }

    /// Sets the scope of a failure.
    pub(crate) fn with_scope(mut self, scope: impl Into<Option<Scope>>) -> Self {
        let scope: Option<Scope> = scope.into();
        self.record.set_scope(scope.into());
        self
    }

    /// Notes that the next hop sends the success DSN.
    pub(crate) fn pass_dsn_on(&mut self) {
        self.record.dsn_passed_on = true;
        self.reply.push_str(PASSED_ON);
    }

    /// The record that is stored with this decision.
    pub(crate) fn record_for(&self, decision: &Decision) -> OutcomeRecord {
        let mut record = self.record.clone();
        record.expired = *decision == Decision::Bounced(Reason::Expired);
        if *decision == Decision::Delivered {
            (record.stage, record.scope) = Default::default();
        } else if let Some(status) = status_in(&self.reply) {
            record.status = status.to_string();
        }
        record
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Outcomes that were too large for a commit were never recorded.
    #[test]
    fn of_a_long_reply_the_beginning_is_kept() {
        let reply = Reply::plain(550, "é".repeat(100_000));
        let kept = RecipientResult::ours(0, &reply).reply;
        assert!(kept.starts_with("550 é"));
        assert_eq!(kept.len(), MAX_REPLY);
    }

    #[test]
    fn our_own_replies_are_results() {
        let reply = Reply::new(451, EnhancedStatus::temporary(4, 3), "DNS");
        let attempted = RecipientResult::ours(2, &reply);
        assert_eq!(
            (attempted.recipient, attempted.outcome),
            (2, Outcome::Temporary)
        );
        assert_eq!(attempted.reply, "451 4.4.3 DNS");
    }

    #[test]
    fn only_a_failure_is_stored_with_its_stage_scope_and_status() {
        let stored = |code, status, decision| {
            let result = RecipientResult::ours(0, &Reply::new(code, status, "x"));
            let result = result.with_stage(Stage::Rcpt).with_scope(Scope::Recipient);
            result.record_for(&decision)
        };
        for (code, status, reason) in [
            (550, EnhancedStatus::permanent(1, 1), Reason::Refused),
            (452, EnhancedStatus::temporary(2, 2), Reason::Expired),
        ] {
            let record = stored(code, status, Decision::Bounced(reason));
            assert_eq!(record.stage().name(), Some("rcpt"));
            assert_eq!(record.scope().name(), Some("recipient"));
            assert_eq!(record.status, status.to_string());
            assert_eq!(record.expired, code == 452);
        }
        let delivered = stored(250, EnhancedStatus::success(0, 0), Decision::Delivered);
        assert_eq!(delivered, OutcomeCause::Attempted.into());
    }
}
