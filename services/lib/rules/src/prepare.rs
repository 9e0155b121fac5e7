//! Gathers the rules and the facts for one message from the directory cache.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use postino_client::{CallError, StoreClient};
use postino_proto::mail::v1::{Envelope, Hop, Party, Recipient, ScriptOrigin};
use postino_proto::store::v1::lookup_response::Entry;
use postino_resolver::Purpose;
use postino_types::EmailAddress;

use crate::journal::may_be_report;
use crate::parties::{End, author_of, party_of};
use crate::rule::{Groups, Scope};

/// Where a message is on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage<'a> {
    /// A client hands it over.
    Arrival,
    /// A redirect, a vacation reply or a scheduling message has its targets.
    Resolved,
    /// It goes to a page of a group's members.
    Page,
    /// It leaves the quarantine. Rules only make the copies that the quarantine has held back.
    Release,
    /// It is a DSN, which rules only copy.
    Dsn {
        /// The postmaster of the hosted domain on whose behalf it is sent.
        from: &'a str,
    },
}

impl Stage<'_> {
    /// Whether it continues a transmission that the rules have seen.
    fn continues(self) -> bool {
        matches!(self, Self::Page | Self::Release)
    }
}

/// All that the evaluation of one message needs beside the message.
#[derive(Default)]
pub struct Prepared {
    pub(crate) is_page: bool,
    /// No action but `copy` applies.
    pub(crate) only_copies: bool,
    pub(crate) global: Arc<Scope>,
    /// By the folded domains of all addresses that are ours.
    pub(crate) domains: HashMap<String, Arc<Scope>>,
    /// For an address that is ours without a hosted domain.
    unhosted: Scope,
    pub(crate) groups: Groups,
    pub(crate) sender: Party,
    /// The author's display name, if a footer may need it.
    pub(crate) sender_name: String,
    may_be_report: bool,
}

/// Reads the rules for a message whose recipients have their paths. After `None`, no rule applies, and the
/// envelope is final. After an error, the caller defers the message.
pub async fn prepare(
    store: &StoreClient,
    envelope: &mut Envelope,
    stage: Stage<'_>,
) -> Result<Option<Prepared>, CallError> {
    if let Some(flow) = envelope.flow.as_mut().filter(|_| !stage.continues()) {
        flow.matches.clear();
    }
    let global = match envelope.is_journal_copy() && redirect_of(envelope).is_none() {
        true => None,
        false => store.cached_global_rules().await?,
    };
    let Some(global) = global else {
        without_rules(envelope);
        return Ok(None);
    };
    let prepared = Prepared::new(global.compiled(Scope::compile), envelope, stage);
    Box::pin(prepared.gather(store, envelope)).await.map(Some)
}

/// Removes the paths from routing, and the treatments of the message that this one derives from.
pub fn without_rules(envelope: &mut Envelope) {
    for recipient in &mut envelope.recipients {
        recipient.paths = Vec::new();
        recipient.treatment = 0;
    }
    if let Some(flow) = &mut envelope.flow {
        flow.treatments.clear();
    }
}

/// The account that redirects the message.
pub(crate) fn redirect_of(envelope: &Envelope) -> Option<&ScriptOrigin> {
    let script = envelope.script.as_ref();
    script.filter(|it| !it.redirected_by.is_empty())
}

fn domain_of(address: &str) -> String {
    let domain = address.rsplit_once('@').map_or("", |(_, domain)| domain);
    domain.to_ascii_lowercase()
}

fn hops(recipient: &Recipient) -> impl Iterator<Item = &Hop> {
    recipient.paths.iter().flat_map(|path| &path.hops)
}

impl Prepared {
    /// Without any domain or group yet.
    pub(crate) fn new(global: Arc<Scope>, envelope: &Envelope, stage: Stage<'_>) -> Self {
        let is_derived = stage.continues() || redirect_of(envelope).is_some();
        let flow = envelope.flow.as_ref().filter(|_| is_derived);
        let sender = match (stage, flow.and_then(|flow| flow.sender.as_ref())) {
            (Stage::Dsn { from }, _) => Party {
                ours: true,
                address: from.to_owned(),
                ..Party::default()
            },
            (_, Some(recorded)) => recorded.clone(),
            (_, None) => party_of(envelope),
        };
        Self {
            is_page: stage == Stage::Page,
            only_copies: matches!(stage, Stage::Dsn { .. } | Stage::Release),
            global,
            may_be_report: may_be_report(envelope),
            sender,
            ..Self::default()
        }
    }

