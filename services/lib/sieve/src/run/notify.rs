//! The command and the tests of `enotify` (RFC 5435).

use super::{Result, Run};
use crate::budget::STORED_BYTE;
use crate::mailto::{MAX_RECIPIENTS, Mailto};
use crate::program::NotifyCommand;
use crate::template::Template;
use crate::{Notification, value};

/// Bytes of a notification's body that are kept.
const MAX_BODY: usize = 16 << 10;

impl Run<'_, '_> {
    /// The inner error says why the URI is invalid.
    pub(super) fn mailto(&self, uri: &Template) -> Result<std::result::Result<Mailto, String>> {
        let uri = self.expand(uri)?;
        self.budget.spend_each(uri.len() + 32, 8 * STORED_BYTE)?;
        Ok(Mailto::parse(&uri))
    }

    /// Section 3. A recipient gets only the first notification that names it.
    pub(super) fn notify(&mut self, command: &NotifyCommand) -> Result<()> {
        let mut mailto = self.mailto(&command.method)??;
        let importance = self.expand_optional(command.importance.as_ref())?;
        let importance = importance.as_deref().map_or(Ok(2), value::importance)?;
        let earlier = self.actions.notifications.iter();
        let earlier: Vec<_> = earlier.flat_map(Notification::recipients).collect();
        mailto.to.retain(|to| !earlier.contains(&to));
        mailto.cc.retain(|to| !earlier.contains(&to));
        match mailto.recipients().count() {
            0 => return Ok(()),
            count if count + earlier.len() > MAX_RECIPIENTS => {
                return Err(
                    format!("more than {MAX_RECIPIENTS} recipients of notifications").into(),
                );
            }
            _ => {}
        }
        // RFC 5436 section 2.7.
        let message = self.expand_optional(command.message.as_ref())?;
        mailto.subject = message.or(mailto.subject);
        if mailto.subject.is_none()
            && let Some(field) = self.actions.header.named("Subject", self.budget)?.next()
        {
            mailto.subject = Some(field.text(self.budget)?.to_owned());
        }
        if let Some(body) = &mut mailto.body {
            body.truncate(body.floor_char_boundary(MAX_BODY));
        }
        let from = self.expand_optional(command.from.as_ref())?;
        self.actions.notifications.push(Notification {
            origin: self.frame.origin(),
            mailto,
            from: from.and_then(|from| value::address(&from).ok()),
            importance,
        });
        Ok(())
    }
}
