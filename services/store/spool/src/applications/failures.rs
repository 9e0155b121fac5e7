//! Why a recipient has bounced. Only a reply that is clearly about this recipient shows a bad mailbox, since
//! that stops all later mail to the address.

use postino_proto::store::v1::{
    OutcomeCause, OutcomeRecord, RecipientState, RefusalScope, SentFailure, SentMessage, SmtpStage,
};
use postino_types::ReplyClass;

/// Whom a failure may concern.
pub(super) struct Concerned<'a> {
    pub(super) recipient: &'a str,
    /// Another recipient has had the same reply at the same stage.
    pub(super) has_others: bool,
}

/// The class of a reply, given where in the session it came.
pub(crate) fn class(record: &OutcomeRecord, reply: &str, recipients: &[String]) -> ReplyClass {
    if record.stage() == SmtpStage::Rcpt && record.scope() == RefusalScope::Recipient {
        return ReplyClass::of_recipient(reply);
    }
    let is_of_other =
        || addresses(reply).next().is_some() && !recipients.iter().any(|it| names(reply, it));
    match (record.stage(), ReplyClass::of(reply)) {
        (SmtpStage::Unspecified, class) => class,
        (SmtpStage::EndOfData, class) if !is_of_other() => class,
        (_, ReplyClass::BadMailbox) => ReplyClass::Other,
        (_, class) => class,
    }
}

/// The failure of a recipient that the queue has given up.
pub(super) fn of_outcome(
    message: &SentMessage,
    state: &RecipientState,
    concerned: &Concerned<'_>,
) -> SentFailure {
    let (record, reply) = (state.record(), state.last_reply.as_str());
    if is_removal(&record) {
        return SentFailure::Removed;
    }
    if record.expired {
        return SentFailure::Expired;
    }
    let is_clear = match record.stage() {
        SmtpStage::Rcpt => true,
        SmtpStage::EndOfData if !concerned.has_others => true,
        // Without a stage, the reply is our own, or the shard stores no records.
        _ => !state.last_remote.is_empty() && names(reply, concerned.recipient),
    };
    match class(&record, reply, &[concerned.recipient.to_owned()]) {
        ReplyClass::BadMailbox if !is_clear => of_reply(message, reply, ReplyClass::Other),
        class => of_reply(message, reply, class),
    }
}

/// The failure in a late bounce, which names its recipient beside the reply.
pub(super) fn of_report(message: &SentMessage, reply: &str) -> SentFailure {
    of_reply(message, reply, ReplyClass::of_recipient(reply))
}

/// Whether no server has refused the message, but an operator or a changed right has stopped it.
pub(super) fn is_removal(record: &OutcomeRecord) -> bool {
    matches!(
        record.cause(),
        OutcomeCause::RemovedByOperator
            | OutcomeCause::QuarantineDeleted
            | OutcomeCause::QuarantineExpired
            | OutcomeCause::QuarantineBounced
            | OutcomeCause::SenderRefused
    )
}

fn of_reply(message: &SentMessage, reply: &str, class: ReplyClass) -> SentFailure {
    // The refusal of an unknown sender can read like that of a recipient.
    let sender = message.from.rsplit('<').next().unwrap_or_default();
    match class {
        _ if reply.starts_with('4') || ReplyClass::is_expiry(reply) => SentFailure::Expired,
        ReplyClass::BadMailbox if !names(reply, sender.trim_matches(['>', ' '])) => {
            SentFailure::BadMailbox
        }
        ReplyClass::FullMailbox => SentFailure::FullMailbox,
        _ if ReplyClass::is_too_large(reply) => SentFailure::TooLarge,
        ReplyClass::Policy => SentFailure::Policy,
        _ => SentFailure::Other,
    }
}

pub(super) fn addresses(reply: &str) -> impl Iterator<Item = &str> {
    let words = reply.split(|c: char| c.is_whitespace() || "<>()[],;:\"".contains(c));
    let words = words.map(|word| word.trim_matches(['.', '\'']));
    words.filter(|word| word.contains('@'))
}

/// Whether a reply has this whole address.
fn names(reply: &str, address: &str) -> bool {
    addresses(reply).any(|it| it.eq_ignore_ascii_case(address))
}

#[cfg(test)]
mod tests {
    use SentFailure::{BadMailbox, Expired, FullMailbox, Other, Policy, Removed, TooLarge};
    use SmtpStage::{Data, EndOfData, Mail, Rcpt, Unspecified};

