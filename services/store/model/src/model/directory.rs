//! Rows of the control group.
//!
//! | key                                 | value                                          |
//! |-------------------------------------|------------------------------------------------|
//! | Directory 1, domain                 | [`DomainRow`]                                  |
//! | Directory 2, domain, local part     | [`AddressRow`]: an account or an alias         |
//! | Directory 3, account                | [`AccountRow`]                                 |
//! | Directory 4, shard                  | how many accounts it has                       |
//! | Directory 5, account                | nothing: an account that is being made, removed or moved |
//! | Directory 6                         | [`ControlRow`]                                 |
//! | Directory 7, node                   | [`NodeRow`]                                    |
//! | Directory 8, shard                  | [`ReplicasRow`]                                |
//! | Directory 9, shard                  | [`MoveRow`]: a replica that is moving          |
//! | Directory 10, time, number          | `postino.admin.v1.AuditEvent`, never changed   |
//! | Directory 11, 12                    | see `records`                                  |
//! | Directory 20 to 24                  | see `tracking` and `term_index`                |
//! | Directory 80, 81                    | see `names`                                    |
//! | Directory 146, 147                  | see `organisations`                            |
//! | Directory 200                       | see `grants`                                   |
//! | Directory 202, 203                  | see `aliases`                                  |
//! | Directory 210, 211                  | see `apply::directory::bulk_audit`             |
//! | Directory 230 to 235                | see `account_status`                           |
//!
//! Domains and local parts are folded; an empty local part is the domain's catch-all. One row per
//! address, so that no address is both account and alias.

use postino_proto::store::v1::{AccountMove, Credential, Forward, NodeState};
use postino_store_db::{DbError, Family, Key, Space};

use super::{Flow, Range, Rows, decode, last_u32, last_u64};

pub const DOMAIN: u8 = 1;
pub const ADDRESS: u8 = 2;
pub const ACCOUNT: u8 = 3;
pub const LOAD: u8 = 4;
pub const SAGA: u8 = 5;
pub const CONTROL: u8 = 6;
pub const NODE: u8 = 7;
pub const REPLICAS: u8 = 8;
pub const MOVE: u8 = 9;
pub const AUDIT: u8 = 10;
pub const BULK_COUNTS: u8 = 210;
pub const BULK_RECORD: u8 = 211;

/// A domain of ours.
#[derive(Clone, PartialEq, prost::Message)]
pub struct DomainRow {
    #[prost(uint64, tag = "1")]
    pub addresses: u64,
    /// The domain that this one is an alias of; empty if none.
    #[prost(string, tag = "2")]
    pub alias_of: String,
    /// How many domains are aliases of this one.
    #[prost(uint64, tag = "3")]
    pub alias_domains: u64,
    /// Its new accounts begin suspended.
    #[prost(bool, tag = "4")]
    pub suspended: bool,
}

/// What an address stands for.
#[derive(Clone, PartialEq, prost::Message)]
pub struct AddressRow {
    /// 0: this is an alias.
    #[prost(uint64, tag = "1")]
    pub account: u64,
    #[prost(string, repeated, tag = "2")]
    pub targets: Vec<String>,
    /// As it was given.
    #[prost(string, tag = "3")]
    pub address: String,
    /// Where an account forwards its mail.
    #[prost(message, optional, tag = "4")]
    pub forward: Option<Forward>,
    /// An import has listed the alias. Feature level 14.
    #[prost(bool, tag = "5")]
    pub imported: bool,
}

/// Where an account lives.
#[derive(Clone, PartialEq, prost::Message)]
pub struct AccountRow {
    #[prost(string, tag = "1")]
    pub address: String,
    #[prost(string, tag = "2")]
    pub domain: String,
    #[prost(string, tag = "3")]
    pub local_part: String,
    #[prost(uint32, tag = "4")]
    pub shard: u32,
    /// `AccountState`.
    #[prost(int32, tag = "5")]
    pub state: i32,
    /// Only while it is being made: its shard keeps it from then on.
    #[prost(message, optional, tag = "6")]
    pub credential: Option<Credential>,
    #[prost(uint64, tag = "7")]
    pub quota_octets: u64,
    #[prost(uint64, tag = "8")]
    pub quota_messages: u64,
    /// While it moves to another shard.
    #[prost(message, optional, tag = "9")]
    pub moving: Option<AccountMove>,
    #[prost(bool, tag = "10")]
    pub disabled: bool,
}

