//! Collects actions, merges repeated ones and finds conflicts (RFC 5228 section 2.10).

use std::rc::Rc;
use std::sync::Arc;

use super::header::Header;
use super::{Result, Run};
use crate::budget::STORED_BYTE;
use crate::error::Fault;
use crate::program::{FileInto, VacationCommand};
use crate::template::Template;
use crate::{
    Action, Duplicate, Effect, Evaluation, Message, Notification, Origin, Outcome, ReplyBody,
    Store, Suppressed, Vacation, value,
};

/// The cost of recording an action, in bytes stored.
const ACTION_BYTES: usize = 64;

/// The decisions of the scripts so far.
#[derive(Clone)]
pub(super) struct Actions<'m> {
    list: Vec<Action>,
    /// For each of `list`, the edited header when it first ran (RFC 5293 section 7).
    headers: Vec<Option<Arc<[u8]>>>,
    /// The header and the size of the message after the edits so far.
    pub(super) header: Rc<Header<'m>>,
    pub(super) size: u64,
    pub(super) notifications: Vec<Notification>,
    /// How many of `list` come from earlier scripts.
    inherited: usize,
    pub(super) duplicates: Vec<Duplicate>,
    /// How many of `duplicates` come from earlier scripts.
    pub(super) inherited_duplicates: usize,
    pub(super) implicit_keep: bool,
    /// The internal variable of imap4flags.
    pub(super) flags: String,
    discard: Option<Origin>,
    /// Whether the current script has run `vacation`.
    vacation: bool,
    suppressed: Option<(Origin, Suppressed)>,
}

impl<'m> Actions<'m> {
    pub(super) fn new(message: &Message<'m>) -> Self {
        Self {
            list: Vec::new(),
            headers: Vec::new(),
            header: Rc::new(Header::new(message.header)),
            size: message.size,
            notifications: Vec::new(),
            inherited: 0,
            duplicates: Vec::new(),
            inherited_duplicates: 0,
            implicit_keep: true,
            flags: String::new(),
            discard: None,
            vacation: false,
            suppressed: None,
        }
    }

    /// The state that the next script starts with. `self` remains for the case that it fails.
    pub(super) fn for_next_script(&self) -> Self {
        let mut next = self.clone();
        if let Some(keep) = next.list.iter().position(|action| is_keep(&action.effect)) {
            next.list.remove(keep);
            next.headers.remove(keep);
        }
        next.inherited = next.list.len();
        next.inherited_duplicates = next.duplicates.len();
        (next.implicit_keep, next.vacation, next.discard) = (true, false, None);
        next
    }

    fn has(&self, wanted: impl Fn(&Effect) -> bool) -> bool {
        self.list.iter().any(|action| wanted(&action.effect))
    }

    pub(super) fn keeps(&self) -> bool {
        self.implicit_keep || self.has(is_keep)
    }

    pub(super) fn finish(mut self) -> Evaluation {
        if self.implicit_keep && !self.has(is_keep) {
            let flags = self.flags.split_ascii_whitespace().map(str::to_owned);
            self.list.push(Action {
                effect: Effect::Keep {
                    flags: flags.collect(),
                },
                origin: None,
            });
        }
        if !self.has(|effect| !is_vacation(effect)) {
            self.list.push(Action {
                effect: Effect::Discard,
                origin: self.discard,
            });
        }
        // The implicit keep has all edits.
        self.headers.resize(self.list.len(), self.header.edited());
        Evaluation {
            outcome: Outcome {
                actions: self.list,
                duplicates: self.duplicates,
                suppressed: self.suppressed,
                ..Outcome::default()
            },
            headers: self.headers,
            notifications: self.notifications,
        }
    }

    /// Merges the effect into an earlier one with the same target, or gives it back. The last
    /// flags for a mailbox win (RFC 5232 section 3).
    fn merge(&mut self, effect: Effect) -> Option<Effect> {
        for action in &mut self.list {
            match (&mut action.effect, &effect) {
                (Effect::Keep { flags: old }, Effect::Keep { flags }) => old.clone_from(flags),
                (Effect::FileInto(old), Effect::FileInto(new))
                    if old.mailbox == new.mailbox && old.special_use == new.special_use =>
                {
                    old.flags.clone_from(&new.flags);
                    old.create |= new.create;
                }
                (Effect::Redirect(old), Effect::Redirect(new)) if old == new => {}
                _ => continue,
            }
            return None;
        }
        Some(effect)
    }
}

fn is_keep(effect: &Effect) -> bool {
    matches!(effect, Effect::Keep { .. })
}

fn is_reject(effect: &Effect) -> bool {
    matches!(effect, Effect::Reject { .. })
}

