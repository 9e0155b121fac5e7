//! The messages of a UID set, page by page, from the cache or from the store.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use roaring::RoaringBitmap;
use tokio::time::timeout;

use super::pages::Pages;
use super::rows::Rows;
use super::{ENTRY_OCTETS, Mailbox, Record, Row};
use crate::store_error::StoreError;

/// Memory for the records of one page: a sender can make an envelope megabytes long.
const HELD: usize = 1 << 20;

/// The fewest records that are also cached as a [`RecordPage`]. Tests have small blocks of rows.
const FEWEST_RECORDS: usize = if cfg!(test) { 2 } else { 32 };

/// A read caches no further [`RecordPage`] once it uses one part in this many of the cache.
const RECORD_PAGE_SHARE: usize = 8;

/// How long pages may wait unread.
const PAUSE_AFTER: Duration = Duration::from_millis(100);

/// What to read beside the rows.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Want {
    pub(crate) records: bool,
    pub(crate) bodies: bool,
    /// Not together with `records` or `bodies`.
    pub(crate) sent_dates: bool,
    /// Flags and mod-sequences are not used, so cached rows need no call to the store.
    pub(crate) stale: bool,
}

/// Some messages in order of UID. The other lists are parallel to `rows`, or empty if not wanted.
pub(crate) struct Page {
    pub(crate) rows: Arc<[Row]>,
    pub(crate) records: Vec<Arc<Record>>,
    /// `None`: the message is large; [`crate::account::MailAccount::read_message`] streams it.
    pub(crate) bodies: Vec<Option<Bytes>>,
    /// The Date fields in Unix seconds.
    pub(crate) sent_dates: Vec<Option<i64>>,
}

/// A read in progress. Messages that no longer exist are left out.
pub(crate) struct Messages(Source);

enum Source {
    Cache(Box<Cached>),
    Store(Box<Pages>),
    Read(Option<Box<Page>>),
}

impl Messages {
    pub(super) fn of_store(mailbox: Mailbox, uids: RoaringBitmap, want: Want) -> Self {
        Self(Source::Store(Box::new(Pages::new(mailbox, uids, want, 0))))
    }

    /// The same, with the bodies of up to `max_body` octets only.
    pub(super) fn with_small_bodies(
        mailbox: Mailbox,
        uids: RoaringBitmap,
        want: Want,
        max_body: u64,
    ) -> Self {
        let mut pages = Box::new(Pages::new(mailbox, uids, want, 0));
        pages.max_body = max_body;
        Self(Source::Store(pages))
    }

    pub(super) fn of_page(page: Page) -> Self {
        let page = (!page.rows.is_empty()).then(|| Box::new(page));
        Self(Source::Read(page))
    }

    /// `want` must not ask for bodies or sent dates.
    pub(super) fn of_rows(
        mailbox: Mailbox,
        rows: Arc<Rows>,
        uids: RoaringBitmap,
        want: Want,
    ) -> Self {
        Self(Source::Cache(Box::new(Cached {
            mailbox,
            rows,
            uids,
            want,
            from: Some(1),
            used: 0,
            misses: None,
        })))
    }

    /// The next page, which is never empty.
    pub(crate) async fn next(&mut self) -> Result<Option<Page>, StoreError> {
        match &mut self.0 {
            Source::Cache(cached) => cached.next().await,
            Source::Store(pages) => pages.next().await,
            Source::Read(page) => Ok(page.take().map(|page| *page)),
        }
    }

    /// Awaits the work on a page. If that is slow, as with a slow client, the open call ends and
    /// [`Self::next`] makes another: unread pages fill the HTTP/2 window that all calls to a store share.
    pub(crate) async fn pausing_for<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        if let Ok(done) = timeout(PAUSE_AFTER, &mut work).await {
            return done;
        }
        self.pause();
        work.await
    }

    fn pause(&mut self) {
        match &mut self.0 {
            Source::Cache(cached) => cached.misses.iter_mut().for_each(|m| m.pages.pause()),
            Source::Store(pages) => pages.pause(),
            Source::Read(_) => {}
        }
    }
}

/// A read of rows that are in memory.
struct Cached {
    mailbox: Mailbox,
    rows: Arc<Rows>,
    uids: RoaringBitmap,
    want: Want,
    /// The first UID of the next page.
    from: Option<u32>,
    /// Memory of the cached records that this read uses.
    used: usize,
    misses: Option<Misses>,
}

/// The records of a page that was read before, cached under its first email. They take one lookup
/// instead of one each.
struct RecordPage {
    emails: Vec<u64>,
    records: Vec<Arc<Record>>,
    /// Includes the records, which stay in memory after their own entries are evicted.
    octets: usize,
}

/// Records that are not cached, on their way from the store.
struct Misses {
    uids: RoaringBitmap,
    pages: Pages,
    arrived: VecDeque<(u32, Arc<Record>)>,
}

