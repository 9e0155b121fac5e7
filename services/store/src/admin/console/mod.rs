//! `Console`, `Provisioning`, `Protection` and `Organisation`: admin calls that the web process makes
//! with an administrator's token.
//!
//! Every call first becomes a [`Session`], which needs a valid token. The table below says who may make
//! each call; the session's methods limit it to the administrator's domains, and leave the work to the
//! services behind the `postino` commands. Only the leader of the control group serves these calls, and it
//! never forwards them, so no other node acts without the token.

mod account;
mod actions;
mod backups;
mod changes;
mod deleted_mail;
mod directories;
mod groups;
mod history;
mod holds;
mod import;
mod lists;
mod lockout;
mod naming;
mod provisioning;
mod queue;
mod removed;
mod reports;
mod retention;
mod scim;
mod scripts;
mod shares;
mod spam;
mod targets;
mod view;

use std::collections::HashSet;
use std::net::IpAddr;

use postino_client::AdminToken;
use postino_client::credential::Authenticator;
use postino_config::AuthConfig;
use postino_proto::admin::v1 as admin;
use postino_proto::cluster::v1::Overview;
use postino_proto::console::v1::console_server::Console;
use postino_proto::console::v1::organisation_server::Organisation;
use postino_proto::console::v1::protection_server::Protection;
use postino_proto::console::v1::provisioning_server::Provisioning;
use postino_proto::console::v1::scim_server::Scim;
use postino_proto::console::v1::*;
use postino_proto::store::v1::{
    AccountEntry, GetScriptResponse, PurgeKeptResponse, RestoreKeptResponse, ScriptSet,
};
use postino_store_cluster::shards::{FORWARDED, broken};
use postino_store_db::Family;
use postino_store_identity::account::OwnAccounts;
use postino_store_identity::administrators::Scope;
use postino_store_raft::Group;
use postino_store_request::names;
use postino_store_state::model::{Flow as Step, Rows, directory};
use postino_types::ShardId;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

use super::AdminServices;
use super::audit::Caller;
pub(super) use view::View;

const DEFAULT_PAGE: usize = 50;
const PAGE: usize = 200;
/// Pages of an admin service that one page of the console searches.
const SEARCHED_PAGES: usize = 20;

/// The service.
#[derive(Clone)]
pub struct AdminConsole {
    context: AdminServices,
    /// Checks and hashes new passwords.
    passwords: OwnAccounts,
}

/// The administrator who makes a call.
pub(super) struct Person {
    pub(super) address: String,
    pub(super) scope: Scope,
    /// As the web process reports it.
    pub(super) client: IpAddr,
    /// The web process.
    pub(super) process: Caller,
}

/// One authenticated call, on the leader of the control group.
struct Session {
    context: AdminServices,
    passwords: OwnAccounts,
    group: Group,
    person: Person,
}

impl AdminConsole {
    pub(crate) fn new(
        context: AdminServices,
        authenticator: Authenticator,
        auth: &AuthConfig,
    ) -> Self {
        Self {
            passwords: OwnAccounts::new(context.identity.clone(), authenticator, auth),
            context,
        }
    }

    async fn session(&self, token: AdminToken, process: Caller) -> Result<Session, Status> {
        let group = self.context.shards.led(ShardId::CONTROL)?;
        let administrator = self
            .context
            .identity
            .administrator(token.secret.expose())
            .await?;
        Ok(Session {
            context: self.context.clone(),
            passwords: self.passwords.clone(),
            group,
            person: Person {
                address: administrator.address,
                scope: administrator.scope,
                client: token.client,
                process,
            },
        })
    }
}

/// Implements each call by the session's method of the same name. A new call does not compile until it is
/// in one of the two lists.
macro_rules! calls {
    (
        $service:ident:
        scoped { $($scoped:ident($scoped_request:ty) -> $scoped_response:ty;)* }
        global { $($global:ident($global_request:ty) -> $global_response:ty;)* }
    ) => {
        #[tonic::async_trait]
        impl $service for AdminConsole {
            $(
                async fn $scoped(
                    &self,
                    request: Request<$scoped_request>,
                ) -> Result<Response<$scoped_response>, Status> {
                    let session = self.session(AdminToken::of(&request)?, Caller::of(&request)).await?;
                    session.$scoped(request.into_inner()).await.map(Response::new)
                }
            )*
            $(
                async fn $global(
                    &self,
                    request: Request<$global_request>,
                ) -> Result<Response<$global_response>, Status> {
                    let session = self.session(AdminToken::of(&request)?, Caller::of(&request)).await?;
                    if !session.is_global() {
                        return Err(Status::permission_denied("this needs a global administrator"));
                    }
                    session.$global(request.into_inner()).await.map(Response::new)
                }
            )*
        }
    };
}

