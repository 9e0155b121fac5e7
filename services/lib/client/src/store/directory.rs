//! The directory: domains, accounts, aliases; who lives.

use postino_proto::store::v1::directory_client::DirectoryClient;
use postino_proto::store::v1::domains_client::DomainsClient;
use postino_proto::store::v1::{
    AnnounceRequest, AnnounceResponse, ListHostedRequest, ListHostedResponse, LookupRequest,
    LookupResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { DirectoryClient, quick:
    /// What the directory holds for one folded address. See [`crate::DirectoryCache`].
    lookup(LookupRequest) -> LookupResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Tells that this process lives, and learns of its peers.
    announce(AnnounceRequest) -> AnnounceResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
}

unary! { DomainsClient, quick:
    /// A page of the hosted domains.
    list_hosted(ListHostedRequest) -> ListHostedResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
}