impl Cached {
    async fn next(&mut self) -> Result<Option<Page>, StoreError> {
        while let Some(rows) = self.from.and_then(|from| self.rows.page(&self.uids, from)) {
            self.from = after(&rows);
            let mut page = Page {
                rows,
                records: Vec::new(),
                bodies: Vec::new(),
                sent_dates: Vec::new(),
            };
            if self.want.records {
                match self.record_page(&page.rows) {
                    Some(cached) => {
                        self.used += cached.octets;
                        page.records.clone_from(&cached.records);
                    }
                    None => {
                        let count = page.rows.len();
                        self.add_records(&mut page).await?;
                        // No later read would match a page that was cut short.
                        if page.rows.len() == count {
                            self.keep_record_page(&page);
                        }
                    }
                }
            }
            if !page.rows.is_empty() {
                return Ok(Some(page));
            }
        }
        // Reading to the end spares the connection a stream reset.
        if let Some(mut misses) = self.misses.take() {
            let _ = misses.pages.next().await;
        }
        Ok(None)
    }

    /// Whether these rows may have a [`RecordPage`]. After a miss, the store's stream must be read in order.
    fn uses_record_page(&self, rows: &[Row]) -> bool {
        rows.len() >= FEWEST_RECORDS && self.misses.is_none()
    }

    fn record_page(&self, rows: &[Row]) -> Option<Arc<RecordPage>> {
        if !self.uses_record_page(rows) {
            return None;
        }
        let cached = self.mailbox.of_email::<RecordPage>(rows[0].email)?;
        let is_same = rows.iter().map(|row| &row.email).eq(&cached.emails);
        is_same.then_some(cached)
    }

    fn keep_record_page(&mut self, page: &Page) {
        if !self.uses_record_page(&page.rows) {
            return;
        }
        let size = |record: &Arc<Record>| record.octets + size_of::<(u64, Arc<Record>)>();
        let octets: usize = page.records.iter().map(size).sum();
        if self.used + octets > self.mailbox.cache.limit / RECORD_PAGE_SHARE {
            return;
        }
        self.used += octets;
        let cached = Arc::new(RecordPage {
            emails: page.rows.iter().map(|row| row.email).collect(),
            records: page.records.clone(),
            octets,
        });
        let first = page.rows[0].email;
        self.mailbox.keep_of_email(first, cached, octets);
    }

    /// Drops the rows of expunged messages, and leaves those beyond [`HELD`] to the next page.
    async fn add_records(&mut self, page: &mut Page) -> Result<(), StoreError> {
        let (mut held, mut gone) = (0, Vec::new());
        page.records.reserve(page.rows.len());
        for row in page.rows.iter() {
            if held > HELD {
                self.from = Some(row.uid.get());
                break;
            }
            match self.record(row).await? {
                Some(record) => {
                    held += record.octets;
                    page.records.push(record);
                }
                None => gone.push(row.uid),
            }
        }
        if page.records.len() < page.rows.len() {
            let rows = page.rows.iter().filter(|row| !gone.contains(&row.uid));
            page.rows = rows.take(page.records.len()).cloned().collect();
        }
        Ok(())
    }

    async fn record(&mut self, row: &Row) -> Result<Option<Arc<Record>>, StoreError> {
        let uid = row.uid.get();
        let mut misses = match &mut self.misses {
            Some(misses) if misses.uids.contains(uid) => return misses.take(uid).await,
            _ => match self.mailbox.of_email::<Record>(row.email) {
                Some(record) => {
                    self.used += record.octets + ENTRY_OCTETS;
                    return Ok(Some(record));
                }
                None => self.misses_from(uid),
            },
        };
        let record = misses.take(uid).await;
        self.misses = Some(misses);
        record
    }

    /// Plans one call for `first` and all later messages without a cached record. If a record was
    /// evicted after that, the next call asks for all that remain.
    fn misses_from(&mut self, first: u32) -> Misses {
        let mut uids = self.uids.clone();
        uids.remove_range(..first);
        if self.misses.is_none() {
            let mut cached = RoaringBitmap::new();
            let mut from = first.checked_add(1);
            while let Some(rows) = from.and_then(|from| self.rows.page(&uids, from)) {
                from = after(&rows);
                for row in rows.iter() {
                    if let Some(record) = self.mailbox.of_email::<Record>(row.email) {
                        self.used += record.octets + ENTRY_OCTETS;
                        cached.insert(row.uid.get());
                    }
                }
            }
            uids -= cached;
        }
        Misses {
            pages: Pages::new(self.mailbox.clone(), uids.clone(), self.want, self.used),
            uids,
            arrived: VecDeque::new(),
        }
    }
}

impl Misses {
    /// To be called for ascending UIDs. `None`: the message was expunged.
    async fn take(&mut self, uid: u32) -> Result<Option<Arc<Record>>, StoreError> {
        loop {
            while let Some((next, record)) = self.arrived.pop_front_if(|(next, _)| *next <= uid) {
                if next == uid {
                    return Ok(Some(record));
                }
            }
            if !self.arrived.is_empty() {
                return Ok(None);
            }
            let Some(page) = Box::pin(self.pages.next()).await? else {
                return Ok(None);
            };
            let uids = page.rows.iter().map(|row| row.uid.get());
            self.arrived.extend(uids.zip(page.records));
        }
    }
}

/// The UID after that of the last row.
fn after(rows: &[Row]) -> Option<u32> {
    rows.last()?.uid.get().checked_add(1)
}
