//! A header. Each field is decoded at most once, when a test reads it.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

use postino_message::text::MAX_HEADER;
use postino_message::{AddressItem, ByteRange, DateTime, Field, addresses, fields, parse_date};

use super::Result;
use crate::budget::{Budget, STORED_BYTE};

/// The header of the message or of a part.
pub(super) struct Header<'m> {
    original: &'m [u8],
    /// Replaces `original`.
    edited: Option<Arc<[u8]>>,
    entries: OnceCell<Vec<Entry>>,
}

/// The place of a field in the block, and its decoded forms.
struct Entry {
    range: ByteRange,
    name: Range<usize>,
    raw: Range<usize>,
    /// `None` if the value needs no decoding.
    text: OnceCell<Option<String>>,
    addresses: OnceCell<Vec<String>>,
}

#[derive(Clone, Copy)]
pub(super) struct HeaderField<'h> {
    pub(super) field: Field<'h>,
    entry: &'h Entry,
}

impl<'m> Header<'m> {
    pub(super) fn new(block: &'m [u8]) -> Self {
        Self {
            original: &block[..block.len().min(MAX_HEADER as usize)],
            edited: None,
            entries: OnceCell::new(),
        }
    }

    /// This header after an edit.
    pub(super) fn replaced_by(&self, block: Vec<u8>) -> Self {
        Self {
            edited: Some(block.into()),
            ..Self::new(self.original)
        }
    }

    pub(super) fn edited(&self) -> Option<Arc<[u8]>> {
        self.edited.clone()
    }

    /// The current fields. Other bytes may follow the empty line.
    pub(super) fn block(&self) -> &[u8] {
        self.edited.as_deref().unwrap_or(self.original)
    }

    /// The fields of that name, in order.
    pub(super) fn named<'h>(
        &'h self,
        name: &str,
        budget: &Budget,
    ) -> Result<impl Iterator<Item = HeaderField<'h>>> {
        let block = self.block();
        let all = self.entries.get_or_init(|| {
            let mut all = Vec::with_capacity(32);
            all.extend(fields(block).map(|field| Entry::new(block, field)));
            all
        });
        budget.spend_each(all.len(), 2 + name.len() / 4)?;
        let is_named =
            move |entry: &&Entry| block[entry.name.clone()].eq_ignore_ascii_case(name.as_bytes());
        Ok(all.iter().filter(is_named).map(move |entry| HeaderField {
            field: Field {
                name: &block[entry.name.clone()],
                raw: &block[entry.raw.clone()],
                range: entry.range,
            },
            entry,
        }))
    }
}

impl Entry {
    fn new(block: &[u8], field: Field<'_>) -> Self {
        let start = field.range.start as usize;
        let raw = start + memchr::memchr(b':', &block[start..]).map_or(0, |colon| colon + 1);
        Self {
            range: field.range,
            name: start..start + field.name.len(),
            raw: raw..raw + field.raw.len(),
            text: OnceCell::new(),
            addresses: OnceCell::new(),
        }
    }
}

impl<'h> HeaderField<'h> {
    /// The value without folds and surrounding blanks, its encoded words decoded (RFC 5228
    /// sections 2.4.2.2 and 2.7.2).
    pub(super) fn text(&self, budget: &Budget) -> Result<&'h str> {
        if self.entry.text.get().is_none() {
            budget.spend_each(self.field.raw.len(), STORED_BYTE)?;
        }
        let decoded = self.entry.text.get_or_init(|| match decode(self.field) {
            Cow::Borrowed(_) => None,
            Cow::Owned(text) => Some(text),
        });
        match decoded {
            Some(text) => Ok(text),
            None => {
                budget.spend(self.field.raw.len())?;
                Ok(str::from_utf8(self.field.raw.trim_ascii()).unwrap_or_default())
            }
        }
    }

    /// The addresses as `local@domain`, unquoted. An invalid address has no `@`.
    pub(super) fn addresses(&self, budget: &Budget) -> Result<&'h [String]> {
        if self.entry.addresses.get().is_none() {
            budget.spend_each(self.field.raw.len(), 4 * STORED_BYTE)?;
        }
        Ok(self.entry.addresses.get_or_init(|| {
            let items = addresses(&self.field.unfolded()).into_iter();
            items.filter_map(address).collect()
        }))
    }

    /// The date that is the value, or that ends it as in `Received` (RFC 5260 section 4).
    pub(super) fn date(&self, budget: &Budget) -> Result<Option<DateTime>> {
        budget.spend_each(self.field.raw.len(), STORED_BYTE)?;
        let value = self.field.unfolded();
        let last = value.rsplit(|byte| *byte == b';').next();
        Ok(last.and_then(parse_date).or_else(|| parse_date(&value)))
    }
}

fn decode(field: Field<'_>) -> Cow<'_, str> {
    let raw = field.raw.trim_ascii();
    let is_plain = memchr::memchr3(b'\n', b'\r', 0, raw).is_none()
        && !memchr::memchr_iter(b'?', raw).any(|at| raw[..at].ends_with(b"="));
    if let (true, Ok(text)) = (is_plain, str::from_utf8(raw)) {
        return text.into();
    }
    // A tab that folds a line stands for a space, so that a key matches wherever the fold is.
    let mut raw = raw.to_vec();
    for at in 1..raw.len() {
        if raw[at - 1..=at] == *b"\n\t" {
            raw[at] = b' ';
        }
    }
    let text = Field { raw: &raw, ..field }.decoded();
    text.trim_end_matches([' ', '\t']).to_owned().into()
}

fn address(item: AddressItem) -> Option<String> {
    let AddressItem::Mailbox(mailbox) = item else {
        return None;
    };
    let mut address = mailbox.local;
    match mailbox.domain {
        Some(domain) => {
            address.push(b'@');
            address.extend(domain);
        }
        None => address.retain(|byte| *byte != b'@'),
    }
    let text = String::from_utf8(address);
    Some(text.unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}
