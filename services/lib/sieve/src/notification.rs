//! Notifications by mail (RFC 5435, RFC 5436).

use std::fmt;

use postino_message::{date_field, fields, first_field, message_id_field};
use postino_types::EmailAddress;

use crate::mailto::Mailto;
use crate::outcome::key;
use crate::reply::{author_field, one_line, text_field, write_text};
use crate::vacation::{base_address, is_auto_submitted};
use crate::{Environment, Key, Message, Origin, Suppressed};

/// A message that tells of the one being delivered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    pub(crate) origin: Origin,
    /// Its subject is the final one.
    pub(crate) mailto: Mailto,
    pub(crate) from: Option<(EmailAddress, Option<String>)>,
    /// From 1, which is high, to 3.
    pub(crate) importance: u8,
}

impl Notification {
    /// The `notify` command.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// The envelope recipients; at least one.
    pub fn recipients(&self) -> impl Iterator<Item = &EmailAddress> {
        self.mailto.recipients()
    }

    /// The key of a record that counts one notification to a recipient. Addresses that differ only
    /// in their detail share their keys.
    pub fn key(recipient: &EmailAddress, number: u32) -> Key {
        let base = base_address(&recipient.to_string(), "+");
        key(&["notify", &base, &number.to_string()])
    }

    /// Decides whether a message may cause notifications.
    ///
    /// # Errors
    /// The message is spam, or automatic as every notification is (RFC 5436 section 2.7).
    pub fn check(message: &Message<'_>, environment: &Environment<'_>) -> Result<(), Suppressed> {
        if environment.spam_percent.is_some_and(|spam| spam >= 100) {
            return Err(Suppressed::Spam);
        }
        match fields(message.header).any(|field| is_auto_submitted(&field)) {
            true => Err(Suppressed::Automatic),
            false => Ok(()),
        }
    }

    /// Writes the message with CRLF line ends. `owner` is the account, `now` is in Unix seconds, and
    /// `unique` has the letters and digits of the `Message-ID`. The caller decides whether the account
    /// may use the address in `From`.
    pub fn compose(&self, owner: &EmailAddress, now: i64, unique: &str) -> Vec<u8> {
        let quoted = crate::quote(&owner.to_string());
        let mut out = format!("Auto-Submitted: auto-notified; owner-email={quoted}\r\n");
        out += &date_field(now);
        out += &message_id_field(unique, owner.domain());
        out += &match &self.from {
            Some((address, name)) => author_field(address, name.as_deref()),
            None => author_field(owner, None),
        };
        for (name, addresses) in [("To", &self.mailto.to), ("Cc", &self.mailto.cc)] {
            let list: Vec<String> = addresses.iter().map(|to| format!("<{to}>")).collect();
            if !list.is_empty() {
                out += &format!("{name}: {}\r\n", list.join(",\r\n "));
            }
        }
        let subject = self.mailto.subject.as_deref().unwrap_or("New message");
        out += &text_field("Subject", &one_line(subject));
        for (name, text) in &self.mailto.fields {
            out += &text_field(name, &one_line(text));
        }
        out += match self.importance {
            1 => "Importance: high\r\n",
            3 => "Importance: low\r\n",
            _ => "",
        };
        if first_field(out.as_bytes(), "X-Auto-Response-Suppress").is_none() {
            out += "X-Auto-Response-Suppress: All\r\n";
        }
        out += "MIME-Version: 1.0\r\n";
        let body = self.mailto.body.as_deref();
        write_text(
            "plain",
            body.unwrap_or("A new message has arrived."),
            &mut out,
        );
        out.into_bytes()
    }
}

/// One line such as `notify ann@example.net`.
impl fmt::Display for Notification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let recipients: Vec<String> = self.recipients().map(ToString::to_string).collect();
        write!(f, "notify {}", recipients.join(", "))
    }
}
