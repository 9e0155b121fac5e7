//! Reads one folder of a Maildir, in the order of Dovecot's UIDs.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use postino_types::FlagSet;

use super::compression::Opened;
use super::content::{self, Content};
use super::listing::Listing;
use super::run::{Run, buffer};
use super::walk::{OUTSIDE, Source, is_inside};
use super::{Message, modified_ms, names, single};
use crate::Attributes;
use crate::maildir::{Keywords, flags_of, is_exact};
use crate::metadata::{UidBase, invalid_keyword};
use crate::temporary;
use crate::uidlist::{self, base_name};

const BINARY: &str = "not a message: binary data in an unknown compression or encryption";
const COURIER: &str = "Courier's keywords are not imported";

/// The UIDs of a folder by the digest of each file's name.
#[derive(Default)]
struct Uids {
    base: Option<UidBase>,
    sorted: Vec<(u64, u32)>,
}

impl Uids {
    fn read(root: &Path, folder: &Path) -> io::Result<Self> {
        let Some(mut list) = open_list(root, folder)? else {
            return Ok(Self::default());
        };
        let entries = list
            .by_ref()
            .map(|entry| entry.map(|entry| (digest(&entry.name), entry.uid)));
        let mut sorted = entries.collect::<io::Result<Vec<_>>>()?;
        sorted.sort_unstable();
        let base = Some(UidBase {
            validity: list.uid_validity(),
            next: list.uid_next(),
        });
        Ok(Self { base, sorted })
    }

    /// The UID of a file. A second file with the same base name gets none.
    fn take(&mut self, name: &[u8]) -> Option<u32> {
        let digest = digest(base_name(name));
        let at = self.sorted.binary_search_by_key(&digest, |entry| entry.0);
        Some(std::mem::take(&mut self.sorted[at.ok()?].1)).filter(|uid| *uid != 0)
    }
}

type List = uidlist::Reader<BufReader<File>>;

fn open_list(root: &Path, folder: &Path) -> io::Result<Option<List>> {
    let file = folder.join(uidlist::FILE);
    match file.is_file() {
        true if !is_inside(root, &file) => {
            Err(io::Error::other(format!("{}: {OUTSIDE}", uidlist::FILE)))
        }
        true => List::open(folder),
        false => Ok(None),
    }
}

/// The UIDVALIDITY of a folder, if it has a readable list.
pub(super) fn uid_validity(root: &Path, folder: &Path) -> Option<u32> {
    Some(open_list(root, folder).ok()??.uid_validity())
}

fn digest(name: &[u8]) -> u64 {
    let mut digest = [0; 8];
    digest.copy_from_slice(&blake3::hash(name).as_bytes()[..8]);
    u64::from_le_bytes(digest)
}

pub(super) fn read(run: &mut Run<'_>, source: &Source) -> io::Result<()> {
    let folder = source.path.as_path();
    let keywords = keywords(run, folder)?;
    let uids = match Uids::read(run.plan.root(), folder) {
        Ok(uids) => uids,
        Err(error) => {
            run.warn(folder, format!("UIDs are not kept: {error}"))?;
            Uids::default()
        }
    };
    let base = uids.base;
    let listing = list(run, folder, uids)?;
    run.open(&source.mailbox, base)?;
    // POP3 serves only INBOX. The list is read a second time, so that the UIDLs need no memory.
    let entries = match base.is_some() && source.mailbox.is_inbox() {
        true => open_list(run.plan.root(), folder)?,
        false => None,
    };
    let mut entries = entries.into_iter().flatten().map_while(Result::ok);
    for listed in listing.sorted()? {
        let (relative, uid) = listed?;
        let path = folder.join(relative);
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let flags = flags_of(&name, &keywords);
        // Thunderbird's variant of Maildir keeps the flags in the header.
        if uid.is_none() && names::has_extension(&path, ".eml") {
            single::read(run, &source.mailbox, &path, flags)?;
            continue;
        }
        match message(run, source, &path, flags) {
            Ok(mut message) => {
                let entry = uid.and_then(|uid| entries.find(|entry| entry.uid == uid));
                let uidl = entry
                    .zip(base)
                    .map(|(entry, base)| run.uidls.uidl(base.validity, &entry));
                (message.uid, message.pop3_uidl) = (uid, uidl);
                run.message(message)?;
            }
            Err(error) => run.failed(&path, &error)?,
        }
    }
    Ok(())
}

