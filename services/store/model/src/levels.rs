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

use postino_proto::store::v1::{DocumentKind, ImportRowsCommand};
use postino_store_db::{Db, DbError, Family, Space};
use postino_types::ShardId;

use crate::model::mailbox::MailboxRow;
use crate::model::spool::{self, ShardRow};
use crate::model::{RowType, Rows, changes, decode, documents, message, runs};

/// The lowest level of a shard that this build can go on from.
pub const LOWEST: u32 = 1;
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
pub const BACKUP_RECORDS: u32 = 4;
/// The level at which a message's row may have more than one word of keywords.
pub(crate) const WIDE_KEYWORDS: u32 = 4;
/// The level at which some \Recent messages can be claimed, and others left.
pub const PARTIAL_CLAIMS: u32 = 4;
/// The level at which an expunge removes old tombstones.
pub const TOMBSTONES_GO: u32 = 4;
/// The level that brings app passwords.
pub const APP_PASSWORDS: u32 = 4;
/// The level at which the quota of an account can be changed.
pub const QUOTAS: u32 = 4;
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
pub const REMOVED_LETTERS: u32 = 7;
/// The level at which operators can hold, reroute and suspend messages.
pub const QUEUE_CONTROL: u32 = 8;
/// The level at which operators can retry some recipients of a message.
pub const SELECTED_RETRIES: u32 = 11;
/// The level that brings snoozed emails and push subscriptions.
pub const SNOOZE_AND_PUSH: u32 = 9;
/// The level that brings reminders by Web Push.
pub const REMINDERS: u32 = 10;
/// The level at which threads ignore reply prefixes in any language.
pub(crate) const REPLY_PREFIXES: u32 = 9;
/// The level that brings scheduled messages.
pub const SCHEDULES: u32 = 8;
/// The level that brings the documents of accounts.
pub const DOCUMENTS: u32 = 8;
/// The level that stores the time of an account's last login.
pub const LAST_LOGINS: u32 = 9;
/// The level that brings forwarding of accounts, and domain aliases.
pub const FORWARDS: u32 = 8;
/// The level that brings the tracking history.
pub const TRACKING: u32 = 8;
/// The level at which every shard has a part of the tracking history.
pub const SPREAD_TRACKING: u32 = 9;
/// The level at which the audit records of bulk operations have their own limit.
pub const BULK_AUDIT: u32 = 9;
/// The level at which shards can be added, and the balancer runs.
pub const GROWTH: u32 = 9;
/// The level at which bodies can move to object storage.
pub const PACKS: u32 = 9;
/// The level at which a body can be recorded as lost, repaired and discarded.
pub const LOST_BODIES: u32 = 10;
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
pub const SENDING_LIMITS: u32 = 10;
/// The level that brings split delivery.
pub const SPLIT_DELIVERY: u32 = 10;
/// The level that brings renames, groups, external identities and sharing.
pub const ORGANISATIONS: u32 = 9;
/// The level that brings consent to adoptions, and the password stamps of links.
pub const ADOPTIONS: u32 = 10;
/// The level that brings calendars, address books and invitations.
pub const CALENDARS: u32 = 9;
/// The level that brings offboarding, the past holders of addresses, and cancellations for erased accounts.
pub const DEPARTURES: u32 = 10;
/// The level at which operators can rename groups.
pub const GROUP_RENAMES: u32 = 10;
/// The level at which domains form organisations.
pub const DOMAIN_SETS: u32 = 10;
/// The level that brings mail flow rules.
pub const RULE_LISTS: u32 = 10;
/// The level that brings send-only domains, and send-as for a whole domain.
pub const DOMAIN_SENDING: u32 = 13;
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
pub const MERGED_OUTCOMES: u32 = 11;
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
pub const ABORTED_UPLOADS: u32 = 13;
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
pub const SHARED_LOGINS: u32 = 12;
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
pub const DISABLED_ACCOUNTS: u32 = 8;
/// The level that brings sessions, API tokens, TOTP and administrators.
pub const WEB_LOGINS: u32 = 8;
/// The level that brings limited roles of administrators, and one-time passwords.
pub const HELP_DESK: u32 = 10;
/// The level at which a credential can hold an imported password hash.
pub const IMPORTED_HASHES: u32 = 8;
/// The level at which several messages are appended, or one is replaced, in one command.
pub const ATOMIC_APPENDS: u32 = 8;
/// The level at which imports keep UIDs and POP3 UIDLs.
pub const IMPORTS: u32 = 8;
/// The level at which imported mailboxes of one account can have the same UIDVALIDITY.
pub const SHARED_UID_VALIDITIES: u32 = 9;
/// The level at which a mailbox name may contain `%` and `*`.
pub const WILDCARD_NAMES: u32 = 8;
/// The level that brings the catalog of emails, and save dates.
pub const CATALOG: u32 = 8;
/// The level at which one row holds several runs of UIDs.
pub const PACKED_RUNS: u32 = 8;
/// The level that brings metadata entries.
pub const METADATA: u32 = 8;
/// The level at which `SetAlias` can depend on the alias's current targets.
pub const ALIAS_MEMBERS: u32 = 9;
/// The level at which an alias is marked as imported, and a removed one can defer its mail.
pub const IMPORTED_ALIASES: u32 = 14;
/// The level that brings the index of aliases, `DirectoryReads`, and imports of accounts in bulk.
pub const LARGE_DIRECTORY: u32 = 9;
/// The level at which the targets of aliases and forwarding follow their account or group.
pub const FOLLOWING_TARGETS: u32 = 10;
/// The level at which apply follows chains of aliases as far as the other users of the resolver.
pub const LONG_ALIAS_CHAINS: u32 = 11;
/// The level at which the commit of a push subscription also stores the reminder plan that it needs.
pub const SUBSCRIBED_PLANS: u32 = 11;
/// The level that brings the limits of domains.
pub const DOMAIN_LIMITS: u32 = 10;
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

