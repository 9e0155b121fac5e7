//! The part of the mail traffic that an administrator may see.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;
use std::sync::Arc;

use postino_proto::FLOW_BUCKET_MS;
use postino_proto::console::v1::DomainView;
use postino_proto::store::v1::{Letter, RecipientStatus, TrackingEvent, TrackingKind};
use postino_types::{Domain, QueueId};
use tonic::Status;

use super::hosted::Hosted;

/// Everything, or the mail of some domains. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct View(Option<Arc<Domains>>);

#[derive(Debug, Clone)]
struct Domains {
    own: BTreeSet<String>,
    hosted: Arc<Hosted>,
    /// Domains that [`View::without`] has taken from `own`.
    lost: BTreeSet<String>,
    /// Own domains that were removed before, each with the time in Unix milliseconds.
    removals: BTreeMap<String, u64>,
}

/// Whose an address is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// In a domain of the view.
    Own,
    /// In a hosted domain outside the view.
    Other,
    /// Not hosted, or no address at all.
    Remote,
}

/// A queued message without the recipients that are outside the view.
pub struct Queued {
    /// The message, with only the visible recipients.
    pub letter: Letter,
    /// Whether some of those are pending.
    pub is_shared: bool,
}

impl View {
    /// The view of the `own` domains, which are folded. It asks `hosted` about the others that it meets.
    pub fn new(own: Vec<String>, hosted: Hosted) -> Self {
        Self(Some(Arc::new(Domains {
            own: own.into_iter().collect(),
            hosted: Arc::new(hosted),
            lost: BTreeSet::new(),
            removals: BTreeMap::new(),
        })))
    }

    /// The same with a complete list of the hosted domains.
    pub fn of(own: Vec<String>, hosted: HashSet<String>) -> Self {
        Self::new(own, Hosted::new(move |domain| Ok(hosted.contains(domain))))
    }

    /// The same view, in which `domain` belongs to somebody else.
    pub fn without(&self, domain: &str) -> Self {
        let Some(domains) = &self.0 else {
            return Self::default();
        };
        let mut domains = Domains::clone(domains);
        domains.lost.extend(domains.own.take(domain));
        Self(Some(Arc::new(domains)))
    }

    /// The same view, without the mail that a domain had up to its removal.
    pub(super) fn after(mut self, removals: BTreeMap<String, u64>) -> Self {
        if let Some(domains) = &mut self.0 {
            Arc::make_mut(domains).removals = removals;
        }
        self
    }

    fn removals(&self) -> impl Iterator<Item = (&String, &u64)> {
        self.0.iter().flat_map(|domains| &domains.removals)
    }

    /// Whether one of its domains was removed before. Other nodes do not know that, so their counts are too high.
    pub fn has_removals(&self) -> bool {
        self.removals().next().is_some()
    }

    /// The view of the mail that was accepted at a time.
    pub fn at(&self, time_ms: u64) -> Self {
        let later = self.removals().filter(|(_, at_ms)| time_ms <= **at_ms);
        later.fold(self.clone(), |view, (domain, _)| view.without(domain))
    }

    /// Divides a period of the mail flow into those with one view each. A bucket with a removal counts as before it.
    pub fn periods(&self, period: Range<u64>) -> Vec<(Self, Range<u64>)> {
        let ends = self
            .removals()
            .map(|(_, at_ms)| at_ms - at_ms % FLOW_BUCKET_MS + FLOW_BUCKET_MS);
        let mut ends: BTreeSet<u64> = ends
            .filter(|end| period.start < *end && *end < period.end)
            .collect();
        ends.insert(period.end);
        let mut start = period.start;
        let part = |end| {
            let start = std::mem::replace(&mut start, end);
            (self.at(start), start..end)
        };
        ends.into_iter().map(part).collect()
    }

    /// Fails if a lookup has failed, so that the view may have hidden too much. Call it before a change, and
    /// before a cursor passes what the view has filtered.
    pub fn verify(&self) -> Result<(), Status> {
        self.0.as_ref().map_or(Ok(()), |it| it.hosted.verify())
    }

    /// The view in a request. Only a store of 0.6.0 sends one, while its replica of shard 0 is below level 13.
    pub fn from_message(view: Option<DomainView>) -> Self {
        let of = |view: DomainView| Self::of(view.own, view.hosted.into_iter().collect());
        view.map(of).unwrap_or_default()
    }

