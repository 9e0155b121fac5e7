//! Reads from a refusal what it says, and whom it concerns at first sight.

use postino_scheduler::site::{Kind, Refusal};
use postino_smtp::client::{Outcome as Told, RecipientReport, SessionFailure, Stage};
use postino_types::{EmailAddress, Permanence, Reply, ReplyClass, ReversePath, Scope};

use super::Parcel;
use super::session::SessionError;

/// A failure that the site learns from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pushback {
    pub(super) kind: Kind,
    pub(super) scope: Scope,
    /// The server's own reply, or else why there is none.
    pub(super) reply: Reply,
    /// Of the server's own words, without our text around them. `Other` if it said nothing.
    pub(super) class: ReplyClass,
    /// The recipients that got it. Empty if no transaction began.
    pub(super) recipients: Vec<EmailAddress>,
}

/// The first guess at the scope of a failure in a transaction.
pub(super) fn scope_at(stage: Stage) -> Scope {
    match stage {
        Stage::Mail => Scope::Sender,
        Stage::Rcpt => Scope::Recipient,
        _ => Scope::Message,
    }
}

/// The scope that a reply names itself. By default, Postfix refuses a client or a sender only at RCPT.
pub(super) fn named_scope(reply: &Reply) -> Option<Scope> {
    const PHRASES: [(&str, Scope); 3] = [
        ("Client host ", Scope::Source),
        ("Helo command rejected", Scope::Source),
        ("Sender address rejected", Scope::Sender),
    ];
    let text = reply.lines().first()?;
    let found = PHRASES.iter().find(|(phrase, _)| text.contains(phrase));
    found.map(|(_, scope)| *scope)
}

impl Pushback {
    /// For a failure without a class.
    pub(super) fn new(kind: Kind, scope: Scope, reply: &Reply) -> Self {
        Self {
            kind,
            scope,
            reply: reply.clone(),
            class: ReplyClass::Other,
            recipients: Vec::new(),
        }
    }

    /// For a connection that did not become a session. `ours` describes a failure without a reply.
    pub(super) fn of_opening(error: &SessionError, ours: &Reply) -> Option<Self> {
        let SessionError::Failed(SessionFailure::Refused {
            stage: Stage::Greeting | Stage::Hello,
            reply,
        }) = error
        else {
            return error
                .is_unreachable()
                .then(|| Self::new(Kind::Connection, Scope::Host, ours));
        };
        // A refused session only defers, so a 5xx reply is read like a temporary one.
        if reply.failure() == Some(Permanence::Permanent) {
            let class = ReplyClass::of(&format!("451 {reply}"));
            return Some(Self {
                class,
                ..Self::new(Kind::NoSession, Scope::Source, ours)
            });
        }
        let class = class(reply);
        let (kind, reply) = match class {
            ReplyClass::Rate => (Kind::ClientRate, reply),
            ReplyClass::Greylisting => return None,
            class if class == ReplyClass::TooManyConnections || reply.code() == 421 => {
                (Kind::Connection, reply)
            }
            _ => (Kind::NoSession, ours),
        };
        Some(Self {
            class,
            ..Self::new(kind, Scope::Source, reply)
        })
    }

