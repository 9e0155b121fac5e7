//! Every kind of row in a mail shard, and what it belongs to. `directory` lists that family's tags.
//!
//! Account moves and removals take their key ranges from this table, and a backup's check of bodies
//! matches on it exhaustively. In builds with debug assertions, apply panics on a row that is not
//! listed. So a new kind of row fails its first test until it has a line here.

mod bodies;
pub(super) mod directory;

use postino_store_db::{Family, Space};

use super::{
    Range, account, blobs, catalog, documents, email, mailbox, message, metadata, sieve, spool,
};

/// What a row belongs to. This decides how it moves and how it is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// Key: account, tag. Copied by a move, and deleted in the commit that removes the account.
    Account,
    /// Key: account, tag. Copied by a move, and deleted with the mailbox that it describes.
    MailboxList,
    /// Key: account, tag, mailbox. Copied by a move; the reaper deletes it after its mailbox.
    Mailbox,
    /// Key: account, tag. Copied last by a move; the reaper deletes it after its account.
    Catalog,
    /// Key: tag first. A deduplication record: copied if it may be the account's, and expired by age.
    Mark,
    /// Key: account, tag. The account's own row, which ends a move and stays as a tombstone.
    AccountRow,
    /// Key: tag first. Not copied as a row. Emails are counted by reference, and sent with their bodies.
    Shard,
}

macro_rules! row_kinds {
    ($($kind:ident: $family:ident, $tag:path, $scope:ident;)*) => {
        /// A kind of row. The modules of `model` give each one's key and value.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum RowType {
            $(#[doc = concat!("Rows with the tag `", stringify!($tag), "`.")] $kind,)*
        }

        impl RowType {
            /// All kinds, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            const fn line(self) -> (Family, u8, Scope) {
                match self {
                    $(Self::$kind => (Family::$family, $tag, Scope::$scope),)*
                }
            }
        }
    };
}