/// The highest of `base` and the levels whose condition holds.
pub fn highest(base: u32, conditions: &[(bool, u32)]) -> u32 {
    let met = conditions.iter().filter(|(holds, _)| *holds);
    met.fold(base, |level, (_, other)| level.max(*other))
}

/// The level that the rows of a moved account need.
pub fn rows_level(import: &ImportRowsCommand) -> u32 {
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

/// One command holds one kind of row.
fn kind_of(import: &ImportRowsCommand) -> Option<RowType> {
    RowType::of(Family::by_name(&import.family)?, &import.rows.first()?.key)
}

/// A shard below the level would not keep these rows up to date.
fn has_catalog_rows(import: &ImportRowsCommand) -> bool {
    kind_of(import).is_some_and(RowType::is_catalog)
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

fn has_application_rows(import: &ImportRowsCommand) -> bool {
    kind_of(import) == Some(RowType::Application) || has_document(import, DocumentKind::Application)
}

fn has_document(import: &ImportRowsCommand, kind: DocumentKind) -> bool {
    let wanted = [documents::DOCUMENT, kind as u8];
    let mut tags = import.rows.iter().filter_map(|row| row.key.get(8..10));
    import.family == Family::Mailbox.name() && tags.any(|tags| *tags == wanted)
}

/// Whether a kind of document came after level 8.
pub fn is_newer_document(kind: i32) -> bool {
    kind > i32::from(DocumentKind::Preferences)
}

fn has_newer_documents(import: &ImportRowsCommand) -> bool {
    let mut tags = import.rows.iter().filter_map(|row| row.key.get(8..10));
    import.family == Family::Mailbox.name()
        && tags.any(|tags| tags[0] == documents::DOCUMENT && is_newer_document(tags[1].into()))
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
    use super::*;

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