    /// For a transaction: a rate, or else the last failure. `lost` describes one without a reply.
    pub(super) fn of_transaction<'a>(
        reports: impl Iterator<Item = (&'a EmailAddress, &'a RecipientReport)>,
        sender: &ReversePath,
        lost: impl Fn(&str) -> Reply,
    ) -> Option<Self> {
        let of = |told: &RecipientReport| match &told.outcome {
            Told::Delivered(_) => None,
            Told::Refused(reply) => Self::of_reply(reply, told.stage, sender),
            Told::Lost(why) | Told::Unknown(why) => {
                Some(Self::new(Kind::Dropped, scope_at(told.stage), &lost(why)))
            }
        };
        let all: Vec<_> = reports
            .filter_map(|(address, told)| Some((address, of(told)?)))
            .collect();
        let (_, chosen) = all.iter().max_by_key(|(_, it)| it.is_rate())?;
        let alike = all.iter().filter(|(_, it)| it.kind == chosen.kind);
        Some(Self {
            recipients: alike.map(|(address, _)| (*address).clone()).collect(),
            ..chosen.clone()
        })
    }

    fn of_reply(reply: &Reply, stage: Stage, sender: &ReversePath) -> Option<Self> {
        if reply.failure() != Some(Permanence::Temporary) {
            return None;
        }
        let closing = (reply.code() == 421).then_some(Kind::Closing);
        let class = class(reply);
        let kind = match (class, stage) {
            (ReplyClass::TooManyConnections, _) if reply.to_string().contains("mailbox") => {
                closing?
            }
            (ReplyClass::TooManyConnections, _) => Kind::Connection,
            (ReplyClass::Greylisting | ReplyClass::FullMailbox, _) => closing?,
            (ReplyClass::Rate, Stage::Mail) if names(reply, sender) => Kind::Sender,
            (ReplyClass::Rate, Stage::Mail) => Kind::ClientRate,
            (ReplyClass::Rate, _) if ReplyClass::is_client_rate(&reply.to_string()) => {
                Kind::ClientRate
            }
            (ReplyClass::Rate, _) => Kind::Rate,
            (_, Stage::Mail) => Kind::Sender,
            (ReplyClass::SessionFull, _) => Kind::Closing,
            _ => closing?,
        };
        // The rule may still depend on the recipient, so the wording sets no limit.
        let named = named_scope(reply).filter(|_| kind == Kind::Closing);
        Some(Self {
            class,
            ..Self::new(kind, named.unwrap_or(scope_at(stage)), reply)
        })
    }

    pub(super) fn is_rate(&self) -> bool {
        self.kind.is_rate()
    }

    /// Whether the server says that the connection has carried its last message.
    pub(super) fn is_session_full(&self) -> bool {
        self.class == ReplyClass::SessionFull
    }

    /// Whether the host is up, and says that it gets too much.
    pub(super) fn is_overload(&self) -> bool {
        self.is_rate() || self.class == ReplyClass::TooManyConnections
    }

    /// Whether the message could have been sent without the recipient whose RCPT ended the connection.
    pub(super) fn spares_others(&self) -> bool {
        matches!(self.kind, Kind::Rate | Kind::Closing | Kind::Dropped) && !self.is_session_full()
    }

    pub(super) fn refusal(self, parcel: &Parcel) -> Refusal {
        Refusal {
            is_repeat: parcel.past.refusal == Some(self.class),
            kind: self.kind,
            scope: self.scope,
            reply: self.reply,
            sender: parcel.reverse_path.clone(),
            recipients: self.recipients,
        }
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
    fn the_wording_gives_the_kind_and_the_stage_the_scope() {
        use Kind::{ClientRate, Closing, Connection, Rate};
        use Scope::{Message, Recipient, Sender};
        use Stage::{Data, EndOfData, Mail, Rcpt};
        let sender: ReversePath = "bob@example.org".parse().expect("valid");
        let of = |stage, code, text: &str| {
            let pushback = Pushback::of_reply(&Reply::plain(code, text), stage, &sender);
            pushback.map(|it| (it.kind, it.scope))
        };
        for (stage, code, text, kind, scope) in [
            (Mail, 451, "4.7.650 rate limited", ClientRate, Sender),
            (EndOfData, 421, "4.7.28 unusual rate", ClientRate, Message),
            (Rcpt, 452, "4.4.5 Rate limit exceeded", Rate, Recipient),
            (Rcpt, 421, "4.7.1 excessive volume", Closing, Recipient),
            (Rcpt, 421, "Client host rejected", Closing, Scope::Source),
            (Rcpt, 421, "greylisted", Closing, Recipient),
            (Mail, 451, "4.7.652 no", Connection, Sender),
            (EndOfData, 432, "connection limit", Connection, Message),
            (Data, 452, "10 messages per session", Closing, Message),
            (Mail, 421, "sender rate limited", Kind::Sender, Sender),
            (Mail, 421, "bob@example.org throttled", Kind::Sender, Sender),
        ] {
            assert_eq!(of(stage, code, text), Some((kind, scope)), "{text}");
        }
        assert_eq!(of(Mail, 451, "greylisted"), None);
        assert_eq!(of(Rcpt, 451, "connection limit of this mailbox"), None);
        assert_eq!(of(Mail, 550, "rate limited"), None);
        assert_eq!(of(Rcpt, 450, "4.2.1 rate limited"), None);
    }

    #[test]
    fn a_refused_greeting_has_the_class_of_the_servers_words() {
        let ours = Reply::plain(451, "greylist.example: the server refused the session");
        for (code, text, class) in [
            (554, "blocked", ReplyClass::Policy),
            (554, "too many connections", ReplyClass::TooManyConnections),
            (450, "no", ReplyClass::Other),
        ] {
            let (stage, reply) = (Stage::Greeting, Reply::plain(code, text));
            let error = SessionError::Failed(SessionFailure::Refused { stage, reply });
            let pushback = Pushback::of_opening(&error, &ours).expect("a refusal");
            assert_eq!((pushback.kind, pushback.class), (Kind::NoSession, class));
        }
    }

    #[test]
    fn a_rate_names_only_the_recipients_that_got_it() {
        let reports = [(550, "unknown"), (450, "slow down"), (421, "bye")].map(|(code, text)| {
            let address: EmailAddress = format!("{code}@a.test").parse().expect("valid");
            let (stage, outcome) = (Stage::Rcpt, Told::Refused(Reply::plain(code, text)));
            (address, RecipientReport { stage, outcome })
        });
        let pairs = reports.iter().map(|(address, told)| (address, told));
        let pushback = Pushback::of_transaction(pairs, &ReversePath::Null, |_| unreachable!());
        assert_eq!(pushback.expect("a rate").recipients, [reports[1].0.clone()]);
    }
}
