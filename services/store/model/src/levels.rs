//! Feature levels: which commands the replicas of a shard may be given.
//!
//! | level | what it brings                                                   |
//! |-------|------------------------------------------------------------------|
//! | 1     | everything that there was before levels                          |
//! | 2     | `Checksum`: replicas are compared at a mark in the log; `RaiseLevel`; backups: `Hold`, `EndHold`, `ReleaseRemote` |
//! | 3     | accounts move: all commands of a move; marks of filed letters name the account |
//! | 4     | old tombstones go; a mailbox has room for 256 keywords instead of 64; `ClaimRecent` up to a UID; app passwords; quotas can be changed; the cluster knows when it was last backed up; a shard's time, and the times before which it forgets, come back from the future; the audit log: `RecordAct`; marks for checksums that leave out the latest bodies; an account whose move is called off opens before its new shard can be asked; an address that is used again gets higher UIDVALIDITYs; letters leave the story of their attempts |
//! | 5     | the control group knows where the audit log begins                |
//! | 6     | a removed mailbox knows how far it is emptied                     |
//! | 7     | `RemoveLetters`: operators take letters out of the queue          |
//! | 8     | `PutRecord`: shared records, such as DKIM keys; delivery to Junk; `ControlRecipients`, `SetSuspension`; `SetForward`, `SetDomainAlias`; `SetDisabled`; `SetWebLogins`, `SetGrant`; imported password hashes; `ImportMailbox`, `AppendImported`; `AppendAll`; mailbox names with `%` and `*`; the catalog of emails, with threads: `BackfillCatalog`; save dates; `SetMetadata`; `WriteBlob`; `ChangeScripts`, and deliveries with a `FilterPlan` |
//! | 9-14  | the constants below that name them                               |
//!
//! A build supports some levels and reports which. Each shard stores its level, which only rises:
//! by a command, once every node supports more (`placement/levels`). A command that needs more than
//! the shard's level is not proposed, so that a rolling upgrade never gives a replica what its
//! build does not know. A replica whose shard is beyond its build does not start, or halts.

use postino_proto::store::v1::application_command::Change;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::merge_command::Subject;
use postino_proto::store::v1::{
    ControlAction, Credential, DeliverTarget, DocumentKind, DocumentWrite, ImportRowsCommand,
    RecordKind,
};
use postino_store_db::{Db, DbError, Family, Space};
use postino_types::ShardId;

use crate::model::mailbox::MailboxRow;
use crate::model::spool::{self, ShardRow};
use crate::model::{RowType, Rows, changes, decode, documents, message, runs};

