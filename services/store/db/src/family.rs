//! The column families: what each holds, and how RocksDB is to treat it.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DBCompactionStyle, DBCompressionType, Options,
    UniversalCompactOptions,
};

use super::arrival::{CONTENTS, LINKS};

/// The kinds of rows, each stored the way it is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Family {
    /// The node itself: its identity, the generations of its shards.
    Meta,
    /// Raft's own state: votes, purge floors, how far a shard has applied.
    Raft,
    /// Log entries without their bodies.
    Log,
    /// Mail bodies and chunks, under the log index that brought them.
    Bodies,
    /// Domains, aliases, accounts, nodes.
    Directory,
    /// The delivery queue: envelopes, recipients, leases.
    Spool,
    /// Mailbox rows and the small row of each message.
    Mailbox,
    /// Immutable email records: ENVELOPE, BODYSTRUCTURE, part offsets.
    Email,
    /// The modseq index, the change log, tombstones.
    Change,
    /// Which deliveries have been filed.
    Dedupe,
}

/// The eighths, which hold the bodies below feature level 12. Their names must never change. RocksDB merges
/// the files of one at a time, and needs as much room as they have, without asking whether there is any.
pub(super) const BODIES: [&str; 8] = [
    "bodies-0", "bodies-1", "bodies-2", "bodies-3", "bodies-4", "bodies-5", "bodies-6", "bodies-7",
];

/// The last level of a family with levels. It holds most of the rows.
pub(super) const LAST_LEVEL: i32 = 6;

/// Bytes of the last level that one compaction normally rewrites at most. RocksDB cuts new files so that
/// they overlap half of this, and compacts level 0 into a last level of up to this size.
pub(super) const COMPACTION: u64 = 256 << 20;

/// How a family's files are laid out.
enum Layout {
    /// Rows that change and are looked up: levels.
    Rows,
    /// Rows that rise with the log index and are written once. Levels would
    /// rewrite the lower level of every shard with each flush, since each flush
    /// spans all shards; tiers rewrite a byte once many files lie side by side.
    Journal,
}

impl Family {
    /// Every family.
    pub const ALL: [Self; 10] = [
        Self::Meta,
        Self::Raft,
        Self::Log,
        Self::Bodies,
        Self::Directory,
        Self::Spool,
        Self::Mailbox,
        Self::Email,
        Self::Change,
        Self::Dedupe,
    ];

    /// Those that hold a shard's state: what apply writes, and replicas agree on.
    pub const STATE: [Self; 6] = [
        Self::Directory,
        Self::Spool,
        Self::Mailbox,
        Self::Email,
        Self::Change,
        Self::Dedupe,
    ];