/// The control group's counters, and what the cluster knows of itself.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ControlRow {
    #[prost(uint64, tag = "1")]
    pub last_account: u64,
    #[prost(uint64, tag = "2")]
    pub last_node: u64,
    /// Of moves of accounts.
    #[prost(uint64, tag = "3")]
    pub last_account_move: u64,
    /// When the last backup was taken, Unix milliseconds; 0: never.
    #[prost(uint64, tag = "4")]
    pub backup_ms: u64,
    /// Of records of the audit log.
    #[prost(uint64, tag = "5")]
    pub last_audit: u64,
    /// The highest UIDVALIDITY of accounts that were removed. New accounts have higher ones, since any
    /// of them may have the address of one that clients remember (RFC 9051 section 2.3.1.1).
    #[prost(uint32, tag = "6")]
    pub last_uid_validity: u32,
    /// No record of the audit log is older, Unix milliseconds.
    #[prost(uint64, tag = "7")]
    pub first_audit_ms: u64,
}

/// A node that was given an id. Its row stays when it is removed: an id is never used again.
#[derive(Clone, PartialEq, prost::Message)]
pub struct NodeRow {
    #[prost(string, tag = "1")]
    pub endpoint: String,
    #[prost(string, tag = "2")]
    pub zone: String,
    /// `NodeState`. Unspecified in the rows of the first version, which only had active nodes.
    #[prost(int32, tag = "3")]
    pub state: i32,
    /// The node that came to this one's endpoint later, and takes its place while this one is silent; 0:
    /// none. A node that drains has one only if that is why.
    #[prost(uint64, tag = "4")]
    pub replaced_by: u64,
}

impl NodeRow {
    /// The state, of a row of any version.
    pub fn standing(&self) -> NodeState {
        match NodeState::try_from(self.state) {
            Ok(NodeState::Unspecified) | Err(_) => NodeState::Active,
            Ok(state) => state,
        }
    }

    /// Whether another node may take its place: not if it goes by command.
    pub fn is_replaceable(&self) -> bool {
        match self.standing() {
            NodeState::Removed => false,
            NodeState::Draining => self.replaced_by != 0,
            _ => true,
        }
    }
}

/// The members of a shard, as its leader last reported them.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ReplicasRow {
    /// Where in the shard's log this membership stands.
    #[prost(uint64, tag = "1")]
    pub membership_index: u64,
    #[prost(uint64, repeated, tag = "2")]
    pub voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "3")]
    pub learners: Vec<u64>,
}

impl ReplicasRow {
    /// Whether a node holds a replica.
    pub fn has(&self, node: u64) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }
}

/// A replica that is moving.
#[derive(Clone, PartialEq, prost::Message)]
pub struct MoveRow {
    /// The log index that began it.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// 0: the shard gets one more.
    #[prost(uint64, tag = "2")]
    pub from: u64,
    /// 0: the shard gets one less.
    #[prost(uint64, tag = "3")]
    pub to: u64,
    #[prost(uint64, tag = "4")]
    pub started_ms: u64,
    /// `MoveCause`.
    #[prost(int32, tag = "5")]
    pub cause: i32,
}

impl MoveRow {
    /// Whether the replica comes from a node, or goes to it.
    pub fn concerns(&self, node: u64) -> bool {
        self.from == node || self.to == node
    }
}

pub fn domain(space: Space, domain: &str) -> Key {
    space.key().u8(DOMAIN).text(domain)
}

pub fn domains(space: Space) -> Range {
    Range::prefix(space.key().u8(DOMAIN))
}

/// The domain of a key that [`domain`] made.
pub fn parse_domain(space: Space, key: &[u8]) -> Result<String, DbError> {
    let start = space.key().u8(DOMAIN).as_slice().len();
    let text = key.get(start..key.len().saturating_sub(1));
    let text = text.and_then(|name| std::str::from_utf8(name).ok());
    text.map(str::to_owned)
        .ok_or_else(|| DbError::corrupt("a domain in a key"))
}

