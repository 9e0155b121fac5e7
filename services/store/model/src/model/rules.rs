//! Mail flow rules on shard 0, from feature level 10.
//!
//! | key                   | value                                               |
//! |-----------------------|-----------------------------------------------------|
//! | Directory 148, domain | [`RuleList`]; the empty domain has the global rules |
//!
//! A scope without rules has no row. Accounts and groups are stored by id, so their changes rewrite no rule.

use postino_proto::store::v1::RuleList;
use postino_store_db::{DbError, Family, Key, Space};

use super::{Range, Rows};

pub const RULES: u8 = 148;

/// The key of a scope.
pub fn key(space: Space, domain: &str) -> Key {
    space.key().u8(RULES).text(domain)
}

/// All scopes: the global one, then the domains by name.
pub fn all(space: Space) -> Range {
    Range::prefix(space.key().u8(RULES))
}

/// The rules of a scope.
pub fn of(rows: &impl Rows, space: Space, domain: &str) -> Result<RuleList, DbError> {
    let row: Option<RuleList> = rows.row(Family::Directory, key(space, domain))?;
    Ok(row.unwrap_or_default())
}

/// Whether any scope has rules.
pub fn in_use(rows: &impl Rows, space: Space) -> Result<bool, DbError> {
    Ok(rows.head(Family::Directory, &all(space))?.is_some())
}
