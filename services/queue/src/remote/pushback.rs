//! Recognises refusals that concern the site's limits, and not one message or recipient.

use postino_smtp::client::{Outcome as Told, RecipientReport, Report, SessionFailure, Stage};
use postino_types::{Permanence, Reply, ReplyClass, ReversePath};

use super::session::SessionError;
use crate::remote::sites::Refusal;

/// A refusal that the site's feedback learns from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pushback {
    pub(super) refusal: Refusal,
    /// The server's own reply, or else why there is no connection.
    pub(super) reply: Reply,
}

impl Pushback {
    /// For a connection that did not become a session. `ours` describes a failure without a reply.
    pub(super) fn of_opening(error: &SessionError, ours: &Reply) -> Option<Self> {
        match error {
            SessionError::Failed(SessionFailure::Refused {
                stage: Stage::Greeting | Stage::Hello,
                reply,
            }) => match class(reply) {
                ReplyClass::Rate => Some(Self::new(Refusal::Rate { data_sent: false }, reply)),
                ReplyClass::Greylisting => None,
                class => (class == ReplyClass::TooManyConnections || reply.code() == 421)
                    .then(|| Self::new(Refusal::Connection, reply)),
            },
            _ => error
                .is_unreachable()
                .then(|| Self::new(Refusal::Connection, ours)),
        }
    }

    /// For a transaction. Except for a rate, all recipients were refused before any data was sent.
    pub(super) fn of_transaction(report: &Report, sender: &ReversePath) -> Option<Self> {
        let of = |told: &RecipientReport| Self::of_recipient(told, sender);
        let mut all = report.recipients.iter().map(of);
        if let Some(rate) = all.clone().flatten().find(Self::is_rate) {
            return Some(rate);
        }
        let first = all.next()??;
        all.all(|other| other.is_some()).then_some(first)
    }

    fn of_recipient(told: &RecipientReport, sender: &ReversePath) -> Option<Self> {
        let Told::Refused(reply) = &told.outcome else {
            return None;
        };
        if reply.failure() != Some(Permanence::Temporary) {
            return None;
        }
        let refusal = match (class(reply), told.stage) {
            (ReplyClass::Greylisting | ReplyClass::FullMailbox, _) => return None,
            (ReplyClass::Rate, Stage::Mail) if names(reply, sender) => Refusal::Sender,
            (ReplyClass::Rate, stage) => Refusal::Rate {
                data_sent: stage == Stage::EndOfData,
            },
            // Postfix delays its refusals of the client until RCPT.
            (ReplyClass::TooManyConnections, Stage::Mail | Stage::Rcpt) => Refusal::Connection,
            (ReplyClass::SessionFull, Stage::Rcpt) | (_, Stage::Mail) => Refusal::Sender,
            _ => return None,
        };
        Some(Self::new(refusal, reply))
    }

    fn new(refusal: Refusal, reply: &Reply) -> Self {
        let reply = reply.clone();
        Self { refusal, reply }
    }

    pub(super) fn is_rate(&self) -> bool {
        matches!(self.refusal, Refusal::Rate { .. })
    }

    /// Whether the server says that the connection has carried its last message.
    pub(super) fn is_session_full(&self) -> bool {
        class(&self.reply) == ReplyClass::SessionFull
    }
}

fn class(reply: &Reply) -> ReplyClass {
    ReplyClass::of(&reply.to_string())
}

/// Whether the reply quotes the sender's address.
fn names(reply: &Reply, sender: &ReversePath) -> bool {
    let address = sender.address();
    address.is_some_and(|address| reply.to_string().contains(&address.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_concerns_the_site_the_sender_or_neither() {
        use Refusal::{Connection, Rate, Sender};
        use Stage::{EndOfData, Mail, Rcpt};
        let sender: ReversePath = "bob@example.org".parse().expect("valid");
        let of = |replies: &[(Stage, u16, &str)]| {
            let told = |&(stage, code, text): &(Stage, u16, &str)| RecipientReport {
                stage,
                outcome: Told::Refused(Reply::plain(code, text)),
            };
            let recipients = replies.iter().map(told).collect();
            Pushback::of_transaction(&Report { recipients }, &sender).map(|it| it.refusal)
        };
        let rate = |data_sent| Some(Rate { data_sent });
        for (stage, code, text, expected) in [
            (Mail, 451, "4.7.650 rate limited", rate(false)),
            (EndOfData, 421, "4.7.28 unusual rate", rate(true)),
            (Mail, 451, "4.7.652 no", Some(Connection)),
            (Mail, 421, "4.7.0 sender rate limited", Some(Sender)),
            (Mail, 421, "<bob@example.org> is rate limited", Some(Sender)),
            (Mail, 451, "greylisted", None),
            (Mail, 550, "rate limited", None),
            (Rcpt, 450, "4.2.1 rate limited", None),
            (EndOfData, 451, "too many connections", None),
        ] {
            assert_eq!(of(&[(stage, code, text)]), expected, "{text}");
        }
        let unknown = (Rcpt, 550, "no such user");
        assert_eq!(of(&[unknown, (Rcpt, 450, "slow down")]), rate(false));
        assert_eq!(of(&[(Rcpt, 450, "too many connections"), unknown]), None);
        assert_eq!(of(&[]), None);
    }
}