    use super::*;

    const YAHOO: &str = "554 delivery error: This user doesn't have an account (gone@example.net)";
    const MICROSOFT: &str = "550 5.4.1 Recipient address rejected: Access denied";
    const OUTLOOK: &str = "550 5.5.0 Requested action not taken: mailbox unavailable (S2017062302)";
    const UNKNOWN: &str = "550 5.1.1 User unknown";

    fn state(stage: SmtpStage, reply: &str) -> RecipientState {
        let mut record = OutcomeRecord::from(OutcomeCause::Attempted);
        record.set_stage(stage);
        record.set_scope(match stage {
            Rcpt => RefusalScope::Recipient,
            Mail => RefusalScope::Sender,
            _ => RefusalScope::Message,
        });
        RecipientState {
            last_reply: reply.to_owned(),
            last_remote: "mx.example.net".to_owned(),
            record: Some(record),
            ..RecipientState::default()
        }
    }

    fn failure(state: &RecipientState, local_part: &str, has_others: bool) -> SentFailure {
        let message = SentMessage {
            from: "Shop <Shop@here.test>".to_owned(),
            ..SentMessage::default()
        };
        let concerned = Concerned {
            recipient: &format!("{local_part}@example.net"),
            has_others,
        };
        of_outcome(&message, state, &concerned)
    }

    #[test]
    fn a_bad_mailbox_needs_a_reply_about_that_recipient() {
        // The stage, the reply, the recipient, whether others had the reply too, and the failure.
        for (stage, reply, local_part, has_others, expected) in [
            (Rcpt, UNKNOWN, "gone", true, BadMailbox),
            (Rcpt, MICROSOFT, "gone", true, BadMailbox),
            (Rcpt, OUTLOOK, "gone", false, BadMailbox),
            (EndOfData, MICROSOFT, "gone", false, Policy),
            (EndOfData, YAHOO, "Gone", true, BadMailbox),
            (EndOfData, YAHOO, "good", true, Other),
            (EndOfData, YAHOO, "one", true, Other),
            (EndOfData, YAHOO, "good", false, Other),
            (EndOfData, UNKNOWN, "gone", false, BadMailbox),
            (EndOfData, UNKNOWN, "gone", true, Other),
            (Mail, UNKNOWN, "gone", false, Other),
            (Mail, YAHOO, "gone", false, Other),
            (Data, UNKNOWN, "gone", false, Other),
            (Unspecified, UNKNOWN, "gone", false, Other),
            (Unspecified, YAHOO, "gone", true, BadMailbox),
        ] {
            let found = failure(&state(stage, reply), local_part, has_others);
            assert_eq!(found, expected, "{stage:?} {reply} {local_part}");
        }
    }

    #[test]
    fn other_replies_to_rcpt_have_their_own_failures() {
        for (reply, expected) in [
            ("550 5.7.1 No such user", Policy),
            ("550 5.7.1 client host blocked", Policy),
            ("552 5.2.2 Mailbox full", FullMailbox),
            ("552 5.3.4 Message too big for system", TooLarge),
            ("450 4.1.1 User unknown", Expired),
            ("554 5.4.7 Expired: no such user", Expired),
            ("550 5.1.1 <shop@here.test>... User unknown", Other),
            ("550 5.1.2 Invalid recipient: domain not found", Other),
            ("", Other),
        ] {
            let found = failure(&state(Rcpt, reply), "gone", false);
            assert_eq!(found, expected, "{reply}");
        }
    }

    #[test]
    fn the_record_overrides_the_text() {
        let changed = |change: fn(&mut OutcomeRecord)| {
            let mut state = state(Rcpt, UNKNOWN);
            change(state.record.as_mut().unwrap());
            failure(&state, "gone", false)
        };
        assert_eq!(changed(|it| it.expired = true), Expired);
        assert_eq!(changed(|it| it.set_scope(RefusalScope::Sender)), Other);
        let removed = changed(|it| it.set_cause(OutcomeCause::RemovedByOperator));
        assert_eq!(removed, Removed);
        // Our own reply, as for a null MX.
        let mut ours = state(Unspecified, "556 5.1.10 <gone@example.net>: no mail here");
        ours.last_remote.clear();
        assert_eq!(failure(&ours, "gone", false), Other);
    }
}
