//! What a request asks for, as the audit log keeps it.

use postino_proto::admin::v1::AdoptRequest;
use postino_proto::admin::v1::*;
use postino_proto::cluster::v1::*;
use postino_proto::console::v1::{ChangeQueueRequest, NewPassword};
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_key::Key;
use postino_proto::store::v1::{ReadEventsRequest, ScriptChange, ScriptKey};
use tonic::Streaming;

use crate::admin::holds::{CONDITIONS, NAME_LIMIT};

/// Characters of one argument that are kept.
pub(in crate::admin) const LIMIT: usize = 500;

/// A request whose arguments can be recorded.
pub(in crate::admin) trait Arguments {
    /// Its arguments, without secrets.
    fn arguments(&self) -> Vec<AuditArgument>;
}

/// Names each field of a message, and whether it is shown or a secret: a new field does not compile
/// until somebody has said which.
macro_rules! arguments {
    ($($message:ident { $($shown:ident),* } $(secret { $($secret:ident),* })?;)*) => {
        $(
            impl Arguments for $message {
                fn arguments(&self) -> Vec<AuditArgument> {
                    let Self { $($shown,)* $($($secret: _,)*)? } = self;
                    vec![$(argument(stringify!($shown), &$shown.shown())),*]
                }
            }
        )*
    };
}

arguments! {
    AddDomainRequest { domain };
    RemoveDomainRequest { domain };
    RenewCertificateRequest {};
    UnpinRequest { backup, location };
    AdoptRequest {};
    ReadPackedRequest {} secret { pack, bodies };
    GenerateDkimKeyRequest { domain, algorithm, selector };
    ImportDkimKeyRequest { domain, selector, when_published } secret { key_file };
    RetireDkimKeyRequest { domain, selector, force };
    AddAccountRequest { address } secret { credential };
    RemoveAccountRequest { address };
    EraseAccountRequest { address };
    RemovedAccountRequest { address, account };
    // No secrets, but all pages and messages share one record.
    ListDeletedMailRequest { address, since_ms, mailbox, all_reasons } secret { cursor };
    ReadDeletedMailRequest { address } secret { id };
    RecoverMailRequest { address, since_ms, mailbox, into } secret { cursor };
    PurgeDeletedMailRequest { address } secret { continued };
    ReadAccountObjectsRequest { address } secret { read };
    ListRecoverableObjectsRequest { address, held } secret { kind, after };
    SetRetentionRequest { domain, role, age_ms };
    RemoveRetentionRequest { domain, role };
    AddHoldRequest { address, reason };
    LiftHoldRequest { address };
    AddShareRequest { owner, grantee, mailbox, rights, send_as, send_on_behalf, calendar, address_book };
    RemoveShareRequest { owner, grantee, mailbox, account_rights, send_as, send_on_behalf, calendar, address_book };
    RemoveDirectoryRequest { domain };
    SyncDirectoryRequest { domain, dry_run, force };
    AddNamedAccountRequest { address, name, shared, room } secret { credential };
    SetAccountNameRequest { address, name };
    RenameAccountRequest { address, new_address };
    RenameDomainRequest { domain, new_domain };
    ChangeGroupRequest { address, name, senders, add, remove };
    RemoveGroupRequest { address };
    SetSpamFilterRequest { enabled };
    ResetSpamFilterRequest {};
    TrainSpamFilterRequest {} secret { samples };
    SetPasswordRequest { address, revoke_app_passwords } secret { credential };
    SetQuotaRequest { address, octets, messages };
    SetDisabledRequest { address, disabled };
    GetPasswordHashRequest { address };
    GrantAdministratorRequest { address, global, domains };
    RevokeAdministratorRequest { address };
    CreateAdminTokenRequest { address, name, lifetime_ms };
    ResetTotpRequest { address };
    SsoProvider { issuer, client_id, name, address_claim, audiences, create_accounts }
        secret { client_secret, ca_pem };
    RemoveProviderRequest { domain };
    RequireStrongLoginsRequest { required };
    UnlinkAccountRequest { address, allow_link };
    AddAppPasswordRequest { address, name };
    RevokeAppPasswordRequest { address, name };
    MoveAccountRequest { address, shard };
    CallOffAccountMoveRequest { address };
    AddAliasRequest { address, targets };
    ChangeAliasRequest { address, add, remove };
    SetForwardRequest { address, targets, no_copy };
    AddDomainAliasRequest { domain, target };
    RemoveDomainAliasRequest { domain };
    RemoveAliasRequest { address };
    GetAccountScriptRequest { address, script };
    ChangeAccountScriptsRequest { address, changes, if_version };
    RetryQueueRequest { queue_id };
    ReleaseQueueRequest {};
    // No secret, but the pages of one removal are one act.
    RemoveLettersRequest { queue_ids, sender, domain, bounce } secret { after_queue_id };
    ControlMessagesRequest { queue_ids, filter, next_hop } secret { after_queue_id };
    SuspensionRequest { sender, domain } secret { after_queue_id };
    QueueFilter { sender, domain, older_than_ms, reply };
    ShowLetterRequest { queue_id };
    TraceLetterRequest { queue_id };
    SearchHistoryRequest { to, from, message_id, client, queue_id, since_ms, until_ms, limit };
    ReadEventsRequest { after, since_ms };
    HoldRequest { cut };
    CompleteRequest { taken_ms, bytes };
    // Left out, so that all calls of a backup share one record.
    ReadBodiesRequest {} secret { shard, after, seals };
    NewPassword { address, revoke_app_passwords } secret { password };
    // The action is the method's name.
    ChangeQueueRequest { queue_ids, sender, domain, bounce } secret { action, after };
    JoinRequest { endpoint };
    DrainRequest { node, undo, force };
    RemoveRequest { node };
    MoveReplicaRequest { shard, from, to };
    RepairReplicaRequest { shard, node };
    RebalanceRequest {};
    AddShardsRequest { count };
    RestoreAccountRequest { backup, address, to, mailbox, into };
    // No secrets, but not readable.
    BeginRestoreRequest { node } secret { plan };
    StartRestoredRequest {} secret { cluster_id };
    InitRequest { shard_count };
    AddMemberRequest { endpoint };
}

