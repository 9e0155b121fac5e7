//! Who may call what. What is not in the table, nobody may.

use std::collections::HashMap;
use std::sync::LazyLock;

use postino_telemetry::Role;

use crate::{Parties, Party};

const STORE: Party = Party::Role(Role::Store);
const ROUTING: Party = Party::Role(Role::Routing);
const QUEUE: Party = Party::Role(Role::Queue);
const INGRESS: Party = Party::Role(Role::Ingress);
const ACCESS: Party = Party::Role(Role::Access);
const ADMIN: Party = Party::Admin;

/// Methods of one service, and who calls them.
type Row = (&'static str, &'static [&'static str], &'static [Party]);

/// Each row is what its callers need, and no more. A store node hands on to the leader what came to
/// it, so it calls what the caller called.
const TABLE: &[Row] = &[
    // Store nodes among themselves.
    ("postino.raft.v1.Raft", &["Stream", "Snapshot"], &[STORE]),
    (
        "postino.store.v1.Shards",
        &["Propose", "ReadIndex"],
        &[STORE],
    ),
    (
        "postino.store.v1.Transfer",
        &["Send", "ListMissing"],
        &[STORE],
    ),
    (
        "postino.store.v1.Checksums",
        &["Checksum", "Compare"],
        &[STORE],
    ),
    ("postino.store.v1.Marks", &["Find"], &[STORE]),
    ("postino.cluster.v1.Balancer", &["MeasureShard"], &[STORE]),
    (
        "postino.cluster.v1.Cluster",
        &["Status", "Adopt", "Enlist"],
        &[STORE],
    ),
    (
        "postino.cluster.v1.Placement",
        &[
            "Report",
            "GiveLead",
            "AdvanceMove",
            "ConfirmLeft",
            "BeginAnew",
            "GetOverview",
            "Join",
            "Drain",
            "Remove",
            "MoveReplica",
            "RepairReplica",
            "Rebalance",
        ],
        &[STORE],
    ),
    // The directory.
    (
        "postino.store.v1.Directory",
        &["GetTopology"],
        &[STORE, ROUTING, QUEUE, INGRESS, ACCESS],
    ),
    (
        "postino.store.v1.Directory",
        &["Lookup"],
        // Routing asks for recipients, the others for who logs in, and a store for whose mail an
        // operator means.
        &[ROUTING, INGRESS, ACCESS, STORE],
    ),
    ("postino.store.v1.Directory", &["Announce"], &[QUEUE]),
    // The store checks the role again for each question.
    (
        "postino.store.v1.DirectoryReads",
        &["Read", "Probe"],
        &[STORE, ROUTING, QUEUE, INGRESS, ACCESS],
    ),
    ("postino.admin.v1.Bulk", &["AddAccounts"], &[ADMIN, STORE]),
    // The store checks the role again for each kind of record.
    (
        "postino.store.v1.Records",
        &["GetRecord"],
        &[STORE, ROUTING, QUEUE, INGRESS, ACCESS],
    ),
    (
        "postino.store.v1.Records",
        &["ListRecords", "PutRecord"],
        &[ROUTING, QUEUE, INGRESS, ACCESS],
    ),
    // Message tracking. The queue reads events for the webhook, and a store node for a stream.
    (
        "postino.store.v1.TrackingLog",
        &["AppendEvents"],
        &[INGRESS, QUEUE],
    ),
    (
        "postino.store.v1.TrackingLog",
        &["ReadEvents"],
        &[QUEUE, STORE],
    ),
    (
        "postino.store.v1.ShardEvents",
        &["AppendShardEvents"],
        &[INGRESS, QUEUE],
    ),
    (
        "postino.store.v1.ShardEvents",
        &["GetLastCursor", "ReadShardEvents", "ReadTimelines"],
        &[STORE],
    ),
    (
        "postino.console.v1.ShardHistory",
        &["FindEvents", "BrowseEvents", "CountEvents"],
        &[STORE],
    ),
    (
        "postino.admin.v1.Tracking",
        &["SearchHistory"],
        &[ADMIN, STORE],
    ),
    ("postino.admin.v1.Tracking", &["FollowEvents"], &[ADMIN]),
    // Directories: routing talks to the LDAP servers, and stores schedule its syncs.
    (
        "postino.admin.v1.Directories",
        &[
            "AddDirectory",
            "ListDirectories",
            "GetDirectory",
            "RemoveDirectory",
            "SyncDirectory",
            "GetDirectorySync",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.store.v1.ExternalIdentities",
        &[
            "GetExternal",
            "ListExternal",
            "PutExternal",
            "UnlinkExternal",
            "ListExternalMembers",
            "ChangeExternalMembers",
        ],
        &[ROUTING, STORE],
    ),
    (
        "postino.routing.v1.Ldap",
        &["Bind"],
        &[INGRESS, ACCESS, STORE],
    ),
    (
        "postino.routing.v1.Ldap",
        &["ProbeDirectory", "RunSync"],
        &[STORE],
    ),
    // The spam filter: access adds users' samples, and the queue trains.
    (
        "postino.store.v1.Samples",
        &["AddSamples"],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.Samples",
        &["ListSamples"],
        &[QUEUE, STORE],
    ),
    (
        "postino.admin.v1.Spam",
        &[
            "GetSpamStatus",
            "SetSpamFilter",
            "TrainSpamFilter",
            "GetSpamModelRecord",
            "ResetSpamFilter",
        ],
        &[ADMIN],
    ),
    // Single sign-on: only stores have routing verify codes and tokens.
    (
        "postino.admin.v1.Sso",
        &[
            "AddProvider",
            "RemoveProvider",
            "ListProviders",
            "RequireStrongLogins",
            "UnlinkAccount",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.account.v1.SignOn",
        &["GetSignOnOffer", "CheckAccessToken"],
        &[INGRESS, ACCESS],
    ),
    (
        "postino.account.v1.SignOn",
        &["BeginSignOn", "FinishSignOn"],
        &[ACCESS],
    ),
    (
        "postino.routing.v1.Oidc",
        &[
            "ProbeProvider",
            "BuildAuthorization",
            "RedeemCode",
            "VerifyAccessToken",
        ],
        &[STORE],
    ),
    // The web listener.
    ("postino.store.v1.Domains", &["ListHosted"], &[ACCESS]),
    ("postino.admin.v1.Web", &["GetSite"], &[ADMIN, STORE]),
    (
        "postino.admin.v1.Acme",
        &["RenewCertificate"],
        &[ADMIN, STORE],
    ),
    // The spool: ingress brings letters, the queue works them off.
    ("postino.store.v1.Spool", &["ResolveAccept"], &[INGRESS]),
    // The queue submits aggregate reports.
    ("postino.store.v1.Spool", &["Accept"], &[INGRESS, QUEUE]),
    (
        "postino.store.v1.Spool",
        &[
            "Settle",
            "ListDue",
            "Follow",
            "ReadBody",
            "AcquireLease",
            "RenewLease",
            "ReleaseLease",
        ],
        &[QUEUE],
    ),
    ("postino.store.v1.Spool", &["GetLetter"], &[QUEUE, STORE]),
    (
        "postino.store.v1.Spool",
        &["ListLetters", "RetryNow"],
        &[STORE],
    ),
    (
        "postino.store.v1.Suspensions",
        &["GetSuspensions"],
        &[STORE],
    ),
    (
        "postino.admin.v1.QueueControl",
        &[
            "SurveyQueue",
            "HoldMessages",
            "ReleaseMessages",
            "RerouteMessages",
            "SuspendDelivery",
            "ResumeDelivery",
        ],
        &[ADMIN],
    ),
    // Mailboxes: access alone reads and changes them; who takes log-ins reads credentials.
    // A store delivers the hidden copies for accounts on legal hold.
    ("postino.store.v1.MailStore", &["Deliver"], &[QUEUE, STORE]),
    (
        "postino.store.v1.Senders",
        &["GetSenders", "ChangeSenders"],
        &[ACCESS],
    ),
    ("postino.store.v1.Senders", &["AddCorrespondents"], &[STORE]),
    (
        "postino.store.v1.MailStore",
        &["GetCredential"],
        // A store node compares one when an account is made a second time.
        &[INGRESS, ACCESS, STORE],
    ),
    // For recipients whose account has a quota.
    ("postino.store.v1.MailStore", &["CheckRoom"], &[ROUTING]),
    (
        "postino.store.v1.MailStore",
        &[
            "DeleteMailbox",
            "RenameMailbox",
            "OpenMailbox",
            "ListUids",
            "ListChanges",
            "GetEmails",
            "CopyMessages",
            "MoveMessages",
            "Watch",
            "HoldMaildrop",
        ],
        &[ACCESS],
    ),
    (
        "postino.store.v1.MailStore",
        // A store asks for what an operator exports and imports, wherever that lives.
        &[
            "ListMailboxes",
            "CreateMailbox",
            "ListMessages",
            "ReadMessage",
            "Append",
            "SetSubscription",
            "StoreFlags",
            "Expunge",
        ],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.AccountWatch",
        &["WatchAccounts"],
        &[ACCESS],
    ),
    (
        "postino.store.v1.MailboxReads",
        &["Select", "Fetch"],
        &[ACCESS],
    ),
    ("postino.store.v1.ReadStream", &["StreamReads"], &[ACCESS]),
    (
        "postino.store.v1.Catalog",
        &["ReadCatalog", "UpdateEmails"],
        &[ACCESS],
    ),
    (
        "postino.store.v1.Catalog",
        &["EditMailbox"],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.MailboxDetails",
        &[
            "DescribeMessages",
            "GetUsage",
            "GetMetadata",
            "ListMetadata",
            "SetMetadata",
        ],
        &[ACCESS],
    ),
    (
        "postino.store.v1.MailImport",
        &["ImportMailbox", "AppendBatch"],
        &[STORE],
    ),
    (
        "postino.store.v1.MailAppend",
        &["CheckAppendAll", "AppendAll"],
        &[ACCESS],
    ),
    ("postino.store.v1.Dispatch", &["GetDue"], &[QUEUE]),
    (
        "postino.store.v1.Blobs",
        &["WriteBlob", "ReadBlob"],
        &[ACCESS],
    ),
    ("postino.store.v1.Snooze", &["SnoozeEmails"], &[ACCESS]),
    (
        "postino.store.v1.Sharing",
        &[
            "GetRights",
            "GetAcls",
            "SetAcl",
            "GetSendGrants",
            "SetSendGrant",
        ],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.Recovery",
        &["ListDeleted", "RestoreDeleted"],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.Recovery",
        &[
            "ListKept",
            "RestoreKept",
            "ReadKept",
            "PurgeKept",
            "GetRecoveryStatus",
        ],
        &[STORE],
    ),
    ("postino.store.v1.Push", &["TakeChanges"], &[ACCESS]),
    // Calendars and address books.
    (
        "postino.store.v1.Collections",
        &[
            "ListCollections",
            "ReadObjects",
            "ChangeCollections",
            "GetCollectionAcl",
            "SetCollectionAcl",
            "ListDeletedObjects",
        ],
        &[ACCESS, STORE],
    ),
    (
        "postino.store.v1.Collections",
        &["ListKeptObjects"],
        &[STORE],
    ),
    ("postino.store.v1.Scheduling", &["TakeItip"], &[ACCESS]),
    (
        "postino.admin.v1.AccountCollections",
        &[
            "ListAccountCollections",
            "ReadAccountObjects",
            "ListRecoverableObjects",
            "ChangeAccountCollections",
        ],
        &[ADMIN, STORE],
    ),
    // Sending through JMAP.
    (
        "postino.store.v1.Documents",
        &["GetDocuments", "WriteDocuments"],
        &[ACCESS],
    ),
    (
        "postino.store.v1.Outbox",
        &["CancelMessage", "AbandonMessage"],
        &[ACCESS],
    ),
    (
        "postino.store.v1.Outbox",
        &["TrackMessages"],
        &[ACCESS, QUEUE],
    ),
    (
        "postino.store.v1.Outbox",
        &["ListSenders"],
        &[ACCESS, STORE],
    ),
    (
        "postino.ingress.v1.Submission",
        &["GetLimits", "CheckSender", "Submit"],
        &[ACCESS],
    ),
    // Limits on sending, and forwarding.
    (
        "postino.store.v1.Sending",
        &["CountRecipients"],
        &[INGRESS, STORE],
    ),
    (
        "postino.admin.v1.Accounts",
        &["SetDisabled", "GetPasswordHash"],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Aliases",
        &["ChangeAlias", "CheckAlias"],
        &[ADMIN, STORE],
    ),
    ("postino.admin.v1.Usage", &["ListUsage"], &[ADMIN, STORE]),
    (
        "postino.admin.v1.Groups",
        &[
            "AddGroup",
            "ChangeGroup",
            "RemoveGroup",
            "ListGroups",
            "GetGroup",
        ],
        &[ADMIN, STORE],
    ),
    ("postino.store.v1.GroupReads", &["ReadMembers"], &[ROUTING]),
    (
        "postino.store.v1.GroupReads",
        &["SearchPrincipals", "ListPrincipals"],
        &[ACCESS],
    ),
    (
        "postino.routing.v1.GroupExpansion",
        &["ExpandGroup"],
        &[QUEUE],
    ),
    (
        "postino.admin.v1.DeletedMail",
        &[
            "ListDeletedMail",
            "ReadDeletedMail",
            "RecoverMail",
            "PurgeDeletedMail",
        ],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.RemovedAccounts",
        &[
            "ListRemovedAccounts",
            "RestoreRemovedAccount",
            "PurgeRemovedAccount",
            "EraseAccount",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Retention",
        &[
            "SetRetention",
            "RemoveRetention",
            "ListRetention",
            "PreviewRetention",
            "PreviewShard",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Names",
        &[
            "AddNamedAccount",
            "SetAccountName",
            "RenameAccount",
            "RenameDomain",
            "AwaitDomainRename",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Shares",
        &["AddShare", "RemoveShare", "ListShares"],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.LegalHolds",
        &["AddHold", "LiftHold", "ListHolds"],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Discovery",
        &["BeginSearch", "BeginExport"],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Forwards",
        &[
            "SetForward",
            "GetForward",
            "AddDomainAlias",
            "RemoveDomainAlias",
            "ListDomainAliases",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.routing.v1.Forwarding",
        &["Rewrite"],
        &[INGRESS, QUEUE],
    ),
    // Sieve scripts. A store node calls for an operator, and reads a domain's scripts at delivery.
    (
        "postino.store.v1.Scripts",
        &["ListScripts", "GetScript", "ChangeScripts"],
        &[ACCESS, STORE],
    ),
    (
        "postino.admin.v1.Sieve",
        &[
            "ListAccountScripts",
            "GetAccountScript",
            "ChangeAccountScripts",
            "GetDomainScripts",
            "SetDomainScript",
            "GetGlobalScripts",
            "SetGlobalScript",
        ],
        &[ADMIN, STORE],
    ),
    // Wrong passwords: whoever takes log-ins tells of them, and store nodes share the count.
    (
        "postino.store.v1.Logins",
        &["Judge"],
        &[INGRESS, ACCESS, STORE],
    ),
    ("postino.store.v1.Logins", &["JudgeNetwork"], &[STORE]),
    // The caller has to know the password. A store node checks those of the account page.
    (
        "postino.account.v1.Rehash",
        &["RehashPassword"],
        &[INGRESS, ACCESS, STORE],
    ),
    // Spam checks.
    ("postino.store.v1.SearchIndex", &["FindText"], &[ACCESS]),
    ("postino.store.v1.Greylist", &["RecordAttempt"], &[INGRESS]),
    (
        "postino.store.v1.ClientRates",
        &["ExchangeRates"],
        &[INGRESS],
    ),
    (
        "postino.routing.v1.Reputation",
        &["LookUpClient"],
        &[INGRESS],
    ),
    // Aggregate reports.
    ("postino.store.v1.ReportIntake", &["AddReport"], &[INGRESS]),
    (
        "postino.routing.v1.Reporting",
        &["FindDestinations"],
        &[QUEUE],
    ),
    (
        "postino.admin.v1.Reports",
        &["ListReports"],
        &[ADMIN, STORE],
    ),
    // Routing and the queue.
    (
        "postino.routing.v1.Routing",
        &["Resolve"],
        &[INGRESS, QUEUE],
    ),
    (
        "postino.routing.v1.Routing",
        &["CheckSender"],
        // The queue asks before it signs for another domain than the account's.
        &[INGRESS, QUEUE],
    ),
    (
        "postino.routing.v1.Selectors",
        &["LookUpSelector"],
        &[QUEUE],
    ),
    ("postino.routing.v1.Authentication", &["Verify"], &[INGRESS]),
    ("postino.routing.v1.Routing", &["Plan"], &[QUEUE]),
    ("postino.routing.v1.Outbound", &["FindRoute"], &[QUEUE]),
    ("postino.queue.v1.Queue", &["Attempt"], &[QUEUE]),
    ("postino.queue.v1.SecuredQueue", &["Attempt"], &[QUEUE]),
    // Operators.
    (
        "postino.admin.v1.Admin",
        &[
            "AddDomain",
            "ListDomains",
            "RemoveDomain",
            "AddAccount",
            "ListAccounts",
            "RemoveAccount",
            "SetPassword",
            "SetQuota",
            "AddAppPassword",
            "ListAppPasswords",
            "RevokeAppPassword",
            "MoveAccount",
            "CallOffAccountMove",
            "ListAccountMoves",
            "AddAlias",
            "ListAliases",
            "RemoveAlias",
            "TraceLetter",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Admin",
        // Whichever node is asked answers these itself.
        &[
            "GetCredentialCost",
            "ListQueue",
            "ShowLetter",
            "RetryQueue",
            "RemoveLetters",
            "ReleaseQueue",
        ],
        &[ADMIN],
    ),
    // The admin console. The store authorises each call by an administrator's token.
    (
        "postino.console.v1.Console",
        &[
            "GetAdministrator",
            "SearchMessages",
            "GetFlow",
            "CountQueue",
            "ListQueue",
            "ChangeQueue",
            "ListDomains",
            "GenerateKey",
            "RotateKey",
            "RetireKey",
            "ListAccounts",
            "GetAccount",
            "AddAccount",
            "SetPassword",
            "SetQuota",
            "SetDisabled",
            "RemoveAccount",
            "ListAliases",
            "SetAlias",
            "RemoveAlias",
            "SumReports",
            "ListActions",
            "ListAdministrators",
            "AddDomain",
            "RemoveDomain",
            "GrantAdministrator",
            "RevokeAdministrator",
            "GetOverview",
            "ListBackups",
        ],
        &[ACCESS],
    ),
    (
        "postino.console.v1.Console",
        &["GetDomain"],
        &[ACCESS, ROUTING],
    ),
    (
        "postino.console.v1.Organisation",
        &[
            "AddNamedAccount",
            "SetAccountName",
            "RenameAccount",
            "ListGroups",
            "GetGroup",
            "ListMembers",
            "AddGroup",
            "ChangeGroup",
            "RemoveGroup",
            "ListShares",
            "AddShare",
            "RemoveShare",
            "RenameDomain",
            "ListDirectories",
            "GetDirectory",
            "AddDirectory",
            "RemoveDirectory",
            "SyncDirectory",
            "GetDirectorySync",
        ],
        &[ACCESS],
    ),
    (
        "postino.console.v1.Scim",
        &["FindResources", "PutResource", "DeleteResource"],
        &[ACCESS],
    ),
    (
        "postino.console.v1.Protection",
        &[
            "GetSpamStatus",
            "CountDeletedMail",
            "RecoverMail",
            "PurgeDeletedMail",
            "EraseAccount",
            "ListRemovedAccounts",
            "RestoreRemovedAccount",
            "PurgeRemovedAccount",
            "GetRetention",
            "PreviewRetention",
            "SetRetention",
            "RemoveRetention",
            "SetSpamFilter",
            "ListHolds",
            "AddHold",
            "LiftHold",
        ],
        &[ACCESS],
    ),
    (
        "postino.console.v1.Provisioning",
        &[
            "DescribeAccount",
            "ImportAccounts",
            "ChangeAlias",
            "ResetTotp",
            "AddAppPassword",
            "RevokeAppPassword",
            "SetForward",
            "ListAccountScripts",
            "GetAccountScript",
            "ChangeAccountScripts",
            "GetDomainScripts",
            "SetDomainScript",
            "ImportKey",
            "AddDomainAlias",
            "RemoveDomainAlias",
            "GetGlobalScripts",
            "SetGlobalScript",
            "MoveAccount",
            "CancelAccountMove",
            "ListAccountMoves",
            "CreateAdminToken",
        ],
        &[ACCESS],
    ),
    (
        "postino.store.v1.LastLogins",
        &["RecordLogin"],
        &[INGRESS, ACCESS, STORE],
    ),
    ("postino.store.v1.LastLogins", &["GetLastLogin"], &[STORE]),
    ("postino.routing.v1.Zones", &["DescribeZone"], &[ACCESS]),
    // Users, who prove who they are: access serves the page for it.
    (
        "postino.account.v1.Account",
        &[
            "SetPassword",
            "AddAppPassword",
            "ListAppPasswords",
            "RevokeAppPassword",
        ],
        &[ACCESS],
    ),
    (
        "postino.account.v1.WebLogin",
        &[
            "LogIn",
            "CheckToken",
            "ListLogins",
            "RevokeTokens",
            "DeleteAppPassword",
            "ConfirmTotp",
            "CreateToken",
            "CreateAppPassword",
            "ChangePassword",
            "BeginTotp",
            "ReplaceRecoveryCodes",
            "DisableTotp",
        ],
        &[ACCESS],
    ),
    (
        "postino.store.v1.LoginState",
        &["GetStoredCredential", "GetLoginAccount"],
        &[STORE],
    ),
    (
        "postino.admin.v1.Administrators",
        &[
            "GrantAdministrator",
            "RevokeAdministrator",
            "ListAdministrators",
            "CreateAdminToken",
            "ResetTotp",
        ],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Dkim",
        &[
            "GenerateKey",
            "ImportKey",
            "RotateKey",
            "RetireKey",
            "ListKeys",
        ],
        &[ADMIN, STORE],
    ),
    ("postino.admin.v1.Audit", &["ListRecords"], &[ADMIN, STORE]),
    (
        "postino.admin.v1.Formation",
        &["GetStatus", "Init", "AddMember"],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Bucket",
        &["GetPacks", "VerifyPacks"],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Bucket",
        &["Pin", "Unpin", "Adopt", "ReadPacked"],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Growth",
        &["AddShards", "GetShards"],
        &[ADMIN, STORE],
    ),
    (
        "postino.admin.v1.Nodes",
        // What a leader has to do is asked of it as a node.
        &[
            "GetOverview",
            "Join",
            "Drain",
            "Remove",
            "MoveReplica",
            "RepairReplica",
            "Rebalance",
            "Compare",
        ],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Imports",
        &[
            "ImportMailbox",
            "AppendBatch",
            "SetSubscription",
            "StoreFlags",
            "Expunge",
            "EditMailbox",
        ],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Restores",
        &["Inspect", "Begin", "Load", "Start", "RestoreAccount"],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Mailboxes",
        &[
            "Lookup",
            "ListMailboxes",
            "CreateMailbox",
            "ListMessages",
            "ReadMessage",
            "Append",
        ],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.BackupReader",
        &["Describe", "ReadBodies"],
        &[ADMIN],
    ),
    (
        "postino.admin.v1.Backup",
        &["Hold", "EndHold", "Read", "Complete", "Restore"],
        &[ADMIN],
    ),
];

/// The table by path: `/postino.store.v1.Spool/Accept`.
static CALLERS: LazyLock<HashMap<String, Parties>> = LazyLock::new(|| {
    let rows = TABLE.iter().flat_map(|(service, methods, parties)| {
        let parties = Parties::of(parties);
        let path = move |method: &&str| (format!("/{service}/{method}"), parties);
        methods.iter().map(path)
    });
    rows.collect()
});

/// Whether somebody who is all these parties may call the method at a gRPC path. One of them is
/// enough.
pub fn may_call(parties: Parties, path: &str) -> bool {
    let callers = CALLERS.get(path);
    callers.is_some_and(|callers| callers.meets(parties))
}

/// The paths of all methods, in no order: for tests that go through them.
pub fn methods() -> impl Iterator<Item = &'static str> {
    CALLERS.keys().map(String::as_str)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;

    /// The paths of all methods in the .proto files below a folder.
    fn declared(folder: &Path, found: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                declared(&path, found);
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a text");
            let (mut package, mut service) = ("", "");
            for line in text.lines().map(str::trim) {
                if let Some(name) = line.strip_prefix("package ") {
                    package = name.trim_end_matches(';');
                } else if let Some(name) = line.strip_prefix("service ") {
                    service = name.trim_end_matches('{').trim();
                } else if let Some(rest) = line.strip_prefix("rpc ") {
                    let (method, _) = rest.split_once('(').expect("a request");
                    found.insert(format!("/{package}.{service}/{}", method.trim()));
                }
            }
        }
    }

    #[test]
    fn the_table_is_of_all_methods_and_of_no_others() {
        let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../proto/postino");
        let mut all = BTreeSet::new();
        declared(&protos, &mut all);
        assert!(all.len() > 70, "{all:?}");
        let in_table: BTreeSet<String> = CALLERS.keys().cloned().collect();
        assert_eq!(in_table, all);
        let rows = TABLE.iter().map(|(_, methods, _)| methods.len());
        assert_eq!(rows.sum::<usize>(), all.len(), "a method stands twice");
    }

    #[track_caller]
    fn only(path: &str, callers: &[Party]) {
        for party in Party::ALL {
            let expected = callers.contains(&party);
            assert_eq!(may_call(Parties::of(&[party]), path), expected, "{party}");
        }
    }

    #[test]
    fn each_role_does_its_own_work_only() {
        only("/postino.raft.v1.Raft/Stream", &[STORE]);
        only("/postino.store.v1.Shards/Propose", &[STORE]);
        only("/postino.store.v1.Spool/Accept", &[INGRESS, QUEUE]);
        only("/postino.store.v1.ReportIntake/AddReport", &[INGRESS]);
        only("/postino.store.v1.Spool/Settle", &[QUEUE]);
        only("/postino.store.v1.MailStore/Deliver", &[QUEUE, STORE]);
        only("/postino.store.v1.MailStore/ReadMessage", &[ACCESS, STORE]);
        only("/postino.store.v1.MailStore/Watch", &[ACCESS]);
        only("/postino.admin.v1.Formation/Init", &[ADMIN]);
        only("/postino.admin.v1.Nodes/Remove", &[ADMIN]);
        only("/postino.cluster.v1.Placement/Remove", &[STORE]);
        only("/postino.admin.v1.Backup/Read", &[ADMIN]);
        only("/postino.admin.v1.Admin/SetPassword", &[ADMIN, STORE]);
        only("/postino.account.v1.Account/SetPassword", &[ACCESS]);
        only("/postino.store.v1.Directory/Announce", &[QUEUE]);
    }

    #[test]
    fn operators_have_one_api_and_call_nothing_else() {
        for path in methods() {
            let is_theirs = path.starts_with("/postino.admin.v1.");
            assert_eq!(may_call(Parties::of(&[ADMIN]), path), is_theirs, "{path}");
        }
    }

    #[test]
    fn one_of_several_roles_is_enough_and_none_is_not() {
        let both = Parties::of(&[INGRESS, QUEUE]);
        assert!(may_call(both, "/postino.store.v1.Spool/ResolveAccept"));
        assert!(may_call(both, "/postino.store.v1.Spool/Settle"));
        assert!(!may_call(both, "/postino.store.v1.MailStore/ReadMessage"));
        let path = "/postino.store.v1.Directory/GetTopology";
        assert!(!may_call(Parties::default(), path));
    }

    #[test]
    fn what_is_not_in_the_table_nobody_may() {
        for path in [
            "",
            "/",
            "/postino.store.v1.Spool",
            "/postino.store.v1.Spool/",
            "/postino.store.v1.Spool/accept",
            "/postino.store.v1.Spool/Accept/",
            "//postino.store.v1.Spool/Accept",
            "/grpc.health.v1.Health/Check",
        ] {
            only(path, &[]);
        }
    }
}
