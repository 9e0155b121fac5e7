//! Reads an mbox file into its mailbox, or a Takeout file into the mailboxes of its labels.

use std::io::{self, BufRead, BufWriter, Seek};

use postino_types::MailboxName;

use super::compression::Opened;
use super::run::{Run, buffer};
use super::single::EXPUNGED;
use super::walk::Source;
use super::{Message, labels, names};
use crate::Attributes;
use crate::mbox::Reader;
use crate::metadata::UidBase;
use crate::{temporary, uidlist};

const PLACEHOLDER: &str = "the folder's internal placeholder message";
const TRANSLATED: &str = "no Gmail system label in a known language was found, so all labels became \
    ordinary mailboxes and all messages are marked as read; set the Google account's language to English \
    and export again";

pub(super) fn read_file(run: &mut Run<'_>, source: &Source) -> io::Result<()> {
    let input = run.file(&source.path)?;
    let modified_ms = input.modified_ms;
    let opened = Opened::new(input, run.budget)?;
    read(run, source, opened.buffered(), modified_ms)
}

pub(super) fn read(
    run: &mut Run<'_>,
    source: &Source,
    input: impl BufRead,
    modified_ms: i64,
) -> io::Result<()> {
    let (path, mut reader) = (source.path.as_path(), Reader::new(input));
    let shown = run.plan.shown(path);
    let (mut expunged, mut has_system_label) = (0_u64, None);
    let mut labels = labels::Labels::default();
    for number in 1_u64.. {
        let mut content = BufWriter::new(temporary::Writer(buffer()));
        let stopped = |error| io::Error::other(format!("stopped at message {number}: {error}"));
        let Some(entry) = reader.next_entry(&mut content).map_err(stopped)? else {
            break;
        };
        let (metadata, base) = (entry.metadata, reader.uid_base());
        if metadata.labels.is_none() {
            run.open(&source.mailbox, base)?;
        }
        if metadata.is_placeholder {
            run.skip(path, PLACEHOLDER, false)?;
            continue;
        }
        if metadata.is_expunged {
            expunged += 1;
            continue;
        }
        for warning in metadata.warnings {
            run.omit(path, &warning)?;
        }
        let mut content = content
            .into_inner()
            .map_err(|error| stopped(error.into_error()))?
            .0;
        let uids = metadata.uid.zip(base).filter(|_| source.mailbox.is_inbox());
        let message = Message {
            mailbox: source.mailbox.clone(),
            size: content.stream_position()?,
            content,
            attributes: Attributes {
                flags: metadata.flags,
                arrived_ms: entry
                    .received_ms
                    .or(metadata.date_ms)
                    .unwrap_or(modified_ms),
            },
            uid: metadata.uid,
            pop3_uidl: uids.and_then(|(uid, base)| uidl(run, uid, base)),
            label: format!("{shown}, message {number}"),
        };
        match metadata.labels {
            Some(field) => {
                let placed = labels.place(&field);
                *has_system_label.get_or_insert(false) |= placed.has_system_label;
                place(run, source, message, placed)?;
            }
            None => run.message(message)?,
        }
    }
    if expunged > 0 {
        let noun = if expunged == 1 { "message" } else { "messages" };
        run.skip(path, &format!("{expunged} {noun} {EXPUNGED}"), false)?;
    }
    match has_system_label {
        Some(true) => Ok(()),
        Some(false) => run.warn(path, TRANSLATED.to_owned()),
        // An empty file is an empty mailbox.
        None => run.open(&source.mailbox, None),
    }
}

/// `None` if the format uses a file name or GUID, which a message in an mbox file does not have.
fn uidl(run: &Run<'_>, uid: u32, base: UidBase) -> Option<String> {
    let [one, other] = [b"a", b"b"].map(|name| {
        let entry = uidlist::Entry {
            uid,
            name: name.to_vec(),
            pop3_uidl: None,
            guid: None,
        };
        run.uidls.uidl(base.validity, &entry)
    });
    (one == other).then_some(one)
}

/// Reports a copy of the message for each of its labels.
fn place(
    run: &mut Run<'_>,
    source: &Source,
    mut message: Message,
    placed: labels::Placement,
) -> io::Result<()> {
    let mut hasher = blake3::Hasher::new();
    message.content.rewind()?;
    io::copy(&mut message.content, &mut hasher)?;
    hasher.update(&message.attributes.arrived_ms.to_le_bytes());
    message.attributes.flags.extend(placed.flags);
    for label in placed.mailboxes {
        let (mailbox, is_renamed) = below(&run.plan.top, label);
        if is_renamed {
            let text = format!(
                "a label is not a valid mailbox name; imported as {:?}",
                mailbox.as_str()
            );
            run.warn(&source.path, text)?;
        }
        let mut digest = [0; 16];
        let hash = hasher
            .clone()
            .update(mailbox.as_str().as_bytes())
            .finalize();
        digest.copy_from_slice(&hash.as_bytes()[..16]);
        if !run.labelled.insert(u128::from_le_bytes(digest)) {
            continue;
        }
        let mut content = buffer();
        message.content.rewind()?;
        io::copy(&mut message.content, &mut content).map_err(temporary::unwritable)?;
        run.message(Message {
            mailbox,
            content,
            size: message.size,
            attributes: message.attributes.clone(),
            uid: None,
            pop3_uidl: None,
            label: message.label.clone(),
        })?;
    }
    Ok(())
}

/// The mailbox of a label. If `top` is not INBOX, it takes the inbox and holds the other labels.
fn below(top: &MailboxName, label: String) -> (MailboxName, bool) {
    match (label == "INBOX", top.is_inbox()) {
        (true, _) => (top.clone(), false),
        (false, true) => names::mailbox(&[label]),
        (false, false) => names::mailbox(&[top.to_string(), label]),
    }
}
