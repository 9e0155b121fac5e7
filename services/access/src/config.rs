//! Section `[access]`.

use ipnet::IpNet;
use postino_config::{ByteSize, Duration, SettingError, loopback};
use postino_net::LetterMemory;
use serde::{Deserialize, Serialize};

use crate::imap::ImapConfig;
use crate::page::PageConfig;
use crate::pop3::Pop3Config;
use crate::training::TrainingConfig;

/// Section `[access]`: how users get at their mail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessConfig {
    /// Memory for all messages that clients append; beside it, those of up to 32 KiB share 128 MiB, so that
    /// small ones pass. A message for which none is left may come again later. One network may take half of
    /// what the others leave; those of `access.rates.exempt` may take all.
    pub letter_memory: ByteSize,
    /// How long IMAP and POP3 go on, at most, for somebody whose password has been changed or revoked. Each
    /// connection that is in use asks the store so often.
    pub login_recheck: Duration,
    /// IMAP.
    pub imap: ImapConfig,
    /// POP3.
    pub pop3: Pop3Config,
    /// The page for users.
    pub page: PageConfig,
    /// How often clients may come.
    pub rates: AccessRatesConfig,
    /// Spam training.
    pub training: TrainingConfig,
}

/// Section `[access.rates]`: how often clients may come per minute, to each process; as often at once.
/// Whoever comes more often is told to come back. 0: any number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessRatesConfig {
    /// Connections of one network, to all ports together: an IPv4 address, or an IPv6 /64.
    pub network_connections: u32,
    /// Requests of one network for the page, and as many to the web listener.
    pub network_requests: u32,
    /// Networks that may come as often as they like, such as that of a webmail.
    pub exempt: Vec<IpNet>,
}

impl Default for AccessConfig {
    fn default() -> Self {
        Self {
            // As much as ingress has.
            letter_memory: ByteSize::mib(256),
            login_recheck: Duration::secs(10),
            imap: ImapConfig::default(),
            pop3: Pop3Config::default(),
            page: PageConfig::default(),
            rates: AccessRatesConfig::default(),
            training: TrainingConfig::default(),
        }
    }
}

impl Default for AccessRatesConfig {
    fn default() -> Self {
        Self {
            // A thousand a second: those of a webmail, or of everybody behind one address when a pod ends.
            network_connections: 60_000,
            // People fill in forms.
            network_requests: 600,
            exempt: loopback(),
        }
    }
}

impl AccessConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [(
            self.letter_memory >= LetterMemory::LEAST,
            "letter_memory must be 32 MiB at least",
        )];
        postino_config::check("access", &rules)?;
        self.imap.check()?;
        self.pop3.check()?;
        self.training.check()?;
        self.page.check()
    }
}
