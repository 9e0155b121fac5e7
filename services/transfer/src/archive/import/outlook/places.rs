//! Decides which mailbox and which collections get the items of each folder of a PST file.

use std::collections::{HashMap, HashSet};

use postino_archive::read::mailbox;
use postino_archive::roles::is_inbox_name;
use postino_outlook::{Folder, Role, Visibility};
use postino_proto::collections::DEFAULT_NAME;
use postino_types::{MailboxName, SpecialUse};

use super::layout::{is_top_level, plain_name};

/// Characters of a collection's name.
const NAME_LENGTH: usize = 50;

/// Any folder may hold items of any kind.
pub(super) struct Place {
    pub(super) mailbox: MailboxName,
    /// Whether the mailbox is created even without messages.
    pub(super) is_for_mail: bool,
    pub(super) is_renamed: bool,
    pub(super) special_use: Option<SpecialUse>,
    /// In or below Deleted Items.
    pub(super) is_deleted: bool,
    /// `None` is the default collection.
    pub(super) calendar: Option<String>,
    pub(super) address_book: Option<String>,
}

impl Place {
    /// For an MSG file.
    pub(super) fn of_file(mailbox: &MailboxName) -> Self {
        Self {
            mailbox: mailbox.clone(),
            is_for_mail: false,
            is_renamed: false,
            special_use: None,
            is_deleted: false,
            calendar: None,
            address_book: None,
        }
    }
}

/// One place for each folder. The inbox goes to `top`; unless that is INBOX, the others go below it.
pub(super) fn of(folders: &[Folder], top: &MailboxName) -> Vec<Place> {
    let inbox = special(folders, Role::Inbox, |it| is_inbox_name(&plain_name(it)));
    let calendar = special(folders, Role::Calendar, |it| it.class == "IPF.Appointment");
    let contacts = special(folders, Role::Contacts, |it| it.class == "IPF.Contact");
    let (mut mailboxes, mut collections) = (Taken::of(top.as_str()), Taken::of(DEFAULT_NAME));
    let mut places: Vec<Place> = Vec::new();
    for (index, folder) in folders.iter().enumerate() {
        let mut place = Place::of_file(top);
        let is_top = folder.role == Some(Role::Top);
        let parent = folder
            .parent
            .filter(|it| folders[*it].role != Some(Role::Top));
        let parent = parent.map(|it| &places[it]);
        let is_shown = folder.visibility == Visibility::Shown;
        if is_shown && !is_top && Some(index) != inbox {
            let above = parent
                .map(|it| &it.mailbox)
                .or((!top.is_inbox()).then_some(top));
            let level = folder.name.replace('/', "_");
            let named = |suffix: &str| {
                let levels = above.map(ToString::to_string).into_iter();
                mailbox(&Vec::from_iter(levels.chain([format!("{level}{suffix}")])))
            };
            let suffix = mailboxes.suffix(|suffix| named(suffix).0.to_string());
            (place.mailbox, place.is_renamed) = named(&suffix);
            place.is_renamed |= !suffix.is_empty() || level != folder.name;
        }
        let class = folder.class.as_str();
        let has_mail_class = matches!(class, "" | "IPF.Imap") || class.starts_with("IPF.Note");
        place.is_for_mail = is_shown && !is_top && has_mail_class;
        place.is_deleted =
            folder.role == Some(Role::Trash) || parent.is_some_and(|it| it.is_deleted);
        place.special_use = match folder.role {
            _ if !top.is_inbox() => None,
            Some(Role::Sent) => Some(SpecialUse::Sent),
            Some(Role::Drafts) => Some(SpecialUse::Drafts),
            Some(Role::Trash) => Some(SpecialUse::Trash),
            Some(Role::Junk) => Some(SpecialUse::Junk),
            _ => None,
        };
        let name = match folder.name.replace(char::is_control, " ").trim() {
            "" => "Unnamed".to_owned(),
            name => format!("{name:.NAME_LENGTH$}"),
        };
        // Only folders of one class compete for a name. Collections are found without regard to case.
        let key = |suffix: &str| match name.to_lowercase() + suffix {
            name if name == DEFAULT_NAME => name,
            name => format!("{class}/{name}"),
        };
        let name = match is_shown && !place.is_deleted {
            true => format!("{name}{}", collections.suffix(key)),
            false => name,
        };
        place.calendar = (Some(index) != calendar).then(|| name.clone());
        place.address_book = (Some(index) != contacts).then_some(name);
        places.push(place);
    }
    places
}

