//! Passwords and hashes from an account file.

use postino_credential::GivenPassword;
use postino_proto::store::v1::Credential;
use postino_store_cluster::shards::internal;
use tonic::Status;

use super::account::OwnAccounts;

impl OwnAccounts {
    /// The fewest characters of a new password.
    pub fn shortest_password(&self) -> usize {
        self.shortest_password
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
