//! Sends one message: builds its envelope, submits it, and spools it for deferred recipients.

use std::io::BufRead;
use std::time::{SystemTime, UNIX_EPOCH};

use postino_types::ReversePath;

use crate::arguments::Arguments;
use crate::envelope::Envelope;
use crate::error::Error;
use crate::host::User;
use crate::message::{Defaults, Message};
use crate::names::{Names, mailboxes};
use crate::settings::Settings;
use crate::{relay, spool};

pub(crate) struct Submitter<'a> {
    settings: &'a Settings,
    pub(crate) names: Names,
    user: User,
}

impl<'a> Submitter<'a> {
    pub(crate) fn new(settings: &'a Settings) -> Result<Self, Error> {
        Ok(Self {
            settings,
            names: Names::new(settings)?,
            user: User::current(),
        })
    }

    /// Sends the message in `input` as the command line says.
    pub(crate) fn send(&self, arguments: &Arguments, input: impl BufRead) -> Result<(), Error> {
        let sender = arguments.sender.as_ref().unwrap_or(&self.user.login);
        let sender = self.names.sender(sender)?;
        let message = Message::read(input, arguments.end)?;
        let lists = arguments.recipients.iter();
        let mut named: Vec<_> = lists.flat_map(|list| mailboxes(list.as_bytes())).collect();
        if arguments.recipients_in_header {
            named.extend(message.recipients());
        }
        if named.is_empty() {
            return Err(Error::Data("the message has no recipients".to_owned()));
        }
        let envelope = Envelope {
            sender,
            recipients: self.names.recipients(named)?,
            dsn: arguments.dsn.clone(),
        };
        self.submit(envelope, message, arguments.full_name.as_deref())
    }

    /// Succeeds if each recipient was accepted or spooled. A refusal of one does not stop the others.
    pub(crate) fn submit(
        &self,
        mut envelope: Envelope,
        message: Message,
        full_name: Option<&str>,
    ) -> Result<(), Error> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.unwrap_or_default();
        let (seconds, nanoseconds) = (now.as_secs(), now.subsec_nanos());
        let id = format!("{seconds}.{nanoseconds:09}.{}", std::process::id());
        let author = match &envelope.sender {
            ReversePath::Null => self.names.sender(&self.user.login)?,
            sender => sender.clone(),
        };
        let defaults = Defaults {
            full_name: full_name.unwrap_or(&self.user.full_name),
            author: &author.to_string(),
            unix_seconds: seconds.cast_signed(),
            id: &id,
        };
        let text = message.complete(&self.names, &defaults);
        let left = relay::submit(self.settings, &envelope, &text);
        if !left.deferred.is_empty() {
            envelope.recipients = left.deferred;
            let (spool, reason) = (&self.settings.spool, left.reason);
            if let Err(error) = spool::store(spool, &id, &envelope, &text) {
                let spool = spool.display();
                let text = format!("{reason}; and the message cannot be kept in {spool}: {error}");
                return Err(Error::Temporary(text));
            }
            crate::warn(&format_args!("{reason}; the message is spooled"));
        }
        relay::last_refusal(left.refused).map_or(Ok(()), Err)
    }
}