/// A request for one page of an action.
pub(super) trait Paged {
    fn is_first_page(&self) -> bool;
}

/// Names the field that is unset on the first page.
macro_rules! paged {
    ($($message:ident.$cursor:ident;)*) => {
        $(
            impl Paged for $message {
                fn is_first_page(&self) -> bool {
                    self.$cursor == Self::default().$cursor
                }
            }
        )*
    };
}

paged! {
    RemoveLettersRequest.after_queue_id;
    ControlMessagesRequest.after_queue_id;
    SuspensionRequest.after_queue_id;
    RecoverMailRequest.cursor;
    PurgeDeletedMailRequest.continued;
}

impl Arguments for DiscoveryRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let shown = |condition: &AuditArgument| {
            let name: String = condition.name.chars().take(NAME_LIMIT).collect();
            argument(&name, &condition.value)
        };
        self.query.iter().take(CONDITIONS).map(shown).collect()
    }
}

impl Arguments for AddAccountsRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let addresses = self.accounts.iter().take(super::super::bulk::ACCOUNTS);
        let addresses = addresses.map(|account| argument("", &account.address).value);
        // The record names every account.
        let all = AuditArgument {
            value: addresses.collect::<Vec<_>>().join(" "),
            ..argument("addresses", "")
        };
        vec![argument("count", &self.accounts.len().to_string()), all]
    }
}

impl Arguments for AddProviderRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let mut all = vec![argument("domain", &self.domain)];
        all.extend(self.provider.iter().flat_map(Arguments::arguments));
        all
    }
}

impl Arguments for SetGlobalScriptRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        vec![
            argument("name", &self.name),
            argument("bytes", &self.source.len().to_string()),
        ]
    }
}

impl Arguments for SetDomainScriptRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let stage = self
            .stage()
            .as_str_name()
            .trim_start_matches("SCRIPT_STAGE_");
        vec![
            argument("domain", &self.domain),
            argument("stage", &stage.to_lowercase()),
            argument("bytes", &self.source.len().to_string()),
        ]
    }
}

/// What comes in a stream is not known when it begins.
impl<T> Arguments for Streaming<T> {
    fn arguments(&self) -> Vec<AuditArgument> {
        Vec::new()
    }
}

