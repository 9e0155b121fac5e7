//! The names and time format of a webhook's events. Each webhook keeps the vocabulary that it was given.

use postino_proto::store::v1::{AccountWebhook, SentFailure};
use postino_types::ReplyClass;

use crate::time::rfc3339;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Vocabulary {
    /// `Permanent` means that Postino has given up after a 5xx reply.
    Postino,
    /// `Permanent` means a dead address, which handlers unsubscribe.
    Resend,
}

impl Vocabulary {
    pub(super) fn of(webhook: &AccountWebhook) -> Self {
        match webhook.resend_vocabulary {
            true => Self::Resend,
            false => Self::Postino,
        }
    }

    /// Symfony's bridge for Resend refuses a time without a fraction.
    pub(super) fn time(self, unix_ms: u64) -> String {
        let whole = rfc3339(unix_ms);
        match self {
            Self::Postino => whole,
            Self::Resend => format!("{}.{:03}Z", whole.trim_end_matches('Z'), unix_ms % 1000),
        }
    }

    /// `type` and `subType` of a bounce.
    pub(super) fn bounce(self, failure: SentFailure, reply: &str) -> (&'static str, &'static str) {
        let class = match (failure, ReplyClass::of(reply)) {
            (SentFailure::BadMailbox, _) => ReplyClass::BadMailbox,
            // Below feature level 12, an event has only the reply.
            (SentFailure::Unspecified, class) => class,
            (_, ReplyClass::BadMailbox) => ReplyClass::Other,
            (_, class) => class,
        };
        if self == Self::Postino {
            // After an expiry, a later message may arrive.
            let is_transient = reply.starts_with('4') || ReplyClass::is_expiry(reply);
            let kind = if is_transient {
                "Transient"
            } else {
                "Permanent"
            };
            return (kind, class.name());
        }
        match failure {
            SentFailure::BadMailbox => ("Permanent", "NoEmail"),
            _ if class == ReplyClass::FullMailbox => ("Transient", "MailboxFull"),
            SentFailure::FullMailbox => ("Transient", "MailboxFull"),
            SentFailure::TooLarge => ("Transient", "MessageTooLarge"),
            SentFailure::Policy | SentFailure::Expired => ("Transient", "General"),
            SentFailure::Other | SentFailure::Removed | SentFailure::Unspecified => {
                ("Undetermined", "Undetermined")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use SentFailure::{BadMailbox, Expired, FullMailbox, Other, Policy, TooLarge, Unspecified};

    use super::*;

    #[test]
    fn only_a_dead_address_is_permanent_for_resends_handlers() {
        #[rustfmt::skip]
        let rows = [
            (BadMailbox, "550 5.4.1 Access denied", "Permanent bad_mailbox", "Permanent NoEmail"),
            (Other, "550 5.1.1 User unknown", "Permanent other", "Undetermined Undetermined"),
            (Unspecified, "550 5.1.1 No", "Permanent bad_mailbox", "Undetermined Undetermined"),
            (FullMailbox, "552 5.2.2 No", "Permanent full_mailbox", "Transient MailboxFull"),
            (TooLarge, "552 5.3.4 No", "Permanent other", "Transient MessageTooLarge"),
            (Policy, "550 5.7.1 client host blocked", "Permanent policy", "Transient General"),
            (Expired, "452 4.2.2 Full", "Transient full_mailbox", "Transient MailboxFull"),
            (Expired, "451 4.3.0 Try later", "Transient other", "Transient General"),
            (Expired, "550 5.4.7 Expired", "Transient other", "Transient General"),
            (Other, "", "Permanent other", "Undetermined Undetermined"),
        ];
        for (failure, reply, postino, resend) in rows {
            let names = [Vocabulary::Postino, Vocabulary::Resend].map(|vocabulary| {
                let (kind, sub_type) = vocabulary.bounce(failure, reply);
                format!("{kind} {sub_type}")
            });
            assert_eq!(names, [postino, resend], "{reply}");
        }
    }
}
