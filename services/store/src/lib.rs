//! The replicated store: mailboxes, spool and directory, in Raft groups on RocksDB.
//!
//! This crate has the background jobs (`lead`) and the wiring (`service`). The
//! layers below it are crates of their own, bottom first: `postino-store-db`, `-raft`, `-state`,
//! `-cluster`, `-placement`, `-request`, `-packs` and `-archive`, then the service groups `-search`, `-filter`, `-identity`,
//! `-directory`, `-spool`, `-mailbox` and `-admin`. They are internal; the public API is what this crate exports.
//!
//! How a call travels: a service checks it and proposes a command to the group of its shard; [`raft`]
//! has it on disk at a quorum; the state's `apply` changes the rows of the shard in [`db`]; the answer
//! goes back, and `notify` tells the watchers. Reads pass a barrier and look at a snapshot. [`backup`]
//! takes all shards out as files, and in again.

mod census;
mod encryption;
mod extract;
mod lead;
mod metrics;
mod quota_warning;
mod reaper;
mod scrub;
mod service;
mod standby;
mod start;
mod store;
#[cfg(test)]
mod tests;
mod upkeep;
mod worklist;

pub use postino_seal::{EncryptionConfig, Keyring};
pub use postino_store_admin_console::AdminConsole;
pub use postino_store_archive::ArchiveConfig;
pub use postino_store_cluster::BalancerConfig;
pub use postino_store_cluster::config::{
    BodiesConfig, DatabaseConfig, PlacementConfig, RaftConfig, RecoveryConfig, StoreConfig,
    TrackingConfig, UpgradeConfig,
};
pub use postino_store_collections::RecipientLimits;
pub use postino_store_packs::ObjectStorageConfig;
pub use postino_store_spool::tracking::terms::finds_recipient;
pub use postino_store_state::levels::{Levels, SERVING as SERVING_LEVEL};
pub use quota_warning::QuotaConfig;
pub use start::{StartError, StartOptions};
pub use store::{Readiness, Store, StoreError};

/// Backups: all shards as files, and files as the shards of a new cluster.
pub mod backup {
    pub use crate::extract::{
        Content, Contents, FormerDirectory, LaterAccount, LaterMail, Originals, SavedAccount,
        SavedCollection, SavedHistory, SavedMailbox, SavedTargets,
    };
    pub use postino_store_cluster::backup::{
        BackupError, BadObject, Listed, Location, Manifest, ObjectCheck, Objects, Opened, Page,
        PromoteOptions, Promoted, Pruning, RENEWING, Renewed, Restored, Retention, RewindOptions,
        RewindReport, SalvageReport, Series, ShardEnd, ShardFile, ShardOrigin, ShardReader, Skip,
        Skipped, Source, State, Summary, Tell, Told, bases, cancel_promotion, check_nodes,
        check_objects, create, expired, histories, list, log, own_backups, promote, prune, renew,
        replay_former, restore, rewind, salvage, verify,
    };
    pub use postino_store_state::apply::mend::{Finding, Findings, Later, LostMessage, Purges};
    pub use postino_store_state::model::recovery::KeptRow;
}

/// Forming a cluster, and a node's part in it.
pub mod cluster {
    pub use postino_store_cluster::{
        Cluster, ClusterError, ClusterParts, Gate, NodeIds, RestoreError, form, is_loopback,
        status_of,
    };
}

/// The RocksDB database that all shards of a node share.
pub mod db {
    pub use postino_store_db::{
        Db, DbError, DbSettings, Direction, Disk, Family, Key, KeyError, KeyRange, LentRow,
        NewGeneration, Read, Room, RoomSettings, RoomWatch, Row, Scan, Snapshot, SortedFile,
        SortedFiles, Space, WriteBatch,
    };
}

/// The replicated log: one Raft group per shard.
pub mod raft {
    pub use postino_store_raft::{
        Applied, ApplyHalt, BodyRef, CommittedCommand, CommittedEntry, CounterSnapshot, Counters,
        Exchange, Exchanged, Group, GroupStatus, Leadership, Machine, MemberProgress,
        MembershipError, NodeAddress, Progress, Proposal, ProposeError, RaftError, RaftNode,
        RaftService, RaftSettings, ReadError, quiet_log_filter,
    };
}