/// The lowest level of a shard that this build can go on from.
const LOWEST: u32 = 1;
/// The highest level that this build knows.
const HIGHEST: u32 = 14;
/// The lowest level at which a shard serves: the highest of the previous release. A shard below it only rises.
pub const SERVING: u32 = 13;
/// The level that brings marks for checksums.
pub const MARKS: u32 = 2;
/// The level at which a mark can leave out the latest bodies.
pub const PARTIAL_MARKS: u32 = 4;
/// The level that brings backups.
pub const BACKUPS: u32 = 2;
/// The level at which accounts move.
pub const ACCOUNT_MOVES: u32 = 3;
/// The level that keeps when the last backup was taken.
pub(crate) const BACKUP_RECORDS: u32 = 4;
/// The level at which a message's row may have more than one word of keywords.
pub(crate) const WIDE_KEYWORDS: u32 = 4;
/// The level at which some \Recent messages can be claimed, and others left.
pub const PARTIAL_CLAIMS: u32 = 4;
/// The level at which an expunge removes old tombstones.
pub const TOMBSTONES_GO: u32 = 4;
/// The level that brings app passwords.
const APP_PASSWORDS: u32 = 4;
/// The level at which the quota of an account can be changed.
const QUOTAS: u32 = 4;
/// The level at which a clock that was far ahead does no lasting harm.
pub const SOUND_TIME: u32 = 4;
/// The level at which an account that is moving knows whether its new shard may have it.
pub const EARLY_REOPENING: u32 = 4;
/// The level that keeps the UIDVALIDITYs of removed accounts from coming again.
pub const UID_VALIDITY_FLOORS: u32 = 4;
/// The level at which a settle leaves a row that tells of it.
pub const STORIES: u32 = 4;
/// The level that brings the audit log.
pub const AUDIT: u32 = 4;
/// The level at which the oldest record of the audit log is found without what lay before it.
pub const FIRST_AUDIT: u32 = 5;
/// The level at which removed mailboxes are emptied without reading again what has gone.
pub const DOOM_PROGRESS: u32 = 6;
/// The level at which operators can take letters out of the queue.
const REMOVED_LETTERS: u32 = 7;
/// The level at which operators can hold, reroute and suspend messages.
const QUEUE_CONTROL: u32 = 8;
/// The level at which operators can retry some recipients of a message.
pub const SELECTED_RETRIES: u32 = 11;
/// The level that brings snoozed emails and push subscriptions.
pub(crate) const SNOOZE_AND_PUSH: u32 = 9;
/// The level that brings reminders by Web Push.
pub const REMINDERS: u32 = 10;
/// The level at which threads ignore reply prefixes in any language.
pub(crate) const REPLY_PREFIXES: u32 = 9;
/// The level that brings scheduled messages.
const SCHEDULES: u32 = 8;
/// The level that brings the documents of accounts.
const DOCUMENTS: u32 = 8;
/// The level that stores the time of an account's last login.
const LAST_LOGINS: u32 = 9;
/// The level that brings forwarding of accounts, and domain aliases.
const FORWARDS: u32 = 8;
/// The level that brings the tracking history.
const TRACKING: u32 = 8;
/// The level at which every shard has a part of the tracking history.
pub const SPREAD_TRACKING: u32 = 9;
/// The level at which the audit records of bulk operations have their own limit.
pub const BULK_AUDIT: u32 = 9;
/// The level at which shards can be added, and the balancer runs.
pub const GROWTH: u32 = 9;
/// The level at which bodies can move to object storage.
pub const PACKS: u32 = 9;
/// The level at which a body can be recorded as lost, repaired and discarded.
const LOST_BODIES: u32 = 10;
/// The level that keeps the report of a secured account, and can forbid forwarding to outside addresses.
pub const SECURING: u32 = 10;
/// The level that brings the quarantine, and removals of mail by an administrator.
pub const QUARANTINE: u32 = 10;
/// The level that brings recoverable mail and accounts, retention rules and legal holds.
pub const RECOVERY: u32 = 9;
/// The level that brings the spam filter's samples, and personal sender lists.
pub const SPAM: u32 = 9;
/// The level that brings samples of read mail, the digests of reported spam, and tagging instead of Junk.
pub const SPAM_REPORTS: u32 = 10;
/// The level that brings an account's own sending limit.
const SENDING_LIMITS: u32 = 10;
/// The level that brings split delivery.
const SPLIT_DELIVERY: u32 = 10;
/// The level that brings renames, groups, external identities and sharing.
pub const ORGANISATIONS: u32 = 9;
/// The level that brings consent to adoptions, and the password stamps of links.
pub const ADOPTIONS: u32 = 10;
/// The level that brings calendars, address books and invitations.
pub const CALENDARS: u32 = 9;
/// The level that brings offboarding, the past holders of addresses, and cancellations for erased accounts.
pub const DEPARTURES: u32 = 10;
/// The level at which operators can rename groups.
const GROUP_RENAMES: u32 = 10;
/// The level at which domains form organisations.
const DOMAIN_SETS: u32 = 10;
/// The level that brings mail flow rules.
const RULE_LISTS: u32 = 10;
/// The level that brings send-only domains, and send-as for a whole domain.
const DOMAIN_SENDING: u32 = 13;
/// The level at which a rule can remove header fields and set the sender.
pub const REWRITING_RULES: u32 = 13;
/// The level that brings restorable groups, groups without an address, and a directory's sender policies.
pub const SOURCE_GROUPS: u32 = 10;
/// The level at which a message can be scheduled for more than 7 days.
pub const LONG_DELAYS: u32 = 10;
/// The level at which a sent copy names the delegate.
pub const SENT_BY: u32 = 10;
/// The level that brings the rows of a restore, and lost bodies.
pub const RESTORES: u32 = 10;
/// The level that brings the log archive, and closed shards.
pub const ARCHIVE: u32 = 10;
/// The level at which a derived message can consist of literals and ranges of a queued one.
pub const SPLICES: u32 = 10;
/// The level at which rows have fields for the cause of a cancellation, and for past holders of mail.
pub const TYPED_MARKERS: u32 = 11;
/// The level at which well-known keywords always fit into a mailbox, and Trash takes every message.
pub const EXTRA_KEYWORDS: u32 = 11;
/// The level at which every store takes the reports of processes, so that a silent role is a lost one.
pub const KNOWN_ROLES: u32 = 11;
/// The level at which a node's report omits the shards of which it knows nothing.
pub const SHORT_REPORTS: u32 = 11;
/// The level at which a group member that is stored as an address is bound to the first holder of that address.
pub const BOUND_MEMBERS: u32 = 11;
/// The level at which a merge settles queued and quarantined recipients.
const MERGED_OUTCOMES: u32 = 11;
/// The level at which the commit that accepts, settles or removes a recipient records its tracking events.
pub const PENDING_EVENTS: u32 = 11;
/// The level that brings API keys, and the records and webhooks of mail that applications send.
pub const APPLICATIONS: u32 = 11;
/// The level at which a node stores bodies in arrival order. Older builds cannot open its volume then.
pub const ARRIVAL_ORDER: u32 = 12;
/// The level at which recipient states, delivery histories and filter reports have outcome records.
pub const OUTCOME_RECORDS: u32 = 12;
/// The level at which an outcome record names the targets of redirects that were not sent.
pub const WITHHELD_REDIRECTS: u32 = 13;
/// The level at which the outcome record of a deferred recipient has its delay.
pub const OUTCOME_DELAYS: u32 = 14;
/// The level at which a shard's counters jump after its volumes went back in time.
pub const JUMPS: u32 = 13;
/// The level at which counters follow the clock after each cold start, instead of a jump.
pub const COLD_STARTS: u32 = postino_proto::gaps::COLD_STARTS;
/// The level at which the accounts of a domain can be suspended.
pub const SUSPENDED_DOMAINS: u32 = 13;
/// The level that brings the directory's index by subject.
pub const BY_SUBJECT: u32 = 13;
/// The level at which the messages that one command brings have a body each.
pub const SEPARATE_BODIES: u32 = 13;
/// The level at which purging an account deletes the records of its applications' messages.
pub const SENT_BY_ACCOUNT: u32 = 13;
/// The level at which an aborted JMAP upload is deleted at once.
const ABORTED_UPLOADS: u32 = 13;
/// The level at which failed LDAP binds are stored.
pub const FAILED_BINDS: u32 = 12;
/// The level at which an account records the sequence numbers of its clients.
pub const SEQUENCES: u32 = 12;
/// The level at which a new account gets an archive mailbox.
pub const DEFAULT_ARCHIVE: u32 = 12;
/// The level that brings a retry time for each webhook event, typed failures, manual suppressions, and API keys
/// that outlive passwords.
pub const APPLICATION_EVENTS: u32 = 12;
/// The level at which a shared account can have app passwords.
const SHARED_LOGINS: u32 = 12;
/// The level at which the segments of the history are indexed by search term.
pub const TERM_INDEX: u32 = 13;

/// The level at which a purged account leaves the hashes of its external ids.
pub const PURGED_LINKS: u32 = 14;

