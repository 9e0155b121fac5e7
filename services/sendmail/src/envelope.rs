//! The envelope of a message, with its DSN parameters (RFC 3461).

use postino_smtp::{MailOptions, Notify, RecipientOptions, Returned};
use postino_types::{EmailAddress, ReversePath};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Envelope {
    pub(crate) sender: ReversePath,
    pub(crate) recipients: Vec<EmailAddress>,
    pub(crate) dsn: Dsn,
}

/// The values of `-N`, `-R` and `-V`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Dsn {
    mail: MailOptions,
    notify: Option<Notify>,
    /// The flags as they were given, for the spool.
    flags: Vec<(char, String)>,
}

impl Dsn {
    /// Takes the value of one flag, or says why it is invalid.
    pub(crate) fn set(&mut self, flag: char, value: &str) -> Result<(), String> {
        let invalid = || format!("{value:?} is not a value of -{flag}");
        let is_printable = value.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        match (flag, value.to_ascii_lowercase().as_str()) {
            ('N', "never") => self.notify = Some(Notify::default()),
            ('N', events) => {
                let mut notify = Notify::default();
                for event in events.split(',') {
                    match event {
                        "success" => notify.success = true,
                        "failure" => notify.failure = true,
                        "delay" => notify.delay = true,
                        _ => return Err(invalid()),
                    }
                }
                self.notify = Some(notify);
            }
            ('R', "hdrs") => self.mail.returned = Some(Returned::Headers),
            ('R', "full") => self.mail.returned = Some(Returned::Full),
            // RFC 3461 section 4.4
            ('V', _) if is_printable && (1..=100).contains(&value.len()) => {
                self.mail.envelope_id = Some(value.to_owned());
            }
            _ => return Err(invalid()),
        }
        self.flags.push((flag, value.to_owned()));
        Ok(())
    }

    pub(crate) fn flags(&self) -> &[(char, String)] {
        &self.flags
    }

    pub(crate) fn mail(&self) -> MailOptions {
        self.mail.clone()
    }

    pub(crate) fn recipient(&self) -> RecipientOptions {
        RecipientOptions {
            notify: self.notify,
            original: None,
        }
    }
}
