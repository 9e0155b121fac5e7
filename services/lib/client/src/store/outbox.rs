//! The messages that an account has submitted, and its sender addresses.

use postino_proto::store::v1::outbox_client::OutboxClient;
use postino_proto::store::v1::{
    ListSendersRequest, ListSendersResponse, OutboxMessageRequest, OutboxMessageResponse,
    TrackMessagesRequest, TrackMessagesResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, shard_of, timed, unary};
use crate::CallError;

unary! { OutboxClient, quick:
    /// The delivery state of up to 100 messages of one shard.
    track_messages(TrackMessagesRequest) -> TrackMessagesResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Removes a scheduled message from the queue, unless it has been released.
    cancel_message(OutboxMessageRequest) -> OutboxMessageResponse,
        Place::Shard(|r| shard_of(&r.queue_id));
    /// Ensures that a message which has not been accepted never will be.
    abandon_message(OutboxMessageRequest) -> OutboxMessageResponse,
        Place::Shard(|r| shard_of(&r.queue_id));
    /// An account's address, then the aliases that lead to it.
    list_senders(ListSendersRequest) -> ListSendersResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
}
