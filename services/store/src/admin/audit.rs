//! The audit log: what operators do is recorded by the node that takes their call, before it is done,
//! and again when it is over.
//!
//! What operators call is served by [`Audited`], which records the call and hands it on to who does the
//! work. Its tables say of each method whether it is an act. Whose mail is read or filed is recorded by
//! `archive`. Records are lines of the log target `audit`, always, and rows of the control group from
//! feature level 4 on.

mod act;
mod arguments;
mod bulk;
mod caller;
mod collections;
mod records;

use postino_proto::admin::v1::account_collections_server::AccountCollections;
use postino_proto::admin::v1::accounts_server::Accounts;
use postino_proto::admin::v1::acme_server::Acme;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::administrators_server::Administrators;
use postino_proto::admin::v1::aliases_server::Aliases;
use postino_proto::admin::v1::audit_server::Audit;
use postino_proto::admin::v1::backup_reader_server::BackupReader;
use postino_proto::admin::v1::backup_server::Backup;
use postino_proto::admin::v1::bucket_server::Bucket;
use postino_proto::admin::v1::bulk_server::Bulk;
use postino_proto::admin::v1::deleted_mail_server::DeletedMail;
use postino_proto::admin::v1::directories_server::Directories;
use postino_proto::admin::v1::discovery_server::Discovery;
use postino_proto::admin::v1::dkim_server::Dkim;
use postino_proto::admin::v1::formation_server::Formation;
use postino_proto::admin::v1::forwards_server::Forwards;
use postino_proto::admin::v1::groups_server::Groups;
use postino_proto::admin::v1::growth_server::Growth;
use postino_proto::admin::v1::legal_holds_server::LegalHolds;
use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::nodes_server::Nodes;
use postino_proto::admin::v1::queue_control_server::QueueControl;
use postino_proto::admin::v1::removed_accounts_server::RemovedAccounts;
use postino_proto::admin::v1::restores_server::Restores;
use postino_proto::admin::v1::retention_server::Retention;
use postino_proto::admin::v1::shares_server::Shares;
use postino_proto::admin::v1::sieve_server::Sieve;
use postino_proto::admin::v1::spam_server::Spam;
use postino_proto::admin::v1::sso_server::Sso;
use postino_proto::admin::v1::tracking_server::Tracking;
use postino_proto::admin::v1::*;
use postino_proto::admin::v1::{AdoptRequest, AdoptResponse};
use postino_proto::cluster::v1::placement_server::Placement;
use postino_proto::cluster::v1::*;
use postino_proto::store::v1::{
    AddSamplesResponse, BodyChunk, ChangeCollectionsResponse, ChangeScriptsResponse,
    CompareRequest, CompareResponse, EventPage, GetRecordResponse, GetScriptResponse,
    ListCollectionsResponse, ListDeletedObjectsResponse, ListKeptResponse, PurgeKeptResponse,
    ReadEventsRequest, ReadObjectsResponse, RestoreKeptResponse, ScriptSet,
};
use postino_store_request::pages::Pages;
use tonic::{Request, Response, Status, Streaming};

use super::AdminServices;
use act::Act;
pub(super) use act::{AuditLog, How};
use arguments::Paged;
pub(super) use arguments::{Arguments, LIMIT as ARGUMENT_LIMIT, argument};
pub(super) use caller::Caller;

/// The services of operators, with every act recorded.
#[derive(Clone)]
pub(crate) struct Audited(pub(crate) AdminServices);

impl Audited {
    fn audit(&self) -> &AuditLog {
        &self.0.audit
    }

    fn directory(&self) -> &super::DirectoryAdmin {
        &self.0.directory
    }

    fn queue(&self) -> &super::QueueAdmin {
        &self.0.queue
    }

    fn tracking(&self) -> &super::TrackingAdmin {
        &self.0.tracking
    }

    fn dkim(&self) -> &super::DkimAdmin {
        &self.0.dkim
    }

    fn packs(&self) -> &super::Packs {
        &self.0.packs
    }

    fn nodes(&self) -> &super::NodeAdmin {
        &self.0.nodes
    }

    fn restores(&self) -> &super::RestoreAdmin {
        &self.0.restores
    }

    fn identity(&self) -> &super::IdentityService {
        &self.0.identity
    }

    fn filter(&self) -> &super::FilterService {
        &self.0.filter
    }

    fn ldap(&self) -> &super::directories::LdapAdmin {
        &self.0.ldap
    }

    fn spam(&self) -> &super::spam::SpamAdmin {
        &self.0.spam
    }

