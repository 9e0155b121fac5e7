//! The admin console's calls, each made with an administrator's token.

use std::net::IpAddr;

use postino_proto::admin::v1 as admin;
use postino_proto::cluster::v1 as cluster;
use postino_proto::console::v1 as console;
use postino_proto::console::v1::console_client::ConsoleClient as Stub;
use postino_proto::console::v1::organisation_client::OrganisationClient;
use postino_proto::console::v1::protection_client::ProtectionClient;
use postino_proto::console::v1::provisioning_client::ProvisioningClient;
use postino_proto::console::v1::scim_client::ScimClient;
use postino_proto::store::v1 as store;
use postino_types::{Secret, ShardId};
use tonic::metadata::{AsciiMetadataValue, BinaryMetadataValue};
use tonic::{Request, Response, Status};

use super::{StoreClient, timed};
use crate::CallError;
use crate::retry::Repeat;

const TOKEN: &str = "postino-token-bin";
const CLIENT: &str = "postino-client";

/// A session or an admin token, and the address that it was presented from.
#[derive(Debug, Clone)]
pub struct AdminToken {
    /// The token.
    pub secret: Secret,
    /// The administrator's IP address.
    pub client: IpAddr,
}

impl AdminToken {
    /// The token in a request's metadata, unverified. UNAUTHENTICATED if there is none.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let read = || {
            let secret = request.metadata().get_bin(TOKEN)?.to_bytes().ok()?;
            let client = request.metadata().get(CLIENT)?.to_str().ok()?;
            Some(Self {
                secret: Secret::new(String::from_utf8(secret.to_vec()).ok()?),
                client: client.parse().ok()?,
            })
        };
        read().ok_or_else(|| Status::unauthenticated("the call has no token"))
    }

    pub(crate) fn attach<T>(&self, mut request: Request<T>) -> Request<T> {
        let mut secret = BinaryMetadataValue::from_bytes(self.secret.expose().as_bytes());
        secret.set_sensitive(true);
        request.metadata_mut().insert_bin(TOKEN, secret);
        if let Ok(client) = self.client.to_string().parse::<AsciiMetadataValue>() {
            request.metadata_mut().insert(CLIENT, client);
        }
        request
    }
}

/// The store's console services, called as one administrator.
#[derive(Clone)]
pub struct ConsoleClient {
    store: StoreClient,
    token: AdminToken,
}

/// Reads get the time limit of changes, because a search can take longer than one attempt.
macro_rules! calls {
    ($stub:ident: $($name:ident($request:ty) -> $response:ty;)*) => {
        $(
            /// The call of this name in `postino.console.v1`.
            #[postino_boxed::boxed]
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                let (max, limits) = (self.store.max_message(), self.store.patient());
                self.store
                    .call(ShardId::CONTROL, Repeat::Unsubmitted, limits, |channel, limit| {
                        let request = self.token.attach(timed(request.clone(), limit));
                        async move {
                            let mut stub = $stub::new(channel).max_decoding_message_size(max);
                            stub.$name(request).await.map(Response::into_inner)
                        }
                    })
                    .await
            }
        )*
    };
}

impl ConsoleClient {
    /// A client that presents `token` with every call.
    pub fn new(store: StoreClient, token: AdminToken) -> Self {
        Self { store, token }
    }

    /// The token.
    pub fn token(&self) -> &AdminToken {
        &self.token
    }

    calls! { ProvisioningClient:
        describe_account(console::Name) -> console::AccountDetails;
        import_accounts(console::ImportAccountsRequest) -> console::ImportReport;
        change_alias(admin::ChangeAliasRequest) -> console::Empty;
        reset_totp(admin::ResetTotpRequest) -> console::Empty;
        add_app_password(admin::AddAppPasswordRequest) -> admin::AddAppPasswordResponse;
        revoke_app_password(admin::RevokeAppPasswordRequest) -> console::Empty;
        set_forward(admin::SetForwardRequest) -> console::Empty;
        list_account_scripts(admin::ListAccountScriptsRequest) -> store::ScriptSet;
        get_account_script(admin::GetAccountScriptRequest) -> store::GetScriptResponse;
        change_account_scripts(admin::ChangeAccountScriptsRequest) -> console::Empty;
        get_domain_scripts(admin::GetDomainScriptsRequest) -> admin::DomainScripts;
        set_domain_script(admin::SetDomainScriptRequest) -> console::Empty;
        import_key(admin::ImportDkimKeyRequest) -> admin::DkimKeyList;
        add_domain_alias(admin::AddDomainAliasRequest) -> console::Empty;
        remove_domain_alias(admin::RemoveDomainAliasRequest) -> console::Empty;
        get_global_scripts(console::Empty) -> admin::GlobalScripts;
        set_global_script(admin::SetGlobalScriptRequest) -> console::Empty;
        move_account(admin::MoveAccountRequest) -> console::Empty;
        cancel_account_move(admin::CallOffAccountMoveRequest) -> console::Empty;
        list_account_moves(console::Empty) -> admin::ListAccountMovesResponse;
        create_admin_token(admin::CreateAdminTokenRequest) -> admin::CreateAdminTokenResponse;
    }

