//! Which letters of the queue an operator means: those of a sender, those for a domain, or both.

use postino_proto::admin::v1::QueueFilter;
use postino_proto::mail::v1::{Envelope, Recipient};
use postino_proto::store::v1::Letter;
use postino_store_request::{convert, names};
use postino_types::{Customer, Domain, EmailAddress, ReversePath};
use tonic::Status;

/// The value of `--sender`.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Sender {
    /// An address, or the null sender.
    Path(ReversePath),
    /// A folded domain or an organisation, as [`Customer::spelling`] has it.
    Name(String),
}

impl Sender {
    fn parse(text: &str) -> Result<Self, Status> {
        if text == "<>" {
            return Ok(Self::Path(ReversePath::Null));
        }
        if text.contains('@') {
            return Ok(Self::Path(ReversePath::Address(convert::parsed(text)?)));
        }
        let spelled = |customer: Customer<'_>| Self::Name(customer.spelling().into_owned());
        let sender = match Customer::from_spelling(text) {
            Customer::Organisation(name) => {
                let name = names::organisation(name).ok();
                name.map(|it| spelled(Customer::Organisation(&it)))
            }
            Customer::Domain(_) => {
                let domain = text.parse::<Domain>().ok();
                domain.map(|it| spelled(Customer::Domain(it.as_str())))
            }
        };
        sender.ok_or_else(|| {
            let why = "a sender is an address, a domain, an organisation or <>";
            Status::invalid_argument(format!("{text:?}: {why}"))
        })
    }

    fn canonical(&self) -> String {
        match self {
            Self::Path(ReversePath::Null) => "<>".to_owned(),
            Self::Path(path) => path.to_string().to_ascii_lowercase(),
            Self::Name(name) => name.clone(),
        }
    }

    /// The login counts too, since an account can send from any address that leads to it.
    fn has_sent(&self, envelope: &Envelope) -> bool {
        let path = envelope.parsed_reverse_path().ok();
        let origin = envelope.origin.as_ref();
        let user = origin.and_then(|it| it.authenticated_address.parse::<EmailAddress>().ok());
        let mut paths = path.into_iter().chain(user.map(ReversePath::Address));
        match self {
            Self::Path(wanted) => paths.any(|path| path == *wanted),
            Self::Name(name) => {
                let wanted = Customer::from_spelling(name);
                let is_wanted =
                    |domain: Option<&str>| domain.is_some_and(|it| Customer::Domain(it) == wanted);
                envelope.customer == *name
                    || is_wanted(envelope.account_domain())
                    || paths.any(|path| is_wanted(path.address().map(|it| it.domain().as_str())))
            }
        }
    }
}

/// Letters, by who sent them and by who still waits for them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LetterFilter {
    sender: Option<Sender>,
    domain: Option<Domain>,
    /// Unix milliseconds.
    accepted_by_ms: Option<u64>,
    /// In lower case.
    reply: Option<String>,
}

impl LetterFilter {
    /// The filter that a request describes; an empty word is no condition.
    pub fn new(sender: &str, domain: &str) -> Result<Self, Status> {
        let sender = match sender {
            "" => None,
            text => Some(Sender::parse(text)?),
        };
        let domain = match domain {
            "" => None,
            text => Some(convert::parsed(text)?),
        };
        Ok(Self {
            sender,
            domain,
            ..Self::default()
        })
    }

    /// The same with conditions on age and reply.
    pub fn at(filter: Option<QueueFilter>, now_ms: u64) -> Result<Self, Status> {
        let filter = filter.unwrap_or_default();
        let age_ms = filter.older_than_ms;
        Ok(Self {
            accepted_by_ms: (age_ms > 0).then_some(now_ms.saturating_sub(age_ms)),
            reply: Some(filter.reply.to_lowercase()).filter(|text| !text.is_empty()),
            ..Self::new(&filter.sender, &filter.domain)?
        })
    }

