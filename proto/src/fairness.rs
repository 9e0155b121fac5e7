//! What the queue needs to give messages fair turns: whose they are, and where they go.

use std::borrow::Cow;

use postino_types::{Customer, Flow};

use crate::mail::v1::Envelope;
use crate::store::v1::{Letter, RecipientState, RecipientStatus};

/// The same in every process and release, and never 0.
fn stable_hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    let mut hash = [0; 8];
    hasher.finalize_xof().fill(&mut hash);
    u64::from_be_bytes(hash).max(1)
}

/// In lower case; empty for the null sender.
fn domain_of(address: &str) -> String {
    let domain = address.rsplit_once('@').map_or("", |(_, domain)| domain);
    domain.to_ascii_lowercase()
}

impl Envelope {
    /// The domain of the account that has submitted or redirected the message. A probe has none.
    pub fn account_domain(&self) -> Option<&str> {
        let address = match &self.script {
            Some(script) => &script.address,
            None => &self.origin.as_ref()?.authenticated_address,
        };
        let (_, domain) = address.rsplit_once('@')?;
        (domain != crate::probe::DOMAIN).then_some(domain)
    }

    /// The organisation, or else the hosted domain, that has sent the message; `None` for mail from outside.
    /// If the envelope records none, an account's mail belongs to the account's domain. See [`Customer::spelling`].
    pub fn customer(&self) -> Option<Cow<'_, str>> {
        match self.customer.as_str() {
            "" => Some(Customer::Domain(self.account_domain()?).spelling()),
            customer => Some(Cow::Borrowed(customer)),
        }
    }

    /// The message's flow. A redirect or an automatic reply belongs to the account that made it.
    pub fn flow(&self) -> Flow {
        let script = self.script.as_ref().map(|it| it.account);
        let login = self.origin.as_ref().map(|it| it.authenticated_account);
        let sender = match script.into_iter().chain(login).find(|id| *id != 0) {
            Some(account) => stable_hash(&[b"account", &account.to_be_bytes()]),
            None => stable_hash(&[b"domain", domain_of(&self.reverse_path).as_bytes()]),
        };
        let customer = self.customer();
        Flow {
            customer: customer.map_or(0, |it| stable_hash(&[b"customer", it.as_bytes()])),
            sender,
            bulk: self.bulk,
        }
    }
}

/// What selects a remote recipient's route and source pool, and when it is due.
#[derive(PartialEq)]
struct Way<'a> {
    domain: String,
    sender: &'a str,
    next_hop: &'a str,
    is_split: bool,
    due_ms: u64,
}

impl<'a> Way<'a> {
    /// `None` unless the queue's next step is to send to this recipient.
    fn of(envelope: &'a Envelope, state: &'a RecipientState) -> Option<Self> {
        let to = envelope.recipient(state.recipient)?;
        let is_stopped =
            state.cancelled || state.scheduled || state.next_attempt_ms == crate::NEVER_MS;
        let is_treated = to.treatment != 0 || state.released_ms != 0;
        if to.local.is_some() || is_stopped || is_treated || to.split.is_some_and(|it| it.looped) {
            return None;
        }
        Some(Self {
            domain: to.parsed_address().ok()?.domain().to_string(),
            sender: envelope.sender_for([to]),
            next_hop: &state.next_hop,
            is_split: to.split.is_some(),
            due_ms: state.next_attempt_ms,
        })
    }
}

