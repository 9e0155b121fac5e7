//! The released form of the table. Programs may match it exhaustively, so it gains no variant.

use postino_store_db::{Family, Space};

use super::RowType;
use crate::model::Range;

macro_rules! released {
    ($($kind:ident)*) => {
        /// The kinds of rows up to feature level 8. [`RowType`] has all.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum RowKind {
            $(#[doc = concat!("See [`RowType::", stringify!($kind), "`].")] $kind,)*
        }

        impl RowKind {
            /// All kinds, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            /// The family that holds these rows.
            pub const fn family(self) -> Family {
                match self {
                    $(Self::$kind => RowType::$kind.family(),)*
                }
            }

            fn of_type(row: RowType) -> Option<Self> {
                match row {
                    $(RowType::$kind => Some(Self::$kind),)*
                    _ => None,
                }
            }
        }
    };
}

released! {
    Credential Name Subscription Mailbox Filed Appended AppendedAt Message Deleted Run Changed
    Expunged Account Email EmailRefs BodyRefs BodyPieces Ahead Letter Recipient Due Mark Progress
    Lease Upload Chunk Suspensions Shard Doomed Story Entry Link Removals Metadata Sieve Document
    DocumentState Blob BlobChunk
}

impl RowKind {
    /// See [`RowType::of`].
    pub fn of(family: Family, key: &[u8]) -> Option<Self> {
        Self::of_type(RowType::of(family, key)?)
    }

    /// See [`RowType::of_account`].
    pub fn of_account(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        RowType::of_account(space, account).filter_map(Self::with_range)
    }

    /// See [`RowType::of_catalog`].
    pub fn of_catalog(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        RowType::of_catalog(space, account).filter_map(Self::with_range)
    }

    /// See [`RowType::of_mailbox`].
    pub fn of_mailbox(
        space: Space,
        account: u64,
        mailbox: u64,
    ) -> impl Iterator<Item = (Self, Range)> {
        RowType::of_mailbox(space, account, mailbox).filter_map(Self::with_range)
    }

    /// See [`RowType::moving_first`].
    pub fn moving_first(space: Space, account: u64) -> impl Iterator<Item = (Self, Range)> {
        RowType::moving_first(space, account).filter_map(Self::with_range)
    }

    fn with_range((row, range): (RowType, Range)) -> Option<(Self, Range)> {
        Some((Self::of_type(row)?, range))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_rows_have_no_released_kind() {
        let of = |row: RowType| RowKind::of(row.family(), &[row.line().1; 9]);
        let known = Vec::from_iter(RowType::ALL.iter().copied().filter_map(of));
        assert_eq!(known, RowKind::ALL);
        assert_eq!(known.len(), 39);
    }
}
