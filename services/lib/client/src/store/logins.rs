//! Wrong passwords, as the store counts them.

use postino_proto::store::v1::logins_client::LoginsClient;
use postino_proto::store::v1::{JudgeRequest, JudgeResponse};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { LoginsClient, quick:
    /// Whether a password counts. A wrong one that comes twice counts once, so this can be repeated.
    judge(JudgeRequest) -> JudgeResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
}