    calls! { ProtectionClient:
        get_spam_status(console::Empty) -> admin::SpamStatus;
        count_deleted_mail(console::CountDeletedMailRequest) -> console::DeletedMailCounts;
        recover_mail(admin::RecoverMailRequest) -> store::RestoreKeptResponse;
        purge_deleted_mail(admin::PurgeDeletedMailRequest) -> store::PurgeKeptResponse;
        erase_account(admin::EraseAccountRequest) -> console::Empty;
        list_removed_accounts(console::Listing) -> console::RemovedAccountPage;
        restore_removed_account(admin::RemovedAccountRequest) -> console::Empty;
        purge_removed_account(admin::RemovedAccountRequest) -> console::Empty;
        get_retention(console::Name) -> admin::DomainRetention;
        preview_retention(admin::PreviewRetentionRequest) -> admin::PreviewRetentionResponse;
        set_retention(admin::SetRetentionRequest) -> console::Empty;
        remove_retention(admin::RemoveRetentionRequest) -> console::Empty;
        set_spam_filter(admin::SetSpamFilterRequest) -> console::Empty;
        list_holds(console::Listing) -> console::HoldPage;
        add_hold(admin::AddHoldRequest) -> console::Empty;
        lift_hold(admin::LiftHoldRequest) -> console::Empty;
    }

    calls! { OrganisationClient:
        add_named_account(console::NewNamedAccount) -> console::Empty;
        set_account_name(admin::SetAccountNameRequest) -> console::Empty;
        rename_account(admin::RenameAccountRequest) -> console::Empty;
        list_groups(console::Listing) -> console::GroupPage;
        get_group(console::Name) -> admin::GroupSummary;
        list_members(console::ListMembersRequest) -> admin::GetGroupResponse;
        add_group(admin::ChangeGroupRequest) -> console::Empty;
        change_group(admin::ChangeGroupRequest) -> console::Empty;
        remove_group(admin::RemoveGroupRequest) -> console::Empty;
        list_shares(console::ShareListing) -> console::SharePage;
        add_share(admin::AddShareRequest) -> console::Empty;
        remove_share(admin::RemoveShareRequest) -> console::Empty;
        rename_domain(admin::RenameDomainRequest) -> admin::DomainRenameProgress;
        list_directories(admin::ListDirectoriesRequest) -> admin::ListDirectoriesResponse;
        get_directory(admin::GetDirectoryRequest) -> admin::DirectoryStatus;
        add_directory(admin::AddDirectoryRequest) -> admin::DirectoryStatus;
        remove_directory(admin::RemoveDirectoryRequest) -> console::Empty;
        sync_directory(admin::SyncDirectoryRequest) -> admin::DirectorySync;
        get_directory_sync(admin::GetDirectorySyncRequest) -> admin::DirectorySync;
    }

    calls! { ScimClient:
        find_resources(console::FindResourcesRequest) -> console::ResourcePage;
        put_resource(console::PutResourceRequest) -> console::ResourceId;
        delete_resource(console::ResourceId) -> console::Empty;
    }

    calls! { Stub:
        get_administrator(console::Empty) -> admin::AdministratorEntry;
        search_messages(console::SearchMessagesRequest) -> console::TimelinePage;
        get_flow(console::GetFlowRequest) -> console::Flow;
        count_queue(console::Empty) -> console::QueueCounts;
        list_queue(console::ListQueueRequest) -> console::QueuePage;
        change_queue(console::ChangeQueueRequest) -> console::QueueChange;
        list_domains(console::Listing) -> console::DomainPage;
        get_domain(console::Name) -> console::DomainDetails;
        generate_key(admin::GenerateDkimKeyRequest) -> admin::DkimKeyList;
        rotate_key(admin::GenerateDkimKeyRequest) -> admin::DkimKeyList;
        retire_key(admin::RetireDkimKeyRequest) -> console::Empty;
        list_accounts(console::Listing) -> console::AccountPage;
        get_account(console::Name) -> store::AccountEntry;
        add_account(console::NewPassword) -> console::Empty;
        set_password(console::NewPassword) -> console::Empty;
        set_quota(admin::SetQuotaRequest) -> console::Empty;
        set_disabled(admin::SetDisabledRequest) -> console::Empty;
        remove_account(admin::RemoveAccountRequest) -> console::Empty;
        list_aliases(console::Listing) -> console::AliasPage;
        set_alias(admin::AddAliasRequest) -> console::Empty;
        remove_alias(admin::RemoveAliasRequest) -> console::Empty;
        sum_reports(console::SumReportsRequest) -> console::ReportSummary;
        list_actions(console::ListActionsRequest) -> console::ActionPage;
        list_administrators(console::Empty) -> admin::ListAdministratorsResponse;
        add_domain(admin::AddDomainRequest) -> console::Empty;
        remove_domain(admin::RemoveDomainRequest) -> console::Empty;
        grant_administrator(admin::GrantAdministratorRequest) -> console::Empty;
        revoke_administrator(admin::RevokeAdministratorRequest) -> console::Empty;
        get_overview(console::Empty) -> cluster::Overview;
        list_backups(console::Empty) -> console::BackupList;
    }
}
