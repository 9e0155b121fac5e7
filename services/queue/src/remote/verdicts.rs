//! What the end of a transaction means for each recipient, for the session and for the site.

use postino_scheduler::site::Kind;
use postino_smtp::client::{Outcome as Told, RecipientReport, Report, Stage};
use postino_telemetry::mark;
use postino_types::{EnhancedStatus, Permanence, Reply, Scope};
use tokio::time::timeout;
use tracing::Span;

use super::attempt::Target;
use super::course::{Failure, Verdict};
use super::pushback::{Pushback, named_scope, scope_at};
use super::session::{Session, Step};
use super::tls_demand::demands_tls;
use super::transaction::Transacted;
use super::{Parcel, Remote};
use crate::work::result::RecipientResult;

impl Remote {
    /// Ends a transaction with its report.
    pub(super) async fn conclude(
        &self,
        mut session: Session,
        parcel: &Parcel,
        mut report: Report,
    ) -> Transacted {
        let target = session.target();
        let limit = self.config.quit_timeout.get();
        let (stage, culprit) = session.interrupted_at().unwrap_or((Stage::Data, None));
        for told in &mut report.recipients {
            if matches!(told.outcome, Told::Lost(_)) {
                told.stage = stage;
            }
        }
        let report = &report;
        let (mut pushback, spared) = blame(report, parcel, culprit, target);
        // RFC 2920 section 3.2: a server may hold its replies back, so any RCPT may have ended the connection.
        let is_hidden = stage == Stage::Mail && session.is_pipelined() && session.messages() == 1;
        if let Some(dropped) = pushback
            .as_mut()
            .filter(|it| is_hidden && it.kind == Kind::Dropped)
        {
            dropped.scope = Scope::Recipient;
            if parcel.recipients.len() > 1 {
                record(&Span::current(), report);
                return Transacted::Done {
                    verdicts: vec![Verdict::RetryAlone; parcel.recipients.len()],
                    session: None,
                    pushback,
                };
            }
        }
        if let Some(failure) =
            not_begun(report, pushback.as_ref(), target).filter(|_| spared.is_empty())
        {
            // Awaited, so that the server does not count this connection beside the next one.
            if let Ok(Step::Ready) = timeout(limit, session.step()).await {
                Box::pin(session.quit()).await;
            }
            return Transacted::NotBegun(failure);
        }
        // Other recipients have results of their own, so these wait for the next connection.
        let full = pushback
            .as_ref()
            .filter(|it| it.is_session_full() && session.messages() > 1);
        let is_untried = |(index, address): &(u32, _)| {
            spared.contains(index) || full.is_some_and(|it| it.recipients.contains(address))
        };
        let lacks_tls = session.lacks_tls();
        let refused = report
            .recipients
            .iter()
            .filter(|it| is_content_refused(it, Permanence::Permanent))
            .count();
        // Exchange refuses the content if one recipient is unknown. LMTP answers for each recipient.
        let is_ambiguous = refused > 1 && !parcel.split_fields.is_empty() && !target.lmtp;
        let verdicts: Vec<Verdict> = parcel
            .recipients
            .iter()
            .zip(&report.recipients)
            .map(|(recipient @ &(index, _), told)| {
                match insists_on_tls(told, target).filter(|_| lacks_tls) {
                    Some(reply) => Verdict::Open(of_host(index, &reply, told)),
                    None if is_untried(recipient) => Verdict::Untried,
                    None if is_ambiguous && is_content_refused(told, Permanence::Permanent) => {
                        Verdict::RetryAlone
                    }
                    None => verdict(index, told, target),
                }
            })
            .collect();
        record(&Span::current(), report);
        let is_spent = match &pushback {
            Some(pushback) => !pushback.is_rate(),
            // A limit on messages per connection can have any wording.
            None => {
                session.messages() > 1
                    && report
                        .recipients
                        .iter()
                        .any(|it| is_content_refused(it, Permanence::Temporary))
            }
        };
        if is_spent
            || report.recipients.iter().any(|told| {
                wants_login(told, target).is_some()
                    || (lacks_tls && insists_on_tls(told, target).is_some())
            })
        {
            // The login may have expired, or TLS may work now: a new connection tries both again.
            return Transacted::Done {
                verdicts,
                session: None,
                pushback,
            };
        }
        // After a refusal the server's transaction is reset first.
        let session = match timeout(limit, session.step()).await {
            Ok(Step::Ready) => Some(Box::new(session)),
            _ => None,
        };
        Transacted::Done {
            verdicts,
            session,
            pushback,
        }
    }
}

/// Whether the host accepted the recipient, and then refused the message in this way.
fn is_content_refused(told: &RecipientReport, how: Permanence) -> bool {
    matches!(told.stage, Stage::Data | Stage::EndOfData)
        && matches!(&told.outcome, Told::Refused(reply) if reply.failure() == Some(how))
}

