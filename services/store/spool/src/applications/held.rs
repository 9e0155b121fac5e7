//! A legal hold's copy is committed before its message. This refuses a message before it gets a copy, if its
//! `Accept` would be refused for a used idempotency key or a moved account.

use bytes::Bytes;
use postino_clock::now_ms;
use postino_proto::store::v1::SentMessage;
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_request::accounts;
use postino_store_state::model::applications;
use postino_types::QueueId;
use prost::Message as _;
use tokio::sync::{Mutex, MutexGuard};
use tonic::Status;

use crate::SpoolService;

/// Serializes the requests with one idempotency key. Several keys share a lock.
#[derive(Default)]
pub(crate) struct KeyLocks([Mutex<()>; 32]);

impl SpoolService {
    /// `record` is an encoded `SentMessage`, or empty. The caller keeps the guard until its `Accept` ends.
    pub(crate) async fn admit_held(
        &self,
        group: &Group,
        id: QueueId,
        record: Bytes,
    ) -> Result<Option<MutexGuard<'_, ()>>, Status> {
        if record.is_empty() {
            return Ok(None);
        }
        let SentMessage { account, key, .. } = SentMessage::decode(record)
            .map_err(|_| Status::invalid_argument("the application's record is not valid"))?;
        let mut guard = None;
        if let Some(key) = &key {
            let locks = &self.key_locks.0;
            let number = usize::from(key.hash.first().copied().unwrap_or(0)) + key.item as usize;
            guard = Some(locks[number % locks.len()].lock().await);
        }
        let check = self.shards.read(group, move |rows, space| {
            // A repeated `Accept` gets its first answer.
            let earlier = applications::find_message(rows, space, &id).map_err(broken)?;
            if earlier.is_some() {
                return Ok(());
            }
            accounts::standing(rows, space, account)?;
            let Some(key) = key else {
                return Ok(());
            };
            let used = applications::used_keys(rows, space, account, &key.hash, now_ms());
            let mut used = used.map_err(broken)?.into_iter();
            match used.any(|it| it.item == key.item || it.fingerprint != key.fingerprint) {
                true => Err(Status::already_exists(
                    "the idempotency key is already used",
                )),
                false => Ok(()),
            }
        });
        check.await?;
        Ok(guard)
    }
}