fn is_vacation(effect: &Effect) -> bool {
    matches!(effect, Effect::Vacation(_))
}

/// RFC 5429 section 2.4.
fn reject_conflict() -> Fault {
    let cause =
        "reject cannot be combined with keep, fileinto, redirect, vacation or another reject";
    cause.to_owned().into()
}

impl Run<'_, '_> {
    fn add(&mut self, effect: Effect) -> Result<()> {
        self.budget.spend_each(ACTION_BYTES, STORED_BYTE)?;
        let (actions, limits) = (&mut self.actions, self.limits);
        // The copies and redirects of earlier scripts do not prevent a reject.
        let has_acted =
            actions.vacation || actions.has(is_vacation) || actions.list.len() > actions.inherited;
        if actions.has(is_reject) || is_reject(&effect) && has_acted {
            return Err(reject_conflict());
        }
        let Some(effect) = actions.merge(effect) else {
            return Ok(());
        };
        let origin = Some(self.frame.origin());
        actions.list.push(Action { effect, origin });
        actions.headers.push(actions.header.edited());
        let own = &actions.list[actions.inherited..];
        let is_redirect = |action: &&Action| matches!(action.effect, Effect::Redirect(_));
        if own.iter().filter(is_redirect).count() > limits.redirects {
            return Err(format!("more than {} redirects", limits.redirects).into());
        }
        if own.len() > limits.actions {
            return Err(format!("more than {} actions", limits.actions).into());
        }
        Ok(())
    }

    pub(super) fn keep(&mut self, flags: Option<&[Template]>) -> Result<()> {
        let flags = self.action_flags(flags)?;
        self.add(Effect::Keep { flags })
    }

    pub(super) fn discard(&mut self) {
        self.actions.implicit_keep = false;
        if self.actions.discard.is_none() {
            self.actions.discard = Some(self.frame.origin());
        }
    }

    pub(super) fn file_into(&mut self, command: &FileInto) -> Result<()> {
        let special_use = self.expand_optional(command.special_use.as_ref())?;
        special_use.as_deref().map(value::special_use).transpose()?;
        let store = Store {
            mailbox: self.target_mailbox(
                value::mailbox(&self.expand(&command.mailbox)?)?,
                command.create,
            )?,
            flags: self.action_flags(command.flags.as_deref())?,
            create: command.create,
            special_use,
        };
        self.actions.implicit_keep &= command.copy;
        self.add(Effect::FileInto(store))
    }

    pub(super) fn redirect(&mut self, address: &Template) -> Result<()> {
        let address = self.expand(address)?;
        self.budget.spend_each(address.len(), 8 * STORED_BYTE)?;
        let (address, _) = value::address(&address)?;
        self.add(Effect::Redirect(address))
    }

    pub(super) fn reject(&mut self, reason: &Template, extended: bool) -> Result<()> {
        let reason = self.expand(reason)?.into_owned();
        self.actions.implicit_keep = false;
        self.add(Effect::Reject { reason, extended })
    }

    pub(super) fn vacation(&mut self, command: &VacationCommand) -> Result<()> {
        // RFC 5230 section 4.7.
        if std::mem::replace(&mut self.actions.vacation, true) {
            return Err("vacation ran twice".to_owned().into());
        }
        if self.actions.has(is_reject) {
            return Err(reject_conflict());
        }
        if self.actions.has(is_vacation) {
            return Ok(());
        }
        // An invalid `:from` gives way to the account's address (RFC 5230 section 4.3).
        let from = self.expand_optional(command.from.as_ref())?;
        let (from, from_name) = from.and_then(|from| value::address(&from).ok()).unzip();
        let mut addresses = Vec::new();
        for address in &command.addresses {
            let address = value::address(&self.expand(address)?);
            addresses.extend(address.ok().map(|(address, _)| address.to_string()));
        }
        let reason = self.expand(&command.reason)?.into_owned();
        let vacation = Vacation {
            handle: self.expand(&command.handle)?.into_owned(),
            seconds: command.seconds,
            subject: self.expand_optional(command.subject.as_ref())?,
            from,
            from_name: from_name.flatten(),
            addresses,
            body: match command.mime {
                true => ReplyBody::Mime(reason),
                false => ReplyBody::Text(reason),
            },
        };
        let edited = self.actions.header.edited();
        let message = Message {
            header: edited.as_deref().unwrap_or(self.message.header),
            ..*self.message
        };
        let verdict = vacation.check(&message, self.environment);
        self.actions.suppressed = verdict.err().map(|reason| (self.frame.origin(), reason));
        match self.actions.suppressed {
            Some(_) => Ok(()),
            None => self.add(Effect::Vacation(Box::new(vacation))),
        }
    }
}
