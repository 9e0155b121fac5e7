//! Section `[access.training]`.

use postino_config::{SecretRef, SettingError};
use postino_rspamd::Endpoint;
use serde::{Deserialize, Serialize};

/// Section `[access.training]`: rspamd learns from messages that users move into or out of Junk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TrainingConfig {
    /// The URL of rspamd's controller worker, such as "http://localhost:11334". Unset: no training.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<Endpoint>,
    /// The controller's password: "file:PATH" or "env:NAME". It is read for each request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<SecretRef>,
}

impl TrainingConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [(
            self.password.is_none() || self.url.is_some(),
            "url must be set if password is",
        )];
        postino_config::check("access.training", &rules)
    }
}