    /// Sender and domain in one spelling, as a suspension stores them.
    pub fn canonical(&self) -> (String, String) {
        let sender = self.sender.as_ref().map(Sender::canonical);
        let domain = self.domain.as_ref().map(Domain::to_string);
        (sender.unwrap_or_default(), domain.unwrap_or_default())
    }

    /// Whether it has no condition, so that all letters pass.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether a letter passes. One that waits only in the quarantine does not.
    pub fn passes(&self, letter: &Letter) -> bool {
        let is_quarantined = letter.recipients.iter().any(|it| it.is_quarantined());
        (self.is_empty() && !is_quarantined) || !self.recipients(letter).is_empty()
    }

    /// The recipients of a letter who pass and still wait, by their indexes in the envelope. A letter of
    /// another sender has none.
    pub fn recipients(&self, letter: &Letter) -> Vec<u32> {
        let envelope = letter.envelope.as_ref();
        let Some(envelope) = envelope.filter(|envelope| self.is_from(envelope)) else {
            return Vec::new();
        };
        if self
            .accepted_by_ms
            .is_some_and(|by_ms| envelope.accepted_ms > by_ms)
        {
            return Vec::new();
        }
        let states = letter.recipients.iter();
        let states = states.filter(|state| self.has_reply(&state.last_reply));
        let waiting = states.filter(|state| state.is_queued());
        let waiting = waiting.map(|state| state.recipient);
        waiting.filter(|one| self.is_to(envelope, *one)).collect()
    }

    fn is_from(&self, envelope: &Envelope) -> bool {
        self.sender.as_ref().is_none_or(|it| it.has_sent(envelope))
    }

    fn has_reply(&self, reply: &str) -> bool {
        let wanted = self.reply.as_deref();
        wanted.is_none_or(|text| reply.to_lowercase().contains(text))
    }