/// The level at which a moved account survives volume snapshots from different times.
pub const KEPT_MOVES: u32 = 14;
/// The level at which a backup's held mail can be added to an account.
pub const RESTORED_HELD_MAIL: u32 = 14;
/// The level at which a merge recognises a delivery by its queue id and account alone.
pub const FORGOTTEN_DELIVERIES: u32 = 14;
/// The level at which a mailbox can be created without its parent's ACL.
pub const UNSHARED_MAILBOXES: u32 = 14;
/// The level at which an account remembers the messages that it has imported.
pub const IMPORTED_KEYS: u32 = 14;
/// The level at which an imported mailbox issues its own UIDs far above those of its source.
pub const IMPORT_GAPS: u32 = 14;
/// The level at which a purge deletes the records of an application's mail on the account's former shards.
pub const PURGED_SENT: u32 = 14;
/// The level at which one row of the mod-sequence index can name many messages.
pub const CHANGE_GROUPS: u32 = 14;
/// The level at which a mailbox's row can hold changes of `\Seen`.
pub const SEEN_RUNS: u32 = 14;
/// The level at which a tombstone can have several runs of UIDs.
pub const PACKED_TOMBSTONES: u32 = 14;
/// The level at which a suspension can name a sending domain or organisation, and rankings can count them.
pub const CUSTOMERS: u32 = 14;

/// The level that brings shared records.
pub const RECORDS: u32 = 8;
/// The level at which adding or removing a domain updates its ACME records.
pub const DOMAIN_CERTIFICATES: u32 = 13;
/// The level at which a delivery can name another mailbox than INBOX, and add header fields.
pub const DESTINATIONS: u32 = 8;
/// The level at which a copy into Trash may exceed the quota.
pub const TRASH_MARGIN: u32 = 9;
/// The level at which a subscription change raises the account's mod-sequence.
pub const SUBSCRIPTION_EVENTS: u32 = 8;
/// The level at which an account can be disabled.
const DISABLED_ACCOUNTS: u32 = 8;
/// The level that brings sessions, API tokens, TOTP and administrators.
const WEB_LOGINS: u32 = 8;
/// The level that brings limited roles of administrators, and one-time passwords.
pub(crate) const HELP_DESK: u32 = 10;
/// The level at which a credential can hold an imported password hash.
const IMPORTED_HASHES: u32 = 8;
/// The level at which several messages are appended, or one is replaced, in one command.
const ATOMIC_APPENDS: u32 = 8;
/// The level at which imports keep UIDs and POP3 UIDLs.
const IMPORTS: u32 = 8;
/// The level at which imported mailboxes of one account can have the same UIDVALIDITY.
pub const SHARED_UID_VALIDITIES: u32 = 9;
/// The level at which a mailbox name may contain `%` and `*`.
const WILDCARD_NAMES: u32 = 8;
/// The level that brings the catalog of emails, and save dates.
pub const CATALOG: u32 = 8;
/// The level at which one row holds several runs of UIDs.
pub const PACKED_RUNS: u32 = 8;
/// The level that brings metadata entries.
pub const METADATA: u32 = 8;
/// The level at which `SetAlias` can depend on the alias's current targets.
const ALIAS_MEMBERS: u32 = 9;
/// The level at which an alias is marked as imported, and a removed one can defer its mail.
const IMPORTED_ALIASES: u32 = 14;
/// The level that brings the index of aliases, `DirectoryReads`, and imports of accounts in bulk.
pub const LARGE_DIRECTORY: u32 = 9;
/// The level at which the targets of aliases and forwarding follow their account or group.
pub const FOLLOWING_TARGETS: u32 = 10;
/// The level at which apply follows chains of aliases as far as the other users of the resolver.
pub const LONG_ALIAS_CHAINS: u32 = 11;
/// The level at which the commit of a push subscription also stores the reminder plan that it needs.
pub const SUBSCRIBED_PLANS: u32 = 11;
/// The level that brings the limits of domains.
const DOMAIN_LIMITS: u32 = 10;
/// The level that brings the document of quota warnings.
pub const QUOTA_WARNINGS: u32 = 9;
/// The level that brings Sieve scripts.
pub const SIEVE: u32 = 8;
/// The level that brings edited headers, global scripts, and the Sieve syntax that level 8 refuses.
pub const SIEVE_ADDITIONS: u32 = 9;

/// Lowers the highest level of a process; only in builds for tests, which run two builds side by
/// side with it.
const CAP: &str = "POSTINO_FEATURE_LEVEL";

/// The levels that a process supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Levels {
    /// The lowest.
    pub lowest: u32,
    /// The highest.
    pub highest: u32,
}

impl Levels {
    /// Those of this process.
    pub fn of_this_process() -> Self {
        let cap = std::env::var(CAP).ok().filter(|_| cfg!(debug_assertions));
        let cap = cap.and_then(|cap| cap.parse().ok());
        Self::up_to(cap.unwrap_or(HIGHEST))
    }

    /// Those of this build, up to one.
    pub fn up_to(cap: u32) -> Self {
        Self {
            lowest: LOWEST,
            highest: cap.clamp(LOWEST, HIGHEST),
        }
    }

    /// Why a replica of this process cannot hold a shard of a level; `None` if it can.
    pub fn refusal(self, shard: ShardId, level: u32) -> Option<String> {
        let Self { lowest, highest } = self;
        if level > highest {
            return Some(format!(
                "shard {shard} is at feature level {level}, and this build supports only levels up \
                 to {highest}: run a newer build on this node"
            ));
        }
        (level < lowest).then(|| {
            format!(
                "shard {shard} is at feature level {level}, and this build needs at least \
                 {lowest}: run an intermediate build on all nodes first"
            )
        })
    }
}

/// The level that a command needs: the highest of its conditions, and of the commands that it wraps.
///
/// Apply refuses by this level too. So the result must never change for a command that a release
/// can propose, or old and new replicas would differ.
pub fn needed(kind: &Kind) -> u32 {
    let level = |kind: &Kind| {
        let has_separate = !crate::separate::of(kind).is_empty();
        highest(own_level(kind), &[(has_separate, SEPARATE_BODIES)])
    };
    let inner = std::iter::successors(wrapped(kind), wrapped);
    inner.fold(level(kind), |outer, it| outer.max(level(&it)))
}

