//! What users do with their own account. Any node takes these calls; the one that leads the directory is
//! as good as the others. A change is not repeated: after the first one, the proof may be an old one.

use postino_proto::account::v1::account_client::AccountClient;
use postino_proto::account::v1::rehash_client::RehashClient;
use postino_proto::account::v1::{
    AddAppPasswordRequest, AddAppPasswordResponse, ListAppPasswordsRequest,
    ListAppPasswordsResponse, RehashPasswordRequest, RehashPasswordResponse,
    RevokeAppPasswordRequest, RevokeAppPasswordResponse, SetPasswordRequest, SetPasswordResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { AccountClient, quick:
    /// Changes the main password.
    set_password(SetPasswordRequest) -> SetPasswordResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Makes an app password.
    add_app_password(AddAppPasswordRequest) -> AddAppPasswordResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// All app passwords.
    list_app_passwords(ListAppPasswordsRequest) -> ListAppPasswordsResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Takes an app password back.
    revoke_app_password(RevokeAppPasswordRequest) -> RevokeAppPasswordResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
}

unary! { RehashClient, quick:
    /// Has an imported password hash replaced with argon2id.
    rehash_password(RehashPasswordRequest) -> RehashPasswordResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
}