// The order is persisted (`DoomedRow`) and sent between builds (`RowsPlace`). A new kind that moves
// shifts those positions, so it must be left out of both below its feature level. A new `Mark`
// also needs a case in `spool::may_be_of` and in the reaper, and a new `MailboxList` one in `doom`.
row_kinds! {
    Credential: Mailbox, account::CREDENTIAL, Account;
    Name: Mailbox, mailbox::NAME, MailboxList;
    Subscription: Mailbox, mailbox::SUBSCRIBED, Account;
    Mailbox: Mailbox, mailbox::MAILBOX, MailboxList;
    Filed: Dedupe, spool::FILED, Mark;
    Appended: Dedupe, spool::APPENDED, Mark;
    AppendedAt: Dedupe, spool::APPENDED_AT, Mark;
    Message: Mailbox, message::MESSAGE, Mailbox;
    Deleted: Mailbox, mailbox::DELETED, Mailbox;
    Run: Mailbox, mailbox::RUN, Mailbox;
    Changed: Change, mailbox::CHANGED, Mailbox;
    Expunged: Change, mailbox::EXPUNGED, Mailbox;
    Account: Mailbox, account::ACCOUNT, AccountRow;
    Email: Email, email::EMAIL, Shard;
    EmailRefs: Email, email::EMAIL_REFS, Shard;
    BodyRefs: Email, email::BODY_REFS, Shard;
    BodyPieces: Email, email::BODY_PIECES, Shard;
    Ahead: Email, email::AHEAD, Shard;
    Letter: Spool, spool::LETTER, Shard;
    Recipient: Spool, spool::RECIPIENT, Shard;
    Due: Spool, spool::DUE, Shard;
    Mark: Spool, spool::MARK, Shard;
    Progress: Spool, spool::PROGRESS, Shard;
    Lease: Spool, spool::LEASE, Shard;
    Upload: Spool, spool::UPLOAD, Shard;
    Chunk: Spool, spool::CHUNK, Shard;
    Suspensions: Spool, spool::SUSPENSIONS, Shard;
    Shard: Spool, spool::SHARD, Shard;
    Doomed: Spool, spool::DOOMED, Shard;
    Story: Spool, spool::STORY, Shard;
    Alarm: Spool, super::snooze::ALARM, Shard;
    Entry: Mailbox, catalog::ENTRY, Catalog;
    Link: Mailbox, catalog::LINK, Catalog;
    Removals: Change, catalog::REMOVALS, Catalog;
    Metadata: Mailbox, metadata::METADATA, Catalog;
    Sieve: Mailbox, sieve::SIEVE, Catalog;
    Document: Mailbox, documents::DOCUMENT, Catalog;
    DocumentState: Mailbox, documents::STATE, Catalog;
    Blob: Mailbox, blobs::BLOB, Catalog;
    BlobChunk: Mailbox, blobs::CHUNK, Catalog;
    PackedBody: Email, super::packs::PACKED, Shard;
    Pack: Email, super::packs::PACK, Shard;
    PackPin: Email, super::packs::PIN, Shard;
    AdoptedPacks: Email, super::packs::ADOPTED, Shard;
    Kept: Mailbox, super::recovery::KEPT, Catalog;
    KeptState: Mailbox, super::recovery::STATE, Catalog;
    KeptByAge: Spool, super::recovery::BY_AGE, Shard;
    KeptBySize: Spool, super::recovery::BY_SIZE, Shard;
    ExpiryClock: Spool, super::recovery::CLOCK, Shard;
    Senders: Mailbox, super::senders::SENDERS, Catalog;
    Acl: Mailbox, super::acls::ACL, Catalog;
    CollectionCounters: Mailbox, super::collections::COUNTERS, Catalog;
    Collection: Mailbox, super::collections::COLLECTION, Catalog;
    CollectionProperties: Mailbox, super::collections::PROPERTIES, Catalog;
    Object: Mailbox, super::collections::OBJECT, Catalog;
    ObjectData: Mailbox, super::collections::DATA, Catalog;
    ObjectIndex: Mailbox, super::collections::INDEX, Catalog;
    ObjectDeletion: Mailbox, super::collections::DELETION, Catalog;
    PendingItip: Mailbox, super::scheduling::PENDING, Catalog;
    ItipState: Mailbox, super::scheduling::STATE, Catalog;
    ItipByAge: Spool, super::scheduling::BY_AGE, Shard;
    ShardHistory: Email, super::lineage::HISTORY, Shard;
    DoomedBody: Spool, super::archive::DOOMED_BODY, Shard;
    Awaited: Spool, super::archive::AWAITED, Shard;
    Undo: Spool, super::archive::UNDO, Shard;
    Wait: Spool, super::archive::WAIT, Shard;
    LeftAccount: Spool, super::moves::LEFT, Shard;
    Spooled: Spool, super::moves::SPOOLED, Shard;
    MovedMessage: Spool, super::moves::MOVED_MESSAGE, Shard;
    Quarantined: Spool, super::quarantine::BY_ID, Shard;
    QuarantineExpiry: Spool, super::quarantine::BY_EXPIRY, Shard;
    PendingEvents: Spool, super::pending_events::PENDING, Shard;
    Application: Mailbox, super::applications::OF_ACCOUNT, Catalog;
    SentMail: Spool, super::applications::OF_SHARD, Shard;
    Imported: Mailbox, super::imported::IMPORTED, Catalog;
}

