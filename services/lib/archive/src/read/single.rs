//! Reads files that hold one message: `.eml`, and Apple Mail's `.emlx`.

use std::fs;
use std::io::{self, BufRead, Read, Seek};
use std::path::Path;

use postino_types::{FlagSet, MailboxName};
use tempfile::SpooledTempFile;

use super::compression::Opened;
use super::content::{self, Content, split_line, text_start};
use super::listing::Listing;
use super::run::{Run, buffer};
use super::walk::{self, Source};
use super::{Message, modified_ms, names};
use crate::Attributes;
use crate::lines::{ToCrlf, convert_all};
use crate::maildir::{Keywords, flags_of};
use crate::metadata::{self, Metadata, is_empty_line};
use crate::temporary;

/// A longer header is copied, but not searched for metadata.
const MAX_HEADER: u64 = 1 << 20;
/// The longest property list that is read from an `.emlx` file.
const MAX_PLIST: u64 = 64 << 10;
pub(super) const EXPUNGED: &str = "deleted in Thunderbird";
const PARTIAL: &str = "Apple Mail keeps this message's attachments elsewhere; export the mailbox with \
    Mailbox > Export Mailbox and import the result";

/// Whether a file with this content holds one message. Some programs start an `.eml` file with a `From `
/// line.
pub(super) fn is_message(path: &Path, content: Content) -> bool {
    match content {
        Content::Message | Content::Emlx => true,
        Content::Mbox => names::has_extension(path, ".eml"),
        _ => false,
    }
}

/// Reads the source if it is a file, or else the messages in it, oldest first. The walk has reported the
/// other files.
pub(super) fn read_all(run: &mut Run<'_>, source: &Source) -> io::Result<()> {
    if source.path.is_file() {
        return read(run, &source.mailbox, &source.path, FlagSet::new());
    }
    let mut listing = Listing::new();
    for entry in fs::read_dir(&source.path)? {
        let entry = entry?;
        let path = entry.path();
        if entry.file_type()?.is_file()
            && let Ok(head) = walk::head(&path)
            && is_message(&path, content::identify(&head))
        {
            let time_ms = match metadata::of_file(text_start(&head)).0.date_ms {
                Some(time_ms) => time_ms,
                None => modified_ms(&entry.metadata()?),
            };
            listing.push(Path::new(&entry.file_name()), None, time_ms)?;
        }
    }
    for listed in listing.sorted()? {
        let name = listed?.0;
        // A Maildir's file keeps its flags when it is copied elsewhere.
        let flags = flags_of(&name.to_string_lossy(), &Keywords::default());
        read(run, &source.mailbox, &source.path.join(name), flags)?;
    }
    Ok(())
}

/// Reads one file, and reports its message or why it is skipped.
pub(super) fn read(
    run: &mut Run<'_>,
    mailbox: &MailboxName,
    path: &Path,
    flags: FlagSet,
) -> io::Result<()> {
    let mut content = buffer();
    let (mut metadata, modified_ms) = match parse(run, path, &mut content) {
        Ok((metadata, _)) if metadata.is_expunged => return run.skip(path, EXPUNGED, false),
        Ok(parsed) => parsed,
        Err(error) => return run.failed(path, &error),
    };
    for warning in metadata.warnings {
        run.omit(path, &warning)?;
    }
    metadata.flags.extend(flags);
    run.message(Message {
        mailbox: mailbox.clone(),
        size: content.stream_position()?,
        content,
        attributes: Attributes {
            flags: metadata.flags,
            arrived_ms: metadata.date_ms.unwrap_or(modified_ms),
        },
        uid: None,
        pop3_uidl: None,
        label: run.plan.shown(path),
    })
}