impl Letter {
    /// Messages with the same key get the same route and the same limits. It is 0 unless all pending recipients
    /// are plain remote ones, with one route and one due time.
    pub fn route_key(&self) -> u64 {
        let Some(envelope) = &self.envelope else {
            return 0;
        };
        if self.remote_held || envelope.is_unresolved() {
            return 0;
        }
        let states = self.recipients.iter();
        let pending = states.filter(|state| state.status() == RecipientStatus::Pending);
        let mut ways = pending.map(|state| Way::of(envelope, state));
        let Some(way) = ways.next().flatten() else {
            return 0;
        };
        if ways.any(|other| other.as_ref() != Some(&way)) {
            return 0;
        }
        stable_hash(&[
            way.domain.as_bytes(),
            domain_of(way.sender).as_bytes(),
            way.next_hop.as_bytes(),
            &[u8::from(way.is_split)],
            &envelope.tls.to_be_bytes(),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mail::v1::{LocalTarget, Origin, Recipient, ScriptOrigin, SplitLeg, TlsOption};

    fn flow(sender: &str, login: u64, script: u64) -> Flow {
        let envelope = Envelope {
            reverse_path: sender.into(),
            origin: Some(Origin {
                authenticated_account: login,
                ..Origin::default()
            }),
            script: Some(ScriptOrigin {
                account: script,
                ..ScriptOrigin::default()
            }),
            ..Envelope::default()
        };
        envelope.flow()
    }

    #[test]
    fn a_sender_is_an_account_or_else_a_domain() {
        assert_eq!(flow("a@a.test", 1, 0), flow("b@b.test", 1, 0));
        assert_ne!(flow("a@a.test", 1, 0), flow("a@a.test", 2, 0));
        assert_eq!(flow("a@a.test", 1, 2), flow("b@b.test", 2, 0));
        assert_eq!(flow("a@a.test", 0, 0), flow("b@A.test", 0, 0));
        assert_ne!(flow("a@a.test", 0, 0), flow("a@b.test", 0, 0));
        assert_ne!(flow("", 0, 0), Flow::default());
    }

    fn submitted(login: &str, customer: &str) -> Envelope {
        Envelope {
            reverse_path: "news@shop.test".into(),
            origin: Some(Origin {
                authenticated_account: login.len() as u64,
                authenticated_address: login.into(),
                ..Origin::default()
            }),
            customer: customer.into(),
            ..Envelope::default()
        }
    }

    #[test]
    fn accounts_share_the_customer_of_their_organisation_or_domain() {
        let flow = |login, customer| submitted(login, customer).flow();
        let (one, other) = (flow("a@a.test", "acme"), flow("bob@b.test", "acme"));
        assert_eq!(one.of_customer(), other.of_customer());
        assert_ne!(one, other);
        assert_eq!(flow("a@a.test", ""), flow("a@a.test", "a.test"));
        assert_ne!(flow("a@a.test", "").of_customer(), one.of_customer());
        assert_ne!(flow("a@acme", "").of_customer(), one.of_customer());
        assert_eq!(submitted(crate::probe::ADDRESS, "").customer(), None);
    }

    #[test]
    fn a_forged_sender_has_no_customer_and_a_redirect_has_that_of_its_account() {
        let forged = submitted("", "");
        assert_eq!((forged.customer(), forged.flow().customer), (None, 0));
        let mut envelope = submitted("a@a.test", "");
        assert_eq!(envelope.customer().as_deref(), Some("a.test"));
        envelope.script.get_or_insert_default().address = "b@b.test".into();
        assert_eq!(envelope.customer().as_deref(), Some("b.test"));
    }

    type Change = fn(&mut Envelope, &mut Vec<RecipientState>);

    /// The key of a changed message that has two recipients in one domain.
    fn key(change: Change) -> u64 {
        let to = |address: &str| Recipient {
            address: address.into(),
            ..Recipient::default()
        };
        let state = |recipient| RecipientState {
            recipient,
            status: RecipientStatus::Pending.into(),
            ..RecipientState::default()
        };
        let mut envelope = Envelope {
            reverse_path: "a@a.test".into(),
            recipients: vec![to("b@b.test"), to("c@b.test")],
            ..Envelope::default()
        };
        let mut recipients = vec![state(0), state(1)];
        change(&mut envelope, &mut recipients);
        let letter = Letter {
            envelope: Some(envelope),
            recipients,
            ..Letter::default()
        };
        letter.route_key()
    }

    #[test]
    fn the_route_key_follows_what_selects_the_route() {
        let plain = key(|_, _| {});
        assert_ne!(plain, 0);
        assert_eq!(plain, key(|it, _| it.reverse_path = "z@a.test".into()));
        assert_eq!(
            plain,
            key(|_, to| to[1].set_status(RecipientStatus::Bounced))
        );
        let other_routes: [Change; 5] = [
            |it, _| it.reverse_path = "a@z.test".into(),
            |it, _| it.forward_path = "srs@z.test".into(),
            |it, _| it.set_tls(TlsOption::Required),
            |_, to| to.iter_mut().for_each(|it| it.next_hop = "hop".into()),
            |it, to| {
                it.recipients[0].split = Some(SplitLeg::default());
                to.truncate(1);
            },
        ];
        for change in other_routes {
            assert!(![0, plain].contains(&key(change)));
        }
        let must_be_read: [Change; 7] = [
            |it, _| it.recipients[1].address = "c@c.test".into(),
            |it, _| it.recipients[1].local = Some(LocalTarget::default()),
            |it, _| it.recipients[1].treatment = 1,
            |_, to| to[1].cancelled = true,
            |_, to| to[1].next_attempt_ms = 1,
            |_, to| to[1].next_hop = "hop".into(),
            |_, to| to.clear(),
        ];
        assert_eq!(must_be_read.map(key), [0; 7]);
    }
}
