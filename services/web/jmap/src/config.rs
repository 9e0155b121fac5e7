//! Section `[jmap]`.

use postino_config::ByteSize;
use serde::{Deserialize, Serialize};

/// Section `[jmap]`: JMAP and web mail in an access process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JmapConfig {
    /// Memory for the indexes of active accounts; the least recently used are dropped first. An email
    /// takes about 160 bytes, 400 while its account loads, and 250 more after a sort by a header. The
    /// index in use stays even if it is larger.
    pub index_memory: ByteSize,
}

impl Default for JmapConfig {
    fn default() -> Self {
        Self {
            index_memory: ByteSize::mib(256),
        }
    }
}
