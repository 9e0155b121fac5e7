//! Settings of the store's client.

use postino_config::{ByteSize, Duration, SettingError};
use serde::{Deserialize, Serialize};

/// Section `[store_client]`: connections from other roles to the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StoreClientConfig {
    /// Endpoints of store nodes, http://HOST:PORT. One reachable node is enough to discover the
    /// others.
    pub endpoints: Vec<String>,
    /// Timeout for a call, including retries.
    pub call_timeout: Duration,
    /// Timeout for one attempt of a call that can be retried.
    pub attempt_timeout: Duration,
    /// Timeout for a change to messages, which may affect many of them.
    pub change_timeout: Duration,
    /// Timeout for passing a large message to the store, counted from its last byte or for the
    /// whole transfer.
    pub upload_timeout: Duration,
    /// Timeout between parts of a streamed response from the store.
    pub read_timeout: Duration,
    /// Timeout for a silent change stream. The store sends a keepalive every 2 s.
    pub watch_timeout: Duration,
    /// Messages up to this size are buffered until they are accepted, so that the upload can be
    /// retried after a leader change. Larger ones are streamed once.
    pub replay_limit: ByteSize,
    /// Maximum age of the cached list of shards and leaders.
    pub topology_refresh: Duration,
    /// How long cached directory lookups are used before shard 0 is asked for changes; at most 1s.
    pub directory_ttl: Duration,
    /// Maximum number of cached directory lookups. A large alias counts as several.
    pub directory_entries: u64,
}

impl Default for StoreClientConfig {
    fn default() -> Self {
        Self {
            endpoints: Vec::new(),
            call_timeout: Duration::secs(10),
            attempt_timeout: Duration::secs(4),
            change_timeout: Duration::secs(150),
            upload_timeout: Duration::secs(120),
            read_timeout: Duration::secs(30),
            watch_timeout: Duration::secs(5),
            replay_limit: ByteSize::kib(256),
            topology_refresh: Duration::secs(5),
            directory_ttl: Duration::millis(900),
            directory_entries: 100_000,
        }
    }
}

impl StoreClientConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let zero = Duration::default();
        let rules = [
            (self.attempt_timeout > zero, "attempt_timeout must not be 0"),
            (
                self.attempt_timeout <= self.call_timeout,
                "attempt_timeout must be at most call_timeout",
            ),
            (self.upload_timeout > zero, "upload_timeout must not be 0"),
            (self.read_timeout > zero, "read_timeout must not be 0"),
            // The store gives a sign of life every 2 s.
            (
                self.watch_timeout > Duration::secs(2),
                "watch_timeout must exceed 2s",
            ),
            (
                self.topology_refresh > zero,
                "topology_refresh must not be 0",
            ),
            // Every process may use what the directory said for 1 s at most.
            (
                self.directory_ttl <= Duration::secs(1),
                "directory_ttl must be at most 1s",
            ),
        ];
        postino_config::check("store_client", &rules)
    }
}
