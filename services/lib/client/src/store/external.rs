//! Users and groups that LDAP, SCIM or an OpenID provider manages.

use postino_proto::store::v1::external_identities_client::ExternalIdentitiesClient;
use postino_proto::store::v1::{
    ChangeExternalMembersRequest, ChangeExternalMembersResponse, GetExternalRequest,
    GetExternalResponse, ListExternalMembersRequest, ListExternalMembersResponse,
    ListExternalRequest, ListExternalResponse, PutExternalRequest, PutExternalResponse,
    ResolveSignOnRequest, ResolveSignOnResponse, UnlinkExternalRequest, UnlinkExternalResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { ExternalIdentitiesClient, quick:
    /// One user or group. Not cached.
    get_external(GetExternalRequest) -> GetExternalResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
    /// The accounts that a single sign-on may be for.
    resolve_sign_on(ResolveSignOnRequest) -> ResolveSignOnResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// A page of a domain's users or groups.
    list_external(ListExternalRequest) -> ListExternalResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// A page of a group's direct members.
    list_external_members(ListExternalMembersRequest) -> ListExternalMembersResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
}

unary! { ExternalIdentitiesClient, slow:
    /// Creates or updates up to 500 users or groups.
    put_external(PutExternalRequest) -> PutExternalResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Deletes up to 500 links.
    unlink_external(UnlinkExternalRequest) -> UnlinkExternalResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Adds and removes up to 500 members of a group.
    change_external_members(ChangeExternalMembersRequest) -> ChangeExternalMembersResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
}
