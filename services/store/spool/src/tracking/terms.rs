//! Search terms: hashes of the values that an event can be found by. They are stored, so the hash
//! function must not change.

use bytes::Bytes;
use postino_proto::admin::v1::SearchHistoryRequest;
use postino_proto::mail::v1::Delay;
use postino_proto::store::v1::TrackingEvent;
use postino_types::Domain;

const TO: u64 = 1;
const FROM: u64 = 2;
const MESSAGE_ID: u64 = 3;
const CLIENT: u64 = 4;
const QUEUE_ID: u64 = 5;
const USER: u64 = 6;
const OUTCOME: u64 = 7;
/// The first of 64 fields.
const DELAY: u64 = 64;

/// FNV-1a of a value without case and angle brackets, starting from `field`.
fn term(field: u64, value: &str) -> u64 {
    let mix = |hash: u64, unit: u64| (hash ^ unit).wrapping_mul(0x0100_0000_01b3);
    let start = mix(0xcbf2_9ce4_8422_2325, field);
    let value = value.trim_matches(['<', '>', ' ']);
    if value.is_ascii() {
        let bytes = value.bytes().map(|byte| byte.to_ascii_lowercase());
        return bytes.map(u64::from).fold(start, mix);
    }
    let letters = value.chars().flat_map(char::to_lowercase);
    letters.map(u64::from).fold(start, mix)
}

pub(crate) fn of_queue_id(id: &str) -> u64 {
    term(QUEUE_ID, id)
}

/// The terms of which an event has one if its sender or a recipient is in the domain.
pub fn of_domain(domain: &str) -> [u64; 2] {
    [term(TO, domain), term(FROM, domain)]
}

/// The term of the events that an account, or an account of a domain, has submitted.
pub fn of_user(user: &str) -> u64 {
    term(USER, user)
}

/// Whether a batch with this index has the terms of users.
pub fn has_users(index: &[u8]) -> bool {
    has(index, users_mark())
}

pub(super) fn of_recipient(address: &str) -> u64 {
    term(TO, address)
}

/// One term for each of 1 s, 2 s, 4 s and so on that a delay reaches. A prompt delivery has none.
fn of_delay(ms: u64) -> impl Iterator<Item = u64> {
    let reached = u64::BITS - (ms / 1000).leading_zeros();
    (0..reached).map(|power| term(DELAY + u64::from(power), ""))
}

/// An event's total delay in milliseconds; 0 if it has none.
fn delay_ms(event: &TrackingEvent) -> u64 {
    event.delay().map_or(0, Delay::total_ms)
}

/// An address, and its domain.
fn forms(address: &str) -> impl Iterator<Item = &str> {
    let domain = address.rsplit_once('@').map(|(_, domain)| domain);
    std::iter::once(address).chain(domain)
}

/// A subaddress without its `+tag`.
fn untagged(address: &str) -> Option<String> {
    let (base, rest) = address.split_once('+')?;
    let (_, domain) = rest.rsplit_once('@')?;
    (!base.is_empty()).then(|| format!("{base}@{domain}"))
}

/// An address or a domain with the domain in ASCII and without a final dot, if that differs. A refusal keeps the
/// client's spelling.
fn in_ascii(address: &str) -> Option<String> {
    let (local, domain) = address.split_at(address.rfind('@').map_or(0, |at| at + 1));
    let domain = Some(domain).filter(|it| !it.is_ascii() || it.ends_with('.'))?;
    Some(format!("{local}{}", domain.parse::<Domain>().ok()?))
}

/// An address or a domain of a search, as it is indexed.
fn searched(text: &str) -> String {
    let text = text.strip_prefix('@').unwrap_or(text);
    in_ascii(text).unwrap_or_else(|| text.to_owned())
}

/// The other addresses by which a search finds this one.
fn variants(address: &str) -> impl Iterator<Item = String> {
    let ascii = in_ascii(address);
    [
        untagged(address),
        ascii.as_deref().and_then(untagged),
        ascii,
    ]
    .into_iter()
    .flatten()
}

/// Whether a search for the recipient `to`, an address or a domain, finds `address`.
pub fn finds_recipient(to: &str, address: &str) -> bool {
    let wanted = term(TO, &searched(to));
    let is_wanted = |address: &str| forms(address).any(|form| term(TO, form) == wanted);
    is_wanted(address) || variants(address).any(|variant| is_wanted(&variant))
}

/// The term of every batch that indexes users. Those from before 0.6.0 do not.
fn users_mark() -> u64 {
    term(USER, "")
}

fn of_unknown_outcome() -> u64 {
    term(OUTCOME, "unknown")
}