/// The command within another. `None` also if it cannot be decoded, at which apply halts.
pub(crate) fn wrapped(kind: &Kind) -> Option<Kind> {
    let bytes = match kind {
        Kind::Delegated(it) => &it.command,
        Kind::Sequenced(it) => &it.command,
        _ => return None,
    };
    crate::command::decode(bytes.clone()).ok()
}

/// The highest of `base` and the levels whose condition holds.
fn highest(base: u32, conditions: &[(bool, u32)]) -> u32 {
    let met = conditions.iter().filter(|(holds, _)| *holds);
    met.fold(base, |level, (_, other)| level.max(*other))
}

// No catch-all: every new command needs a decision here. No guards: the order of the arms must not matter.
#[deny(clippy::wildcard_enum_match_arm)]
fn own_level(kind: &Kind) -> u32 {
    match kind {
        Kind::Accept(it) => highest(
            LOWEST,
            &[
                (it.release_ms > 0, SCHEDULES),
                (has_edits(&it.local), SIEVE_ADDITIONS),
                (!it.quarantined.is_empty(), QUARANTINE),
                (!it.application.is_empty(), APPLICATIONS),
            ],
        ),
        Kind::Settle(it) => highest(
            LOWEST,
            &[(quarantines(it), QUARANTINE), (has_splices(it), SPLICES)],
        ),
        Kind::Deliver(it) => highest(LOWEST, &[(has_edits(&it.targets), SIEVE_ADDITIONS)]),
        Kind::CreateAccount(it) => highest(
            credential_level(it.credential.as_ref()),
            &[(it.profile.is_some(), ORGANISATIONS)],
        ),
        Kind::InitAccount(it) => highest(
            credential_level(it.credential.as_ref()),
            &[(it.uid_validity_floor > 0, UID_VALIDITY_FLOORS)],
        ),
        Kind::SetCredential(it) => highest(
            credential_level(it.credential.as_ref()),
            &[
                (it.rehash, IMPORTED_HASHES),
                (it.credential.iter().any(has_proof), LARGE_DIRECTORY),
            ],
        ),
        Kind::ForgetAccount(it) => {
            highest(LOWEST, &[(it.last_uid_validity > 0, UID_VALIDITY_FLOORS)])
        }
        Kind::SetWebLogins(it) => highest(
            WEB_LOGINS,
            &[
                (has_sso_token(it), ORGANISATIONS),
                (has_send_key(it), APPLICATIONS),
                (has_lasting_key(it), APPLICATION_EVENTS),
            ],
        ),
        // An older store would take a limited grant for a full one.
        Kind::SetGrant(it) => highest(
            WEB_LOGINS,
            &[(it.grant.iter().any(|grant| grant.role != 0), HELP_DESK)],
        ),
        Kind::AddAppPassword(it) => {
            let is_shared = it.password.iter().any(|password| password.shared);
            highest(APP_PASSWORDS, &[(is_shared, SHARED_LOGINS)])
        }
        Kind::LinkExternal(it) => {
            let has_stamp = it.link.iter().any(|link| !link.password_stamp.is_empty());
            highest(ORGANISATIONS, &[(has_stamp, ADOPTIONS)])
        }
        Kind::Application(it) => {
            let is_addition = matches!(it.change, Some(Change::Added(_)));
            let is_purge = matches!(it.change, Some(Change::Purge(_)));
            highest(
                APPLICATIONS,
                &[(is_addition, APPLICATION_EVENTS), (is_purge, PURGED_SENT)],
            )
        }
        Kind::WriteDocuments(it) => highest(
            DOCUMENTS,
            &[
                (has_last_login(it), LAST_LOGINS),
                (it.writes.iter().any(is_quota_warning), QUOTA_WARNINGS),
                (
                    it.writes.iter().any(|write| is_newer(write.kind)),
                    SNOOZE_AND_PUSH,
                ),
                (it.writes.iter().any(is_reminder_plan), REMINDERS),
                (it.writes.iter().any(is_application), APPLICATIONS),
            ],
        ),
        Kind::ImportRows(it) => rows_level(it),
        Kind::CloseForMove(it) => highest(ACCOUNT_MOVES, &[(it.for_good, EARLY_REOPENING)]),
        Kind::ReopenAccount(it) => highest(ACCOUNT_MOVES, &[(it.unless_for_good, EARLY_REOPENING)]),
        Kind::Checksum(it) => highest(MARKS, &[(it.bodies_upto > 0, PARTIAL_MARKS)]),
        Kind::Merge(it) => {
            let has_outcomes = matches!(it.subject, Some(Subject::Outcomes(_)));
            let is_forgotten = matches!(&it.subject, Some(Subject::Emails(of))
                if of.emails.iter().any(|it| !it.queue_id.is_empty() && it.recipients.is_empty()));
            let conditions = [
                (has_outcomes, MERGED_OUTCOMES),
                (is_forgotten, FORGOTTEN_DELIVERIES),
            ];
            highest(ARCHIVE, &conditions)
        }
        Kind::ChangeSenders(it) => highest(SPAM, &[(it.tag_spam.is_some(), SPAM_REPORTS)]),
        Kind::AddSamples(it) => highest(SPAM, &[(has_newer_samples(it), SPAM_REPORTS)]),
        Kind::ChangeCollections(it) => {
            let is_of_removed = it.scheduling.iter().any(|message| message.of_removed);
            highest(CALENDARS, &[(is_of_removed, DEPARTURES)])
        }
        Kind::SetShareHints(it) => highest(ORGANISATIONS, &[(!it.across.is_empty(), DOMAIN_SETS)]),
        Kind::SetSendGrant(it) => highest(ORGANISATIONS, &[(it.across, DOMAIN_SETS)]),
        Kind::PutGroup(it) => highest(ORGANISATIONS, &[(it.senders_from_source, SOURCE_GROUPS)]),
        Kind::SetAlias(it) => highest(LOWEST, &[(!it.if_targets.is_empty(), ALIAS_MEMBERS)]),
        Kind::RemoveAlias(it) => highest(
            LOWEST,
            &[(it.defer_ms != 0 || it.only_imported, IMPORTED_ALIASES)],
        ),
        Kind::MarkImported(_) => IMPORTED_ALIASES,
        Kind::RecordAct(it) => highest(AUDIT, &[(it.bulk, BULK_AUDIT)]),
        Kind::AppendEvents(it) => highest(
            TRACKING,
            &[
                (it.floor > 0, SPREAD_TRACKING),
                (it.pending_to.is_some(), PENDING_EVENTS),
                (!it.index_secret.is_empty(), TERM_INDEX),
            ],
        ),
        Kind::ControlRecipients(it) => {
            let is_retry = it.action() == ControlAction::Retry;
            highest(QUEUE_CONTROL, &[(is_retry, SELECTED_RETRIES)])
        }
        Kind::PutRecord(it) => highest(
            RECORDS,
            &[
                (crate::model::layout::is_shard_count(it), GROWTH),
                (it.kind() == RecordKind::Retention, RECOVERY),
                (it.kind() == RecordKind::Secured, SECURING),
                (it.kind() == RecordKind::Binds, FAILED_BINDS),
            ],
        ),
        Kind::ClaimRecent(it) => highest(LOWEST, &[(it.below > 0, PARTIAL_CLAIMS)]),
        Kind::CreateMailbox(it) => {
            highest(name_level(&it.name), &[(it.unshared, UNSHARED_MAILBOXES)])
        }
        Kind::DeleteMailbox(it) => name_level(&it.name),
        Kind::Subscribe(it) => name_level(&it.name),
        Kind::RenameMailbox(it) => name_level(&it.from).max(name_level(&it.to)),
        Kind::Sequenced(_) => SEQUENCES,
        Kind::Quarantine(_) | Kind::RemoveMessages(_) | Kind::UndoRemoval(_) => QUARANTINE,
        Kind::IndexAliases(_) | Kind::InitAccounts(_) => LARGE_DIRECTORY,
        Kind::IndexTargets(_) | Kind::ChangeAlias(_) => FOLLOWING_TARGETS,
        Kind::SetDomainLimits(_) | Kind::RecordDomainUsage(_) => DOMAIN_LIMITS,
        Kind::SetAccountName(_)
        | Kind::RenameAccount(_)
        | Kind::RenameDomain(_)
        | Kind::SetAcl(_)
        | Kind::Delegated(_)
        | Kind::DeleteGroup(_) => ORGANISATIONS,
        Kind::RaiseLevel(_) => MARKS,
        Kind::SetEpoch(_) | Kind::ClaimBucket(_) | Kind::MarkHistory(_) => RESTORES,
        Kind::Archived(_) | Kind::Closed(_) => ARCHIVE,
        Kind::Jump(it) => highest(JUMPS, &[(it.cold_start.is_some(), COLD_STARTS)]),
        Kind::Hold(_) | Kind::EndHold(_) | Kind::ReleaseRemote(_) => BACKUPS,
        Kind::BackfillCatalog(_) | Kind::UpdateEmails(_) | Kind::EditMailbox(_) => CATALOG,
        Kind::SetMetadata(_) => METADATA,
        Kind::ChangeScripts(_) => SIEVE,
        Kind::SetSendingLimit(_) => SENDING_LIMITS,
        Kind::SetSplit(_) | Kind::SwitchAccounts(_) => SPLIT_DELIVERY,
        Kind::SetAccountKind(_) => DEPARTURES,
        Kind::SetOrganisation(_) => DOMAIN_SETS,
        Kind::SetRules(it) => {
            let mut rules = it.list.iter().flat_map(|list| &list.rules);
            highest(
                RULE_LISTS,
                &[(rules.any(|rule| rule.rewrites()), REWRITING_RULES)],
            )
        }
        Kind::SetDomainSending(_) => DOMAIN_SENDING,
        Kind::SetAdoption(_) => ADOPTIONS,
        Kind::SnoozeEmails(_) | Kind::WakeEmails(_) => SNOOZE_AND_PUSH,
        Kind::RestoreKept(_)
        | Kind::PurgeKept(_)
        | Kind::ExpireKept(_)
        | Kind::ChangeAccountStatus(_)
        | Kind::SetAccountStatus(_) => RECOVERY,
        Kind::LeaveAccount(it) => highest(ACCOUNT_MOVES, &[(it.keeps || it.releases, KEPT_MOVES)]),
        Kind::OpenImport(_)
        | Kind::ImportEmail(_)
        | Kind::FinishImport(_)
        | Kind::BeginAccountMove(_)
        | Kind::SwitchAccount(_)
        | Kind::EndAccountMove(_)
        | Kind::AbandonImport(_)
        | Kind::CallOffAccountMove(_) => ACCOUNT_MOVES,
        Kind::RecordBackup(_) => BACKUP_RECORDS,
        Kind::RevokeAppPassword(_) => APP_PASSWORDS,
        Kind::SetQuota(_) | Kind::RecordQuota(_) => QUOTAS,
        Kind::SetForward(_) | Kind::SetDomainAlias(_) => FORWARDS,
        Kind::RemoveLetters(_) => REMOVED_LETTERS,
        Kind::EndSchedule(_) => SCHEDULES,
        Kind::WriteBlob(it) => highest(DOCUMENTS, &[(it.discard != 0, ABORTED_UPLOADS)]),
        Kind::SetSuspension(it) => {
            // An older leader would ignore the rule, and the mail would leave.
            let is_name = !matches!(it.sender.as_str(), "" | "<>") && !it.sender.contains('@');
            highest(QUEUE_CONTROL, &[(is_name, CUSTOMERS)])
        }
        Kind::RemoveGroup(_) | Kind::RestoreGroup(_) => SOURCE_GROUPS,
        Kind::RenameGroup(_) => GROUP_RENAMES,
        Kind::ForgetSamples(_) => SPAM,
        Kind::BeginPack(_)
        | Kind::CommitPack(_)
        | Kind::ForgetPacks(_)
        | Kind::PinPacks(_)
        | Kind::AdoptPacks(_) => PACKS,
        Kind::LostBody(_) => LOST_BODIES,
        Kind::SetDisabled(it) => highest(DISABLED_ACCOUNTS, &[(it.suspension, SUSPENDED_DOMAINS)]),
        Kind::AppendAll(_) => ATOMIC_APPENDS,
        Kind::ImportMailbox(_) => IMPORTS,
        Kind::RememberImported(_) => IMPORTED_KEYS,
        Kind::AppendImported(it) => {
            let is_kept = it.origin.as_ref().is_some_and(|it| it.kept.is_some());
            highest(IMPORTS, &[(is_kept, RESTORED_HELD_MAIL)])
        }
        Kind::Retry(_)
        | Kind::AcquireLease(_)
        | Kind::ReleaseLease(_)
        | Kind::UploadChunk(_)
        | Kind::Reap(_)
        | Kind::ResolveAccept(_)
        | Kind::Append(_)
        | Kind::StoreFlags(_)
        | Kind::Transfer(_)
        | Kind::Expunge(_)
        | Kind::DropAccount(_)
        | Kind::AddDomain(_)
        | Kind::RemoveDomain(_)
        | Kind::ActivateAccount(_)
        | Kind::CloseAccount(_)
        | Kind::AllocateNode(_)
        | Kind::RecordNode(_)
        | Kind::RecordReplicas(_)
        | Kind::BeginMove(_)
        | Kind::EndMove(_) => LOWEST,
    }
}

