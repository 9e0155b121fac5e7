//! The order of an email query (RFC 8621 section 4.4.2).

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use postino_client::CallError;
use postino_jmap::query::Comparator;
use postino_jmap::{Arguments, MethodError};
use postino_message::decode::decode_text;
use postino_message::text::sort_key;
use postino_message::{AddressItem, addresses, first_field};
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::Hit;
use super::filter::{Quantifier, threads_with};
use super::stored::{self, Depth, Stored, is_lost, unless_gone};
use crate::call::Call;
use crate::index::{ALLOCATION, Email, Index, Keyword};

/// `emailQuerySortOptions`.
pub(crate) const PROPERTIES: [&str; 9] = [
    "receivedAt",
    "size",
    "sentAt",
    "from",
    "to",
    "subject",
    "hasKeyword",
    "allInThreadHaveKeyword",
    "someInThreadHaveKeyword",
];

/// Emails whose headers are in memory at the same time.
const BATCH: usize = 512;

/// The values of one email that come from its header.
#[derive(Default)]
pub(super) struct HeaderKeys {
    sent: Option<i64>,
    from: Box<str>,
    to: Box<str>,
    subject: Box<str>,
}

pub(super) type Table = HashMap<u64, HeaderKeys>;

/// The header keys of an account's emails, read when a sort first needs them. They never change.
#[derive(Default)]
pub(crate) struct SortKeys {
    table: Arc<Mutex<Table>>,
    octets: AtomicUsize,
}

impl SortKeys {
    pub(crate) fn octets(&self) -> usize {
        self.octets.load(Relaxed)
    }
}

/// A hash table has a control byte for each slot, and keeps an eighth of its slots free.
fn table_octets(table: &Table) -> usize {
    table.capacity() * (size_of::<(u64, HeaderKeys)>() + 1) * 8 / 7
}

/// The name of a field's first address, or else the address.
fn first_address(header: &[u8], field: &str) -> Box<str> {
    let value = first_field(header, field).map(|field| field.unfolded());
    for item in addresses(&value.unwrap_or_default()) {
        if let AddressItem::Mailbox(mailbox) = item {
            let name = mailbox.name.as_deref().map(decode_text).unwrap_or_default();
            if !name.is_empty() {
                return sort_key(&name).into();
            }
            let address = [mailbox.local, mailbox.domain.unwrap_or_default()].join(&b'@');
            return sort_key(&String::from_utf8_lossy(&address)).into();
        }
    }
    Box::default()
}

impl HeaderKeys {
    fn new(stored: &Stored, header: &[u8]) -> Self {
        Self {
            sent: stored.record.sent_seconds,
            from: first_address(header, "From"),
            to: first_address(header, "To"),
            subject: sort_key(&stored.record.subject_base).into(),
        }
    }

    /// The memory of its texts.
    fn octets(&self) -> usize {
        3 * ALLOCATION + self.from.len() + self.to.len() + self.subject.len()
    }
}

/// About the bytes that [`load`] reads at once.
pub(super) fn memory(index: &Index, hits: &[Hit]) -> u64 {
    let emails = hits.iter().filter_map(|hit| index.email(hit.id));
    let batch: Vec<&Email> = emails.take(BATCH).collect();
    stored::memory(&batch, Depth::Header)
}

/// The account's table, with the keys of all hits that still exist.
pub(super) async fn load(
    call: &Call,
    index: &Index,
    hits: &[Hit],
) -> Result<OwnedMutexGuard<Table>, CallError> {
    let mut table = Arc::clone(&index.sort_keys.table).lock_owned().await;
    let mut missing: Vec<&Email> = Vec::new();
    for hit in hits {
        if !table.contains_key(&hit.id) {
            missing.extend(index.email(hit.id));
        }
    }
    for batch in missing.chunks(BATCH) {
        for stored in stored::read(call, batch, Depth::Header).await? {
            let header = match stored.header(call).await {
                Err(error) if is_lost(&error) => Some(stored.record.envelope_header().into()),
                header => unless_gone(header)?,
            };
            if let Some(header) = header {
                let keys = HeaderKeys::new(&stored, &header);
                let (texts, before) = (keys.octets(), table_octets(&table));
                table.insert(stored.id, keys);
                let grown = texts + table_octets(&table) - before;
                index.sort_keys.octets.fetch_add(grown, Relaxed);
            }
        }
    }
    Ok(table)
}

