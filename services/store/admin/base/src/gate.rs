//! The gate that every admin call passes before its handler runs. It records the action, and checks an
//! administrator's scope and role, as the call's policy in its `.proto` file says.
//!
//! The access table has already checked the roles of a certificate. `postino-store-admin` has the services
//! that such callers reach, and `postino-store-admin-console` those that take a token.

mod entry;

use postino_proto::calls::{Audit, FieldPolicy, Reach, Role};
use tonic::{Request, Status};

use super::audit::{Act, AuditLog, Caller, is_handed_on};
use super::console::Administrator;
pub use entry::{Claim, Entry, Stated};

/// Who makes a call.
pub enum Principal<'a> {
    /// A process, with a certificate if the cluster has `grpc.tls`.
    Process(Caller),
    /// A store that has recorded the call, and forwards it.
    Forwarder(Caller),
    /// An administrator with a valid token.
    Administrator(&'a Administrator),
}

impl Principal<'static> {
    /// The process that has sent a request.
    pub fn of<T>(request: &Request<T>) -> Self {
        match is_handed_on(request) {
            true => Self::Forwarder(Caller::of(request)),
            false => Self::Process(Caller::of(request)),
        }
    }
}

/// Admits a call. The caller runs the handler, and passes its outcome to [`Act::end`].
///
/// Fields are checked after the action is recorded, so the audit log also has attempts on other domains.
#[postino_boxed::boxed]
pub async fn enter(log: &AuditLog, principal: Principal<'_>, entry: Entry) -> Result<Act, Status> {
    let (call, arguments) = (entry.call, entry.arguments);
    let is_global_only = call.scope == Some(Reach::Global);
    // No store forwards these, so the flag cannot hide that mail is read.
    let is_on_mailboxes = matches!(call.audit, Some(Audit::PerAccount | Audit::ByHandler));
    let has_destination = entry.claims.iter().any(|(policy, names)| {
        *policy == FieldPolicy::Destination && names.iter().any(|name| !name.is_empty())
    });
    let act = match (&principal, entry.how) {
        (Principal::Administrator(session), _) if is_global_only && !session.is_global() => {
            let why = "this needs a global administrator";
            return Err(Status::permission_denied(why));
        }
        // A call without a scope is a step of a console call that has passed this check.
        (Principal::Administrator(session), _)
            if call.scope.is_some() && session.person.role < call.role =>
        {
            let why = format!(
                "the role {} does not allow this",
                session.person.role.name()
            );
            return Err(Status::permission_denied(why));
        }
        (_, None) => Act::unrecorded(),
        (Principal::Forwarder(_), _) if !is_on_mailboxes => Act::unrecorded(),
        (Principal::Process(caller) | Principal::Forwarder(caller), Some(how)) => {
            Act::by(log, call.name, arguments, caller.clone(), how)
        }
        (Principal::Administrator(session), Some(how)) => {
            Act::by_administrator(log, call.name, arguments, &session.person, how)
        }
    };
    let act = act.begin().await?;
    if let Principal::Administrator(session) = principal
        && !is_global_only
        && let Err(refusal) = session.check(&entry.claims).await
    {
        return act.end(Err(refusal));
    }
    if let Principal::Administrator(session) = principal
        && session.person.role != Role::Full
        && call.role != Role::ReadOnly
        && let Err(refusal) = session.check_no_administrator(&entry.claims).await
    {
        return act.end(Err(refusal));
    }
    // The mailbox that mail is recovered into may be shared with the caller.
    if let Principal::Administrator(session) = principal
        && session.person.role != Role::Full
        && has_destination
    {
        let why = "the help desk can recover mail only to its original mailboxes";
        return act.end(Err(Status::permission_denied(why)));
    }
    match call.audit {
        // The record stands for all calls on the account, so the outcome of this one is not its outcome.
        Some(Audit::PerAccount) => act.end(Ok(Act::unrecorded())),
        _ => Ok(act),
    }
}
