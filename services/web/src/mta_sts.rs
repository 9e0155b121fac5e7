//! The MTA-STS policy (RFC 8461 section 3.2).

use crate::config::{MtaStsConfig, MtaStsMode};

/// The policy of all hosted domains.
#[derive(Debug, Clone)]
pub(crate) struct Policy {
    /// The file.
    pub(crate) text: String,
    /// The patterns that restrict senders.
    pub(crate) mx: Vec<String>,
}

impl Policy {
    pub(crate) fn new(config: &MtaStsConfig, hostname: &str) -> Self {
        let mut mx: Vec<String> = config.mx.iter().map(|mx| mx.to_ascii_lowercase()).collect();
        if mx.is_empty() {
            mx.push(hostname.to_owned());
        }
        let mode = match config.mode {
            MtaStsMode::Enforce => "enforce",
            MtaStsMode::Testing => "testing",
            MtaStsMode::None => "none",
        };
        let mut text = format!("version: STSv1\r\nmode: {mode}\r\n");
        text.extend(mx.iter().map(|mx| format!("mx: {mx}\r\n")));
        text += &format!("max_age: {}\r\n", config.max_age.get().as_secs());
        if config.mode == MtaStsMode::None {
            mx.clear();
        }
        Self { text, mx }
    }

    /// The id in the TXT record. It changes when the policy does, and only then.
    pub(crate) fn id(&self) -> String {
        blake3::hash(self.text.as_bytes()).to_hex()[..16].to_owned()
    }
}