    fn placer(&self) -> &postino_store_placement::Context {
        &self.0.nodes.placer
    }

    fn backups(&self) -> &super::backup::Backups {
        &self.0.backups
    }

    fn cluster(&self) -> &postino_store_cluster::Cluster {
        self.0.shards.cluster()
    }
}

/// Implements a service by handing each call on to who `by` gives: one of `acts` is recorded each time,
/// one of `polls` once for each connection, since it is made over and over for one purpose; one of `pages`
/// each time that it begins, and not for its later pages; `others` change nothing that
/// operators decide on.
macro_rules! audited {
    ($service:ident by $server:ident {
        $(type $stream:ident = $item:ty;)*
        acts { $($act:ident($act_asked:ty) -> $act_answer:ty;)* }
        polls { $($poll:ident($poll_asked:ty) -> $poll_answer:ty;)* }
        $(pages { $($page:ident($page_asked:ty) -> $page_answer:ty;)* })?
        others { $($other:ident($other_asked:ty) -> $other_answer:ty;)* }
    }) => {
        #[tonic::async_trait]
        impl $service for Audited {
            $(type $stream = $item;)*
            $(
                async fn $act(
                    &self,
                    request: Request<$act_asked>,
                ) -> Result<Response<$act_answer>, Status> {
                    let name = (stringify!($service), stringify!($act));
                    let act = Act::new(self.audit(), name, &request, How::EachTime);
                    let act = act.begin().await?;
                    act.end($service::$act(self.$server(), request).await)
                }
            )*
            $(
                async fn $poll(
                    &self,
                    request: Request<$poll_asked>,
                ) -> Result<Response<$poll_answer>, Status> {
                    let name = (stringify!($service), stringify!($poll));
                    let act = Act::new(self.audit(), name, &request, How::Once);
                    let act = act.begin().await?;
                    act.end($service::$poll(self.$server(), request).await)
                }
            )*
            $($(
                async fn $page(
                    &self,
                    request: Request<$page_asked>,
                ) -> Result<Response<$page_answer>, Status> {
                    let name = (stringify!($service), stringify!($page));
                    let how = match request.get_ref().is_first_page() {
                        true => How::Anew,
                        false => How::Once,
                    };
                    let act = Act::new(self.audit(), name, &request, how);
                    let act = act.begin().await?;
                    act.end($service::$page(self.$server(), request).await)
                }
            )*)?
            $(
                async fn $other(
                    &self,
                    request: Request<$other_asked>,
                ) -> Result<Response<$other_answer>, Status> {
                    $service::$other(self.$server(), request).await
                }
            )*
        }
    };
}

audited! {
    Admin by directory {
        type ListQueueStream = Pages<ListQueueResponse>;
        acts {
            add_domain(AddDomainRequest) -> AddDomainResponse;
            remove_domain(RemoveDomainRequest) -> RemoveDomainResponse;
            add_account(AddAccountRequest) -> AddAccountResponse;
            remove_account(RemoveAccountRequest) -> RemoveAccountResponse;
            set_password(SetPasswordRequest) -> SetPasswordResponse;
            set_quota(SetQuotaRequest) -> SetQuotaResponse;
            add_app_password(AddAppPasswordRequest) -> AddAppPasswordResponse;
            revoke_app_password(RevokeAppPasswordRequest) -> RevokeAppPasswordResponse;
            move_account(MoveAccountRequest) -> MoveAccountResponse;
            call_off_account_move(CallOffAccountMoveRequest) -> CallOffAccountMoveResponse;
            add_alias(AddAliasRequest) -> AddAliasResponse;
            remove_alias(RemoveAliasRequest) -> RemoveAliasResponse;
            retry_queue(RetryQueueRequest) -> RetryQueueResponse;
            release_queue(ReleaseQueueRequest) -> ReleaseQueueResponse;
        }
        polls {
            show_letter(ShowLetterRequest) -> ShowLetterResponse;
            trace_letter(TraceLetterRequest) -> TraceLetterResponse;
        }
        pages {
            remove_letters(RemoveLettersRequest) -> RemoveLettersResponse;
        }
        others {
            list_domains(ListDomainsRequest) -> ListDomainsResponse;
            get_credential_cost(GetCredentialCostRequest) -> CredentialCost;
            list_accounts(ListAccountsRequest) -> ListAccountsResponse;
            list_app_passwords(ListAppPasswordsRequest) -> ListAppPasswordsResponse;
            list_account_moves(ListAccountMovesRequest) -> ListAccountMovesResponse;
            list_aliases(ListAliasesRequest) -> ListAliasesResponse;
            list_queue(ListQueueRequest) -> Self::ListQueueStream;
        }
    }
}

