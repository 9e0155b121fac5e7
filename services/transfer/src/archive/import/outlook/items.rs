//! Converts items, and reports whatever the conversion leaves out.

use std::io::{self, Write};

use postino_archive::read::{Event, Message, Skipped, buffer};
use postino_archive::{Attributes, temporary};
use postino_mapi::{Context, Mail, Object, convert};
use postino_outlook::Parsed;
use postino_types::MailboxName;

use super::objects::{Duplicate, Objects};
use super::places::Place;
use super::{Emit, Found};
use crate::archive::sink::INCOMPLETE;
use crate::collections::kind::Kind;

const DELETED: &str = "a deleted event, task or contact; to import it, restore it in Outlook";
const NO_NAMES: &str = "the named properties, such as its dates or addresses: they are damaged";
const NO_TIMES: &str = "the event's times and UID are in the damaged named properties";
const COPY: &str = "an exact copy of another item";
const SAME_UID: &str = "another item has the same UID, and was imported";

/// Where an item comes from.
pub(super) struct Origin {
    pub(super) label: String,
    /// Whether its file has lost the named properties.
    pub(super) lacks_names: bool,
    /// The arrival time of a message that has no time at all.
    pub(super) modified_ms: i64,
}

pub(super) struct Output<'a> {
    emit: &'a Emit<'a>,
    open: Option<MailboxName>,
    objects: Objects,
}

pub(super) fn titled(label: &str, title: &str) -> String {
    match title {
        "" => label.to_owned(),
        _ => format!("{label} ({title:.80})"),
    }
}

impl<'a> Output<'a> {
    pub(super) fn new(emit: &'a Emit<'a>) -> Self {
        Self {
            emit,
            open: None,
            objects: Objects::default(),
        }
    }

    pub(super) fn item(
        &mut self,
        parsed: Parsed,
        context: &Context,
        place: &Place,
        mut origin: Origin,
    ) -> io::Result<()> {
        let converted = convert(&parsed.item, context);
        drop(parsed.item);
        let label = titled(&origin.label, &converted.title);
        let mut damage = parsed.omissions;
        if origin.lacks_names && !matches!(converted.object, Object::Mail(_)) {
            damage.push(NO_NAMES.to_owned());
        }
        if !damage.is_empty() && !matches!(converted.object, Object::Mail(_)) {
            self.objects.damaged.insert(label.clone());
        }
        let omissions = [damage, converted.omissions].concat();
        let is_left = place.is_deleted && !matches!(converted.object, Object::Mail(_));
        for text in converted.warnings.into_iter().filter(|_| !is_left) {
            self.warn(&label, text.to_owned())?;
        }
        let (calendar, address_book) = (place.calendar.as_deref(), place.address_book.as_deref());
        let added = match converted.object {
            Object::Unsupported(reason) => return self.leave(&label, &reason),
            Object::Mail(mut mail) => {
                self.omit(&label, &omissions)?;
                if !omissions.is_empty() {
                    mail.bytes = [INCOMPLETE, mail.bytes.as_slice()].concat();
                }
                origin.label = label;
                return self.mail(mail, &place.mailbox, origin);
            }
            _ if place.is_deleted => return self.leave(&label, DELETED),
            Object::Event(_) if origin.lacks_names => return self.leave(&label, NO_TIMES),
            Object::Event(it) => self.objects.add(Kind::Calendar, calendar, &label, it),
            Object::Task(it) => self
                .objects
                .add_or_fork(Kind::Calendar, calendar, &label, it),
            Object::Card(it) => {
                self.objects
                    .add_or_fork(Kind::AddressBook, address_book, &label, it)
            }
        };
        match added {
            Ok(()) => self.omit(&label, &omissions)?,
            Err(Duplicate::Exact) => self.skip(&label, COPY)?,
            Err(Duplicate::Uid) => self.leave(&label, SAME_UID)?,
        }
        self.objects
            .take_full()
            .into_iter()
            .try_for_each(|it| (self.emit)(Found::Objects(it)))
    }

    fn mail(&mut self, mail: Mail, mailbox: &MailboxName, origin: Origin) -> io::Result<()> {
        let mut content = buffer();
        content
            .write_all(&mail.bytes)
            .map_err(temporary::unwritable)?;
        self.open(mailbox)?;
        (self.emit)(Found::Converted(Box::new(Message {
            mailbox: mailbox.clone(),
            content,
            size: mail.bytes.len() as u64,
            attributes: Attributes {
                flags: mail.flags.iter().filter_map(|it| it.parse().ok()).collect(),
                arrived_ms: mail
                    .arrival
                    .map_or(origin.modified_ms, |it| it.saturating_mul(1000)),
            },
            uid: None,
            pop3_uidl: None,
            label: origin.label,
        })))
    }

    /// A mailbox must be opened only once: the sink would take a message for its earlier twin.
    pub(super) fn open(&mut self, mailbox: &MailboxName) -> io::Result<()> {
        if self.open.as_ref() == Some(mailbox) {
            return Ok(());
        }
        self.open = Some(mailbox.clone());
        self.send(Event::Close)?;
        self.send(Event::Open(mailbox.clone(), None))
    }

    pub(super) fn end_folder(&mut self) -> io::Result<()> {
        self.objects
            .take_all()
            .into_iter()
            .try_for_each(|it| (self.emit)(Found::Objects(it)))
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.send(Event::Close)?;
        self.end_folder()
    }

    /// Reports something that the user lacks afterwards. The command then fails.
    pub(super) fn leave(&self, label: &str, reason: &str) -> io::Result<()> {
        self.send(Event::Skipped(Skipped {
            is_mail: true,
            ..skipped(label, reason)
        }))
    }

    /// Reports something that the user will not miss.
    pub(super) fn skip(&self, label: &str, reason: &str) -> io::Result<()> {
        self.send(Event::Skipped(skipped(label, reason)))
    }

    pub(super) fn warn(&self, label: &str, text: String) -> io::Result<()> {
        let path = label.to_owned();
        self.send(Event::Warning { path, text })
    }

    fn omit(&self, label: &str, omissions: &[String]) -> io::Result<()> {
        match omissions {
            [] => Ok(()),
            _ => self.leave(
                label,
                &format!("imported in part: {:.1000}", omissions.join("; ")),
            ),
        }
    }

    fn send(&self, event: Event) -> io::Result<()> {
        (self.emit)(Found::Mail(event))
    }
}

fn skipped(label: &str, reason: &str) -> Skipped {
    Skipped {
        path: label.to_owned(),
        reason: reason.to_owned(),
        is_mail: false,
    }
}