fn credential_level(credential: Option<&Credential>) -> u32 {
    let Some(credential) = credential else {
        return LOWEST;
    };
    highest(
        LOWEST,
        &[
            (!credential.import_id.is_empty(), IMPORTED_HASHES),
            (credential.is_external(), ORGANISATIONS),
            (credential.is_one_time(), HELP_DESK),
            (
                credential.suspended || credential.stays_disabled,
                SUSPENDED_DOMAINS,
            ),
        ],
    )
}

fn rows_level(import: &ImportRowsCommand) -> u32 {
    let kind = kind_of(import);
    highest(
        ACCOUNT_MOVES,
        &[
            (has_catalog_rows(import), CATALOG),
            (has_kept_rows(import), RECOVERY),
            (has_newer_documents(import), SNOOZE_AND_PUSH),
            (kind == Some(RowType::Senders), SPAM),
            (kind == Some(RowType::Acl), ORGANISATIONS),
            (kind.is_some_and(RowType::is_of_collections), CALENDARS),
            (has_document(import, DocumentKind::Reminders), REMINDERS),
            (has_extra_keywords(import), EXTRA_KEYWORDS),
            (has_application_rows(import), APPLICATIONS),
            (has_document(import, DocumentKind::Sequences), SEQUENCES),
            (has_change_groups(import), CHANGE_GROUPS),
            (
                has_mailbox(import, |row| !row.seen_runs.is_empty()),
                SEEN_RUNS,
            ),
            (
                has_mailbox(import, |row| row.import.is_some_and(|it| it.own_from > 0)),
                IMPORT_GAPS,
            ),
            (kind == Some(RowType::Imported), IMPORTED_KEYS),
            (has_packed_tombstones(import), PACKED_TOMBSTONES),
        ],
    )
}