    /// The domains; `None` if it shows everything.
    pub fn domains(&self) -> Option<&BTreeSet<String>> {
        self.0.as_ref().map(|domains| &domains.own)
    }

    /// The domain of a view that has exactly one; otherwise empty.
    pub fn only_domain(&self) -> String {
        let one = self.domains().filter(|domains| domains.len() == 1);
        one.and_then(BTreeSet::first).cloned().unwrap_or_default()
    }

    /// Whether an address is in the view. Unlike [`View::side`], this looks no domain up.
    pub fn owns(&self, address: &str) -> bool {
        self.owns_domain(domain_of(address))
    }

    /// Whether the domain is in the view. A global view has every domain.
    pub fn owns_domain(&self, domain: &str) -> bool {
        let has = |own: &BTreeSet<String>| folded(domain).is_some_and(|name| own.contains(&*name));
        self.domains().is_none_or(has)
    }

    /// Classifies an address by its domain.
    pub fn side(&self, address: &str) -> Side {
        self.side_of_domain(domain_of(address))
    }

    /// The text without those of `addresses` that are in a hosted domain outside the view.
    pub fn redact(&self, text: &str, mut addresses: Vec<&str>) -> String {
        addresses.retain(|address| self.side(address) == Side::Other);
        // One address may be a part of another.
        addresses.sort_by_key(|address| Reverse(address.len()));
        let hide = |text: String, address| text.replace(address, "an address in another domain");
        addresses.into_iter().fold(text.to_owned(), hide)
    }

    /// Classifies a domain. One that may be hosted outside the view counts as [`Side::Other`].
    pub fn side_of_domain(&self, domain: &str) -> Side {
        let Some(domains) = self.0.as_ref().filter(|_| !self.owns_domain(domain)) else {
            return Side::Own;
        };
        match folded(domain).as_deref() {
            Some(name) if domains.lost.contains(name) || domains.hosted.may_have(name) => {
                Side::Other
            }
            _ => Side::Remote,
        }
    }

    /// The sender's side. Anyone can claim a sender, so another domain's user outweighs it.
    fn sender(&self, sender: &str, user: &str) -> Side {
        match (self.side(user), self.side(sender)) {
            (Side::Other, _) => Side::Other,
            (Side::Own, _) => Side::Own,
            (Side::Remote, side) => side,
        }
    }

    /// Whether a recipient is shown. `original` is the address in RCPT; empty if it is the same.
    fn shows(&self, sender: Side, address: &str, original: &str) -> bool {
        // Neither lookup could make it visible.
        if sender != Side::Own && !self.owns(original) {
            return self.owns(address);
        }
        match (self.side(address), self.side(original)) {
            (Side::Own, _) | (Side::Remote, Side::Own) => true,
            // Where another domain forwards its mail is that domain's business.
            (Side::Other, _) | (Side::Remote, Side::Other) => false,
            (Side::Remote, Side::Remote) => sender == Side::Own,
        }
    }

    /// The visible part of an event.
    pub fn event(&self, event: TrackingEvent) -> Option<TrackingEvent> {
        if self.0.is_none() {
            return Some(event);
        }
        if !self.has_removals() {
            return self.own_part(event);
        }
        // The queue still retries a former owner's mail.
        let accepted_ms = event
            .queue_id
            .parse()
            .map_or(event.at_ms, QueueId::unix_millis);
        self.at(accepted_ms).own_part(event)
    }

    fn own_part(&self, mut event: TrackingEvent) -> Option<TrackingEvent> {
        // It does not name the alias that led to a recipient. The deferral has the same reason.
        if event.kind() == TrackingKind::TlsFailed && !event.queue_id.is_empty() {
            return None;
        }
        // The From field decides nothing: with it, any sender could show a message to any domain.
        let claimed = event.sender.as_deref().unwrap_or_default();
        let original = &event.original_recipient;
        // Most events of a batch are other customers', and must cost no lookup.
        let owns = |address: &String| self.owns(address);
        let is_named = self.owns(claimed) || owns(&event.user) || owns(original);
        if !is_named && !event.recipients.iter().any(owns) {
            return None;
        }
        let sender = self.sender(claimed, &event.user);
        let had_recipients = !event.recipients.is_empty();
        event
            .recipients
            .retain(|address| self.shows(sender, address, original));
        if event.recipients.is_empty() && (had_recipients || sender != Side::Own) {
            return None;
        }
        event.aliases.retain_mut(|alias| {
            let recipient = &alias.recipient;
            alias.targets.retain(|to| self.shows(sender, to, recipient));
            !alias.targets.is_empty() && self.shows(sender, recipient, original)
        });
        if let (Some(record), Some(account)) = (&mut event.record, event.recipients.first()) {
            record.withheld.retain(|to| self.shows(sender, to, account));
        }
        if self.side(original) == Side::Other {
            event.original_recipient.clear();
        }
        if sender == Side::Other {
            event.user.clear();
            event.client.clear();
            event.helo.clear();
        }
        event.customer.clear();
        event.hide_cause();
        // Global rules have no domain, so they are hidden too.
        event.rules.retain(|rule| self.owns_domain(&rule.domain));
        // The trace has all recipients.
        event.trace_id.clear();
        Some(event)
    }