/// Copies the message to `out`. Returns its metadata and the file's time.
fn parse(run: &Run<'_>, path: &Path, out: &mut SpooledTempFile) -> io::Result<(Metadata, i64)> {
    let input = run.file(path)?;
    let modified_ms = input.modified_ms;
    let opened = Opened::new(input, run.budget)?;
    let text = text_start(&opened.head);
    let (first, rest) = split_line(text);
    let (message, length) = match content::identify(&opened.head) {
        Content::Message => (text, None),
        Content::Mbox => (rest, None),
        Content::Emlx if names::has_extension(path, ".partial.emlx") => {
            return Err(io::Error::other(PARTIAL));
        }
        // An .emlx file is the message's length, the message, and a property list.
        Content::Emlx => {
            let length = String::from_utf8_lossy(first).trim().parse::<u64>();
            (rest, Some(length.map_err(io::Error::other)?))
        }
        Content::Unsupported(advice) => return Err(io::Error::other(advice)),
        _ => return Err(io::Error::other("not a message")),
    };
    let message = match message.starts_with(b">From ") && length.is_none() {
        true => split_line(message).1,
        false => message,
    };
    let prefix = opened.head.len() - message.len();
    let mut file = opened.buffered();
    file.read_exact(&mut vec![0; prefix])?;
    let mut message = file.take(length.unwrap_or(u64::MAX));
    let (header, empty_line) = header(&mut message)?;
    let (mut metadata, header) = metadata::of_file(&header);
    copy_as_crlf(
        header
            .as_slice()
            .chain(empty_line.as_slice())
            .chain(&mut message),
        out,
    )?;
    if length.is_some() {
        let is_complete = message.limit() == 0;
        let mut plist = Vec::new();
        message
            .into_inner()
            .take(MAX_PLIST)
            .read_to_end(&mut plist)?;
        let plist = plist.trim_ascii();
        if !is_complete || !(plist.is_empty() || plist.starts_with(b"<")) {
            return Err(io::Error::other(
                "the length in the first line of this .emlx file is wrong; if a transfer changed \
                 its line ends, copy it again in binary mode",
            ));
        }
        add_plist(&mut metadata, &String::from_utf8_lossy(plist));
    }
    Ok((metadata, modified_ms))
}

/// Reads the header and the empty line after it.
fn header(message: &mut impl BufRead) -> io::Result<(Vec<u8>, Vec<u8>)> {
    let (mut header, mut limited) = (Vec::new(), message.take(MAX_HEADER));
    loop {
        let start = header.len();
        if limited.read_until(b'\n', &mut header)? == 0 || is_empty_line(&header[start..]) {
            let empty_line = header.split_off(start);
            return Ok((header, empty_line));
        }
    }
}

/// Copies with CRLF line ends. Returns the new position in `out`.
pub(super) fn copy_as_crlf(mut source: impl BufRead, out: &mut SpooledTempFile) -> io::Result<u64> {
    let mut lines = ToCrlf::default();
    let mut writer = temporary::Writer(&mut *out);
    convert_all(&mut source, &mut writer, |block, out| {
        lines.convert(block, out)
    })?;
    out.stream_position()
}

/// Adds the flags and the arrival time from the property list of an `.emlx` file.
fn add_plist(metadata: &mut Metadata, plist: &str) {
    let number = |key: &str| {
        let (_, after_key) = plist.split_once(&format!("<key>{key}</key>"))?;
        let (_, value) = after_key.split_once('>')?;
        value.split(['<', '.']).next()?.trim().parse::<i64>().ok()
    };
    let bits = number("flags").unwrap_or(0);
    for (bit, name) in [
        (0, "\\Seen"),
        (1, "\\Deleted"),
        (2, "\\Answered"),
        (4, "\\Flagged"),
        (6, "\\Draft"),
        (8, "$Forwarded"),
    ] {
        if bits & (1 << bit) != 0 {
            metadata.add_keyword(name);
        }
    }
    let received = number("date-received").and_then(|seconds| u32::try_from(seconds).ok());
    let received = received.map(|seconds| i64::from(seconds) * 1000);
    metadata.date_ms = received.or(metadata.date_ms);
}
