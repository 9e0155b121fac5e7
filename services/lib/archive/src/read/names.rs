//! Mailbox names from paths, labels and subscription files.

use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use postino_types::MailboxName;

use crate::folder::{decode, is_taken};

pub(super) const COMPRESSED: [&str; 5] = [".gz", ".bz2", ".xz", ".zst", ".lz4"];

/// The levels of a Maildir's name: Maildir++ (`.A.B`), a directory tree (`A/B`), or Thunderbird's
/// (`A.sbd/B`).
pub(super) fn of_maildir(relative: &Path) -> Vec<String> {
    let mut levels = Vec::new();
    for name in components(relative) {
        match name.strip_prefix('.') {
            Some(joined) => levels.extend(joined.split('.').map(decode)),
            None => levels.push(decode(without(&name, &[".sbd"]))),
        }
    }
    levels
}

/// The levels of an mbox file's name.
pub(super) fn of_mbox(relative: &Path) -> Vec<String> {
    let mut names = components(relative);
    let Some(file) = names.pop() else {
        return names;
    };
    let file = without(&file, &COMPRESSED);
    // Apple Mail exports a mailbox as NAME.mbox/mbox.
    if file == "mbox" && names.last().is_some_and(|name| is_bundle(name)) {
        return names
            .iter()
            .map(|name| without(name, &[".mbox"]).to_owned())
            .collect();
    }
    let stem = without(file, &[".mbox", ".mbx"]);
    let level = |name: &str| match name.strip_prefix('_') {
        // Dovecot's files have no extension, and their names are modified UTF-7.
        _ if stem == file => decode(without(name, &[".sbd"])),
        // The escape of `folder::mbox_file`.
        Some(level) if is_taken(level.trim_start_matches('_')) => level.to_owned(),
        _ => name.to_owned(),
    };
    names
        .iter()
        .map(String::as_str)
        .chain([stem])
        .map(level)
        .collect()
}

/// The levels of the name of a directory of `.eml` or `.emlx` files.
pub(super) fn of_directory(relative: &Path) -> Vec<String> {
    let mut names = components(relative);
    // Apple Mail stores NAME.mbox/UUID/Data/1/2/Messages/N.emlx.
    if names.last().is_some_and(|name| name == "Messages")
        && names.iter().any(|name| is_bundle(name))
    {
        names.retain(|name| is_bundle(name));
    }
    let level = |name: &String| without(name, &[".mbox", ".imapmbox", ".sbd"]).to_owned();
    names.iter().map(level).collect()
}

/// The levels of each name in a subscription file of Dovecot or Courier. `separator` separates levels in
/// the formats that do not use a tab.
pub(super) fn of_subscriptions(text: &str, separator: char) -> Vec<Vec<String>> {
    let text = text.trim_start_matches('\u{feff}');
    let version_2 = text
        .strip_prefix("V\t2\n")
        .or(text.strip_prefix("V\t2\r\n"));
    let (text, separator) = match version_2 {
        Some(rest) => (rest, '\t'),
        None => (text, separator),
    };
    let lines = text.lines().filter(|line| !line.is_empty());
    lines
        .map(|line| line.split(separator).map(decode).collect())
        .collect()
}

/// The mailbox with these levels, and whether its name had to be changed to be valid.
pub fn mailbox(levels: &[String]) -> (MailboxName, bool) {
    let wanted = levels.join("/");
    if let Ok(name) = wanted.parse() {
        return (name, false);
    }
    let level = |level: &str| match level {
        "" => "_".to_owned(),
        _ => level.replace(char::is_control, "_"),
    };
    let mut text = wanted.split('/').map(level).collect::<Vec<_>>().join("/");
    let mut name = text.parse();
    // Too long or too deep. The digest keeps apart names that start alike.
    let digest = blake3::hash(wanted.as_bytes()).to_hex();
    while name.is_err() && text.pop().is_some() {
        name = format!("{text}~{}", &digest[..8]).parse();
    }
    (name.expect("a digest alone is a valid name"), true)
}

pub(super) fn is_bundle(name: &str) -> bool {
    without(name, &[".mbox", ".imapmbox"]) != name
}

/// The name without one of these extensions, in any case.
pub(super) fn without<'a>(name: &'a str, extensions: &[&str]) -> &'a str {
    let stem = extensions.iter().find_map(|extension| {
        let (stem, end) = name.split_at_checked(name.len().checked_sub(extension.len())?)?;
        (!stem.is_empty() && end.eq_ignore_ascii_case(extension)).then_some(stem)
    });
    stem.unwrap_or(name)
}

/// Whether a file has this extension, before that of a compression.
pub(super) fn has_extension(path: &Path, extension: &str) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = without(&name, &COMPRESSED);
    without(name, &[extension]) != name
}

/// Octets that are not UTF-8 are written as `=FC`, so that different names stay different.
pub(super) fn components(path: &Path) -> Vec<String> {
    let text = |name: &std::ffi::OsStr| {
        let mut text = String::new();
        for chunk in name.as_bytes().utf8_chunks() {
            text.push_str(chunk.valid());
            for octet in chunk.invalid() {
                let _ = write!(text, "={octet:02X}");
            }
        }
        text
    };
    path.iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn paths_become_names() {
        type Levels = fn(&Path) -> Vec<String>;
        let cases: [(Levels, &[u8], &str); 12] = [
            (of_maildir, b".Entw&APw-rfe.100% done", "Entwürfe/100% done"),
            (of_maildir, b"Lists/v1.2", "Lists/v1.2"),
            (of_maildir, b".a..b\tc", "a/_/b_c"),
            (of_mbox, b"Work.sbd/2020.1", "Work/2020.1"),
            (of_mbox, b"Work.MBOX.gz", "Work"),
            (of_mbox, b"Entw&APw-rfe", "Entwürfe"),
            (of_mbox, b"Entw\xfcrfe.mbox", "Entw=FCrfe"),
            (of_mbox, b"_new/R&-D.mbox", "new/R&-D"),
            (of_mbox, b"Work/Old.mbox/mbox", "Work/Old"),
            (of_mbox, b"Inbox", "INBOX"),
            (of_directory, b"A.mbox/B.mbox/0F-1/Data/2/Messages", "A/B"),
            (of_directory, b"Old/Messages", "Old/Messages"),
        ];
        for (levels, path, name) in cases {
            let levels = levels(Path::new(OsStr::from_bytes(path)));
            assert_eq!(mailbox(&levels).0.as_str(), name);
        }
    }

    #[test]
    fn names_that_are_too_long_or_deep_stay_apart() {
        for start in ["ы".repeat(300), "a/".repeat(40)] {
            let [one, other] = ["1", "2"].map(|end| mailbox(&[format!("{start}{end}")]));
            assert!(one.1 && other.1);
            assert_ne!(one.0, other.0);
        }
    }
}
