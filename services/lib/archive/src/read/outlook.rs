//! The output of `readpst`, which converts Outlook's PST and OST files.
//!
//! | Option | The messages of `Inbox/Work` in the store `Data` |
//! |---|---|
//! | none | `Work.mbox` |
//! | `-r`, `-u` | `Data/Inbox/Work/mbox` |
//! | `-k` | `.Data.directory/.Inbox.directory/.Work.directory/Work.mbox` |
//! | `-M`, `-S`, `-e`, `-m` | `Data/Inbox/Work/1` or `1.eml`, and so on |

use std::fs;
use std::path::Path;

use super::content::{split_line, text_start};
use super::{names, walk};
use crate::metadata::{is_readpst, uid_base};
use crate::roles::{is_inbox_name, of_name};

pub(super) const ATTACHMENT: &str = "an attachment that `readpst -S` took out of its message; convert \
    the PST file with `readpst -r` instead";
/// How many files of a directory are examined.
const SAMPLE: usize = 20;

/// The levels of an mbox file's name, if the file has one of readpst's layouts. `head` is its start.
pub(super) fn of_mbox(path: &Path, relative: &Path, head: &[u8]) -> Option<Vec<String>> {
    let mut levels = names::components(relative);
    let file = levels.pop()?;
    let (file, copy) = numbered(names::without(&file, &names::COMPRESSED));
    let text = text_start(head);
    // Only readpst quotes the sender.
    let is_quoted = text.starts_with(b"From \"");
    if file == "mbox" {
        // Apple Mail, Thunderbird and Dovecot can have such a file too.
        let is_foreign = levels.last().is_none_or(|parent| names::is_bundle(parent))
            || path.with_extension("msf").exists()
            || uid_base(split_line(text).1).is_some();
        if is_foreign && !is_quoted {
            return None;
        }
    } else {
        let stem = file.strip_suffix(".mbox").filter(|_| is_quoted)?;
        if levels.last().and_then(|parent| kmail(parent)) == Some(stem) {
            let plain = |level: &String| kmail(level).unwrap_or(level).to_owned();
            levels = levels.iter().map(plain).collect();
        } else {
            levels.push(stem.to_owned());
        }
    }
    if let (Some(last), 1..) = (levels.last_mut(), copy) {
        *last = format!("{last} ({})", copy + 1);
    }
    Some(levels)
}

/// Splits off the eight digits that readpst appends to the name of a file that exists.
fn numbered(file: &str) -> (&str, u32) {
    let split = file
        .len()
        .checked_sub(8)
        .and_then(|at| file.split_at_checked(at));
    match split.map(|(stem, digits)| (stem, digits.parse())) {
        Some((stem, Ok(number))) if stem.ends_with("mbox") => (stem, number),
        _ => (file, 0),
    }
}

fn kmail(directory: &str) -> Option<&str> {
    directory.strip_prefix('.')?.strip_suffix(".directory")
}

/// Whether readpst wrote the message files of a directory.
pub(super) fn has_messages(directory: &Path) -> bool {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_numbered = |path: &Path| {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_message_name = path.extension().is_none_or(|end| end == "eml");
        is_message_name && stem.parse::<u32>().is_ok()
    };
    let files = entries.map(|entry| entry.path());
    let mut files = files.filter(|path| is_numbered(path)).take(SAMPLE);
    files.any(|path| is_message(&path))
}

fn is_message(path: &Path) -> bool {
    path.is_file() && walk::head(path).is_ok_and(|head| is_readpst(text_start(&head)))
}

/// Whether a file is `N-NAME` beside readpst's message `N`.
pub(super) fn is_attachment(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.split_once('-').is_some_and(|(number, _)| {
        number.parse::<u32>().is_ok() && is_message(&path.with_file_name(number))
    })
}

/// Drops the first level if it is the name of the store: it holds all folders, but no messages.
pub(super) fn unwrap(folders: &mut [Vec<String>]) {
    let Some(store) = folders.first().and_then(|levels| levels.first()).cloned() else {
        return;
    };
    let is_below = |levels: &Vec<String>| levels.len() > 1 && levels[0] == store;
    if folders.iter().all(is_below) && !is_inbox_name(&store) && of_name(&store).is_none() {
        for levels in folders {
            levels.remove(0);
        }
    }
}