    /// A queued message with the states of its visible recipients only.
    pub fn queued(&self, mut letter: Letter) -> Queued {
        let mut is_shared = false;
        if let (Some(_), Some(envelope)) = (&self.0, &mut letter.envelope) {
            let (view, origin) = (self.at(envelope.accepted_ms), envelope.origin.as_ref());
            let user = origin.map_or("", |origin| origin.authenticated_address.as_str());
            let sender = view.sender(&envelope.reverse_path, user);
            if sender == Side::Other {
                // A filter must not find the message by its user.
                envelope.origin = None;
            }
            // Nor by another customer that has sent or redirected it.
            let script = envelope.script.as_ref();
            if !script.map_or(sender == Side::Own, |it| view.owns(&it.address)) {
                envelope.customer.clear();
                if let Some(script) = &mut envelope.script {
                    script.address.clear();
                }
            }
            letter.recipients.retain(|state| {
                let to = envelope.recipient(state.recipient);
                // An archive may be that of a global rule, or of another domain's.
                let to = to.filter(|to| !envelope.is_journal(to));
                let is_shown = to.is_some_and(|to| view.shows(sender, &to.address, &to.original));
                is_shared |= !is_shown && state.status() == RecipientStatus::Pending;
                is_shown
            });
        }
        Queued { letter, is_shared }
    }
}

/// The text after the last `@`; empty if there is none.
pub fn domain_of(address: &str) -> &str {
    address.rsplit_once('@').map_or("", |(_, domain)| domain)
}

/// A domain as the directory spells it; `None` if the text cannot be a hosted domain.
pub fn folded(domain: &str) -> Option<Cow<'_, str>> {
    let is_folded = domain.is_ascii() && !domain.bytes().any(|it| it.is_ascii_uppercase());
    match is_folded {
        true => (!domain.is_empty() && !domain.contains('\0')).then_some(Cow::Borrowed(domain)),
        false => Some(Cow::Owned(domain.parse::<Domain>().ok()?.to_string())),
    }
}

