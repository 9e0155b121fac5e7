//! The senders and recipients at the ends of legs.

use postino_proto::mail::v1::{Envelope, Party};

use crate::prepare::{Prepared, redirect_of};
use crate::rule::Scope;

/// An address that mail comes from, passes or goes to.
pub(crate) struct End<'a> {
    pub(crate) address: String,
    /// In lower case: the address, also without its `+tag`, and also in the target of its domain alias.
    pub(crate) names: Vec<String>,
    /// The account or group; 0: none.
    pub(crate) id: u64,
    pub(crate) is_account: bool,
    /// Its domain; `None` unless it is ours.
    pub(crate) scope: Option<&'a Scope>,
}

impl<'a> End<'a> {
    pub(crate) fn outside(address: &str) -> Self {
        Self::new(address, 0, None)
    }

    pub(crate) fn new(address: &str, id: u64, scope: Option<&'a Scope>) -> Self {
        let folded = address.to_ascii_lowercase();
        let mut names = Vec::new();
        if let Some((local, domain)) = folded.rsplit_once('@') {
            let untagged = local.split_once('+').map(|(base, _)| base);
            let untagged = untagged.filter(|base| !base.is_empty());
            names.extend(untagged.map(|base| format!("{base}@{domain}")));
            let target = scope.map(|it| it.domain.as_str());
            if let Some(target) = target.filter(|it| !it.is_empty() && *it != domain) {
                let locals = untagged.into_iter().chain([local]);
                names.extend(locals.map(|local| format!("{local}@{target}")));
            }
        }
        names.push(folded);
        Self {
            address: address.to_owned(),
            names,
            id,
            is_account: false,
            scope,
        }
    }

    /// The hosted domain; empty if there is none.
    pub(crate) fn domain(&self) -> &'a str {
        self.scope.map_or("", |scope| scope.domain.as_str())
    }

    /// Whether both are ours, and in one organisation or in none.
    pub(crate) fn is_beside(&self, other: &End<'_>) -> bool {
        let both = self.scope.zip(other.scope);
        both.is_some_and(|(own, other)| own.organisation == other.organisation)
    }
}

/// Who first sent the message.
pub(crate) struct Sender<'a> {
    /// The account, then the owner of a delegate's message and the account's other addresses in it. Empty
    /// for an outsider.
    pub(crate) ends: Vec<End<'a>>,
    /// The reverse-path, then the address in From, whoever has written them.
    pub(crate) claimed: Vec<End<'a>>,
    pub(crate) is_author_confirmed: bool,
    pub(crate) may_be_forged: bool,
    /// Whether a rule may set the sender: it is ours and not null, and the message is its own.
    pub(crate) is_replaceable: bool,
    /// The place in `ends` of the address under which the message goes out.
    author: usize,
}

impl<'a> Sender<'a> {
    pub(crate) fn new(prepared: &'a Prepared, envelope: &Envelope) -> Self {
        let (party, author) = (&prepared.sender, author_of(envelope));
        let assessment = envelope.assessment.as_ref();
        let addresses = [envelope.reverse_path.as_str(), author].into_iter();
        let addresses = addresses.filter(|address| !address.is_empty());
        let mut sender = Self {
            ends: Vec::new(),
            claimed: addresses.map(End::outside).collect(),
            is_author_confirmed: !author.is_empty()
                && assessment.is_some_and(|it| it.authenticated),
            may_be_forged: envelope.screening.is_some_and(|it| it.may_be_forged),
            is_replaceable: false,
            author: 0,
        };
        if !party.ours {
            return sender;
        }
        let origin = envelope.origin.as_ref();
        // A mail client's redirect keeps its outside author. The relay listener has checked the author.
        let is_own_author = author.is_empty()
            || origin.is_some_and(|it| it.relay_listener)
            || !prepared.end(author, 0).domain().is_empty();
        sender.is_replaceable = is_own_author
            && !envelope.reverse_path.is_empty()
            && redirect_of(envelope).is_none()
            && !origin.is_some_and(|it| it.mailing_list);
        let own = prepared.end(&party.address, party.account);
        let mut others = Vec::new();
        let is_other = |address: &str| !address.eq_ignore_ascii_case(&party.address);
        let is_colleague = |end: &End<'_>| !end.domain().is_empty() && end.is_beside(&own);
        if party.owner != 0 || (sender.is_author_confirmed && is_other(author)) {
            // Submission fills a missing From field with the reverse-path.
            let address = sender.claimed.last().map_or("", |it| it.address.as_str());
            let end = prepared.end(address, party.owner);
            if party.owner != 0 || is_colleague(&end) {
                others.push(end);
                sender.author = 1;
            }
        }
        if is_other(&envelope.reverse_path) && !envelope.reverse_path.eq_ignore_ascii_case(author) {
            others.extend(Some(prepared.end(&envelope.reverse_path, 0)).filter(is_colleague));
        }
        sender.ends.push(own);
        sender.ends.append(&mut others);
        sender
    }

    /// The address under which a message of ours goes out.
    pub(crate) fn author(&self) -> Option<&End<'a>> {
        self.ends.get(self.author)
    }

    /// Whether the sender is ours, and in the organisation of `end`.
    pub(crate) fn is_beside(&self, end: &End<'_>) -> bool {
        self.ends.first().is_some_and(|own| own.is_beside(end))
    }
}

/// The first address in From; empty if it is not known.
pub(crate) fn author_of(envelope: &Envelope) -> &str {
    let assessment = envelope.assessment.as_ref();
    assessment.map_or("", |it| it.author.as_str())
}

/// The sender, by how the message came. A From field alone never makes it ours.
pub(crate) fn party_of(envelope: &Envelope) -> Party {
    let ours = |address: &str, account: u64, owner: u64| Party {
        ours: true,
        address: address.to_owned(),
        account,
        owner,
    };
    let script = envelope.script.as_ref();
    if let Some(script) = script.filter(|it| it.redirected_by.is_empty()) {
        return ours(&script.address, script.account, 0);
    }
    let origin = envelope.origin.as_ref();
    if let Some(origin) = origin.filter(|it| it.authenticated_account != 0) {
        let owner = origin.grant.as_ref().map_or(0, |grant| grant.owner);
        let account = origin.authenticated_account;
        return ours(&origin.authenticated_address, account, owner);
    }
    let address = match author_of(envelope) {
        "" => envelope.reverse_path.as_str(),
        author => author,
    };
    let assessment = envelope.assessment.as_ref();
    Party {
        ours: origin.is_some_and(|it| it.relay_listener)
            || assessment.is_some_and(|it| it.internal_server),
        ..ours(address, 0, 0)
    }
}