pub fn address(space: Space, domain: &str, local_part: &str) -> Key {
    space.key().u8(ADDRESS).text(domain).text(local_part)
}

pub fn addresses(space: Space) -> Range {
    Range::prefix(space.key().u8(ADDRESS))
}

pub fn addresses_of(space: Space, domain: &str) -> Range {
    Range::prefix(space.key().u8(ADDRESS).text(domain))
}

pub fn account(space: Space, account: u64) -> Key {
    space.key().u8(ACCOUNT).u64(account)
}

/// All accounts, the oldest first.
pub fn accounts(space: Space) -> Range {
    Range::prefix(space.key().u8(ACCOUNT))
}

pub fn load(space: Space, shard: u32) -> Key {
    space.key().u8(LOAD).u32(shard)
}

pub fn saga(space: Space, account: u64) -> Key {
    space.key().u8(SAGA).u64(account)
}

pub fn sagas(space: Space) -> Range {
    Range::prefix(space.key().u8(SAGA))
}

pub fn control(space: Space) -> Key {
    space.key().u8(CONTROL)
}

pub fn node(space: Space, node: u64) -> Key {
    space.key().u8(NODE).u64(node)
}

pub fn nodes(space: Space) -> Range {
    Range::prefix(space.key().u8(NODE))
}

pub fn replicas(space: Space, shard: u32) -> Key {
    space.key().u8(REPLICAS).u32(shard)
}

pub(crate) fn replicas_all(space: Space) -> Range {
    Range::prefix(space.key().u8(REPLICAS))
}

pub fn moving(space: Space, shard: u32) -> Key {
    space.key().u8(MOVE).u32(shard)
}

pub(crate) fn moving_all(space: Space) -> Range {
    Range::prefix(space.key().u8(MOVE))
}

/// A record of the audit log. Records lie in the order of their numbers.
pub fn audit(space: Space, at_ms: u64, number: u64) -> Key {
    space.key().u8(AUDIT).u64(at_ms).u64(number)
}

/// The audit log, the oldest record first.
pub fn audits(space: Space) -> Range {
    Range::prefix(space.key().u8(AUDIT))
}

/// Time and number of a key that [`audit`] made.
pub fn parse_audit(key: &[u8]) -> Result<(u64, u64), DbError> {
    let number = last_u64(key)?;
    let at_ms = last_u64(&key[..key.len().saturating_sub(8)])?;
    Ok((at_ms, number))
}

/// Every node that ever had an id, in order.
pub fn all_nodes(rows: &impl Rows, space: Space) -> Result<Vec<(u64, NodeRow)>, DbError> {
    all(rows, &nodes(space), last_u64)
}

/// The members of every shard that reported, in order.
pub fn all_replicas(rows: &impl Rows, space: Space) -> Result<Vec<(u32, ReplicasRow)>, DbError> {
    all(rows, &replicas_all(space), last_u32)
}

/// Every move under way, by shard.
pub fn all_moves(rows: &impl Rows, space: Space) -> Result<Vec<(u32, MoveRow)>, DbError> {
    all(rows, &moving_all(space), last_u32)
}

fn all<I, M: prost::Message + Default>(
    rows: &impl Rows,
    range: &Range,
    id: fn(&[u8]) -> Result<I, DbError>,
) -> Result<Vec<(I, M)>, DbError> {
    let mut found = Vec::new();
    rows.visit(Family::Directory, range, &mut |key, value| {
        found.push((id(key)?, decode(bytes::Bytes::copy_from_slice(value))?));
        Ok(Flow::Continue(()))
    })?;
    Ok(found)
}

/// What stands under an address.
pub fn find_address(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    local_part: &str,
) -> Result<Option<AddressRow>, DbError> {
    rows.row(Family::Directory, address(space, domain, local_part))
}

/// An account's entry.
pub fn find_account(
    rows: &impl Rows,
    space: Space,
    id: u64,
) -> Result<Option<AccountRow>, DbError> {
    rows.row(Family::Directory, account(space, id))
}

/// How many accounts a shard has.
pub fn find_load(rows: &impl Rows, space: Space, shard: u32) -> Result<u64, DbError> {
    let row = rows.get(Family::Directory, load(space, shard))?;
    row.map_or(Ok(0), |row| last_u64(&row))
}