/// Removes the targets in hosted domains outside the view, and returns their number.
pub fn hide(view: &View, targets: &mut Vec<String>) -> u32 {
    let all = targets.len();
    // A Sieve script may write `Name <address>`.
    targets.retain(|target| {
        let mut words = target.split(['<', '>', '(', ')', ' ']);
        !words.any(|word| view.side(word) == Side::Other)
    });
    u32::try_from(all - targets.len()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Envelope, Recipient};
    use postino_proto::store::v1::{OutcomeCause, RecipientState};

    use super::*;

    fn view() -> View {
        let hosted = ["own.test", "other.test"].map(String::from);
        View::of(vec!["own.test".into()], hosted.into())
    }

    #[test]
    fn a_view_knows_its_own_addresses_without_a_lookup() {
        let failing = Hosted::new(|_| Err(Status::unavailable("no replica")));
        let view = View::new(vec!["own.test".into()], failing);
        let addresses = ["a@Own.Test", "a@other.test", "a@", ""];
        let owned = addresses.map(|it| view.owns(it));
        assert_eq!(owned, [true, false, false, false]);
        view.verify().unwrap();
        assert!(!view.without("own.test").owns("a@own.test"));
        assert!(View::default().owns("a@other.test"));
    }

    #[test]
    fn a_text_loses_only_the_addresses_of_other_hosted_domains() {
        let addresses = vec![
            "a@other.test",
            "anna@other.test",
            "b@own.test",
            "y@far.test",
        ];
        assert_eq!(
            view().redact(&addresses.join(", "), addresses),
            "an address in another domain, an address in another domain, b@own.test, y@far.test"
        );
    }

    #[test]
    fn a_failed_lookup_hides_the_address_and_is_reported() {
        let hosted = Hosted::new(|domain| match domain {
            "far.test" => Ok(false),
            _ => Err(Status::unavailable("no leader")),
        });
        let view = View::new(vec!["own.test".into()], hosted);
        let sides = ["a@own.test", "y@FAR.test", ""].map(|it| view.side(it));
        assert_eq!(sides, [Side::Own, Side::Remote, Side::Remote]);
        assert!(view.verify().is_ok());
        let narrowed = view.without("own.test");
        assert_eq!(narrowed.side("a@own.test"), Side::Other);
        assert_eq!(narrowed.side("b@unknown.test"), Side::Other);
        assert!(view.verify().is_err());
    }

    #[test]
    fn a_removal_divides_the_mail_flow_after_its_bucket() {
        let removals = BTreeMap::from([("own.test".to_owned(), 2 * FLOW_BUCKET_MS + 1)]);
        let view = view().after(removals);
        let parts = |buckets: Range<u64>| {
            let parts = view.periods(buckets.start * FLOW_BUCKET_MS..buckets.end * FLOW_BUCKET_MS);
            let part =
                |(view, it): (View, Range<u64>)| (view.side("a@own.test"), it.end / FLOW_BUCKET_MS);
            Vec::from_iter(parts.into_iter().map(part))
        };
        assert_eq!(parts(0..9), [(Side::Other, 3), (Side::Own, 9)]);
        assert_eq!(parts(2..3), [(Side::Other, 3)]);
        assert_eq!(parts(3..9), [(Side::Own, 9)]);
    }

    #[test]
    fn events_and_the_queue_show_the_same_recipients() {
        // Sender, recipient, the address in RCPT, and whether the recipient is shown.
        let table = [
            ("x@far.test", "a@own.test", "", true),
            ("x@far.test", "a@OWN.test", "", true),
            ("x@far.test", "a@sub.own.test", "", false),
            ("x@far.test", "b@other.test", "", false),
            ("x@far.test", "y@far.test", "a@own.test", true),
            ("x@far.test", "b@other.test", "a@own.test", false),
            ("a@own.test", "y@far.test", "", true),
            ("a@own.test", "b@Other.test", "", false),
            ("a@own.test", "y@far.test", "b@other.test", false),
            ("b@other.test", "y@far.test", "", false),
            ("b@other.test", "a@own.test", "list@other.test", true),
            ("", "y@far.test", "", false),
        ];
        for (sender, to, original, is_shown) in table {
            let event = TrackingEvent {
                sender: Some(sender.into()),
                recipients: vec![to.into()],
                original_recipient: original.into(),
                ..TrackingEvent::default()
            };
            let case = format!("{sender} {to} {original}");
            assert_eq!(View::default().event(event.clone()), Some(event.clone()));
            assert_eq!(view().event(event).is_some(), is_shown, "{case}");
            let queued = view().queued(Letter {
                envelope: Some(Envelope {
                    reverse_path: sender.into(),
                    recipients: vec![Recipient {
                        address: to.into(),
                        original: original.into(),
                        ..Recipient::default()
                    }],
                    ..Envelope::default()
                }),
                recipients: vec![RecipientState {
                    status: RecipientStatus::Pending.into(),
                    ..RecipientState::default()
                }],
                ..Letter::default()
            });
            assert_eq!(queued.letter.recipients.is_empty(), !is_shown, "{case}");
            assert_eq!(queued.is_shared, !is_shown, "{case}");
        }
    }

    #[test]
    fn only_a_global_view_has_the_cause_of_a_temporary_error() {
        for cause in [None, Some(OutcomeCause::Unknown)] {
            let mut event = TrackingEvent {
                kind: TrackingKind::Refused.into(),
                recipients: vec!["a@own.test".into()],
                reason: "451 4.3.0 later".into(),
                record: cause.map(Into::into),
                ..TrackingEvent::default()
            };
            event.add_cause("http://store-1:2090: no answer");
            let whole = View::default().event(event.clone()).unwrap();
            assert!(whole.reason.contains("store-1"), "{}", whole.reason);
            assert_eq!(view().event(event).unwrap().reason, "451 4.3.0 later");
        }
    }

    #[test]
    fn a_queued_message_does_not_name_another_customer() {
        for (sender, redirected_by, expected) in [
            ("a@own.test", "", Some("acme")),
            ("x@far.test", "a@own.test", Some("acme")),
            ("b@other.test", "", None),
            ("x@far.test", "b@other.test", None),
            ("a@own.test", "b@other.test", None),
        ] {
            let mut envelope = Envelope {
                reverse_path: sender.into(),
                customer: "acme".into(),
                ..Envelope::default()
            };
            if !redirected_by.is_empty() {
                envelope.script.get_or_insert_default().address = redirected_by.into();
            }
            let queued = view().queued(Letter {
                envelope: Some(envelope),
                ..Letter::default()
            });
            let envelope = queued.letter.envelope.unwrap();
            assert_eq!(
                envelope.customer().as_deref(),
                expected,
                "{sender} {redirected_by}"
            );
        }
    }

    #[test]
    fn an_alias_shows_only_the_targets_that_a_delivery_would() {
        let targets = ["a@own.test", "b@other.test", "y@far.test"].map(String::from);
        let recipients = ["info@own.test", "info@other.test"].map(String::from);
        let alias = |recipient| postino_proto::store::v1::RecipientTargets {
            recipient,
            targets: targets.to_vec(),
        };
        let event = TrackingEvent {
            sender: Some("x@far.test".into()),
            recipients: recipients.to_vec(),
            aliases: recipients.map(alias).into(),
            ..TrackingEvent::default()
        };
        let shown = view().event(event).unwrap();
        assert_eq!(shown.aliases.len(), 1);
        assert_eq!(shown.aliases[0].recipient, "info@own.test");
        assert_eq!(shown.aliases[0].targets, ["a@own.test", "y@far.test"]);
    }

    #[test]
    fn the_recipients_of_other_customers_cost_no_lookup() {
        let hosted = Hosted::new(|domain| match domain {
            "far.test" => Ok(false),
            _ => panic!("{domain} was looked up"),
        });
        let view = View::new(vec!["own.test".into()], hosted);
        let shown = |sender: &str, recipients: [&str; 2]| {
            let event = view.event(TrackingEvent {
                sender: Some(sender.into()),
                recipients: recipients.map(String::from).into(),
                ..TrackingEvent::default()
            });
            event.map(|it| it.recipients)
        };
        assert_eq!(shown("x@one.test", ["a@two.test", "b@three.test"]), None);
        let shared = shown("x@far.test", ["a@two.test", "b@own.test"]);
        assert_eq!(shared.unwrap(), ["b@own.test"]);
    }

    #[test]
    fn mail_from_another_domain_hides_its_user_and_its_other_recipients() {
        let rule = |domain: &str| postino_proto::mail::v1::RuleMatch {
            domain: domain.into(),
            ..Default::default()
        };
        let event = TrackingEvent {
            sender: Some("info@other.test".into()),
            user: "b@other.test".into(),
            client: "192.0.2.1".into(),
            helo: "laptop".into(),
            trace_id: "1".into(),
            rules: ["", "other.test", "own.test"].map(rule).into(),
            original_recipient: "list@other.test".into(),
            recipients: ["c@other.test", "a@own.test", "y@far.test"]
                .map(String::from)
                .into(),
            ..TrackingEvent::default()
        };
        let expected = TrackingEvent {
            sender: Some("info@other.test".into()),
            recipients: vec!["a@own.test".into()],
            rules: vec![rule("own.test")],
            ..TrackingEvent::default()
        };
        assert_eq!(view().event(event), Some(expected));
    }

    #[test]
    fn a_withheld_redirect_names_no_address_of_another_domain() {
        let mut event = TrackingEvent {
            recipients: vec!["a@own.test".into()],
            ..TrackingEvent::default()
        };
        event.record.get_or_insert_default().withheld =
            vec!["b@other.test".into(), "y@far.test".into()];
        let shown = view().event(event).and_then(|it| it.record);
        assert_eq!(shown.unwrap().withheld, ["y@far.test"]);
    }

    #[test]
    fn a_refusal_without_recipients_belongs_to_its_user_or_sender() {
        for (sender, user, is_shown) in [
            (None, "", false),
            (Some("a@own.test"), "", true),
            (Some("x@far.test"), "a@own.test", true),
            (Some("a@own.test"), "b@other.test", false),
        ] {
            let event = TrackingEvent {
                sender: sender.map(String::from),
                user: user.into(),
                ..TrackingEvent::default()
            };
            assert_eq!(view().event(event).is_some(), is_shown, "{sender:?} {user}");
        }
    }
}
