//! The messages that an account has imported from each source folder, whatever has become of them. Feature level 14.
//!
//! The importer chooses the folder's id and the messages' keys, and decides what to skip.
//!
//! | key                                  | value         |
//! |--------------------------------------|---------------|
//! | Mailbox account, 160, folder, 1      | [`FolderRow`] |
//! | Mailbox account, 160, folder, 2, key | empty         |

use bytes::Bytes;
use postino_store_db::{DbError, Family, Key, Space};

use super::{Range, Rows};

pub(super) const IMPORTED: u8 = 160;
/// The bytes of a message's key.
pub const KEY_LENGTH: usize = 16;

/// A source folder. It has a row once some of its keys have been forgotten.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct FolderRow {
    /// Rises with each command that forgets keys.
    #[prost(uint64, tag = "1")]
    pub generation: u64,
}

fn prefix(space: Space, account: u64, id: u64, tag: u8) -> Key {
    space.key().u64(account).u8(IMPORTED).u64(id).u8(tag)
}

/// The key of a [`FolderRow`].
pub fn folder(space: Space, account: u64, id: u64) -> Key {
    prefix(space, account, id, 1)
}

/// The row of a message with this key in the folder `id`.
pub fn message(space: Space, account: u64, id: u64, key: &[u8]) -> Key {
    prefix(space, account, id, 2).bytes(key)
}

/// The folder's row, or the default.
pub fn find_folder(
    rows: &impl Rows,
    space: Space,
    account: u64,
    id: u64,
) -> Result<FolderRow, DbError> {
    let row = rows.row(Family::Mailbox, folder(space, account, id))?;
    Ok(row.unwrap_or_default())
}

/// Up to `limit` keys of a folder that are above `after`, in ascending order.
pub fn page(
    rows: &impl Rows,
    space: Space,
    account: u64,
    id: u64,
    after: &[u8],
    limit: usize,
) -> Result<Vec<Bytes>, DbError> {
    let all = Range::prefix(prefix(space, account, id, 2));
    let start = all.start.len();
    let found = rows.page(
        Family::Mailbox,
        &all.after(message(space, account, id, after)),
        limit,
    )?;
    let keys = found
        .iter()
        .map(|(key, _)| Bytes::copy_from_slice(&key[start..]));
    Ok(keys.collect())
}

#[cfg(test)]
mod tests {
    use postino_types::ShardId;

    use super::super::encode;
    use super::*;

    #[test]
    fn the_rows_are_golden() {
        let space = Space::new(ShardId::new(1), 1);
        let prefix = b"\0\0\0\0\0\0\0\x07\xa0\0\0\0\0\0\0\0\x09";
        for (key, end) in [
            (folder(space, 7, 9), &b"\x01"[..]),
            (message(space, 7, 9, b"k"), &b"\x02k"[..]),
        ] {
            assert_eq!(key.into_vec()[8..], [&prefix[..], end].concat()[..]);
        }
        assert_eq!(&encode(&FolderRow { generation: 3 })[..], b"\x01\x08\x03");
    }
}
