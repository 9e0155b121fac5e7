//! `Rehash`: replaces an imported password hash with argon2id after a login.

use std::net::IpAddr;

use postino_client::credential::{Authenticator, Params};
use postino_config::AuthConfig;
use postino_proto::account::v1::rehash_server::Rehash;
use postino_proto::account::v1::{RehashPasswordRequest, RehashPasswordResponse};
use postino_proto::store::v1::SetCredentialCommand;
use postino_proto::store::v1::command::Kind;
use postino_store_cluster::shards::Shards;
use postino_store_request::required;
use postino_types::Secret;
use tonic::{Request, Response, Status};

use super::account::refusal;

/// The service that replaces imported hashes.
#[derive(Clone)]
pub struct Rehasher {
    shards: Shards,
    authenticator: Authenticator,
    params: Params,
}

impl Rehasher {
    /// `auth` sets the cost of the new hashes.
    pub fn new(shards: Shards, authenticator: Authenticator, auth: &AuthConfig) -> Self {
        Self {
            shards,
            authenticator,
            params: Params::new(auth),
        }
    }
}

#[tonic::async_trait]
impl Rehash for Rehasher {
    async fn rehash_password(
        &self,
        request: Request<RehashPasswordRequest>,
    ) -> Result<Response<RehashPasswordResponse>, Status> {
        let proof = required(request.into_inner().proof, "the proof")?;
        let client: IpAddr = proof
            .client_address
            .parse()
            .map_err(|_| Status::invalid_argument("invalid client address"))?;
        let password = Secret::new(proof.password);
        let rehashed = self
            .authenticator
            .rehash(&proof.address, password, client, &self.params);
        if let Some((user, credential)) = rehashed.await.map_err(|error| refusal(&error))? {
            let command = Kind::SetCredential(SetCredentialCommand {
                account: user.account.get(),
                credential: Some(credential),
                revoke_app_passwords: false,
                rehash: true,
            });
            self.shards.propose_anywhere(user.shard, command).await?;
            tracing::info!(account = %user.account, "imported password hash replaced with argon2id");
        }
        Ok(Response::new(RehashPasswordResponse {}))
    }
}
