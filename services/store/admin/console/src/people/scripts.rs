//! The Sieve scripts of accounts and domains, and the global ones.

use postino_proto::admin::v1::sieve_server::Sieve;
use postino_proto::admin::v1::*;
use postino_proto::console::v1::Empty;
use postino_proto::store::v1::script_refusal::Reason;
use postino_proto::store::v1::{ScriptRefusal, ScriptSet};
use postino_store_admin_base::console::local;
use tonic::Status;

use crate::Session;

/// A refusal as an error, so that the audit log shows the action as failed.
fn outcome(refusal: Option<ScriptRefusal>) -> Result<Empty, Status> {
    let Some(refusal) = refusal else {
        return Ok(Empty {});
    };
    Err(match refusal.reason() {
        Reason::InvalidScript => Status::invalid_argument(format!(
            "line {}, column {}: {}",
            refusal.line, refusal.column, refusal.cause
        )),
        Reason::InvalidName | Reason::TooLarge => Status::invalid_argument(refusal.cause),
        Reason::NotFound => Status::not_found(refusal.cause),
        _ => Status::failed_precondition(refusal.cause),
    })
}

impl Session {
    pub(crate) async fn list_account_scripts(
        &self,
        request: ListAccountScriptsRequest,
    ) -> Result<ScriptSet, Status> {
        let set = Sieve::list_account_scripts(&self.context.filter, local(request)).await?;
        // The vacation response is the user's own text.
        Ok(ScriptSet {
            vacation: None,
            ..set.into_inner()
        })
    }

    pub(crate) async fn change_account_scripts(
        &self,
        request: ChangeAccountScriptsRequest,
    ) -> Result<Empty, Status> {
        let done = Sieve::change_account_scripts(&self.context.filter, local(request));
        outcome(done.await?.into_inner().refusal)
    }

    pub(crate) async fn set_domain_script(
        &self,
        request: SetDomainScriptRequest,
    ) -> Result<Empty, Status> {
        // The script also filters the mail of administrators with wider rights.
        if !self.is_global() {
            let why = "only a global administrator can change the scripts of a domain";
            return Err(Status::permission_denied(why));
        }
        let done = Sieve::set_domain_script(&self.context.filter, local(request));
        outcome(done.await?.into_inner().refusal)
    }

    pub(crate) async fn set_global_script(
        &self,
        request: SetGlobalScriptRequest,
    ) -> Result<Empty, Status> {
        let done = Sieve::set_global_script(&self.context.filter, local(request));
        outcome(done.await?.into_inner().refusal)
    }
}