fn name_level(name: &str) -> u32 {
    highest(LOWEST, &[(has_wildcard(name), WILDCARD_NAMES)])
}

fn has_proof(credential: &Credential) -> bool {
    credential.import_id.contains(' ')
}

fn has_sso_token(command: &postino_proto::store::v1::SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.sso)
}

/// One command holds one kind of row.
fn kind_of(import: &ImportRowsCommand) -> Option<RowType> {
    RowType::of(Family::by_name(&import.family)?, &import.rows.first()?.key)
}

/// A shard below the level would not keep these rows up to date.
fn has_catalog_rows(import: &ImportRowsCommand) -> bool {
    kind_of(import).is_some_and(RowType::is_catalog)
}

fn has_last_login(command: &postino_proto::store::v1::WriteDocumentsCommand) -> bool {
    let login = postino_proto::store::v1::DocumentKind::Login;
    command.writes.iter().any(|write| write.kind() == login)
}

fn has_newer_samples(command: &postino_proto::store::v1::AddSamplesRequest) -> bool {
    let read = postino_proto::store::v1::SampleOrigin::Read;
    let mut samples = command.samples.iter();
    !command.withdrawn.is_empty() || samples.any(|it| it.digest != 0 || it.origin() == read)
}

fn quarantines(settle: &postino_proto::store::v1::SettleCommand) -> bool {
    let mut children = settle.letters.iter().flat_map(|it| &it.notifications);
    children.any(|child| !child.quarantined.is_empty())
}

/// Older builds cannot read the keywords beyond a mailbox's first 256.
fn has_extra_keywords(import: &ImportRowsCommand) -> bool {
    let is_long = |row: MailboxRow| row.keywords.len() > postino_proto::keywords::LIMIT;
    let mut values = import.rows.iter().map(|row| &row.value);
    match kind_of(import) {
        Some(RowType::Mailbox) => {
            values.any(|it| decode::<MailboxRow>(it.clone()).is_ok_and(is_long))
        }
        Some(RowType::Message) => values.any(|it| message::has_extra_keywords(it)),
        _ => false,
    }
}

/// Older builds cannot read a grouped message, and would take a group for one message.
fn has_change_groups(import: &ImportRowsCommand) -> bool {
    let mut values = import.rows.iter().map(|row| &row.value);
    match kind_of(import) {
        Some(RowType::Message) => values.any(|it| message::is_grouped(it)),
        Some(RowType::Changed) => values.any(|it| changes::is_group(it)),
        _ => false,
    }
}