    /// The family of this name.
    pub fn by_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|family| family.name() == name)
    }

    /// Its name in snapshots and backups, and on disk but for [`BODIES`]; it must never change.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Raft => "raft",
            Self::Log => "log",
            Self::Bodies => "bodies",
            Self::Directory => "directory",
            Self::Spool => "spool",
            Self::Mailbox => "mailbox",
            Self::Email => "email",
            Self::Change => "change",
            Self::Dedupe => "dedupe",
        }
    }

    /// The column family of RocksDB that a row lies in. For bodies it is the eighth, which changes after
    /// every 16 entries of their log, so that all are equally large, whoever gets the mail.
    pub(super) fn column(self, key: &[u8]) -> &'static str {
        match self {
            Self::Bodies => {
                // Shard, generation and index come first.
                let index = key.get(15).copied().unwrap_or(0);
                BODIES[usize::from(index / 16) % BODIES.len()]
            }
            _ => self.name(),
        }
    }

    /// All column families of RocksDB that its rows may lie in.
    pub(super) fn columns(self) -> Vec<&'static str> {
        match self {
            Self::Bodies => [&BODIES[..], &[LINKS, CONTENTS]].concat(),
            _ => vec![self.name()],
        }
    }

    const fn layout(self) -> Layout {
        match self {
            Self::Log | Self::Bodies => Layout::Journal,
            _ => Layout::Rows,
        }
    }

    /// Whether RocksDB compacts a part of a column family at a time, and never all of it.
    pub(super) const fn has_levels(self) -> bool {
        matches!(self.layout(), Layout::Rows)
    }

    /// How much a memory table of a column family may hold, in bytes. The sum over
    /// all is bounded by [`DbSettings::write_buffer`]: larger ones of bodies would
    /// not get full.
    const fn memory_table(self) -> usize {
        match self {
            Self::Bodies => 7 << 20,
            Self::Meta | Self::Raft | Self::Directory => 2 << 20,
            _ => 16 << 20,
        }
    }

    /// The memory tables of one column family at which RocksDB stops all writes. Uploads wait before
    /// bodies reach it: see [`FLUSH_BACKLOG`].
    const fn memory_tables(self) -> i32 {
        match self {
            Self::Bodies => 8,
            _ => 3,
        }
    }

    /// Files of a journal's column family that lie side by side when some are merged. Bodies are nearly all
    /// that a store writes: the more files of them there may be, the fewer times each is written again.
    pub(super) const fn merge_at(self) -> u8 {
        match self {
            // An eighth gets its turn with the next file, at which RocksDB is certain to merge some.
            Self::Bodies => 47,
            _ => 8,
        }
    }

    const fn block_size(self) -> usize {
        match self {
            Self::Bodies => 32 << 10,
            Self::Email | Self::Log => 16 << 10,
            _ => 8 << 10,
        }
    }

    /// Apply writes the rows of a shard in order. With a hint for each shard, the memory table searches
    /// from the previous row instead of from its top.
    fn base_options(self) -> Options {
        let mut options = Options::default();
        if !matches!(self, Self::Mailbox | Self::Email | Self::Change) {
            return options;
        }
        // The crate has no setter for this option.
        let hints = "memtable_insert_with_hint_prefix_extractor=capped:8";
        let options = options.get_options_from_string(hints);
        options.expect("the linked RocksDB knows this option")
    }

    pub(super) fn options(self, cache: &Cache) -> Options {
        let mut table = table(cache, self.block_size());
        // A row is looked for in many files, and in a journal most have others around its key.
        table.set_bloom_filter(10.0, false);

        let mut options = self.base_options();
        options.set_write_buffer_size(self.memory_table());
        if matches!(
            self,
            Self::Bodies | Self::Mailbox | Self::Email | Self::Dedupe
        ) {
            // Most rows that are looked up are in a file or nowhere: a filter spares the search in memory.
            options.set_memtable_whole_key_filtering(true);
            options.set_memtable_prefix_bloom_ratio(0.01);
        }
        options.set_max_write_buffer_number(self.memory_tables());
        options.set_compression_type(DBCompressionType::Lz4);
        match self.layout() {
            Layout::Rows => {
                options.set_level_compaction_dynamic_level_bytes(true);
                options.set_max_compaction_bytes(COMPACTION / 2);
                options.set_bottommost_compression_type(DBCompressionType::Zstd);
            }
            Layout::Journal => {
                let mut tiers = UniversalCompactOptions::default();
                tiers.set_min_merge_width(4);
                // With more at once, files that were merged before would come along too often.
                tiers.set_max_merge_width(24);
                // Old bodies that nobody refers to any more may wait: rewriting
                // the whole family to reclaim them costs more than the space.
                tiers.set_max_size_amplification_percent(400);
                options.set_compaction_style(DBCompactionStyle::Universal);
                options.set_universal_compaction_options(&tiers);
                options.set_level_zero_file_num_compaction_trigger(self.merge_at().into());
            }
        }
        // A stall stops every shard, while more files only slow reads a little.
        options.set_level_zero_slowdown_writes_trigger(96);
        options.set_level_zero_stop_writes_trigger(144);
        if self == Self::Bodies {
            for_bodies(&mut options);
        }
        options.set_block_based_table_factory(&table);
        options
    }

    /// Turns compression off where sealed values fill the blocks. Small rows still gain by it.
    pub(super) fn expect_ciphertext(self, options: &mut Options) {
        if matches!(self, Self::Bodies | Self::Log | Self::Email) {
            options.set_compression_type(DBCompressionType::None);
            options.set_bottommost_compression_type(DBCompressionType::None);
        }
    }
}

/// The property that counts the memory tables that wait for a flush.
pub(super) const FULL_TABLES: &str = "rocksdb.num-immutable-mem-table";
/// The full memory tables of all eighths from which uploads wait for a flush.
pub(super) const FLUSH_BACKLOG: u64 = 6;

/// Whether files are merged in the background.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Merging {
    Automatic,
    /// For an overlay, and for tests that must know which files there are.
    Never,
}

/// Bytes of a memory table of an eighth, which grows with a `write_buffer` above the default. A flush takes
/// about seven syncs, whatever its size.
pub(super) fn body_table(write_buffer: usize) -> usize {
    Family::Bodies.memory_table().max(write_buffer / 64 * 7)
}

/// The format of table files, without a filter.
pub(super) fn table(cache: &Cache, block_size: usize) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    // Index and filter blocks count towards the cache, or memory would grow with the data.
    table.set_cache_index_and_filter_blocks(true);
    table.set_cache_index_and_filter_blocks_with_high_priority(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // In small parts, of which a lookup needs one: whole ones grow with the file, to megabytes, and
    // would push each other out.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_metadata_block_size(4 << 10);
    table.set_pin_top_level_index_and_filter(true);
    table.set_block_size(block_size);
    table.set_format_version(5);
    table
}

/// Files of bodies are never rewritten for their age, and their number never stalls writes.
pub(super) fn for_bodies(options: &mut Options) {
    options.set_ttl(0);
    options.set_periodic_compaction_seconds(0);
    options.set_level_zero_slowdown_writes_trigger(1 << 20);
    options.set_level_zero_stop_writes_trigger(1 << 20);
    // With 0, RocksDB also uses all compaction threads before any family has fallen behind.
    options.set_soft_pending_compaction_bytes_limit(0);
    options.set_hard_pending_compaction_bytes_limit(0);
}