impl RowType {
    /// The kind of the row with this key, given without shard and generation. `None` for rows of the
    /// directory, and for unknown ones.
    pub fn of(family: Family, key: &[u8]) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| {
            let (own_family, tag, scope) = kind.line();
            let place = match scope {
                Scope::Mark | Scope::Shard => 0,
                Scope::Account
                | Scope::MailboxList
                | Scope::Mailbox
                | Scope::Catalog
                | Scope::AccountRow => 8,
            };
            own_family == family && key.get(place) == Some(&tag)
        })
    }

    /// The family that holds these rows.
    pub const fn family(self) -> Family {
        self.line().0
    }

    /// The ranges that go when an account is removed, beside those of its mailboxes.
    pub fn of_account(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        Self::within(Scope::Account)
            .map(move |(kind, tag)| (kind, Range::prefix(space.key().u64(account).u8(tag))))
    }

    /// The ranges of an account's catalog, metadata and scripts. A move copies them after those of the
    /// mailboxes, so they shift no position, and they are empty below feature level 8.
    pub fn of_catalog(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        Self::within(Scope::Catalog)
            .map(move |(kind, tag)| (kind, Range::prefix(space.key().u64(account).u8(tag))))
    }

    /// Whether these rows are in [`Self::of_catalog`].
    pub(crate) fn is_catalog(self) -> bool {
        self.line().2 == Scope::Catalog
    }

    /// Whether these rows belong to calendars, address books or their invitations.
    pub(crate) fn is_of_collections(self) -> bool {
        (super::collections::COUNTERS..=super::scheduling::STATE).contains(&self.line().1)
    }

    /// The ranges that hold a mailbox's contents.
    pub fn of_mailbox(
        space: Space,
        account: u64,
        mailbox: u64,
    ) -> impl Iterator<Item = (Self, Range)> {
        Self::within(Scope::Mailbox).map(move |(kind, tag)| {
            (
                kind,
                Range::prefix(space.key().u64(account).u8(tag).u64(mailbox)),
            )
        })
    }

    /// The ranges that a move copies before those of the mailboxes. Ranges of deduplication records may
    /// include other accounts' rows: see [`spool::may_be_of`].
    pub fn moving_first(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        Self::ALL.iter().filter_map(move |&kind| {
            let (_, tag, scope) = kind.line();
            let prefix = match scope {
                Scope::Account | Scope::MailboxList => space.key().u64(account).u8(tag),
                Scope::Mark if kind == Self::Appended => space.key().u8(tag).u64(account),
                Scope::Mark => space.key().u8(tag),
                Scope::Mailbox | Scope::Catalog | Scope::AccountRow | Scope::Shard => return None,
            };
            Some((kind, Range::prefix(prefix)))
        })
    }

    fn within(scope: Scope) -> impl Iterator<Item = (Self, u8)> {
        let lines = Self::ALL.iter().map(|kind| (*kind, kind.line()));
        lines.filter_map(move |(kind, (_, tag, own))| (own == scope).then_some((kind, tag)))
    }
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::*;

    const SPACE: Space = Space::new(ShardId::new(1), 1);

    #[test]
    fn each_kind_has_its_own_tag_in_a_family_that_is_backed_up() {
        for &kind in RowType::ALL {
            let (family, tag, _) = kind.line();
            assert_eq!(RowType::of(family, &[tag; 9]), Some(kind));
            assert!(Family::STATE.contains(&family), "{kind:?}");
        }
    }

    #[test]
    fn the_order_of_ranges_is_golden() {
        let moved = RowType::moving_first(SPACE, 7).chain(RowType::of_mailbox(SPACE, 7, 2));
        let moved: Vec<_> = moved
            .chain(RowType::of_catalog(SPACE, 7))
            .map(|(kind, range)| (kind.family().name(), range.start[8..].to_vec()))
            .collect();
        let account = |tag| [&7_u64.to_be_bytes()[..], &[tag]].concat();
        let mailbox = |tag| [account(tag), 2_u64.to_be_bytes().to_vec()].concat();
        let golden = [
            ("mailbox", account(2)),
            ("mailbox", account(4)),
            ("mailbox", account(5)),
            ("mailbox", account(3)),
            ("dedupe", vec![1]),
            ("dedupe", [&[2], &7_u64.to_be_bytes()[..]].concat()),
            ("dedupe", vec![3]),
            ("mailbox", mailbox(6)),
            ("mailbox", mailbox(7)),
            ("mailbox", mailbox(8)),
            ("change", mailbox(1)),
            ("change", mailbox(2)),
            ("mailbox", account(9)),
            ("mailbox", account(10)),
            ("change", account(3)),
            ("mailbox", account(11)),
            ("mailbox", account(12)),
            ("mailbox", account(32)),
            ("mailbox", account(33)),
            ("mailbox", account(28)),
            ("mailbox", account(29)),
            ("mailbox", account(44)),
            ("mailbox", account(45)),
            ("mailbox", account(40)),
            ("mailbox", account(112)),
            ("mailbox", account(120)),
            ("mailbox", account(121)),
            ("mailbox", account(122)),
            ("mailbox", account(123)),
            ("mailbox", account(124)),
            ("mailbox", account(125)),
            ("mailbox", account(126)),
            ("mailbox", account(135)),
            ("mailbox", account(136)),
            ("mailbox", account(150)),
            ("mailbox", account(160)),
        ];
        assert_eq!(moved, golden);
    }
}
