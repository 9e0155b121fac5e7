//! The options of DSN, SMTPUTF8 and REQUIRETLS on their way from the commands into the envelope.

use postino_message::Structure;
use postino_proto::mail::v1::{
    Envelope, Handover, Notify, Passage, Recipient as Target, ReturnContent, TlsOption,
};
use postino_smtp::{MailOptions, RecipientOptions, Returned};

use crate::copies::clear_success;

/// What a client has asked for in one transaction.
#[derive(Debug, Default)]
pub(super) struct Options {
    mail: MailOptions,
    /// `MAIL` had the parameter SMTPUTF8.
    pub(super) smtputf8: bool,
    pub(super) handover: Handover,
    /// Known at the end of data.
    pub(super) passage: Passage,
}

impl Options {
    pub(super) fn new(mail: &MailOptions, smtputf8: bool) -> Box<Self> {
        Box::new(Self {
            mail: mail.clone(),
            smtputf8,
            handover: Handover::default(),
            passage: Passage::default(),
        })
    }

    pub(super) fn with_handover(mut self: Box<Self>, handover: Handover) -> Box<Self> {
        self.handover = handover;
        self
    }

    /// `None` for most messages.
    pub(super) fn handover(&self) -> Option<Handover> {
        (self.handover != Handover::default()).then(|| self.handover.clone())
    }

    pub(super) fn passage(&self) -> Option<Passage> {
        (self.passage != Passage::default()).then(|| self.passage.clone())
    }

    /// Adds the options to an envelope.
    pub(super) fn record(&self, mut envelope: Envelope, structure: &Structure) -> Envelope {
        envelope.envelope_id = self.mail.envelope_id.clone().unwrap_or_default();
        envelope.smtputf8 = self.smtputf8;
        envelope.lift_overrides();
        if envelope.recipients.iter().any(|it| it.group().is_some()) {
            envelope.handover = self.handover();
        }
        envelope.passage = self.passage();
        envelope.utf8_header =
            self.smtputf8 && structure.fields().any(|field| !field.unfolded().is_ascii());
        envelope.bulk = structure.fields().any(|field| field.marks_bulk());
        envelope.set_tls(self.tls(structure));
        // RFC 8689 section 5: the way back may be less secure. The sender of spam may be forged.
        let withholds_body = self.mail.require_tls || envelope.spam;
        envelope.set_return_content(match self.mail.returned {
            _ if withholds_body => ReturnContent::Headers,
            Some(Returned::Headers) => ReturnContent::Headers,
            Some(Returned::Full) => ReturnContent::Full,
            None => ReturnContent::Unspecified,
        });
        if envelope.spam || envelope.reverse_path.is_empty() {
            clear_success(&mut envelope.recipients);
        }
        envelope
    }

    /// RFC 8689 section 4.1: the parameter overrides the header field.
    fn tls(&self, structure: &Structure) -> TlsOption {
        if self.mail.require_tls {
            return TlsOption::Required;
        }
        let field = structure.fields().find(|field| field.is("TLS-Required"));
        match field.is_some_and(|field| field.unfolded().trim_ascii().eq_ignore_ascii_case(b"No")) {
            true => TlsOption::Optional,
            false => TlsOption::Unspecified,
        }
    }
}

/// Gives the options of one `RCPT` to its targets. Only one of them keeps SUCCESS, a mailbox if
/// there is one: the sender gets one DSN for an alias, and cannot count its members (RFC 3461
/// section 5.2.7).
pub(super) fn apply(given: &RecipientOptions, targets: &mut [Target]) {
    let reported = targets.iter().position(|target| target.local.is_some());
    for (index, target) in targets.iter_mut().enumerate() {
        target.orcpt = given.original.clone().unwrap_or_default();
        target.notify = given.notify.map(|notify| Notify {
            success: notify.success && index == reported.unwrap_or(0),
            failure: notify.failure,
            delay: notify.delay,
        });
    }
}

#[cfg(test)]
mod tests {
    use postino_message::{Limits, Scanner};
    use postino_proto::mail::v1::LocalTarget;

    use super::*;

    fn target(original: &str, account: Option<u64>) -> Target {
        Target {
            address: "target@example.net".into(),
            original: original.into(),
            local: account.map(|account| LocalTarget { account, shard: 1 }),
            ..Target::default()
        }
    }

    fn asking(success: bool) -> RecipientOptions {
        let notify = postino_smtp::Notify {
            success,
            ..Default::default()
        };
        RecipientOptions {
            notify: Some(notify),
            original: None,
        }
    }

    fn structure(header: &str) -> Structure {
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(format!("{header}\r\n\r\nTLS-Required: No\r\nä\r\n").as_bytes());
        scanner.finish()
    }

    #[test]
    fn one_member_of_an_alias_reports_success() {
        for (accounts, expected) in [
            ([None, Some(1), Some(2)], [false, true, false]),
            ([None, None, None], [true, false, false]),
        ] {
            let mut targets = accounts.map(|account| target("alias", account));
            apply(&asking(true), &mut targets);
            assert_eq!(targets.map(|target| target.notified().success), expected);
        }
    }

    #[test]
    fn spam_gets_no_success_dsn_and_is_not_returned_whole() {
        for spam in [false, true] {
            let mut options = Options::default();
            options.mail.returned = Some(Returned::Full);
            let mut recipients = vec![target("a", Some(1))];
            apply(&asking(true), &mut recipients);
            let envelope = Envelope {
                reverse_path: "sender@example.net".into(),
                recipients,
                spam,
                ..Envelope::default()
            };
            let envelope = options.record(envelope, &structure("Subject: x"));
            assert_eq!(envelope.recipients[0].notified().success, !spam);
            assert_eq!(envelope.return_content() == ReturnContent::Full, !spam);
        }
    }

    #[test]
    fn precedence_and_list_fields_mark_bulk_mail() {
        for (header, bulk) in [
            ("Subject: bulk", false),
            ("Precedence: first-class", false),
            ("Precedence:", false),
            ("Auto-Submitted: auto-generated", false),
            ("precedence:\r\n Bulk (news)", true),
            ("Precedence: list", true),
            ("Precedence: junk", true),
            ("List-ID: <news.example.org>", true),
            ("List-Unsubscribe: <mailto:leave@example.org>", true),
        ] {
            let envelope = Options::default().record(Envelope::default(), &structure(header));
            assert_eq!(envelope.bulk, bulk, "{header}");
        }
    }

    #[test]
    fn only_the_header_counts_and_requiretls_overrides_it() {
        for (require_tls, header, tls, utf8) in [
            (false, "Subject: x", TlsOption::Unspecified, false),
            (false, "tls-required:\r\n no ", TlsOption::Optional, false),
            (false, "TLS-Required: Nö", TlsOption::Unspecified, true),
            (true, "TLS-Required: No", TlsOption::Required, false),
        ] {
            let mail = MailOptions {
                require_tls,
                ..MailOptions::default()
            };
            let envelope =
                Options::new(&mail, true).record(Envelope::default(), &structure(header));
            assert_eq!(
                (envelope.tls(), envelope.utf8_header),
                (tls, utf8),
                "{header}"
            );
        }
    }
}