/// Whether a moved mailbox has a field that older builds would drop.
fn has_mailbox(import: &ImportRowsCommand, is_wanted: fn(MailboxRow) -> bool) -> bool {
    let mut values = import.rows.iter().map(|row| &row.value);
    kind_of(import) == Some(RowType::Mailbox)
        && values.any(|it| decode::<MailboxRow>(it.clone()).is_ok_and(is_wanted))
}

/// Older builds would report other UIDs as expunged.
fn has_packed_tombstones(import: &ImportRowsCommand) -> bool {
    let mut values = import.rows.iter().map(|row| &row.value);
    kind_of(import) == Some(RowType::Expunged) && values.any(|it| runs::is_packed(it))
}

fn has_kept_rows(import: &ImportRowsCommand) -> bool {
    matches!(kind_of(import), Some(RowType::Kept | RowType::KeptState))
}

fn is_quota_warning(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::QuotaWarning
}

fn is_reminder_plan(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::Reminders
}

fn is_application(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::Application
}

fn has_send_key(command: &postino_proto::store::v1::SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.kind() == postino_proto::store::v1::LoginTokenKind::Send)
}

fn has_lasting_key(command: &postino_proto::store::v1::SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.outlives_password)
}

fn has_application_rows(import: &ImportRowsCommand) -> bool {
    kind_of(import) == Some(RowType::Application) || has_document(import, DocumentKind::Application)
}

fn has_document(import: &ImportRowsCommand, kind: DocumentKind) -> bool {
    let wanted = [documents::DOCUMENT, kind as u8];
    let mut tags = import.rows.iter().filter_map(|row| row.key.get(8..10));
    import.family == Family::Mailbox.name() && tags.any(|tags| *tags == wanted)
}

/// Whether a kind of document came after level 8.
fn is_newer(kind: i32) -> bool {
    kind > i32::from(DocumentKind::Preferences)
}

fn has_newer_documents(import: &ImportRowsCommand) -> bool {
    let mut tags = import.rows.iter().filter_map(|row| row.key.get(8..10));
    import.family == Family::Mailbox.name()
        && tags.any(|tags| tags[0] == documents::DOCUMENT && is_newer(tags[1].into()))
}

/// Older builds would deliver the message with its original header.
fn has_edits(targets: &[DeliverTarget]) -> bool {
    let destinations = targets.iter().flat_map(|target| &target.destination);
    let mut plans = destinations.flat_map(|destination| &destination.plan);
    plans.any(|plan| !plan.edits.is_empty())
}

/// Older builds would spool the unchanged message.
fn has_splices(settle: &postino_proto::store::v1::SettleCommand) -> bool {
    let derived = settle.letters.iter().flat_map(|it| &it.notifications);
    let mut sources = derived.flat_map(|it| &it.body);
    sources.any(|source| !source.splices.is_empty())
}

/// Older builds refuse such a mailbox name when they apply a command.
fn has_wildcard(name: &str) -> bool {
    name.contains(['%', '*'])
}

/// The level of the shard whose state lies there; `None` if nothing was ever applied.
pub fn of_space(rows: &impl Rows, space: Space) -> Result<Option<u32>, DbError> {
    let row: Option<ShardRow> = rows.row(Family::Spool, spool::shard(space))?;
    Ok(row.as_ref().map(ShardRow::level))
}

