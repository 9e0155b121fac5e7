//! Ends an account's logins after its adoption, or after a new password at its source.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{Credential, ExternalChange, SetCredentialCommand};
use postino_store_cluster::shards::Shards;
use postino_store_request::accounts::{Owner, credential_of};
use tonic::Status;

use super::plan::Plan;

/// Any `SetCredential` ends sessions and tokens. Each external credential is unique, so a new one also
/// ends open connections, and voids cached passwords.
pub(super) async fn end(shards: &Shards, owner: Owner, plan: &Plan) -> Result<(), Status> {
    let ending = plan.ending;
    let ends_logins = ending.app_passwords || plan.has(ExternalChange::Password);
    let credential = if ending.password {
        Credential::external()
    } else if ends_logins || ending.one_time_password {
        match credential_of(shards, owner).await? {
            Some(stored) if ends_logins && stored.is_external() => Credential::external(),
            Some(stored) if ending.one_time_password && stored.is_one_time() => {
                Credential::external()
            }
            Some(stored) if ending.app_passwords => Credential {
                app_passwords: Vec::new(),
                web: None,
                ..stored
            },
            // The source's password does not open an account that has a local one.
            _ => return Ok(()),
        }
    } else {
        return Ok(());
    };
    let command = Kind::SetCredential(SetCredentialCommand {
        account: owner.account.get(),
        credential: Some(credential),
        revoke_app_passwords: ending.app_passwords,
        ..SetCredentialCommand::default()
    });
    shards.propose_anywhere(owner.shard, command).await?;
    Ok(())
}
