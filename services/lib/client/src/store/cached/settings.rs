//! Settings for outages of the directory.

use postino_config::Duration;
use serde::{Deserialize, Serialize};

/// Section `[directory]`: mail and logins while shard 0 has no quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct DirectoryConfig {
    /// While shard 0 has no quorum, known accounts are served from a replica that was current at most
    /// this long ago; 0s: never.
    pub stale_limit: Duration,
}

impl Default for DirectoryConfig {
    fn default() -> Self {
        Self {
            stale_limit: Duration::secs(3600),
        }
    }
}