audited! {
    QueueControl by queue {
        type SurveyQueueStream = Pages<SurveyQueueResponse>;
        acts {
            suspend_delivery(SuspensionRequest) -> SuspendDeliveryResponse;
        }
        polls {}
        pages {
            hold_messages(ControlMessagesRequest) -> ControlMessagesResponse;
            release_messages(ControlMessagesRequest) -> ControlMessagesResponse;
            reroute_messages(ControlMessagesRequest) -> ControlMessagesResponse;
            resume_delivery(SuspensionRequest) -> ControlMessagesResponse;
        }
        others {
            survey_queue(SurveyQueueRequest) -> Self::SurveyQueueStream;
        }
    }
}

audited! {
    Tracking by tracking {
        type FollowEventsStream = Pages<EventPage>;
        acts {}
        polls {
            search_history(SearchHistoryRequest) -> SearchHistoryResponse;
            follow_events(ReadEventsRequest) -> Self::FollowEventsStream;
        }
        others {}
    }
}

audited! {
    Dkim by dkim {
        acts {
            generate_key(GenerateDkimKeyRequest) -> DkimKeyList;
            import_key(ImportDkimKeyRequest) -> DkimKeyList;
            rotate_key(GenerateDkimKeyRequest) -> DkimKeyList;
            retire_key(RetireDkimKeyRequest) -> DkimKeyList;
        }
        polls {}
        others {
            list_keys(ListDkimKeysRequest) -> DkimKeyList;
        }
    }
}

audited! {
    Aliases by directory {
        acts {
            change_alias(ChangeAliasRequest) -> ChangeAliasResponse;
        }
        polls {}
        others {
            check_alias(CheckAliasRequest) -> CheckAliasResponse;
        }
    }
}

audited! {
    Bucket by packs {
        acts {
            unpin(UnpinRequest) -> UnpinResponse;
            adopt(AdoptRequest) -> AdoptResponse;
        }
        polls {
            read_packed(ReadPackedRequest) -> ReadPackedResponse;
        }
        others {
            get_packs(GetPacksRequest) -> ShardPacks;
            verify_packs(VerifyPacksRequest) -> VerifyPacksResponse;
            pin(PinRequest) -> PinResponse;
        }
    }
}

audited! {
    Bulk by directory {
        acts {
            add_accounts(AddAccountsRequest) -> AddAccountsResponse;
        }
        polls {}
        others {}
    }
}

audited! {
    Acme by directory {
        acts {
            renew_certificate(RenewCertificateRequest) -> RenewCertificateResponse;
        }
        polls {}
        others {}
    }
}

audited! {
    Forwards by directory {
        acts {
            set_forward(SetForwardRequest) -> SetForwardResponse;
            add_domain_alias(AddDomainAliasRequest) -> AddDomainAliasResponse;
            remove_domain_alias(RemoveDomainAliasRequest) -> RemoveDomainAliasResponse;
        }
        polls {}
        others {
            get_forward(GetForwardRequest) -> GetForwardResponse;
            list_domain_aliases(ListDomainAliasesRequest) -> ListDomainAliasesResponse;
        }
    }
}

audited! {
    DeletedMail by directory {
        type ReadDeletedMailStream = Pages<BodyChunk>;
        acts {}
        polls {
            list_deleted_mail(ListDeletedMailRequest) -> ListKeptResponse;
            read_deleted_mail(ReadDeletedMailRequest) -> Self::ReadDeletedMailStream;
        }
        pages {
            recover_mail(RecoverMailRequest) -> RestoreKeptResponse;
            purge_deleted_mail(PurgeDeletedMailRequest) -> PurgeKeptResponse;
        }
        others {}
    }
}

audited! {
    AccountCollections by directory {
        acts {}
        polls {
            read_account_objects(ReadAccountObjectsRequest) -> ReadObjectsResponse;
            list_recoverable_objects(ListRecoverableObjectsRequest) -> ListDeletedObjectsResponse;
        }
        pages {
            change_account_collections(ChangeAccountCollectionsRequest) -> ChangeCollectionsResponse;
        }
        others {
            list_account_collections(ListAccountCollectionsRequest) -> ListCollectionsResponse;
        }
    }
}

audited! {
    RemovedAccounts by directory {
        acts {
            restore_removed_account(RemovedAccountRequest) -> RemovedAccount;
            purge_removed_account(RemovedAccountRequest) -> PurgeRemovedAccountResponse;
            erase_account(EraseAccountRequest) -> EraseAccountResponse;
        }
        polls {}
        others {
            list_removed_accounts(ListRemovedAccountsRequest) -> ListRemovedAccountsResponse;
        }
    }
}

