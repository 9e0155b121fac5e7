//! Limits on the recipients of an account.

use postino_proto::store::v1::sending_client::SendingClient;
use postino_proto::store::v1::{CountRecipientsRequest, CountRecipientsResponse};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { SendingClient, quick:
    /// Counts the remote recipients of a message against its account's limits.
    count_recipients(CountRecipientsRequest) -> CountRecipientsResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}