/// The folder with a role. An export declares none; then it is the fullest top-level folder that fits.
fn special(folders: &[Folder], role: Role, fits: impl Fn(&Folder) -> bool) -> Option<usize> {
    let is_candidate = |at: usize| {
        let folder = &folders[at];
        is_top_level(folders, at)
            && folder.visibility == Visibility::Shown
            && folder.role.is_none()
            && fits(folder)
    };
    let candidates = (0..folders.len()).rev().filter(|it| is_candidate(*it));
    let declared = folders.iter().position(|it| it.role == Some(role));
    declared.or_else(|| candidates.max_by_key(|it| folders[*it].items.len()))
}

/// Keeps apart folders that would get the same name.
struct Taken {
    names: HashSet<String>,
    /// The last number that each name got.
    numbers: HashMap<String, u32>,
}

impl Taken {
    fn of(reserved: &str) -> Self {
        Self {
            names: HashSet::from([reserved.to_owned()]),
            numbers: HashMap::new(),
        }
    }

    /// Takes the first free name, and returns its suffix: none, " (2)", " (3)" and so on.
    fn suffix(&mut self, name: impl Fn(&str) -> String) -> String {
        let (number, mut suffix) = (self.numbers.entry(name("")).or_insert(1), String::new());
        while !self.names.insert(name(&suffix)) {
            *number += 1;
            suffix = format!(" ({number})");
        }
        suffix
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folders() -> Vec<Folder> {
        let folder = |(parent, name, class, role): (Option<usize>, &str, &str, _)| Folder {
            id: 0,
            parent,
            name: name.to_owned(),
            class: class.to_owned(),
            role,
            visibility: Visibility::Shown,
            items: Vec::new(),
        };
        let rows = [
            (None, "Top", "", Some(Role::Top)),
            (Some(0), "Posteingang", "", None),
            (Some(1), "a/b", "", None),
            (Some(1), "a_b", "", None),
            (Some(0), "inbox", "", None),
            (Some(0), "", "", Some(Role::Trash)),
            (Some(5), "Team", "IPF.Appointment", None),
            (Some(0), "Kalender", "IPF.Appointment", None),
            (Some(7), "Team", "IPF.Appointment", None),
            (Some(8), "TEAM", "IPF.Appointment", None),
            (Some(8), "Default", "IPF.Appointment", None),
        ];
        rows.map(folder).into()
    }

    #[test]
    fn each_folder_gets_its_own_mailbox() {
        for (top, expected) in [
            ("INBOX", "INBOX INBOX/a_b INBOX/a_b (2) inbox (2) _"),
            ("Old", "Old Old/a_b Old/a_b (2) Old/inbox Old/_"),
        ] {
            let places = of(&folders(), &top.parse().unwrap());
            let for_mail = places.iter().filter(|it| it.is_for_mail);
            assert_eq!(
                Vec::from_iter(for_mail.map(|it| it.mailbox.as_str())).join(" "),
                expected
            );
            assert_eq!(places[5].special_use.is_some(), top == "INBOX");
        }
    }

    #[test]
    fn each_calendar_gets_its_own_collection() {
        let places = of(&folders(), &MailboxName::inbox());
        assert!(places[6].is_deleted);
        let names = Vec::from_iter(places[7..].iter().map(|it| it.calendar.as_deref()));
        assert_eq!(
            names,
            [None, Some("Team"), Some("TEAM (2)"), Some("Default (2)")]
        );
    }
}
