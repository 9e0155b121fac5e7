//! Sorts and threads hits by the mailbox's cached table of keys.

use std::sync::Arc;

use postino_imap::View;
use postino_imap::order::{Table, Threads};
use postino_imap::request::{Criterion, Order, SortField};
use postino_imap::search::Hit;
use tokio::sync::Mutex;

use super::keys;
use super::scan::Reader;
use super::turn::Turn;
use crate::cache::{Load, Want, in_task};
use crate::store_error::StoreError;

/// Larger results are ordered on a blocking thread.
const INLINE_HITS: usize = 5000;

/// The keys that are known of a mailbox.
#[derive(Default)]
struct Known {
    table: Table,
    /// If not, the table has only dates and sizes, for which no header is read.
    has_texts: bool,
}

/// Returns the hits in the order of the response, or with their threads. Hits that were expunged
/// meanwhile are left out.
pub(super) async fn apply(
    reader: &Reader,
    view: &View,
    hits: Vec<Hit>,
    order: &Order,
) -> Result<(Vec<Hit>, Option<Threads>), StoreError> {
    if *order == Order::Mailbox {
        return Ok((hits, None));
    }
    let shared = reader.mailbox.shared::<Mutex<Known>>();
    let exists = view.exists() as usize;
    if hits.len() <= INLINE_HITS
        && let Ok(mut known) = shared.try_lock()
        && missing(&mut known, &hits, exists, order).is_empty()
    {
        return Ok(arrange(&mut known.table, hits, order));
    }
    let work = load_and_arrange(reader.clone(), shared, exists, hits, order.clone());
    in_task(Box::pin(work)).await
}

/// The UIDs of the hits that the table lacks, in a mailbox of `exists` messages.
fn missing(known: &mut Known, hits: &[Hit], exists: usize, order: &Order) -> Vec<u32> {
    let has_texts = needs_texts(order);
    // Expunged messages stay in the table until they are the majority.
    if known.table.messages() / 2 > exists || (has_texts && !known.has_texts) {
        let table = Table::default();
        *known = Known { table, has_texts };
    }
    known.table.missing(hits)
}

fn needs_texts(order: &Order) -> bool {
    use SortField::{Arrival, Date, Size};
    let is_text = |criterion: &Criterion| !matches!(criterion.field, Arrival | Date | Size);
    match order {
        Order::Mailbox => false,
        Order::Sort(criteria) => criteria.iter().any(is_text),
        Order::Thread(_) => true,
    }
}

fn arrange(table: &mut Table, mut hits: Vec<Hit>, order: &Order) -> (Vec<Hit>, Option<Threads>) {
    let mut threads = None;
    match order {
        Order::Mailbox => {}
        Order::Sort(criteria) => table.sort(&mut hits, criteria),
        Order::Thread(algorithm) => threads = Some(table.thread(&mut hits, *algorithm)),
    }
    (hits, threads)
}

async fn load_and_arrange(
    reader: Reader,
    shared: Arc<Mutex<Known>>,
    exists: usize,
    hits: Vec<Hit>,
    order: Order,
) -> Result<(Vec<Hit>, Option<Threads>), StoreError> {
    let mut known = Arc::clone(&shared).lock_owned().await;
    let missing = missing(&mut known, &hits, exists, &order);
    let permit = reader.mailbox.permit(Load::SortKeys, missing.len()).await;
    if let Some(&oldest) = missing.first() {
        // A client that has listed the mailbox has left the headers in the cache.
        if known.table.messages() == 0 && reader.mailbox.has_record(oldest) {
            known.has_texts = true;
        }
        let loaded = load(&reader, missing, &mut known).await;
        reader.mailbox.keep_derived(shared, known.table.octets());
        loaded?;
    }
    let is_small = hits.len() <= INLINE_HITS;
    let work = move || {
        // A table that is too large for the cache lives until the hits are in order.
        let _permit = permit;
        arrange(&mut known.table, hits, &order)
    };
    if is_small {
        return Ok(work());
    }
    let done = postino_task::blocking(work).await;
    done.map_err(|error| StoreError::Broken(format!("sorting failed: {error}")))
}

async fn load(reader: &Reader, uids: Vec<u32>, known: &mut Known) -> Result<(), StoreError> {
    let want = Want {
        records: known.has_texts,
        sent_dates: !known.has_texts,
        stale: true,
        ..Want::default()
    };
    let table = &mut known.table;
    let uids = uids.into_iter().collect();
    let mut messages = reader.mailbox.messages(uids, want).await?;
    let mut turn = Turn::start();
    while let Some(page) = messages.next().await? {
        let adding = async {
            for (row, sent) in page.rows.iter().zip(&page.sent_dates) {
                table.add(row.uid.get(), &keys::without_texts(row, *sent));
            }
            for (row, record) in page.rows.iter().zip(&page.records) {
                match reader.header(row.uid, record).await {
                    Ok(header) => table.add(row.uid.get(), &keys::of(row, record, &header)),
                    Err(StoreError::Lost(_)) => {
                        let header = record.email.envelope_header();
                        table.add(row.uid.get(), &keys::of(row, record, &header));
                    }
                    // It was expunged meanwhile.
                    Err(StoreError::NotFound) => {}
                    Err(error) => return Err(error),
                }
                turn.yield_if_over().await;
            }
            Ok(())
        };
        messages.pausing_for(adding).await?;
    }
    Ok(())
}