/// What the host said, of a recipient that it refused if there is one.
fn record(span: &Span, report: &Report) {
    let told = || report.recipients.iter().map(|told| &told.outcome);
    let taken = told().all(|outcome| matches!(outcome, Told::Delivered(_)));
    let refusal = told().find(|outcome| matches!(outcome, Told::Refused(_)));
    let mut outcome = "deferred";
    if let Some(Told::Delivered(reply) | Told::Refused(reply)) = refusal.or_else(|| told().next()) {
        mark::reply(span, reply);
        if reply.code() >= 500 {
            outcome = "refused";
        }
    }
    match taken {
        true => {
            span.record("mail.outcome", "delivered");
        }
        false => {
            span.record("mail.outcome", outcome);
            mark::failed(span, "not delivered");
        }
    }
}

/// What the site learns, and the recipients that failed only because RCPT number `culprit` ended the connection.
fn blame(
    report: &Report,
    parcel: &Parcel,
    culprit: Option<usize>,
    target: &Target,
) -> (Option<Pushback>, Vec<u32>) {
    let all = || parcel.recipients.iter().zip(&report.recipients);
    let without = |spared: &[u32]| {
        let others = all().filter(|((index, _), _)| !spared.contains(index));
        let others = others.map(|((_, address), told)| (address, told));
        Pushback::of_transaction(others, &parcel.reverse_path, |why| lost(target, why))
    };
    let culprit = culprit.and_then(|place| all().nth(place));
    // After a refused MAIL, the replies to pipelined RCPT commands mean nothing.
    if let Some((culprit, end)) = culprit.filter(|(_, end)| end.stage == Stage::Rcpt) {
        let spared = all().filter(|(recipient, told)| *recipient != culprit && *told == end);
        let spared: Vec<u32> = spared.map(|((index, _), _)| *index).collect();
        if let Some(pushback) = without(&spared).filter(Pushback::spares_others) {
            return (Some(pushback), spared);
        }
    }
    (without(&[]), Vec::new())
}

/// The reason, if all recipients failed alike, the server certainly took nothing, and the connection is of
/// no more use.
fn not_begun(report: &Report, pushback: Option<&Pushback>, target: &Target) -> Option<Failure> {
    let pushback = pushback.filter(|it| it.recipients.len() == report.recipients.len())?;
    let told = report.recipients.last()?;
    let is_about_connection = pushback.kind == Kind::Connection || pushback.is_session_full();
    let reply = pushback.reply.clone();
    let failure = match pushback.kind {
        _ if told.stage == Stage::EndOfData && !is_about_connection => return None,
        Kind::Rate | Kind::ClientRate if reply.code() != 421 => return None,
        Kind::Dropped => Failure::ours(reply),
        _ => Failure::theirs(reply, target),
    };
    Some(Failure {
        pushback: Some(pushback.clone()),
        ..failure.at(told.stage, pushback.scope)
    })
}

/// A result that comes from the host's demand for TLS or a login.
fn of_host(recipient: u32, reply: &Reply, told: &RecipientReport) -> RecipientResult {
    RecipientResult::ours(recipient, reply)
        .with_stage(told.stage)
        .with_scope(Scope::Host)
}

/// The deferral for a refusal that asks for TLS (RFC 3207 section 4), which may work the next time.
fn insists_on_tls(told: &RecipientReport, target: &Target) -> Option<Reply> {
    match &told.outcome {
        Told::Refused(reply) if told.stage != Stage::Hello && demands_tls(reply) => {
            let text = format!("{target}: TLS failed, and the server requires it: {reply}");
            Some(Reply::new(451, EnhancedStatus::temporary(7, 5), text))
        }
        _ => None,
    }
}

/// The deferral for a smart host's reply that asks for a login or rejects ours (RFC 4954 section 6).
fn wants_login(told: &RecipientReport, target: &Target) -> Option<Reply> {
    match (&told.outcome, target.security.relay()) {
        (Told::Refused(reply), Some(_)) if matches!(reply.code(), 530 | 534 | 535 | 538) => {
            let why = target.security.explain(&format!("login required: {reply}"));
            let text = format!("{target}: {why}");
            Some(Reply::new(451, EnhancedStatus::temporary(7, 0), text))
        }
        _ => None,
    }
}

/// What a host's answer means for a recipient, and whether the next host is to be asked
/// (RFC 5321 section 5.1): after a refusal for now, not after one for good; and never once the final
/// dot may have arrived, since the host may have taken the letter.
fn verdict(recipient: u32, told: &RecipientReport, target: &Target) -> Verdict {
    let scope = match told.stage {
        // RFC 2033 section 4.2: each recipient has its own reply.
        Stage::EndOfData if target.lmtp => Scope::Recipient,
        stage => scope_at(stage),
    };
    let ours = |reply: &Reply| {
        RecipientResult::ours(recipient, reply)
            .with_stage(told.stage)
            .with_scope(scope)
    };
    let theirs = |reply: &Reply| RecipientResult {
        remote: target.host.clone(),
        ..ours(reply).with_scope(named_scope(reply).unwrap_or(scope))
    };
    if let Some(reply) = wants_login(told, target) {
        return Verdict::Open(of_host(recipient, &reply, told));
    }
    match &told.outcome {
        Told::Delivered(reply) => Verdict::Final(theirs(reply)),
        // What this host does not offer; it was not even asked.
        Told::Refused(reply) if told.stage == Stage::Hello => Verdict::Open(ours(reply)),
        Told::Refused(reply) => match reply.failure() {
            Some(Permanence::Permanent) => Verdict::Final(theirs(reply)),
            _ => Verdict::Open(theirs(reply)),
        },
        Told::Lost(why) => Verdict::Open(ours(&lost(target, why))),
        // The letter is sent again later, at least once is the promise.
        Told::Unknown(why) => {
            let text =
                format!("{target}: connection lost after the final dot, outcome unknown: {why}");
            let reply = Reply::new(451, EnhancedStatus::temporary(4, 2), text);
            Verdict::Final(ours(&reply))
        }
    }
}