/// An argument, cut to what is kept.
pub(in crate::admin) fn argument(name: &str, value: &str) -> AuditArgument {
    let mut kept: String = value.chars().take(LIMIT).collect();
    if kept.len() < value.len() {
        kept.push('…');
    }
    AuditArgument {
        name: name.to_owned(),
        value: kept,
    }
}

/// How a field is written.
trait Shown {
    fn shown(&self) -> String;
}

macro_rules! shown {
    ($($kind:ty),*) => {
        $(
            impl Shown for $kind {
                fn shown(&self) -> String {
                    self.to_string()
                }
            }
        )*
    };
}

shown!(String, u64, u32, bool);

impl Arguments for AddDirectoryRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let settings = self.settings.clone().unwrap_or_default();
        // A URL with a password is refused only after this record.
        let urls = Vec::from_iter(settings.urls.into_iter().filter(|url| !url.contains('@')));
        vec![
            argument("domain", &settings.domain),
            argument("urls", &urls.shown()),
            argument("plaintext", &settings.plaintext.shown()),
            argument("base_dn", &settings.base_dn),
            argument("bind_dn", &settings.bind_dn),
            argument("user_filter", &settings.user_filter),
            argument("replace", &self.replace.shown()),
        ]
    }
}

impl Shown for Option<String> {
    fn shown(&self) -> String {
        self.clone().unwrap_or_default()
    }
}

impl Shown for Option<u64> {
    fn shown(&self) -> String {
        self.map(|number| number.to_string()).unwrap_or_default()
    }
}

impl Shown for Vec<String> {
    fn shown(&self) -> String {
        self.join(" ")
    }
}

impl Shown for Option<ScriptKey> {
    fn shown(&self) -> String {
        match self.as_ref().and_then(|script| script.key.as_ref()) {
            Some(Key::Name(name)) => format!("{name:?}"),
            Some(Key::Id(id)) => id.to_string(),
            None => "none".to_owned(),
        }
    }
}

/// Without the sources.
impl Shown for Vec<ScriptChange> {
    fn shown(&self) -> String {
        let shown = |change: &Change| match change {
            Change::Put(put) => format!("put {}", put.script.shown()),
            Change::Rename(it) => format!("rename {} to {:?}", it.script.shown(), it.new_name),
            Change::Delete(key) => format!("delete {}", Some(key.clone()).shown()),
            Change::Activate(key) => format!("activate {}", Some(key.clone()).shown()),
            Change::Vacation(vacation) => format!("vacation enabled:{}", vacation.enabled),
        };
        let changes = self.iter().flat_map(|one| &one.change);
        changes.map(shown).collect::<Vec<_>>().join(", ")
    }
}

impl Shown for Option<QueueFilter> {
    fn shown(&self) -> String {
        let conditions = self.iter().flat_map(Arguments::arguments);
        let conditions = conditions.filter(|one| !matches!(one.value.as_str(), "" | "0"));
        let conditions = conditions.map(|one| format!("{}:{}", one.name, one.value));
        conditions.collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use postino_client::NAMED_LETTERS;
    use postino_proto::store::v1::Credential;

    use super::*;

    /// Else nobody could tell which others were removed.
    #[test]
    fn all_letters_that_can_be_named_at_once_are_kept() {
        let queue_ids = vec!["000304HMASW9NFZZZZZZZZZZ".to_owned(); NAMED_LETTERS];
        let all = queue_ids.join(" ");
        let request = RemoveLettersRequest {
            queue_ids,
            ..RemoveLettersRequest::default()
        };
        assert_eq!(request.arguments()[0].value, all);
    }

    #[test]
    fn secrets_are_left_out_and_long_lists_are_cut() {
        let request = SetPasswordRequest {
            address: "a@b.test".into(),
            credential: Some(Credential {
                password_hash: "$argon2id$secret".into(),
                ..Credential::default()
            }),
            revoke_app_passwords: true,
        };
        let shown = [
            argument("address", "a@b.test"),
            argument("revoke_app_passwords", "true"),
        ];
        assert_eq!(request.arguments(), shown);
        let request = AddAliasRequest {
            address: "all@b.test".into(),
            targets: vec!["ä@b.test".into(); 1000],
        };
        let targets = &request.arguments()[1];
        assert_eq!(targets.value.chars().count(), LIMIT + 1);
        assert!(targets.value.starts_with("ä@b.test ä@b.test ") && targets.value.ends_with('…'));
    }
}