audited! {
    Sso by identity {
        acts {
            add_provider(AddProviderRequest) -> SsoChanged;
            remove_provider(RemoveProviderRequest) -> SsoChanged;
            require_strong_logins(RequireStrongLoginsRequest) -> SsoChanged;
            unlink_account(UnlinkAccountRequest) -> SsoChanged;
        }
        polls {}
        others {
            list_providers(ListProvidersRequest) -> ListProvidersResponse;
        }
    }
}

audited! {
    Retention by directory {
        acts {
            set_retention(SetRetentionRequest) -> SetRetentionResponse;
            remove_retention(RemoveRetentionRequest) -> RemoveRetentionResponse;
        }
        polls {}
        others {
            list_retention(ListRetentionRequest) -> ListRetentionResponse;
            preview_retention(PreviewRetentionRequest) -> PreviewRetentionResponse;
            preview_shard(PreviewShardRequest) -> PreviewRetentionResponse;
        }
    }
}

audited! {
    Groups by directory {
        acts {
            add_group(ChangeGroupRequest) -> ChangeGroupResponse;
            change_group(ChangeGroupRequest) -> ChangeGroupResponse;
            remove_group(RemoveGroupRequest) -> RemoveGroupResponse;
        }
        polls {}
        others {
            list_groups(ListGroupsRequest) -> ListGroupsResponse;
            get_group(GetGroupRequest) -> GetGroupResponse;
        }
    }
}

audited! {
    Names by directory {
        acts {
            add_named_account(AddNamedAccountRequest) -> AddAccountResponse;
            set_account_name(SetAccountNameRequest) -> SetAccountNameResponse;
            rename_account(RenameAccountRequest) -> RenameAccountResponse;
            rename_domain(RenameDomainRequest) -> DomainRenameProgress;
        }
        polls {}
        others {
            await_domain_rename(RenameDomainRequest) -> DomainRenameProgress;
        }
    }
}

audited! {
    Shares by directory {
        acts {
            add_share(AddShareRequest) -> AddShareResponse;
            remove_share(RemoveShareRequest) -> RemoveShareResponse;
        }
        polls {}
        others {
            list_shares(ListSharesRequest) -> ListSharesResponse;
        }
    }
}

audited! {
    LegalHolds by directory {
        acts {
            add_hold(AddHoldRequest) -> AddHoldResponse;
            lift_hold(LiftHoldRequest) -> LiftHoldResponse;
        }
        polls {}
        others {
            list_holds(ListHoldsRequest) -> ListHoldsResponse;
        }
    }
}

audited! {
    Directories by ldap {
        acts {
            add_directory(AddDirectoryRequest) -> DirectoryStatus;
            remove_directory(RemoveDirectoryRequest) -> RemoveDirectoryResponse;
            sync_directory(SyncDirectoryRequest) -> DirectorySync;
        }
        polls {}
        others {
            list_directories(ListDirectoriesRequest) -> ListDirectoriesResponse;
            get_directory(GetDirectoryRequest) -> DirectoryStatus;
            get_directory_sync(GetDirectorySyncRequest) -> DirectorySync;
        }
    }
}

audited! {
    Discovery by directory {
        acts {
            begin_search(DiscoveryRequest) -> DiscoveryResponse;
            begin_export(DiscoveryRequest) -> DiscoveryResponse;
        }
        polls {}
        others {}
    }
}

audited! {
    Spam by spam {
        acts {
            set_spam_filter(SetSpamFilterRequest) -> SetSpamFilterResponse;
            reset_spam_filter(ResetSpamFilterRequest) -> ResetSpamFilterResponse;
        }
        polls {
            train_spam_filter(TrainSpamFilterRequest) -> AddSamplesResponse;
        }
        others {
            get_spam_status(GetSpamStatusRequest) -> SpamStatus;
            get_spam_model_record(GetSpamModelRecordRequest) -> GetRecordResponse;
        }
    }
}

audited! {
    Accounts by directory {
        acts {
            set_disabled(SetDisabledRequest) -> SetDisabledResponse;
        }
        polls {
            get_password_hash(GetPasswordHashRequest) -> GetPasswordHashResponse;
        }
        others {}
    }
}

audited! {
    Administrators by identity {
        acts {
            grant_administrator(GrantAdministratorRequest) -> GrantAdministratorResponse;
            revoke_administrator(RevokeAdministratorRequest) -> RevokeAdministratorResponse;
            create_admin_token(CreateAdminTokenRequest) -> CreateAdminTokenResponse;
            reset_totp(ResetTotpRequest) -> ResetTotpResponse;
        }
        polls {}
        others {
            list_administrators(ListAdministratorsRequest) -> ListAdministratorsResponse;
        }
    }
}

