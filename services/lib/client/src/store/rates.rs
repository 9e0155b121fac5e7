//! Rate limits that ingress processes share.

use postino_proto::store::v1::client_rates_client::ClientRatesClient;
use postino_proto::store::v1::{ExchangeRatesRequest, ExchangeRatesResponse};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { ClientRatesClient, brief:
    /// Reports what clients have used of their rate limits, and learns the totals of all processes.
    exchange_rates(ExchangeRatesRequest) -> ExchangeRatesResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}