pub(super) fn lost(target: &Target, why: &str) -> Reply {
    let text = format!("{target}: connection lost: {why}");
    Reply::new(451, EnhancedStatus::temporary(4, 2), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Outcome;

    fn target() -> Target {
        Target {
            source: None,
            host: "mx.example".into(),
            address: ([192, 0, 2, 1], 25).into(),
            security: crate::remote::security::Security::May,
            lmtp: false,
        }
    }

    fn told(stage: Stage, outcome: Told) -> RecipientReport {
        RecipientReport { stage, outcome }
    }

    fn refused(code: u16) -> Told {
        Told::Refused(Reply::plain(code, "no"))
    }

    #[test]
    fn a_host_takes_no_part_only_if_nothing_was_taken_or_refused() {
        let not_begun = |recipients: Vec<RecipientReport>| {
            let address = "x@a.test".parse().expect("valid");
            let pairs = recipients.iter().map(|told| (&address, told));
            let sender = postino_types::ReversePath::Null;
            let pushback = Pushback::of_transaction(pairs, &sender, |why| lost(&target(), why));
            let failure = not_begun(&Report { recipients }, pushback.as_ref(), &target())?;
            Some((failure.reply.code(), failure.remote))
        };
        let lost = || told(Stage::Data, Told::Lost("x".into()));
        let said = Some((421, "mx.example".to_owned()));
        assert_eq!(not_begun(vec![lost(), lost()]), Some((451, String::new())));
        assert_eq!(not_begun(vec![told(Stage::Mail, refused(421))]), said);
        assert_eq!(not_begun(vec![told(Stage::EndOfData, refused(421))]), None);
        assert_eq!(
            not_begun(vec![lost(), told(Stage::Rcpt, refused(550))]),
            None
        );
        assert_eq!(not_begun(vec![told(Stage::Rcpt, refused(451))]), None);
        assert_eq!(
            not_begun(vec![told(Stage::EndOfData, Told::Unknown("x".into()))]),
            None
        );
        assert_eq!(not_begun(vec![]), None);
    }

    #[test]
    fn every_answer_has_its_verdict() {
        use Stage::{Data, EndOfData, Hello, Mail, Rcpt};
        #[derive(Debug, PartialEq)]
        enum Next {
            Host,
            None,
        }
        let temporary = [Mail, Rcpt, Data, EndOfData].map(|stage| {
            (
                stage,
                refused(451),
                Next::Host,
                Outcome::Temporary,
                "451 no",
                true,
            )
        });
        let permanent = [Mail, Rcpt, Data, EndOfData].map(|stage| {
            (
                stage,
                refused(550),
                Next::None,
                Outcome::Permanent,
                "550 no",
                true,
            )
        });
        let taken = Told::Delivered(Reply::plain(250, "ok"));
        let gone = "451 4.4.2 mx.example[192.0.2.1:25]: connection lost";
        let others = [
            (
                EndOfData,
                taken,
                Next::None,
                Outcome::Delivered,
                "250 ok",
                true,
            ),
            // Refused by ourselves, for what the server does not offer.
            (
                Hello,
                refused(554),
                Next::Host,
                Outcome::Permanent,
                "554 no",
                false,
            ),
            (
                EndOfData,
                refused(421),
                Next::Host,
                Outcome::Temporary,
                "421 no",
                true,
            ),
            (
                Data,
                Told::Lost("x".into()),
                Next::Host,
                Outcome::Temporary,
                gone,
                false,
            ),
            (
                EndOfData,
                Told::Unknown("x".into()),
                Next::None,
                Outcome::Temporary,
                gone,
                false,
            ),
        ];
        for (stage, outcome, next, expected, reply, theirs) in
            temporary.into_iter().chain(permanent).chain(others)
        {
            let (gone_on, attempted) = match verdict(3, &told(stage, outcome), &target()) {
                Verdict::Final(attempted) => (Next::None, attempted),
                Verdict::RetryAlone | Verdict::Untried => panic!("one recipient is already alone"),
                Verdict::Open(attempted) => (Next::Host, attempted),
            };
            assert_eq!(gone_on, next, "{stage:?} {}", attempted.reply);
            assert_eq!((attempted.recipient, attempted.outcome), (3, expected));
            assert!(attempted.reply.starts_with(reply), "{}", attempted.reply);
            let remote = if theirs { "mx.example" } else { "" };
            assert_eq!(attempted.remote, remote, "{stage:?} {}", attempted.reply);
        }
    }
}