    fn is_to(&self, envelope: &Envelope, recipient: u32) -> bool {
        let Some(domain) = &self.domain else {
            return true;
        };
        let address = envelope.recipient(recipient).map(Recipient::parsed_address);
        address.is_some_and(|address| address.is_ok_and(|it| it.domain() == domain))
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::Origin;
    use postino_proto::store::v1::{RecipientState, RecipientStatus};

    use super::*;

    fn letter(from: &str, user: &str, to: &[(&str, RecipientStatus)]) -> Letter {
        let recipients = to.iter().map(|(address, _)| Recipient {
            address: (*address).to_owned(),
            ..Recipient::default()
        });
        let states = (0..)
            .zip(to)
            .map(|(recipient, (_, status))| RecipientState {
                recipient,
                status: (*status).into(),
                ..RecipientState::default()
            });
        Letter {
            recipients: states.collect(),
            envelope: Some(Envelope {
                reverse_path: from.to_owned(),
                recipients: recipients.collect(),
                origin: Some(Origin {
                    authenticated_address: user.to_owned(),
                    ..Origin::default()
                }),
                ..Envelope::default()
            }),
            ..Letter::default()
        }
    }

    #[test]
    fn age_and_reply_narrow_the_selection() {
        let to = ["x@b.test", "y@b.test"].map(|to| (to, RecipientStatus::Pending));
        let mut letter = letter("alice@a.test", "", &to);
        letter.envelope.as_mut().unwrap().accepted_ms = 900;
        letter.recipients[1].last_reply = "421 4.7.0 Rate Limited".into();
        let table: [(u64, &str, &[u32]); 5] = [
            (100, "", &[0, 1]),
            (101, "", &[]),
            (u64::MAX, "", &[]),
            (100, "rate LIMITED", &[1]),
            (0, "4.2.2", &[]),
        ];
        for (older_than_ms, reply, expected) in table {
            let filter = QueueFilter {
                older_than_ms,
                reply: reply.into(),
                ..QueueFilter::default()
            };
            let filter = LetterFilter::at(Some(filter), 1_000).unwrap();
            assert_eq!(filter.recipients(&letter), expected, "{filter:?}");
        }
    }

    #[test]
    fn letters_are_told_by_who_sent_them_and_by_who_waits() {
        use RecipientStatus::{Delivered, Pending};
        let to = [
            ("x@b.test", Pending),
            ("y@c.test", Pending),
            ("z@b.test", Delivered),
            ("z@B.test", Pending),
        ];
        let spam = letter("Alice+1@a.test", "alice@a.test", &to);
        let bounce = letter("", "", &to[1..2]);
        let table: [(&str, &str, &[u32], &[u32]); 8] = [
            ("", "", &[0, 1, 3], &[0]),
            ("alice@A.test", "", &[0, 1, 3], &[]),
            ("alice+1@a.test", "", &[0, 1, 3], &[]),
            ("bob@a.test", "", &[], &[]),
            ("<>", "", &[], &[0]),
            ("", "b.TEST", &[0, 3], &[]),
            ("alice@a.test", "c.test", &[1], &[]),
            ("<>", "b.test", &[], &[]),
        ];
        for (sender, domain, of_spam, of_bounce) in table {
            let filter = LetterFilter::new(sender, domain).unwrap();
            assert_eq!(filter.recipients(&spam), of_spam, "{sender} {domain}");
            assert_eq!(filter.recipients(&bounce), of_bounce, "{sender} {domain}");
            assert_eq!(filter.passes(&spam), !of_spam.is_empty());
        }
        for (sender, domain) in [
            ("a b", ""),
            ("alice@", ""),
            ("", "b test"),
            ("", "x@b.test"),
        ] {
            assert!(LetterFilter::new(sender, domain).is_err());
        }
    }

    #[test]
    fn a_sender_may_be_a_domain_or_an_organisation() {
        let to = [("x@far.test", RecipientStatus::Pending)];
        let mut submitted = letter("news@Brand.test", "ann@shop.test", &to);
        submitted.envelope.as_mut().unwrap().customer = "acme-".into();
        let mut redirected = letter("x@far.test", "", &to);
        let envelope = redirected.envelope.as_mut().unwrap();
        envelope.script.get_or_insert_default().address = "bob@shop.test".into();
        for (sender, stored, expected) in [
            ("Shop.test.", "shop.test", [true, true]),
            ("brand.test", "brand.test", [true, false]),
            ("ACME-", "acme-", [true, false]),
            ("far.test", "far.test", [false, true]),
            ("test", "test", [false, false]),
            ("bücher.test", "xn--bcher-kva.test", [false, false]),
        ] {
            let filter = LetterFilter::new(sender, "").unwrap();
            assert_eq!(filter.canonical().0, stored);
            let passed = [&submitted, &redirected].map(|it| filter.passes(it));
            assert_eq!(passed, expected, "{sender}");
        }
    }

    #[test]
    fn an_organisation_and_a_domain_of_one_name_are_selected_apart() {
        let to = [("x@far.test", RecipientStatus::Pending)];
        for (sender, name, stored, expected) in [
            ("Other.test", "other.test", "other.test", [false, true]),
            (
                "org:Other.test",
                "other.test",
                "org:other.test",
                [true, false],
            ),
            ("acme", "acme", "acme", [true, false]),
            ("org:acme", "acme", "acme", [true, false]),
            ("acme.", "acme", "acme.", [false, true]),
        ] {
            let mut of_organisation = letter("", "ann@example.org", &to);
            let customer = Customer::Organisation(name).spelling().into_owned();
            of_organisation.envelope.as_mut().unwrap().customer = customer;
            let of_domain = letter("", &format!("bob@{name}"), &to);
            let filter = LetterFilter::new(sender, "").unwrap();
            assert_eq!(filter.canonical().0, stored);
            assert_eq!(LetterFilter::new(stored, "").unwrap(), filter);
            let passed = [&of_organisation, &of_domain].map(|it| filter.passes(it));
            assert_eq!(passed, expected, "{sender}");
        }
    }
}
