//! Changes of the accounts that have push subscriptions.

use postino_proto::store::v1::push_client::PushClient;
use postino_proto::store::v1::{ChangedAccounts, TakeChangesRequest};
use postino_types::ShardId;

use super::{Place, StoreClient, streaming};
use crate::{CallError, Items};

streaming! { PushClient:
    /// This caller's share of a shard's changes; ends with an error after 5 s of silence.
    take_changes(TakeChangesRequest) -> ChangedAccounts, watch_timeout,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}