fn keywords(run: &mut Run<'_>, folder: &Path) -> io::Result<Keywords> {
    if folder.join("courierimapkeywords/:list").exists() {
        run.omit(folder, COURIER)?;
    }
    let file = folder.join("dovecot-keywords");
    if !file.is_file() || !is_inside(run.plan.root(), &file) {
        return Ok(Keywords::default());
    }
    for name in Keywords::invalid(folder) {
        run.omit(folder, &invalid_keyword(&name))?;
    }
    Keywords::read(folder)
}

fn list(run: &mut Run<'_>, folder: &Path, mut uids: Uids) -> io::Result<Listing> {
    let mut listing = Listing::new();
    // A mail client moves messages from new to cur. In this order, none is missed.
    for part in ["new", "cur"] {
        let directory = folder.join(part);
        if !directory.is_dir() {
            continue;
        }
        if !is_inside(run.plan.root(), &directory) {
            run.skip(&directory, OUTSIDE, true)?;
            continue;
        }
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            let (name, path, kind) = (entry.file_name(), entry.path(), entry.file_type()?);
            if name.as_bytes().starts_with(b".") {
                continue;
            }
            if kind.is_symlink() && !is_inside(run.plan.root(), &path) {
                run.skip(&path, OUTSIDE, true)?;
            } else if kind.is_file() || path.is_file() {
                let uid = uids.take(name.as_bytes());
                let time_ms = uid.map_or_else(|| delivered_ms(&name, &path), |_| 0);
                listing.push(&Path::new(part).join(name), uid, time_ms)?;
            } else {
                run.skip(&path, "not a regular file", true)?;
            }
        }
    }
    Ok(listing)
}

/// The time that starts a file's name, or else that of the file.
fn delivered_ms(name: &OsStr, path: &Path) -> i64 {
    let name = name.to_string_lossy();
    match name.split('.').next().map(str::parse::<u32>) {
        Some(Ok(seconds)) => i64::from(seconds) * 1000,
        _ => fs::metadata(path).map_or(0, |metadata| modified_ms(&metadata)),
    }
}

fn message(run: &Run<'_>, source: &Source, path: &Path, flags: FlagSet) -> io::Result<Message> {
    let name = path.file_name().unwrap_or_default();
    let input = run.file(path)?;
    let arrived_ms = input.modified_ms;
    let text = name.to_string_lossy();
    let is_exact = is_exact(&text, input.size);
    // `postino export` writes whatever a client stored, and never compresses it.
    let is_exported = is_exact && text.contains(".postino,S=");
    let opened = match is_exported {
        true => Opened::raw(input)?,
        false => Opened::new(input, run.budget)?,
    };
    match content::identify(&opened.head) {
        _ if is_exported => {}
        Content::Unsupported(advice) => return Err(io::Error::other(advice)),
        _ if content::is_binary(&opened.head) => return Err(io::Error::other(BINARY)),
        _ => {}
    }
    let mut content = buffer();
    let size = match is_exact && !opened.was_compressed {
        true => io::copy(&mut opened.buffered(), &mut temporary::Writer(&mut content))?,
        false => single::copy_as_crlf(opened.buffered(), &mut content)?,
    };
    Ok(Message {
        mailbox: source.mailbox.clone(),
        content,
        size,
        attributes: Attributes { flags, arrived_ms },
        uid: None,
        pop3_uidl: None,
        label: run.plan.shown(path),
    })
}