/// Adds the terms of an event.
pub fn of_event(event: &TrackingEvent, terms: &mut Vec<u64>) {
    let original = Some(&event.original_recipient).filter(|address| !address.is_empty());
    let named = || {
        event
            .recipients
            .iter()
            .chain(original)
            .chain(event.targets())
    };
    let bases = Vec::from_iter(named().flat_map(|to| variants(to)));
    let recipients = || named().chain(&bases);
    terms.extend(recipients().flat_map(|to| forms(to)).map(|to| term(TO, to)));
    let author = Some(&event.header_from).filter(|address| !address.is_empty());
    for sender in event.sender.iter().chain(author) {
        for sender in std::iter::once(sender).chain(&Vec::from_iter(variants(sender))) {
            terms.extend(forms(sender).map(|from| term(FROM, from)));
            // A busy sender and a busy recipient are in every batch, but seldom in one event.
            let from = term(FROM, sender);
            terms.extend(recipients().map(|to| term(from, to)));
        }
    }
    if !event.user.is_empty() {
        terms.extend(forms(&event.user).map(of_user));
    }
    terms.extend(event.is_outcome_unknown().then(of_unknown_outcome));
    let others = [
        (MESSAGE_ID, &event.message_id),
        (CLIENT, &event.client),
        (QUEUE_ID, &event.queue_id),
        (QUEUE_ID, &event.first_queue_id),
    ];
    let others = others.into_iter().filter(|(_, value)| !value.is_empty());
    terms.extend(others.map(|(field, value)| term(field, value)));
    terms.extend(of_delay(delay_ms(event)));
}

/// The conditions of a search, but for its period.
pub struct Wanted {
    terms: Vec<u64>,
    user: Option<u64>,
    slower_than_ms: u64,
}

impl Wanted {
    /// The conditions of a request.
    pub fn new(search: &SearchHistoryRequest) -> Self {
        Self {
            terms: of_search(search),
            user: (!search.user.is_empty()).then(|| of_user(&searched(&search.user))),
            slower_than_ms: search.slower_than_ms,
        }
    }

    /// The terms that a matching event has.
    pub fn terms(&self) -> Vec<u64> {
        self.terms.iter().chain(&self.user).copied().collect()
    }

    /// Whether a batch with this index may have a matching event.
    pub fn may_be_in(&self, index: &[u8]) -> bool {
        let may_have = |user| has(index, user) || !has_users(index);
        self.terms.iter().all(|term| has(index, *term)) && self.user.is_none_or(may_have)
    }

    /// Whether an event meets the condition on the delay, if there is one.
    pub fn is_slow(&self, event: &TrackingEvent) -> bool {
        self.slower_than_ms == 0 || delay_ms(event) > self.slower_than_ms
    }

    /// Whether an event meets all conditions. An outcome names no user, so in a search by user the caller tests
    /// the message's other events with [`Self::is_slow`].
    pub fn matches(&self, event: &TrackingEvent) -> bool {
        if self.user.is_none() && !self.is_slow(event) {
            return false;
        }
        let mut own = Vec::new();
        let mut wanted = self.terms.iter().chain(&self.user).peekable();
        if wanted.peek().is_some() {
            of_event(event, &mut own);
        }
        wanted.all(|term| own.contains(term))
    }
}

/// The terms that an event must all have, other than its user's.
pub(crate) fn of_search(search: &SearchHistoryRequest) -> Vec<u64> {
    let (to, from) = (&searched(&search.to), &searched(&search.from));
    let given = [
        (TO, to),
        (FROM, from),
        (MESSAGE_ID, &search.message_id),
        (CLIENT, &search.client),
        (QUEUE_ID, &search.queue_id),
    ];
    let given = given.into_iter().filter(|(_, value)| !value.is_empty());
    let mut terms: Vec<u64> = given.map(|(field, value)| term(field, value)).collect();
    if to.contains('@') && from.contains('@') {
        terms.push(term(term(FROM, from), to));
    }
    terms.extend(search.outcome_unknown.then(of_unknown_outcome));
    if search.user.is_empty() {
        terms.extend(of_delay(search.slower_than_ms).last());
    }
    terms
}

/// A term as a batch's index has it.
pub(crate) fn short(term: u64) -> [u8; 4] {
    let [.., a, b, c, d] = (term ^ (term >> 32)).to_be_bytes();
    [a, b, c, d]
}