calls! { Console:
    scoped {
        get_administrator(Empty) -> admin::AdministratorEntry;
        search_messages(SearchMessagesRequest) -> TimelinePage;
        get_flow(GetFlowRequest) -> Flow;
        count_queue(Empty) -> QueueCounts;
        list_queue(ListQueueRequest) -> QueuePage;
        change_queue(ChangeQueueRequest) -> QueueChange;
        list_domains(Listing) -> DomainPage;
        get_domain(Name) -> DomainDetails;
        generate_key(admin::GenerateDkimKeyRequest) -> admin::DkimKeyList;
        rotate_key(admin::GenerateDkimKeyRequest) -> admin::DkimKeyList;
        retire_key(admin::RetireDkimKeyRequest) -> Empty;
        list_accounts(Listing) -> AccountPage;
        get_account(Name) -> AccountEntry;
        add_account(NewPassword) -> Empty;
        set_password(NewPassword) -> Empty;
        set_quota(admin::SetQuotaRequest) -> Empty;
        set_disabled(admin::SetDisabledRequest) -> Empty;
        remove_account(admin::RemoveAccountRequest) -> Empty;
        list_aliases(Listing) -> AliasPage;
        set_alias(admin::AddAliasRequest) -> Empty;
        remove_alias(admin::RemoveAliasRequest) -> Empty;
        sum_reports(SumReportsRequest) -> ReportSummary;
        list_actions(ListActionsRequest) -> ActionPage;
        list_administrators(Empty) -> admin::ListAdministratorsResponse;
    }
    global {
        add_domain(admin::AddDomainRequest) -> Empty;
        remove_domain(admin::RemoveDomainRequest) -> Empty;
        grant_administrator(admin::GrantAdministratorRequest) -> Empty;
        revoke_administrator(admin::RevokeAdministratorRequest) -> Empty;
        get_overview(Empty) -> Overview;
        list_backups(Empty) -> BackupList;
    }
}

calls! { Provisioning:
    scoped {
        describe_account(Name) -> AccountDetails;
        import_accounts(ImportAccountsRequest) -> ImportReport;
        change_alias(admin::ChangeAliasRequest) -> Empty;
        reset_totp(admin::ResetTotpRequest) -> Empty;
        add_app_password(admin::AddAppPasswordRequest) -> admin::AddAppPasswordResponse;
        revoke_app_password(admin::RevokeAppPasswordRequest) -> Empty;
        set_forward(admin::SetForwardRequest) -> Empty;
        list_account_scripts(admin::ListAccountScriptsRequest) -> ScriptSet;
        get_account_script(admin::GetAccountScriptRequest) -> GetScriptResponse;
        change_account_scripts(admin::ChangeAccountScriptsRequest) -> Empty;
        get_domain_scripts(admin::GetDomainScriptsRequest) -> admin::DomainScripts;
        set_domain_script(admin::SetDomainScriptRequest) -> Empty;
        import_key(admin::ImportDkimKeyRequest) -> admin::DkimKeyList;
        add_domain_alias(admin::AddDomainAliasRequest) -> Empty;
        remove_domain_alias(admin::RemoveDomainAliasRequest) -> Empty;
    }
    global {
        get_global_scripts(Empty) -> admin::GlobalScripts;
        set_global_script(admin::SetGlobalScriptRequest) -> Empty;
        move_account(admin::MoveAccountRequest) -> Empty;
        cancel_account_move(admin::CallOffAccountMoveRequest) -> Empty;
        list_account_moves(Empty) -> admin::ListAccountMovesResponse;
        create_admin_token(admin::CreateAdminTokenRequest) -> admin::CreateAdminTokenResponse;
    }
}

calls! { Protection:
    scoped {
        get_spam_status(Empty) -> admin::SpamStatus;
        count_deleted_mail(CountDeletedMailRequest) -> DeletedMailCounts;
        recover_mail(admin::RecoverMailRequest) -> RestoreKeptResponse;
        purge_deleted_mail(admin::PurgeDeletedMailRequest) -> PurgeKeptResponse;
        erase_account(admin::EraseAccountRequest) -> Empty;
        list_removed_accounts(Listing) -> RemovedAccountPage;
        restore_removed_account(admin::RemovedAccountRequest) -> Empty;
        purge_removed_account(admin::RemovedAccountRequest) -> Empty;
        get_retention(Name) -> admin::DomainRetention;
        preview_retention(admin::PreviewRetentionRequest) -> admin::PreviewRetentionResponse;
        set_retention(admin::SetRetentionRequest) -> Empty;
        remove_retention(admin::RemoveRetentionRequest) -> Empty;
    }
    global {
        set_spam_filter(admin::SetSpamFilterRequest) -> Empty;
        list_holds(Listing) -> HoldPage;
        add_hold(admin::AddHoldRequest) -> Empty;
        lift_hold(admin::LiftHoldRequest) -> Empty;
    }
}

