//! One page of a response, and the cursor of the next.

use bytes::Bytes;
use postino_store_state::model::Flow;
use prost::Message;
use tonic::Status;

/// Bytes of a page. Its first item may exceed them.
const PAGE_SIZE: usize = 2 << 20;

/// The position of the last item on the previous page; `None` on the first page.
pub(crate) fn position(cursor: &[u8]) -> Result<Option<u64>, Status> {
    match cursor.try_into() {
        Ok(bytes) => Ok(Some(u64::from_be_bytes(bytes))),
        Err(_) if cursor.is_empty() => Ok(None),
        Err(_) => Err(Status::invalid_argument("the cursor is not that of a page")),
    }
}

#[derive(Default)]
pub(crate) struct Page<T> {
    pub(crate) items: Vec<T>,
    /// Empty unless an item did not fit.
    pub(crate) next: Bytes,
    limit: u64,
    size: usize,
    last: u64,
}

impl<T: Message + Default> Page<T> {
    /// A page of at most `limit` items; 0: of as many as fit.
    pub(crate) fn new(limit: u32) -> Self {
        Self {
            limit: limit.into(),
            ..Self::default()
        }
    }

    /// Adds an item, or breaks if the page is full.
    pub(crate) fn push(&mut self, position: u64, item: T) -> Flow {
        self.size += item.encoded_len();
        if !self.items.is_empty()
            && (self.size > PAGE_SIZE || self.items.len() as u64 == self.limit)
        {
            self.next = Bytes::copy_from_slice(&self.last.to_be_bytes());
            return Flow::Break(());
        }
        self.items.push(item);
        self.last = position;
        Flow::Continue(())
    }
}