/// The index of a batch.
pub(crate) fn index(events: &[TrackingEvent]) -> Bytes {
    let mut terms = Vec::with_capacity(events.len() * 8);
    terms.push(users_mark());
    for event in events {
        of_event(event, &mut terms);
    }
    let mut terms: Vec<[u8; 4]> = terms.into_iter().map(short).collect();
    terms.sort_unstable_by_key(|term| u32::from_be_bytes(*term));
    terms.dedup();
    terms.into_flattened().into()
}

/// Whether a batch may have an event with this term.
pub fn has(index: &[u8], term: u64) -> bool {
    let wanted = u32::from_be_bytes(short(term));
    let terms = index.as_chunks::<4>().0;
    let found = terms.binary_search_by_key(&wanted, |term| u32::from_be_bytes(*term));
    found.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_terms_are_golden() {
        let event = TrackingEvent {
            queue_id: "Q".into(),
            ..TrackingEvent::default()
        };
        assert_eq!(
            index(&[event])[..],
            [0x29, 0x62, 0x0f, 0x35, 0xbc, 0xfd, 0x42, 0xe4]
        );
    }

    fn wanted(to: &str, from: &str, user: &str) -> Wanted {
        Wanted::new(&SearchHistoryRequest {
            to: to.into(),
            from: from.into(),
            user: user.into(),
            ..SearchHistoryRequest::default()
        })
    }

    #[test]
    fn subaddresses_targets_and_users_are_found() {
        let events = [TrackingEvent {
            sender: Some("sales+42@a.test".into()),
            user: "Ann@u.test".into(),
            recipients: vec!["Bob+shop+x@b.test".into(), "info@b.test".into()],
            aliases: vec![postino_proto::store::v1::RecipientTargets {
                recipient: "info@b.test".into(),
                targets: vec!["cy+info@c.test".into()],
            }],
            ..TrackingEvent::default()
        }];
        for (to, from, user, is_found) in [
            ("bob@b.test", "", "", true),
            ("bob+shop+x@b.test", "sales@a.test", "", true),
            ("bob+other@b.test", "", "", false),
            ("cy@c.test", "sales@a.test", "ann@u.test", true),
            ("c.test", "sales+42@a.test", "@u.test", true),
            ("bob@b.test.", "a.test.", "u.test.", true),
            ("", "ann@u.test", "", false),
            ("", "", "sales@a.test", false),
        ] {
            let wanted = wanted(to, from, user);
            let found = [
                wanted.may_be_in(&index(&events)),
                wanted.matches(&events[0]),
            ];
            assert_eq!(found, [is_found; 2], "{to} {from} {user}");
        }
    }

    #[test]
    fn a_delay_is_indexed_by_its_magnitude_and_compared_exactly() {
        use postino_proto::mail::v1::DelayStep;

        // The event's delay, the search's, and whether the batch is read and the event found.
        for (ms, slower_than_ms, expected) in [
            (30_001, 30_000, [true, true]),
            (30_000, 30_000, [true, false]),
            (15_999, 30_000, [false, false]),
            (86_400_000, 1_000, [true, true]),
            (1_000, 999, [true, true]),
            (5, 10, [true, false]),
            (0, 0, [true, true]),
            (30_000, u64::MAX, [false, false]),
        ] {
            let mut event = TrackingEvent::default();
            let delay = event
                .record
                .get_or_insert_default()
                .delay
                .get_or_insert_default();
            delay.extend(DelayStep::Greeting, "", ms);
            let wanted = Wanted::new(&SearchHistoryRequest {
                slower_than_ms,
                ..SearchHistoryRequest::default()
            });
            let is_found = wanted.matches(&event);
            let found = [wanted.may_be_in(&index(&[event])), is_found];
            assert_eq!(found, expected, "{ms} {slower_than_ms}");
        }
    }

    #[test]
    fn a_domain_is_found_in_unicode_and_in_ascii() {
        let event = TrackingEvent {
            sender: Some("ann@xn--bcher-kva.test".into()),
            recipients: vec!["bob+shop@Bücher.test".into()],
            ..TrackingEvent::default()
        };
        for domain in ["bücher.test", "xn--bcher-kva.test"] {
            assert!(wanted(&format!("bob@{domain}"), &format!("ann@{domain}"), "").matches(&event));
            assert!(wanted(domain, domain, "").matches(&event));
        }
    }

    #[test]
    fn a_batch_of_an_earlier_release_may_have_any_user() {
        let released = [0xbc, 0xfd, 0x42, 0xe4];
        assert!(has(&released, of_queue_id("Q")));
        assert!(wanted("", "", "ann@u.test").may_be_in(&released));
        assert!(!wanted("bob@b.test", "", "ann@u.test").may_be_in(&released));
    }
}