    /// Whether `decide` needs the message's header and structure, and not only its size.
    pub fn reads_message(&self) -> bool {
        self.scopes()
            .any(|it| it.reads_message || (it.has_copies && self.may_be_report))
    }

    pub(crate) fn scopes(&self) -> impl Iterator<Item = &Scope> {
        let all = std::iter::once(&self.global).chain(self.domains.values());
        all.map(|scope| &**scope)
    }

    /// An address that is ours.
    pub(crate) fn end(&self, address: &str, id: u64) -> End<'_> {
        let scope = self.domains.get(&domain_of(address));
        End::new(address, id, Some(scope.map_or(&self.unhosted, |it| &**it)))
    }

    async fn gather(mut self, store: &StoreClient, envelope: &Envelope) -> Result<Self, CallError> {
        let domains = self.wanted_domains(envelope);
        let scopes = store.cached_domains_rules(&domains).await?;
        for (domain, scope) in domains.into_iter().zip(scopes) {
            self.domains.insert(domain, scope.compiled(Scope::compile));
        }
        let has_members = self.scopes().any(|it| it.has_members);
        let has_footers = self.sender.ours && self.scopes().any(|it| it.has_footers);
        // Only ingress may look an address up. The envelope keeps the result for the queue.
        let is_arrival = !self.is_page && !self.only_copies && envelope.script.is_none();
        let lacks_account = is_arrival && self.sender.ours && self.sender.account == 0;
        if lacks_account && (has_members || has_footers) {
            self.sender.account = account_of(store, &self.sender.address).await?;
        }
        let author = match self.sender.owner {
            0 => self.sender.account,
            owner => owner,
        };
        if has_footers && author != 0 {
            let entry = store.cached_principal(author).await?;
            self.sender_name = entry.map(|it| it.name).unwrap_or_default();
        }
        if has_members {
            let ids = self.wanted_principals(envelope);
            let groups = store.cached_groups_of_all(&ids).await?;
            self.groups = ids.into_iter().zip(groups).collect();
        }
        Ok(self)
    }

    /// An outsider's domain is not looked up, unless the message may be a journal report.
    fn wanted_domains(&self, envelope: &Envelope) -> Vec<String> {
        let mut addresses: Vec<&str> = Vec::new();
        if self.sender.ours {
            addresses.extend([self.sender.address.as_str(), envelope.reverse_path.as_str()]);
        }
        if self.sender.ours || self.may_be_report {
            addresses.push(author_of(envelope));
        }
        addresses.extend(redirect_of(envelope).map(|it| it.address.as_str()));
        for recipient in &envelope.recipients {
            addresses.extend(recipient.is_hosted().then_some(recipient.address.as_str()));
            addresses.extend(hops(recipient).map(|hop| hop.address.as_str()));
        }
        let domains: BTreeSet<String> = addresses.into_iter().map(domain_of).collect();
        domains.into_iter().filter(|it| !it.is_empty()).collect()
    }

    fn wanted_principals(&self, envelope: &Envelope) -> Vec<u64> {
        let mut ids = BTreeSet::from([self.sender.account, self.sender.owner]);
        ids.extend(redirect_of(envelope).map(|it| it.account));
        for recipient in &envelope.recipients {
            ids.extend(recipient.principal());
            ids.extend(hops(recipient).map(|hop| hop.principal));
        }
        ids.into_iter().filter(|id| *id != 0).collect()
    }
}

/// The one account that an address leads to; 0 if there is none. An alias in another organisation does not
/// speak for its target.
async fn account_of(store: &StoreClient, address: &str) -> Result<u64, CallError> {
    let Ok(parsed) = address.parse::<EmailAddress>() else {
        return Ok(0);
    };
    let mut walk = store.start_walk(&parsed, Purpose::Target).await?;
    let found = store.finish_walk(&mut walk).await?;
    let Some(Entry::Account(entry)) = &found.entry else {
        return Ok(0);
    };
    let is_own = store.may_share(address, &entry.address).await?;
    Ok(if is_own { entry.account } else { 0 })
}
