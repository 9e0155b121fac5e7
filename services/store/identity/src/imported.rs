//! Passwords and hashes from an account file.

use postino_credential::{GivenPassword, check_strength};
use postino_proto::store::v1::Credential;
use postino_store_cluster::shards::internal;
use postino_types::Secret;
use tonic::Status;

use super::account::OwnAccounts;

impl OwnAccounts {
    /// INVALID_ARGUMENT if the password is too weak for the account `address`.
    pub fn check_strength(&self, address: &str, password: &Secret) -> Result<(), Status> {
        check_strength(password, address, self.shortest_password)
            .map_err(|weakness| Status::invalid_argument(weakness.to_string()))
    }

    /// The credential of a password or hash from an account file.
    #[postino_boxed::boxed]
    pub async fn imported_credential(&self, given: GivenPassword) -> Result<Credential, Status> {
        if let GivenPassword::Plain(password) = given {
            return self.credential(password).await;
        }
        let params = self.params.clone();
        let made = postino_task::blocking(move || given.credential(&params));
        made.await.map_err(internal)?.map_err(internal)
    }
}
