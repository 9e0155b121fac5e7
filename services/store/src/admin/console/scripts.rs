//! The Sieve scripts of accounts and domains, and the global ones.

use postino_proto::admin::v1::sieve_server::Sieve;
use postino_proto::admin::v1::*;
use postino_proto::console::v1::Empty;
use postino_proto::store::v1::script_refusal::Reason;
use postino_proto::store::v1::{GetScriptResponse, ScriptRefusal, ScriptSet};
use tonic::{Response, Status};

use super::{Session, local};

/// A refusal as an error, so that the audit log shows the action as failed.
fn outcome(refusal: Option<ScriptRefusal>) -> Result<Response<Empty>, Status> {
    let Some(refusal) = refusal else {
        return Ok(Response::new(Empty {}));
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
    pub(super) async fn list_account_scripts(
        &self,
        request: ListAccountScriptsRequest,
    ) -> Result<ScriptSet, Status> {
        self.check_account(&request.address).await?;
        let set = Sieve::list_account_scripts(&self.context.filter, local(request)).await?;
        // The vacation response is the user's own text.
        Ok(ScriptSet {
            vacation: None,
            ..set.into_inner()
        })
    }

    pub(super) async fn get_account_script(
        &self,
        request: GetAccountScriptRequest,
    ) -> Result<GetScriptResponse, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Sieve::get_account_script(&self.context.filter, local(request.clone())).await
        };
        self.audited("Sieve/GetAccountScript", &request, work).await
    }

    pub(super) async fn change_account_scripts(
        &self,
        request: ChangeAccountScriptsRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            let done = Sieve::change_account_scripts(&self.context.filter, local(request.clone()));
            outcome(done.await?.into_inner().refusal)
        };
        self.audited("Sieve/ChangeAccountScripts", &request, work)
            .await
    }

    pub(super) async fn get_domain_scripts(
        &self,
        request: GetDomainScriptsRequest,
    ) -> Result<DomainScripts, Status> {
        self.own_domain(&request.domain)?;
        let scripts = Sieve::get_domain_scripts(&self.context.filter, local(request)).await?;
        Ok(scripts.into_inner())
    }

    pub(super) async fn set_domain_script(
        &self,
        request: SetDomainScriptRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            // The script also filters the mail of administrators with wider rights.
            if self.person.scope != super::Scope::Global {
                let why = "only a global administrator can change the scripts of a domain";
                return Err(Status::permission_denied(why));
            }
            let done = Sieve::set_domain_script(&self.context.filter, local(request.clone()));
            outcome(done.await?.into_inner().refusal)
        };
        self.audited("Sieve/SetDomainScript", &request, work).await
    }

    pub(super) async fn get_global_scripts(&self, _: Empty) -> Result<GlobalScripts, Status> {
        let request = local(GetGlobalScriptsRequest {});
        let scripts = Sieve::get_global_scripts(&self.context.filter, request).await?;
        Ok(scripts.into_inner())
    }

    pub(super) async fn set_global_script(
        &self,
        request: SetGlobalScriptRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            let done = Sieve::set_global_script(&self.context.filter, local(request.clone()));
            outcome(done.await?.into_inner().refusal)
        };
        self.audited("Sieve/SetGlobalScript", &request, work).await
    }
}
