//! An operator's decisions about one account and its source: consent to an adoption, and the password.

use postino_proto::admin::v1::{AccountSource, SetAdoptionRequest};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{Adoption, Credential, SetAdoptionCommand, SetCredentialCommand};
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_request::accounts::{Owner, credential_of};
use postino_store_request::lookup::{self, in_force};
use tonic::Status;

use super::LdapAdmin;
use crate::Standing;

impl LdapAdmin {
    pub(super) async fn source(
        &self,
        group: &Group,
        address: &str,
    ) -> Result<(Owner, AccountSource), Status> {
        let owner = lookup::owner(&self.shards, group, address).await?;
        let account = owner.account.get();
        let standing = self.shards.read(group, move |rows, space| {
            Standing::read(rows, space, account).map_err(broken)
        });
        let standing = standing.await?;
        let credential = credential_of(&self.shards, owner).await?;
        let source = AccountSource {
            ldap: standing.ldap,
            scim: standing.scim,
            sso: standing.sso,
            local_password: credential.is_some_and(|it| !it.is_external()),
            needs_consent: standing.awaits_consent(),
        };
        Ok((owner, source))
    }

    pub(super) async fn decide_adoption(
        &self,
        group: &Group,
        request: &SetAdoptionRequest,
    ) -> Result<(), Status> {
        let owner = lookup::login_owner(&self.shards, group, &request.address).await?;
        let adoption = match request.allowed {
            true => Adoption::Allowed,
            false => Adoption::Refused,
        };
        let command = Kind::SetAdoption(SetAdoptionCommand {
            account: owner.account.get(),
            adoption: adoption.into(),
        });
        self.shards.propose(group, command, None).await.map(drop)
    }

    pub(super) async fn drop_password(&self, group: &Group, address: &str) -> Result<(), Status> {
        let (owner, source) = self.source(group, address).await?;
        if !(source.ldap || source.scim || source.sso) {
            let why =
                "the account is not linked to a directory or provider, so it needs its password";
            return Err(Status::failed_precondition(why));
        }
        if source.local_password {
            let command = Kind::SetCredential(SetCredentialCommand {
                account: owner.account.get(),
                credential: Some(Credential::external()),
                ..SetCredentialCommand::default()
            });
            self.shards.propose_anywhere(owner.shard, command).await?;
        }
        in_force().await;
        Ok(())
    }
}