enum Criterion {
    ReceivedAt,
    Size,
    SentAt,
    Text(fn(&HeaderKeys) -> &str),
    Keyword(Keyword),
    Thread(Keyword, Quantifier),
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Key<'a> {
    Number(i64),
    Text(&'a str),
}

impl Criterion {
    fn parse(comparator: &Comparator) -> Result<Self, MethodError> {
        let keyword = comparator.keyword.as_deref().and_then(Keyword::parse);
        let keyword = keyword.ok_or_else(|| MethodError::invalid("the sort needs a valid keyword"));
        Ok(match comparator.property.as_str() {
            "receivedAt" => Self::ReceivedAt,
            "size" => Self::Size,
            "sentAt" => Self::SentAt,
            "from" => Self::Text(|keys| &keys.from),
            "to" => Self::Text(|keys| &keys.to),
            "subject" => Self::Text(|keys| &keys.subject),
            "hasKeyword" => Self::Keyword(keyword?),
            "allInThreadHaveKeyword" => Self::Thread(keyword?, Quantifier::All),
            _ => Self::Thread(keyword?, Quantifier::Some),
        })
    }

    /// The key of each hit.
    fn keys<'a>(&self, index: &Index, table: &'a Table, hits: &[Hit]) -> Vec<Key<'a>> {
        let numbers = |number: &dyn Fn(&Hit) -> i64| -> Vec<Key<'a>> {
            hits.iter().map(|hit| Key::Number(number(hit))).collect()
        };
        match self {
            Self::ReceivedAt => numbers(&|hit| hit.received_ms),
            Self::Size => numbers(&|hit| index.email(hit.id).map_or(0, |is| is.size.cast_signed())),
            // Without a date, as in RFC 5256 section 2.2.
            Self::SentAt => numbers(&|hit| {
                let sent = table.get(&hit.id).and_then(|keys| keys.sent);
                sent.unwrap_or(hit.received_ms.div_euclid(1000))
            }),
            Self::Text(text) => {
                let keys = hits.iter().map(|hit| table.get(&hit.id));
                keys.map(|keys| Key::Text(keys.map_or("", *text))).collect()
            }
            Self::Keyword(keyword) => numbers(&|hit| {
                i64::from(
                    index
                        .email(hit.id)
                        .is_some_and(|is| is.keywords.has(keyword)),
                )
            }),
            Self::Thread(keyword, how) => {
                let threads = threads_with(index, keyword, *how);
                numbers(&|hit| i64::from(threads.contains(&hit.thread)))
            }
        }
    }
}

/// The comparators of a query. Emails that they find equal are ordered by arrival.
pub(super) struct Sort {
    criteria: Vec<(Criterion, Comparator)>,
    /// The direction of that last order.
    pub(super) is_oldest_first: bool,
}

impl Sort {
    /// Takes `sort`.
    pub(super) fn take(arguments: &mut Arguments) -> Result<Self, MethodError> {
        let mut sort = Self {
            criteria: Vec::new(),
            is_oldest_first: false,
        };
        for comparator in Comparator::take(arguments, &PROPERTIES)? {
            sort.criteria
                .push((Criterion::parse(&comparator)?, comparator));
        }
        if let Some((Criterion::ReceivedAt, last)) = sort.criteria.last() {
            sort.is_oldest_first = last.is_ascending();
            sort.criteria.pop();
        }
        Ok(sort)
    }

    pub(super) fn is_by_arrival(&self) -> bool {
        self.criteria.is_empty()
    }

    pub(super) fn needs_headers(&self) -> bool {
        let mut criteria = self.criteria.iter();
        criteria.any(|(is, _)| matches!(is, Criterion::SentAt | Criterion::Text(_)))
    }

    /// Whether an email's place depends on the other emails of its thread.
    pub(super) fn depends_on_threads(&self) -> bool {
        let mut criteria = self.criteria.iter();
        criteria.any(|(is, _)| matches!(is, Criterion::Thread(..)))
    }

    pub(super) fn apply(&self, index: &Index, table: &Table, mut hits: Vec<Hit>) -> Vec<Hit> {
        hits.sort_by_key(|hit| (hit.received_ms, hit.id));
        if !self.is_oldest_first {
            hits.reverse();
        }
        // Stable sorts, the least significant first.
        for (criterion, comparator) in self.criteria.iter().rev() {
            let keys = criterion.keys(index, table, &hits);
            let mut keyed: Vec<_> = keys.into_iter().zip(hits).collect();
            keyed.sort_by(|one, other| comparator.direct(one.0.cmp(&other.0)));
            hits = keyed.into_iter().map(|(_, hit)| hit).collect();
        }
        hits
    }
}
