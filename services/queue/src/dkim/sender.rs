//! Who sent a message, and whom its From field names.

use postino_message::{AddressItem, addresses, fields};
use postino_proto::mail::v1::Envelope;
use postino_types::{Domain, EmailAddress};

/// The source of a message, as its envelope records it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Sender {
    /// A client that did not log in. Its mail is never signed.
    Unauthenticated,
    /// A user, and the domain of the address that they logged in with, or send from by a grant or a rule.
    Account { id: u64, domain: Option<Domain> },
    /// A client of the relay listener. Ingress has checked the domain of its From field.
    Application,
    /// A mailing list, and the signing domain that ingress has chosen for this message.
    List { signer: String },
    /// The queue, which made a DSN.
    System,
}

impl Sender {
    pub(crate) fn of(envelope: &Envelope) -> Self {
        let Some(origin) = &envelope.origin else {
            return Self::Unauthenticated;
        };
        if origin.authenticated_account != 0 {
            let address = origin.authenticated_address.parse::<EmailAddress>();
            let granted = origin.grant.as_ref().and_then(|it| it.domain.parse().ok());
            let set = origin.set_domain.parse().ok();
            return Self::Account {
                id: origin.authenticated_account,
                domain: set
                    .or(granted)
                    .or(address.ok().map(|address| address.domain().clone())),
            };
        }
        if !origin.list_signer.is_empty() {
            let signer = origin.list_signer.clone();
            return Self::List { signer };
        }
        if origin.relay_listener {
            return Self::Application;
        }
        let had_client = !origin.client_address.is_empty() || !origin.protocol.is_empty();
        match had_client || !envelope.reverse_path.is_empty() {
            true => Self::Unauthenticated,
            false => Self::System,
        }
    }
}

/// The first author. `None` unless the header has exactly one From field whose addresses share one
/// domain: readers could otherwise be shown an author that the signing domain has not vouched for.
pub(crate) fn author(header: &[u8]) -> Option<EmailAddress> {
    let mut from = fields(header).filter(|field| field.is("From"));
    let (Some(field), None) = (from.next(), from.next()) else {
        return None;
    };
    let mut first: Option<EmailAddress> = None;
    for item in addresses(&field.unfolded()) {
        let AddressItem::Mailbox(mailbox) = item else {
            continue;
        };
        let local = String::from_utf8(mailbox.local).ok()?;
        let local = local.replace('\\', "\\\\").replace('"', "\\\"");
        let domain = String::from_utf8(mailbox.domain?).ok()?;
        let address: EmailAddress = format!("\"{local}\"@{domain}").parse().ok()?;
        if first.get_or_insert_with(|| address.clone()).domain() != address.domain() {
            return None;
        }
    }
    first
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::Origin;

    use super::*;

    #[test]
    fn a_bounce_from_outside_is_not_one_of_ours() {
        let sender = |origin| {
            Sender::of(&Envelope {
                origin,
                ..Envelope::default()
            })
        };
        let outside = Origin {
            client_address: "192.0.2.1:25".into(),
            ..Origin::default()
        };
        assert_eq!(sender(Some(outside)), Sender::Unauthenticated);
        assert_eq!(sender(None), Sender::Unauthenticated);
        assert_eq!(sender(Some(Origin::default())), Sender::System);
    }

    #[test]
    fn an_ambiguous_from_field_has_no_author() {
        for (header, expected) in [
            ("from : \"b@b.test\"\r\n <a@A.test>\r\n", Some("a@a.test")),
            ("From: a@a.test, b@a.test\r\n", Some("a@a.test")),
            ("From: a@bücher.test\r\n", Some("a@xn--bcher-kva.test")),
            ("From: a@a.test, b@b.test\r\n", None),
            ("From: a@a.test\r\nFrom: a@a.test\r\n", None),
            ("From: a@a.test, root\r\n", None),
            ("From: nobody:;\r\n", None),
            ("To: a@a.test\r\n\r\nFrom: a@a.test\r\n", None),
        ] {
            let found = author(header.as_bytes()).map(|address| address.to_string());
            assert_eq!(found.as_deref(), expected, "{header}");
        }
    }
}