calls! { Organisation:
    scoped {
        add_named_account(NewNamedAccount) -> Empty;
        set_account_name(admin::SetAccountNameRequest) -> Empty;
        rename_account(admin::RenameAccountRequest) -> Empty;
        list_groups(Listing) -> GroupPage;
        get_group(Name) -> admin::GroupSummary;
        list_members(ListMembersRequest) -> admin::GetGroupResponse;
        add_group(admin::ChangeGroupRequest) -> Empty;
        change_group(admin::ChangeGroupRequest) -> Empty;
        remove_group(admin::RemoveGroupRequest) -> Empty;
        list_shares(ShareListing) -> SharePage;
        add_share(admin::AddShareRequest) -> Empty;
        remove_share(admin::RemoveShareRequest) -> Empty;
    }
    global {
        rename_domain(admin::RenameDomainRequest) -> admin::DomainRenameProgress;
        list_directories(admin::ListDirectoriesRequest) -> admin::ListDirectoriesResponse;
        get_directory(admin::GetDirectoryRequest) -> admin::DirectoryStatus;
        add_directory(admin::AddDirectoryRequest) -> admin::DirectoryStatus;
        remove_directory(admin::RemoveDirectoryRequest) -> Empty;
        sync_directory(admin::SyncDirectoryRequest) -> admin::DirectorySync;
        get_directory_sync(admin::GetDirectorySyncRequest) -> admin::DirectorySync;
    }
}

calls! { Scim:
    scoped {
        find_resources(FindResourcesRequest) -> ResourcePage;
        put_resource(PutResourceRequest) -> ResourceId;
        delete_resource(ResourceId) -> Empty;
    }
    global {}
}

impl Session {
    fn is_global(&self) -> bool {
        self.person.scope == Scope::Global
    }

    /// The folded domain, if it is in the scope. The refusal does not depend on whether it is hosted.
    fn own_domain(&self, text: &str) -> Result<String, Status> {
        let domain = names::domain(text)?;
        match self.person.scope.covers(&domain) {
            true => Ok(domain),
            false => Err(Status::permission_denied(
                "you are not an administrator of this domain",
            )),
        }
    }

    /// The administrator's view, narrowed to `domain` unless that is empty.
    async fn view(&self, domain: &str) -> Result<View, Status> {
        let own = match (domain, &self.person.scope) {
            ("", Scope::Global) => return Ok(View::default()),
            ("", Scope::Domains(domains)) => domains.clone(),
            (domain, _) => vec![self.own_domain(domain)?],
        };
        let hosted = self.context.shards.read(&self.group, |snapshot, space| {
            let mut hosted = HashSet::new();
            let range = directory::domains(space);
            let visited = snapshot.visit(Family::Directory, &range, &mut |key, _| {
                hosted.insert(directory::parse_domain(space, key)?);
                Ok(Step::Continue(()))
            });
            visited.map_err(broken)?;
            Ok(hosted)
        });
        Ok(View::of(own, hosted.await?))
    }
}

/// A request for another service of this node. If leadership has moved, that service redirects the caller
/// instead of forwarding the request.
fn local<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let mark = MetadataValue::from_static("1");
    request.metadata_mut().insert(FORWARDED, mark);
    request
}

fn page_size(limit: u32) -> usize {
    match limit as usize {
        0 => DEFAULT_PAGE,
        limit => limit.min(PAGE),
    }
}

/// Cuts a list that was read up to one entry past `limit`. Returns `after` for the next page, if any.
fn cut<T>(entries: &mut Vec<T>, limit: usize, key: impl Fn(&T) -> String) -> String {
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let last = entries.last().filter(|_| has_more);
    last.map(key).unwrap_or_default()
}

/// [`cut`] for a list in order of ids. `searched` is the id where the search stopped; 0 at the list's end.
fn cut_by_id<T>(entries: &mut Vec<T>, limit: usize, searched: u64, id: fn(&T) -> u64) -> String {
    match entries.len() <= limit && searched != 0 {
        true => searched.to_string(),
        false => cut(entries, limit, |entry| id(entry).to_string()),
    }
}

/// The id in a cursor of [`cut_by_id`].
fn id_cursor(after: &str) -> Result<u64, Status> {
    match after {
        "" => Ok(0),
        id => id.parse().map_err(|_| bad_cursor()),
    }
}

/// Whether a scan that has found `count` entries goes on.
fn until_past(count: usize, limit: usize) -> Step {
    match count > limit {
        true => Step::Break(()),
        false => Step::Continue(()),
    }
}

fn bad_cursor() -> Status {
    Status::invalid_argument("\"after\" must be the \"next\" of the previous page")
}
