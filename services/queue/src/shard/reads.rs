//! Reads the messages of a shard that fall due together in one call. No read waits for a timer or for another call.

use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use postino_proto::store::v1::Letter;
use postino_telemetry::in_current_role;
use postino_types::QueueId;
use tokio::sync::oneshot;

use crate::ports::{CallError, Store};

/// Messages in one call.
const MESSAGES: usize = 64;

/// A message, and its content if the store sends it along.
type Due = (Letter, Option<Bytes>);
type Reader = (QueueId, oneshot::Sender<Due>);

/// The reads of one shard that have not begun.
#[derive(Default)]
pub(crate) struct Reads(Mutex<Vec<Reader>>);

impl Reads {
    /// As [`Store::due`]. The store is asked after this call has begun.
    pub(crate) async fn due(
        &self,
        store: &Arc<dyn Store>,
        id: QueueId,
    ) -> Result<Option<Due>, CallError> {
        let readers = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (answer, answered) = oneshot::channel();
        readers().push((id, answer));
        // The tasks that were started with this one get here first.
        tokio::task::yield_now().await;
        let mut rest = std::mem::take(&mut *readers());
        while rest.len() > 1 {
            let batch = Vec::from_iter(rest.drain(..rest.len().min(MESSAGES)));
            postino_task::spawn(in_current_role(read(Arc::clone(store), batch)));
        }
        drop(rest);
        match answered.await {
            Ok(due) => Ok(Some(due)),
            // It is alone, or the batch has left it out or has failed.
            Err(_) => store.due(id).await,
        }
    }
}

async fn read(store: Arc<dyn Store>, mut readers: Vec<Reader>) {
    let ids = Vec::from_iter(readers.iter().map(|(id, _)| *id));
    for due in store.due_batch(&ids).await.unwrap_or_default() {
        let id = due.0.queue_id.parse::<QueueId>().ok();
        if let Some(place) = readers.iter().position(|(wanted, _)| Some(*wanted) == id) {
            // Its lease may have ended meanwhile.
            let _ = readers.remove(place).1.send(due);
        }
    }
}
