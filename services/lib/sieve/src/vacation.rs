//! When an automatic reply may be sent (RFC 5230, RFC 3834).

use postino_message::{AddressItem, Field, addresses, fields};
use postino_types::EmailAddress;

use crate::outcome::key;
use crate::{Environment, Key, Message};

/// An out-of-office reply. [`Vacation::compose`] writes the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vacation {
    /// Identifies the response: a sender gets each response once per period.
    pub handle: String,
    /// The period. With 0, every message is answered.
    pub seconds: u64,
    /// The subject; by default `Auto: ` and the original subject.
    pub subject: Option<String>,
    /// The address in `:from`. The caller decides whether the account may use it.
    pub from: Option<EmailAddress>,
    /// The display name in `:from`.
    pub from_name: Option<String>,
    /// Further addresses of the user, from `:addresses`.
    pub addresses: Vec<String>,
    /// The content.
    pub body: ReplyBody,
}

/// The content of a reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplyBody {
    /// Plain text.
    Text(String),
    /// A MIME entity with its header. Only its `Content-*` fields are used.
    Mime(String),
    /// HTML, with a plain text alternative that is derived from it if missing.
    Html {
        /// The plain text.
        text: Option<String>,
        /// The HTML.
        html: String,
    },
}

/// Why a message gets no automatic reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Suppressed {
    /// The reverse path is null or invalid.
    #[error("the message has no sender address")]
    NoSender,
    /// The sender is a daemon, a list manager or a no-reply address.
    #[error("the sender is a system address")]
    SystemSender,
    /// The sender is the user.
    #[error("the sender is the recipient")]
    OwnAddress,
    /// The message is automatic, or asks for no automatic replies.
    #[error("the message was sent automatically")]
    Automatic,
    /// The message is list or bulk mail.
    #[error("the message is list or bulk mail")]
    List,
    /// The message is spam.
    #[error("the message is spam")]
    Spam,
    /// No recipient field names the user.
    #[error("the message is not addressed to the recipient")]
    NotAddressed,
}

/// RFC 5230 section 4.5.
const RECIPIENT_FIELDS: [&str; 6] = ["To", "Cc", "Bcc", "Resent-To", "Resent-Cc", "Resent-Bcc"];

impl Vacation {
    /// The key of the record that limits replies to this envelope sender.
    pub fn key(&self, sender: &str) -> Key {
        key(&["vacation", &self.handle, &sender.to_lowercase()])
    }

    /// Decides whether the message may be answered, and returns the address to reply to.
    ///
    /// # Errors
    /// The rule that forbids a reply.
    pub fn check(
        &self,
        message: &Message<'_>,
        environment: &Environment<'_>,
    ) -> Result<EmailAddress, Suppressed> {
        let sender: EmailAddress = message.sender.parse().map_err(|_| Suppressed::NoSender)?;
        if is_system_address(message.sender) {
            return Err(Suppressed::SystemSender);
        }
        let base = |address: &str| {
            let address = environment.account.plus_form(address).unwrap_or(address);
            base_address(address, environment.separators)
        };
        let own: std::collections::HashSet<String> = (environment.addresses.iter().copied())
            .chain(self.addresses.iter().map(String::as_str))
            .chain([message.recipient])
            .map(base)
            .collect();
        if own.contains(&base(message.sender)) {
            return Err(Suppressed::OwnAddress);
        }
        if environment.spam_percent.is_some_and(|spam| spam >= 100) {
            return Err(Suppressed::Spam);
        }
        if let Some(reason) = fields(message.header).find_map(|field| forbids_reply(&field)) {
            return Err(reason);
        }
        let addressed = fields(message.header)
            .filter(|field| RECIPIENT_FIELDS.iter().any(|name| field.is(name)))
            .flat_map(|field| addresses(&field.unfolded()))
            .any(|item| match item {
                AddressItem::Mailbox(mailbox) => {
                    let address = [mailbox.local, mailbox.domain.unwrap_or_default()].join(&b'@');
                    own.contains(&base(&String::from_utf8_lossy(&address)))
                }
                _ => false,
            });
        addressed.then_some(sender).ok_or(Suppressed::NotAddressed)
    }
}

/// The address without its detail, in a form that compares equal across case and IDNA spellings.
pub(crate) fn base_address(address: &str, separators: &str) -> String {
    let (local, domain) = address.rsplit_once('@').unwrap_or((address, ""));
    let user = local.split(|c| separators.contains(c)).next();
    let user = user.filter(|user| !user.is_empty()).unwrap_or(local);
    match domain.parse::<postino_types::Domain>() {
        Ok(domain) => format!("{user}@{domain}").to_lowercase(),
        Err(_) => format!("{user}@{domain}").to_lowercase(),
    }
}

/// RFC 5230 section 4.6, and the usual names of unattended senders.
fn is_system_address(address: &str) -> bool {
    const NAMES: [&str; 10] = [
        "mailer-daemon",
        "listserv",
        "majordomo",
        "noreply",
        "no-reply",
        "no_reply",
        "donotreply",
        "do-not-reply",
        "bounce",
        "bounces",
    ];
    let local = address.rsplit_once('@').map_or(address, |(local, _)| local);
    let user = local.split('+').next().unwrap_or(local).to_lowercase();
    NAMES.contains(&user.as_str())
        || user.starts_with("owner-")
        || ["-request", "-bounces", "-owner"]
            .iter()
            .any(|suffix| user.ends_with(suffix))
}

fn words(field: &Field<'_>) -> Vec<String> {
    let value = String::from_utf8_lossy(field.raw).to_ascii_lowercase();
    let words = value.split(|c: char| c.is_whitespace() || ",;()".contains(c));
    let words = words.filter(|word| !word.is_empty()).map(str::to_owned);
    words.collect()
}

/// RFC 3834 section 5.
pub(crate) fn is_auto_submitted(field: &Field<'_>) -> bool {
    field.is("Auto-Submitted") && words(field).first().is_none_or(|word| word != "no")
}

/// RFC 3834 section 2, RFC 5230 section 4.6.
fn forbids_reply(field: &Field<'_>) -> Option<Suppressed> {
    let has = |wanted: &[&str]| {
        words(field)
            .iter()
            .any(|word| wanted.contains(&word.as_str()))
    };
    let is_list_field = (field.name.get(..5)).is_some_and(|n| n.eq_ignore_ascii_case(b"List-"));
    if is_list_field || field.is("Precedence") && has(&["bulk", "list", "junk"]) {
        Some(Suppressed::List)
    } else if is_auto_submitted(field)
        || field.is("X-Auto-Response-Suppress") && has(&["all", "oof"])
        || field.is("Content-Type") && has(&["multipart/report"])
    {
        Some(Suppressed::Automatic)
    } else if field.is("X-Spam-Flag") && has(&["yes"]) {
        Some(Suppressed::Spam)
    } else {
        None
    }
}
