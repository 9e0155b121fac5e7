//! Sorts and threads hits by the mailbox's cached table of keys.

use std::sync::Arc;

use postino_imap::View;
use postino_imap::order::{Table, Threads};
use postino_imap::request::Order;
use postino_imap::search::Hit;
use tokio::sync::Mutex;

use super::keys;
use super::scan::Reader;
use super::turn::Turn;
use crate::cache::{Load, Want, in_task};
use crate::store_error::StoreError;

/// Larger results are ordered on a blocking thread.
const INLINE_HITS: usize = 5000;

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
    let shared = reader.mailbox.shared::<Mutex<Table>>();
    let exists = view.exists() as usize;
    if hits.len() <= INLINE_HITS
        && let Ok(mut table) = shared.try_lock()
        && missing(&mut table, &hits, exists).is_empty()
    {
        return Ok(arrange(&mut table, hits, order));
    }
    let work = load_and_arrange(reader.clone(), shared, exists, hits, order.clone());
    in_task(Box::pin(work)).await
}

/// The UIDs of the hits that the table lacks, in a mailbox of `exists` messages.
fn missing(table: &mut Table, hits: &[Hit], exists: usize) -> Vec<u32> {
    // Expunged messages stay in the table until they are the majority.
    if table.messages() / 2 > exists {
        *table = Table::default();
    }
    table.missing(hits)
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
    shared: Arc<Mutex<Table>>,
    exists: usize,
    hits: Vec<Hit>,
    order: Order,
) -> Result<(Vec<Hit>, Option<Threads>), StoreError> {
    let mut table = Arc::clone(&shared).lock_owned().await;
    let missing = missing(&mut table, &hits, exists);
    let permit = reader.mailbox.permit(Load::SortKeys, missing.len()).await;
    if !missing.is_empty() {
        let loaded = load(&reader, missing, &mut table).await;
        reader.mailbox.keep_derived(shared, table.octets());
        loaded?;
    }
    let is_small = hits.len() <= INLINE_HITS;
    let work = move || {
        // A table that is too large for the cache lives until the hits are in order.
        let _permit = permit;
        arrange(&mut table, hits, &order)
    };
    if is_small {
        return Ok(work());
    }
    let done = postino_task::blocking(work).await;
    done.map_err(|error| StoreError::Broken(format!("sorting failed: {error}")))
}

async fn load(reader: &Reader, uids: Vec<u32>, table: &mut Table) -> Result<(), StoreError> {
    let want = Want {
        records: true,
        stale: true,
        ..Want::default()
    };
    let uids = uids.into_iter().collect();
    let mut messages = reader.mailbox.messages(uids, want).await?;
    let mut turn = Turn::start();
    while let Some(page) = messages.next().await? {
        let adding = async {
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
