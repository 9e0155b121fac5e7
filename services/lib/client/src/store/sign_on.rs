//! Logins through an OpenID Connect provider.

use postino_proto::account::v1::sign_on_client::SignOnClient;
use postino_proto::account::v1::{
    AccessToken, AccessTokenHolder, BeginSignOnRequest, BeginSignOnResponse, FinishSignOnRequest,
    GetSignOnOfferRequest, IssuedToken, SignOnOffer,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { SignOnClient, quick:
    /// What login pages and SASL offer.
    get_sign_on_offer(GetSignOnOfferRequest) -> SignOnOffer, Place::Shard(|_| Ok(ShardId::CONTROL));
}

unary! { SignOnClient, patient:
    /// Starts an authorization code flow.
    begin_sign_on(BeginSignOnRequest) -> BeginSignOnResponse, Place::Anywhere;
    /// Redeems the code, and starts a session.
    finish_sign_on(FinishSignOnRequest) -> IssuedToken, Place::Anywhere;
    /// Tells whose access token it is.
    check_access_token(AccessToken) -> AccessTokenHolder, Place::Anywhere;
}