/// The level of a shard, as far as this node has applied its log; 0 if it has applied nothing.
pub fn of_shard(db: &Db, shard: ShardId) -> Result<u32, DbError> {
    Ok(of_space(db, db.space(shard)?)?.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1 as proto;

    use super::*;
    use crate::command::encode;

    fn delegated(kind: Kind) -> Kind {
        Kind::Delegated(proto::DelegatedCommand {
            command: encode(kind),
            ..Default::default()
        })
    }

    #[test]
    fn the_highest_condition_counts_in_any_order() {
        let mut conditions = [(true, 9), (false, 12), (true, 11), (true, 4)];
        for _ in 0..conditions.len() {
            conditions.rotate_left(1);
            assert_eq!(
                (highest(8, &conditions), highest(12, &conditions)),
                (11, 12)
            );
        }
    }

    #[test]
    fn only_the_suspension_of_a_domain_or_an_organisation_needs_level_14() {
        let level = |sender: &str| {
            needed(&Kind::SetSuspension(proto::SetSuspensionCommand {
                sender: sender.into(),
                ..Default::default()
            }))
        };
        let senders = ["", "<>", "a@a.test", "a.test", "acme"];
        assert_eq!(senders.map(level), [8, 8, 8, 14, 14]);
    }

    #[test]
    fn documents_need_the_level_of_the_newest_kind_in_any_order() {
        let kinds = [
            (DocumentKind::Preferences, 8, 8),
            (DocumentKind::Login, 9, 9),
            (DocumentKind::Reminders, 10, 10),
            (DocumentKind::Application, 11, 11),
            (DocumentKind::Sequences, 9, 12),
        ];
        let write = |kind: DocumentKind| DocumentWrite {
            kind: kind.into(),
            ..Default::default()
        };
        let row = |kind: DocumentKind| proto::ImportedRow {
            key: [&[0; 8][..], &[documents::DOCUMENT, kind as u8][..]]
                .concat()
                .into(),
            ..Default::default()
        };
        for first in kinds {
            for second in kinds {
                let written = Kind::WriteDocuments(proto::WriteDocumentsCommand {
                    writes: vec![write(first.0), write(second.0)],
                    ..Default::default()
                });
                assert_eq!(needed(&written), first.1.max(second.1), "{written:?}");
                let moved = Kind::ImportRows(ImportRowsCommand {
                    family: Family::Mailbox.name().to_owned(),
                    rows: vec![row(first.0), row(second.0)],
                    ..Default::default()
                });
                assert_eq!(needed(&moved), first.2.max(second.2), "{moved:?}");
            }
        }
    }

    #[test]
    fn the_secret_of_the_index_by_term_needs_level_13() {
        let command = Kind::AppendEvents(postino_proto::store::v1::AppendEventsCommand {
            index_secret: "s".into(),
            ..Default::default()
        });
        assert_eq!(needed(&command), 13);
    }

    #[test]
    fn a_rule_that_an_older_store_would_truncate_needs_level_13() {
        let mut rule = postino_proto::mail::v1::Rule::default();
        rule.actions.get_or_insert_default().set_sender = "a@b.test".to_owned();
        let mut command = proto::SetRulesCommand::default();
        command.list.get_or_insert_default().rules.push(rule);
        assert_eq!(needed(&Kind::SetRules(command)), 13);
    }

    #[test]
    fn keeping_or_releasing_a_moved_account_is_golden_and_needs_level_14() {
        for (keeps, tag) in [(true, 0xe0), (false, 0xe8)] {
            let kind = Kind::LeaveAccount(proto::LeaveAccountCommand {
                keeps,
                releases: !keeps,
                ..Default::default()
            });
            assert_eq!(needed(&kind), 14);
            assert_eq!(encode(kind)[..], [1, 0xc2, 2, 3, tag, 0x2b, 1]);
        }
    }

    #[test]
    fn the_commands_for_imported_aliases_are_golden_and_need_level_14() {
        let removal = |defer_ms, only_imported| {
            Kind::RemoveAlias(proto::RemoveAliasCommand {
                defer_ms,
                only_imported,
                ..Default::default()
            })
        };
        let addresses = vec!["a@b".to_owned()];
        let mark = Kind::MarkImported(proto::MarkImportedCommand { addresses });
        let table: [(Kind, u32, &[u8]); 4] = [
            (removal(0, false), 1, b"\x01\xba\x03\x00"),
            (removal(5, false), 14, b"\x01\xba\x03\x02\x18\x05"),
            (removal(0, true), 14, b"\x01\xba\x03\x02\x20\x01"),
            (mark, 14, b"\x01\xa2\x19\x05\x0a\x03a@b"),
        ];
        for (kind, level, bytes) in table {
            assert_eq!(needed(&kind), level, "{kind:?}");
            assert_eq!(&encode(kind)[..], bytes);
        }
    }

    #[test]
    fn a_wrapped_command_counts() {
        let rules = || Kind::SetRules(Default::default());
        assert_eq!(needed(&delegated(rules())), 10);
        assert_eq!(needed(&delegated(delegated(rules()))), 10);
        let sequenced = Kind::Sequenced(proto::SequencedCommand {
            command: encode(delegated(rules())),
            ..Default::default()
        });
        assert_eq!(needed(&sequenced), 12);
        assert_eq!(needed(&Kind::Delegated(Default::default())), 9);
    }

    #[test]
    fn the_released_commands_of_delegates_keep_their_level() {
        let wildcard = proto::CreateMailboxCommand {
            name: "100%".to_owned(),
            ..Default::default()
        };
        for kind in [
            Kind::Append(Default::default()),
            Kind::AppendAll(Default::default()),
            Kind::CreateMailbox(wildcard),
            Kind::DeleteMailbox(Default::default()),
            Kind::RenameMailbox(Default::default()),
            Kind::StoreFlags(Default::default()),
            Kind::Transfer(Default::default()),
            Kind::Expunge(Default::default()),
            Kind::SetMetadata(Default::default()),
            Kind::UpdateEmails(Default::default()),
            Kind::EditMailbox(Default::default()),
            Kind::SetAcl(Default::default()),
        ] {
            assert_eq!(needed(&delegated(kind.clone())), 9, "{kind:?}");
        }
    }

    #[test]
    fn grouped_changes_move_only_to_a_shard_that_reads_them() {
        let level = |family: Family, tag: u8, value: bytes::Bytes| {
            let key = [&[0; 8][..], &[tag]].concat().into();
            needed(&Kind::ImportRows(ImportRowsCommand {
                family: family.name().to_owned(),
                rows: vec![postino_proto::store::v1::ImportedRow { key, value }],
                ..ImportRowsCommand::default()
            }))
        };
        for (is_grouped, expected) in [(false, ACCOUNT_MOVES), (true, CHANGE_GROUPS)] {
            let row = message::MessageRow {
                is_grouped,
                ..message::MessageRow::default()
            };
            assert_eq!(
                level(Family::Mailbox, message::MESSAGE, row.encode()),
                expected
            );
            let entry = changes::encode_group(u64::from(is_grouped));
            let entry = entry.unwrap_or_else(|| crate::model::fixed(&[]));
            assert_eq!(level(Family::Change, 1, entry), expected);
            let row = MailboxRow {
                seen_runs: Vec::from_iter(is_grouped.then(Default::default)),
                ..MailboxRow::default()
            };
            let (tag, row) = (crate::model::mailbox::MAILBOX, crate::model::encode(&row));
            assert_eq!(level(Family::Mailbox, tag, row), expected);
            let run = |first| postino_proto::store::v1::UidRange { first, last: first };
            let tombstone = runs::encode(run(1), is_grouped.then(|| run(3)).as_slice());
            assert_eq!(level(Family::Change, 2, tombstone), expected);
        }
    }

    #[test]
    fn a_build_refuses_levels_that_it_does_not_know() {
        let shard = ShardId::new(7);
        let old = Levels::up_to(1);
        assert_eq!((old.lowest, old.highest), (1, 1));
        assert_eq!(old.refusal(shard, 1), None);
        let refusal = old.refusal(shard, 2).unwrap();
        assert!(refusal.starts_with("shard 7 is at feature level 2, and"));
        let new = Levels {
            lowest: 2,
            highest: 3,
        };
        assert_eq!(new.refusal(shard, 2), None);
        assert!(
            new.refusal(shard, 1)
                .unwrap()
                .contains("intermediate build")
        );
        // Nobody supports more than the build does.
        assert_eq!(Levels::up_to(99), Levels::up_to(HIGHEST));
    }
}
