//! Section `[reports]`.

use postino_types::EmailAddress;
use serde::{Deserialize, Serialize};

use crate::{Duration, SettingError};

/// Section `[reports]`: the aggregate reports that this system sends. Receiving needs no setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReportsConfig {
    /// Whether DMARC aggregate reports (RFC 7489) are sent to domains that request them.
    pub send_dmarc: bool,
    /// Whether TLS reports (RFC 8460) are sent to domains that request them.
    pub send_tls: bool,
    /// The From address of reports; required for sending. Its domain needs an active DKIM key.
    pub from: String,
    /// The period that a report covers; other than one day for tests only.
    pub interval: Duration,
}

impl Default for ReportsConfig {
    fn default() -> Self {
        Self {
            send_dmarc: false,
            send_tls: false,
            from: String::new(),
            interval: Duration::secs(86_400),
        }
    }
}

impl ReportsConfig {
    /// The From address; `None` if no reports are sent.
    pub fn sender(&self) -> Option<EmailAddress> {
        let address: EmailAddress = self.from.parse().ok()?;
        let is_usable = !address.needs_smtputf8() && !address.domain().is_literal();
        (is_usable && (self.send_dmarc || self.send_tls)).then_some(address)
    }

    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [
            (
                self.sender().is_some() || !(self.send_dmarc || self.send_tls),
                "from must be an ASCII address, such as postmaster@example.org, to send reports",
            ),
            (
                (Duration::secs(1)..=Duration::secs(86_400)).contains(&self.interval),
                "interval must be between 1s and 1d",
            ),
        ];
        crate::check("reports", &rules)
    }
}