audited! {
    Sieve by filter {
        acts {
            change_account_scripts(ChangeAccountScriptsRequest) -> ChangeScriptsResponse;
            set_domain_script(SetDomainScriptRequest) -> SetDomainScriptResponse;
            set_global_script(SetGlobalScriptRequest) -> SetGlobalScriptResponse;
        }
        polls {
            get_account_script(GetAccountScriptRequest) -> GetScriptResponse;
        }
        others {
            list_account_scripts(ListAccountScriptsRequest) -> ScriptSet;
            get_domain_scripts(GetDomainScriptsRequest) -> DomainScripts;
            get_global_scripts(GetGlobalScriptsRequest) -> GlobalScripts;
        }
    }
}

audited! {
    BackupReader by backups {
        type ReadBodiesStream = Pages<BodiesPart>;
        acts {}
        polls {
            read_bodies(ReadBodiesRequest) -> Self::ReadBodiesStream;
        }
        others {
            describe(DescribeReaderRequest) -> DescribeReaderResponse;
        }
    }
}

audited! {
    Backup by backups {
        type ReadStream = Pages<ShardPart>;
        acts {
            hold(HoldRequest) -> HoldResponse;
            complete(CompleteRequest) -> CompleteResponse;
            restore(Streaming<RestoreStep>) -> RestoreResponse;
        }
        polls {
            read(Streaming<ReadStep>) -> Self::ReadStream;
        }
        others {
            end_hold(EndHoldRequest) -> EndHoldResponse;
        }
    }
}

audited! {
    Formation by cluster {
        acts {
            init(InitRequest) -> InitResponse;
            add_member(AddMemberRequest) -> AddMemberResponse;
        }
        polls {}
        others {
            get_status(StatusRequest) -> StatusResponse;
        }
    }
}

audited! {
    Restores by restores {
        acts {
            begin(BeginRestoreRequest) -> BeginRestoreResponse;
            start(StartRestoredRequest) -> StartRestoredResponse;
            restore_account(RestoreAccountRequest) -> RestoreAccountResponse;
        }
        polls {
            load(Streaming<LoadStep>) -> LoadResponse;
        }
        others {
            inspect(InspectNodeRequest) -> RestoreTarget;
        }
    }
}

audited! {
    Growth by placer {
        acts {
            add_shards(AddShardsRequest) -> ShardProgress;
        }
        polls {}
        others {
            get_shards(GetShardsRequest) -> ShardProgress;
        }
    }
}

audited! {
    Nodes by nodes {
        acts {
            join(JoinRequest) -> JoinResponse;
            drain(DrainRequest) -> DrainResponse;
            remove(RemoveRequest) -> RemoveResponse;
            move_replica(MoveReplicaRequest) -> MoveReplicaResponse;
            repair_replica(RepairReplicaRequest) -> RepairReplicaResponse;
        }
        polls {
            rebalance(RebalanceRequest) -> RebalanceResponse;
        }
        others {
            get_overview(GetOverviewRequest) -> Overview;
            compare(CompareRequest) -> CompareResponse;
        }
    }
}

// Nodes hand on what operators asked them, which is recorded already, if their certificates say that they
// are nodes. One that joins by itself is not.
audited! {
    Placement by placer {
        acts {
            join(JoinRequest) -> JoinResponse;
            drain(DrainRequest) -> DrainResponse;
            remove(RemoveRequest) -> RemoveResponse;
            move_replica(MoveReplicaRequest) -> MoveReplicaResponse;
            repair_replica(RepairReplicaRequest) -> RepairReplicaResponse;
        }
        polls {
            rebalance(RebalanceRequest) -> RebalanceResponse;
        }
        others {
            report(ReportRequest) -> ReportResponse;
            get_overview(GetOverviewRequest) -> Overview;
            give_lead(GiveLeadRequest) -> GiveLeadResponse;
            advance_move(AdvanceMoveRequest) -> AdvanceMoveResponse;
            confirm_left(ConfirmLeftRequest) -> ConfirmLeftResponse;
            begin_anew(BeginAnewRequest) -> BeginAnewResponse;
        }
    }
}

audited! {
    Audit by audit {
        acts {}
        polls {}
        others {
            list_records(ListRecordsRequest) -> ListRecordsResponse;
        }
    }
}

#[cfg(test)]
mod tests;
