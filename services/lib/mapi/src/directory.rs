//! The SMTP addresses of Exchange's X.500 addresses.

use std::collections::HashMap;
use std::sync::Arc;

use crate::party::{
    ACTUAL_RECEIVER, AUTHOR, Party, RECEIVER, RECIPIENT, SENDER, contact_roles, smtp_address,
};
use crate::source::View;
use crate::{Item, mail};

/// Bounds the memory to about 30 MiB.
const MAX_ENTRIES: usize = 100_000;

/// The X.500 addresses of a directory export. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct AddressList(Arc<HashMap<blake3::Hash, String>>);

impl AddressList {
    /// Takes X.500 addresses, each with its SMTP address.
    pub fn new(pairs: &[(String, String)]) -> Self {
        let valid = pairs
            .iter()
            .filter_map(|(native, smtp)| Some((key(native), smtp_address(smtp)?)));
        Self(Arc::new(valid.collect()))
    }
}

/// Maps X.500 addresses (legacyExchangeDN) to SMTP addresses.
#[derive(Debug, Default)]
pub struct Directory {
    list: AddressList,
    addresses: HashMap<blake3::Hash, String>,
    /// From `From` fields, which a mailing list may have rewritten.
    guesses: HashMap<blake3::Hash, String>,
    owner: Option<String>,
}

impl Directory {
    /// Remembers the senders, recipients and contacts for which `item` has both addresses.
    pub fn learn(&mut self, item: &Item) {
        let view = View {
            properties: &item.properties,
            code_page: None,
        };
        let roles = [AUTHOR, SENDER, RECEIVER, ACTUAL_RECEIVER].into_iter();
        let own = roles
            .chain(contact_roles())
            .map(|role| Party::read(&view, role));
        let rows = item.recipients.iter();
        let recipients = rows.map(|row| Party::read(&view.of(row), RECIPIENT));
        for party in own.chain(recipients).flatten() {
            remember(&mut self.addresses, party.native, party.smtp);
        }
        if let Some(author) = Party::read(&view, AUTHOR).filter(|it| it.smtp.is_none()) {
            remember(
                &mut self.guesses,
                author.native,
                mail::original_author(&view),
            );
        }
    }

    /// Adds an export. It has the current addresses, so it takes precedence over what was learned.
    pub fn set_list(&mut self, list: AddressList) {
        self.list = list;
    }

    /// Names the mailbox's owner. A meeting has the owner's answer apart from its attendees.
    pub fn set_owner(&mut self, address: &str) {
        self.owner = smtp_address(address);
    }

    pub(crate) fn owner(&self) -> Option<&str> {
        self.owner.as_deref()
    }

    pub(crate) fn find(&self, native: &str) -> Option<String> {
        let key = key(native);
        let known = self.list.0.get(&key).or(self.addresses.get(&key));
        known.or(self.guesses.get(&key)).cloned()
    }
}

fn key(native: &str) -> blake3::Hash {
    blake3::hash(native.to_lowercase().as_bytes())
}

fn remember(map: &mut HashMap<blake3::Hash, String>, native: Option<String>, smtp: Option<String>) {
    if let (Some(native), Some(smtp)) = (native, smtp)
        && native.starts_with('/')
        && map.len() < MAX_ENTRIES
    {
        map.entry(key(&native)).or_insert(smtp);
    }
}
