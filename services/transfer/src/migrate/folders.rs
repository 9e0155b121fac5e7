//! Which source folders are copied, and under which names.

use std::collections::BTreeSet;

use async_imap::imap_proto::NameAttribute;
use postino_imap::utf7;
use postino_types::{MailboxName, SpecialUse};

use super::namespace::Namespaces;
use super::source::Listed;

/// A folder on the source.
#[derive(Debug)]
pub(super) struct SourceFolder {
    /// As the source writes it, in modified UTF-7.
    pub(super) wire: String,
    /// The same, decoded.
    pub(super) shown: String,
    pub(super) special_use: Option<SpecialUse>,
    pub(super) destination: Destination,
}

impl SourceFolder {
    pub(super) fn mailbox(&self) -> Option<&MailboxName> {
        match &self.destination {
            Destination::Mailbox(name) => Some(name),
            Destination::Remainder(_) | Destination::Ignored(_) | Destination::Invalid(_) => None,
        }
    }

    /// Whether it is a virtual folder of which only the remainder is copied.
    pub(super) fn is_view(&self) -> bool {
        matches!(self.destination, Destination::Remainder(_))
    }

    /// Names the folder's state. A remainder and a full copy of one folder have different states.
    pub(super) fn state_key(&self) -> String {
        match self.is_view() {
            true => remainder_key(&self.wire),
            false => self.wire.clone(),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Destination {
    Mailbox(MailboxName),
    /// Gets the messages that no other folder has.
    Remainder(MailboxName),
    /// Left out on purpose, and why.
    Ignored(&'static str),
    /// No mailbox can have this name, and why.
    Invalid(String),
}

/// What happens to folders that show the messages of other folders.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Virtual {
    /// The messages that no other folder has go to Archive.
    Archive,
    /// Those messages go to a mailbox with the name of the first virtual folder. A source with ACLs needs that: it
    /// could later get a shared folder named Archive, whose readers would see them.
    Apart,
    Copy,
}

/// The folders that can hold messages: INBOX first, parents before children, and remainders last. Only
/// remainders share a mailbox. It is not that of a source folder, which other users may be allowed to read.
pub(super) fn map(
    mut listed: Vec<Listed>,
    spaces: &Namespaces,
    views: Virtual,
) -> Vec<SourceFolder> {
    // INBOX always exists, but some servers list it as a mere parent or not at all.
    listed.retain(|line| line.name != "INBOX" && is_selectable(line));
    listed.sort_by(|a, b| a.name.cmp(&b.name));
    listed.dedup_by(|a, b| a.name == b.name);
    let inbox = Listed {
        name: "INBOX".to_owned(),
        separator: None,
        attributes: Vec::new(),
    };
    listed.insert(0, inbox);
    let is_shared = |line: &Listed| spaces.is_shared(&line.name, line.separator);
    let is_view = |line: &Listed| views != Virtual::Copy && is_virtual(line) && !is_shared(line);
    listed.sort_by_key(is_view);
    let (mut taken, mut archive) = (BTreeSet::new(), None);
    let folder = |line: Listed| {
        let destination = if is_shared(&line) {
            Destination::Ignored("a shared or public folder")
        } else if is_view(&line) {
            let name = archive.get_or_insert_with(|| match views {
                Virtual::Apart => unused(&name(&line, spaces), &mut taken),
                _ => unused("Archive", &mut taken),
            });
            name.clone()
                .map_or_else(Destination::Invalid, Destination::Remainder)
        } else {
            let name = unused(&name(&line, spaces), &mut taken);
            name.map_or_else(Destination::Invalid, Destination::Mailbox)
        };
        SourceFolder {
            shown: decoded(&line.name),
            special_use: line.attributes.iter().find_map(special_use),
            wire: line.name,
            destination,
        }
    };
    listed.into_iter().map(folder).collect()
}

/// The state key of a folder's remainder. No folder's name contains NUL.
pub(super) fn remainder_key(wire: &str) -> String {
    format!("{wire}\0")
}

/// The source folder that a state key belongs to.
pub(super) fn of_state_key(key: &str) -> &str {
    key.trim_end_matches('\0')
}

pub(super) fn decoded(wire: &str) -> String {
    // Some servers send UTF-8, or a bare "&".
    utf7::decode(wire).unwrap_or_else(|_| wire.to_owned())
}

/// Drops the namespace prefix, and replaces what a mailbox name cannot contain.
fn name(line: &Listed, spaces: &Namespaces) -> String {
    let relative = line.name.strip_prefix(&spaces.personal);
    let name = decoded(relative.unwrap_or(&line.name));
    let levels = name.split(|character: char| Some(character) == line.separator);
    let levels = levels.map(|level| match level {
        "" => "_".to_owned(),
        level => level.replace(|c: char| c.is_control() || c == '/', "_"),
    });
    levels.collect::<Vec<_>>().join("/")
}

fn unused(name: &str, taken: &mut BTreeSet<MailboxName>) -> Result<MailboxName, String> {
    let mut candidate = name.to_owned();
    let mut number = 1;
    loop {
        match candidate.parse::<MailboxName>() {
            Err(error) => return Err(format!("{error}; rename it on the source")),
            Ok(name) if taken.insert(name.clone()) => return Ok(name),
            Ok(_) => number += 1,
        }
        candidate = format!("{name} ({number})");
    }
}

/// `\Noselect` in LSUB marks a parent that is not subscribed itself (RFC 3501 section 6.3.9).
pub(super) fn is_selectable(line: &Listed) -> bool {
    !line.attributes.contains(&NameAttribute::NoSelect) && !has(line, "\\NonExistent")
}

/// RFC 6154 section 2 and RFC 8457 section 3.
fn is_virtual(line: &Listed) -> bool {
    let views = [NameAttribute::All, NameAttribute::Flagged];
    views.iter().any(|view| line.attributes.contains(view)) || has(line, "\\Important")
}

fn has(line: &Listed, extension: &str) -> bool {
    line.attributes.iter().any(|attribute| {
        matches!(attribute, NameAttribute::Extension(name) if name.eq_ignore_ascii_case(extension))
    })
}

fn special_use(attribute: &NameAttribute<'_>) -> Option<SpecialUse> {
    match attribute {
        NameAttribute::Archive => Some(SpecialUse::Archive),
        NameAttribute::Drafts => Some(SpecialUse::Drafts),
        NameAttribute::Junk => Some(SpecialUse::Junk),
        NameAttribute::Sent => Some(SpecialUse::Sent),
        NameAttribute::Trash => Some(SpecialUse::Trash),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapped(lines: &[(&str, Option<NameAttribute<'static>>)], views: Virtual) -> Vec<String> {
        let spaces = Namespaces {
            personal: "INBOX.".into(),
            shared: vec!["shared.".into()],
            ..Namespaces::default()
        };
        let listed = lines.iter().map(|(name, attribute)| Listed {
            name: (*name).to_owned(),
            separator: Some('.'),
            attributes: attribute.iter().cloned().collect(),
        });
        let folders = map(listed.collect(), &spaces, views).into_iter();
        let names = folders.map(|folder| match folder.destination {
            Destination::Mailbox(name) => name.to_string(),
            Destination::Remainder(name) => format!("remainder to {name}"),
            Destination::Ignored(_) => "ignored".to_owned(),
            Destination::Invalid(_) => "invalid".to_owned(),
        });
        names.collect()
    }

    #[test]
    fn names_lose_their_prefix_and_never_collide() {
        let long = "x".repeat(600);
        let lines = [
            ("INBOX.A", Some(NameAttribute::NoSelect)),
            ("INBOX.A.Entw&APw-rfe", None),
            ("INBOX.R&D 100%", None),
            ("INBOX.a/b", None),
            ("INBOX.a_b", None),
            ("INBOX.inbox", None),
            ("shared.bob", None),
            (long.as_str(), None),
        ];
        let expected = [
            "INBOX",
            "A/Entwürfe",
            "R&D 100%",
            "a_b",
            "a_b (2)",
            "inbox (2)",
            "ignored",
            "invalid",
        ];
        assert_eq!(mapped(&lines, Virtual::Archive), expected);
    }

    #[test]
    fn all_mail_is_copied_in_full_only_on_request() {
        let lines = [("All Mail", Some(NameAttribute::All))];
        let expected = ["INBOX", "remainder to Archive"];
        assert_eq!(mapped(&lines, Virtual::Archive), expected);
        let expected = ["INBOX", "remainder to All Mail"];
        assert_eq!(mapped(&lines, Virtual::Apart), expected);
        assert_eq!(mapped(&lines, Virtual::Copy), ["INBOX", "All Mail"]);
    }

    #[test]
    fn remainders_come_last_and_stay_out_of_a_source_folder() {
        let important = NameAttribute::Extension("\\Important".into());
        let lines = [
            ("All", Some(NameAttribute::All)),
            ("Archive", None),
            ("Important", Some(important)),
            ("Starred", Some(NameAttribute::Flagged)),
        ];
        let rest = "remainder to Archive (2)";
        let expected = ["INBOX", "Archive", rest, rest, rest];
        assert_eq!(mapped(&lines, Virtual::Archive), expected);
    }
}
