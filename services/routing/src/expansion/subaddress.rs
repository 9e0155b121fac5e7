//! The address in RCPT, if its tag follows a delimiter other than `+`. It acts as an alias of its plus form.
//!
//! Targets are never read this way: only those with a `+tag` follow their account when it is renamed or removed.

use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{AliasEntry, LookupResponse};
use postino_resolver::Form;
use postino_types::EmailAddress;

use super::Expansion;

impl Expansion<'_> {
    /// The address of the current step if it may be such a subaddress. `found` is the directory's answer.
    pub(crate) fn possible_subaddress(&mut self, found: &LookupResponse) -> Option<EmailAddress> {
        let open = self.open.front()?;
        let is_first = open.depth == 0 && open.is_at(Form::Exact);
        if !is_first || !found.domain_is_local || found.entry.is_some() {
            return None;
        }
        let address = open.address.clone();
        let Some(split) = &found.split else {
            return Some(address);
        };
        // `anne-marie@` may be a user of the old server, unless that has returned or refused the address.
        let there = EmailAddress::new(address.local().clone(), split.domain.parse().ok()?);
        self.split.clone_from(&found.split);
        self.leg(&there, 0)?.looped.then_some(address)
    }
}

/// What the directory would hold if the subaddress were an alias.
pub(crate) fn alias_of(plus_form: &EmailAddress) -> Entry {
    Entry::Alias(AliasEntry {
        targets: vec![plus_form.to_string()],
        ..AliasEntry::default()
    })
}
