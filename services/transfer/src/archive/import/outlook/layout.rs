//! Finds the user's folders in an export of Exchange or Microsoft 365, which declares no roles, and has the
//! server's own folders too.

use postino_archive::roles::{is_inbox_name, suggested};
use postino_outlook::{Folder, Role, Visibility};
use postino_types::{MailboxName, SpecialUse};

/// Names of the top folder of an Exchange mailbox. In another language, its neighbour gives it away.
const TOPS: [&str; 3] = [
    "top of information store",
    "oberste ebene des informationsspeichers",
    "インフォメーション ストアの先頭",
];
// Exchange translates none of the following names.
const RECOVERABLE: &str = "recoverable items";
const RECOVERABLE_CHILDREN: [&str; 7] = [
    "audits",
    "calendar logging",
    "deletions",
    "discoveryholds",
    "purges",
    "substrateholds",
    "versions",
];
/// Beside the top folder.
const SERVICE_FOLDERS: [&str; 4] = [
    "applicationdataroot",
    "personmetadata",
    "skypespacesdata",
    "substratefiles",
];
/// Caches and settings, which an export may not mark as hidden.
const HIDDEN_CLASSES: [&str; 6] = [
    "IPF.Configuration",
    "IPF.Contact.GalContacts",
    "IPF.Contact.OrganizationalContacts",
    "IPF.Contact.PeopleCentricConversationBuddies",
    "IPF.Contact.RecipientCache",
    "IPF.Files",
];
const USES: [(SpecialUse, Role); 4] = [
    (SpecialUse::Sent, Role::Sent),
    (SpecialUse::Drafts, Role::Drafts),
    (SpecialUse::Trash, Role::Trash),
    (SpecialUse::Junk, Role::Junk),
];

/// Purview may write hyphens for spaces.
pub(super) fn plain_name(folder: &Folder) -> String {
    folder.name.to_lowercase().replace('-', " ")
}

/// Sets the roles and the visibility that the file does not state.
pub(super) fn complete(folders: &mut [Folder]) {
    let mut children = vec![Vec::new(); folders.len()];
    for (index, folder) in folders.iter().enumerate() {
        if let Some(parent) = folder.parent {
            children[parent].push(index);
        }
    }
    let names = Vec::from_iter(folders.iter().map(plain_name));
    let has_child =
        |at: usize, fits: &dyn Fn(&str) -> bool| children[at].iter().any(|it| fits(&names[*it]));
    let has_inbox = Vec::from_iter((0..folders.len()).map(|at| has_child(at, &is_inbox_name)));
    let has_recoverable =
        Vec::from_iter((0..folders.len()).map(|at| has_child(at, &|it| it == RECOVERABLE)));
    let has_top =
        Vec::from_iter((0..folders.len()).map(|at| has_child(at, &|it| TOPS.contains(&it))));
    let mut tops = Vec::new();
    for at in 0..folders.len() {
        let Some(parent) = folders[at].parent else {
            continue;
        };
        let name = names[at].as_str();
        let is_recoverable =
            name == RECOVERABLE && has_child(at, &|it| RECOVERABLE_CHILDREN.contains(&it));
        let is_service =
            SERVICE_FOLDERS.contains(&name) && (has_top[parent] || has_recoverable[parent]);
        if folders[parent].visibility != Visibility::Shown {
            folders[at].visibility = folders[parent].visibility;
        } else if is_recoverable {
            folders[at].visibility = Visibility::Recoverable;
        } else if is_service || HIDDEN_CLASSES.contains(&folders[at].class.as_str()) {
            folders[at].visibility = Visibility::Hidden;
        } else if TOPS.contains(&name) || (has_inbox[at] && has_recoverable[parent]) {
            tops.push((at, parent));
        }
    }
    // A user's own file may hold such an export in a folder.
    let is_own = |(at, folder): (usize, &Folder)| match folder.role {
        Some(Role::Top) => has_inbox[at],
        role => role == Some(Role::Inbox),
    };
    if !folders.iter().enumerate().any(is_own) {
        if tops.len() > 1 {
            tops.retain(|(_, parent)| names[*parent].ends_with("(primary)"));
        }
        if let [(top, parent)] = tops[..]
            && (folders[parent].role == Some(Role::Top) || is_top_level(folders, parent))
        {
            folders[top].role = Some(Role::Top);
            folders[parent].role = Some(Role::Top);
        }
    }
    for (special_use, role) in USES {
        assign(folders, &children, special_use, role);
    }
    // An old archive's empty folder must not take a special use from the mailbox that is imported next.
    for (folder, children) in folders.iter_mut().zip(&children) {
        let has_use = USES.iter().any(|it| folder.role == Some(it.1));
        if has_use && folder.items.is_empty() && children.is_empty() {
            folder.visibility = Visibility::Hidden;
        }
    }
}

pub(super) fn is_top_level(folders: &[Folder], at: usize) -> bool {
    let parent = folders[at].parent;
    parent.is_some_and(|it| folders[it].role == Some(Role::Top))
}

/// Gives a role that no folder has to the fullest one with a fitting name. Every PST file has a Deleted
/// Items of its own, which an export leaves empty.
fn assign(folders: &mut [Folder], children: &[Vec<usize>], special_use: SpecialUse, role: Role) {
    let declared = folders.iter().position(|it| it.role == Some(role));
    let is_unused =
        |at: usize| role == Role::Trash && folders[at].items.is_empty() && children[at].is_empty();
    if declared.is_some_and(|it| !is_unused(it)) {
        return;
    }
    let suggests = |name: &str| {
        let name = name.replace('/', "_").parse::<MailboxName>();
        name.is_ok_and(|it| suggested(&it) == Some(special_use))
    };
    let candidates = (0..folders.len()).rev().filter(|at| {
        let folder = &folders[*at];
        is_top_level(folders, *at)
            && folder.role.is_none()
            && folder.visibility == Visibility::Shown
            && (suggests(&folder.name) || suggests(&plain_name(folder)))
    });
    let Some(found) = candidates.max_by_key(|it| folders[*it].items.len()) else {
        return;
    };
    folders[found].role = Some(role);
    if let Some(unused) = declared {
        (folders[unused].role, folders[unused].visibility) = (None, Visibility::Hidden);
    }
}

#[cfg(test)]
mod tests {
    use super::super::places;
    use super::*;

    /// The mailboxes for a file with these paths below its top folder, beside its own empty Deleted Items.
    fn mailboxes(paths: &str) -> String {
        let paths = Vec::from_iter(["", "Deleted Items"].into_iter().chain(paths.split('|')));
        let folder = |(index, path): (usize, &&str)| {
            let (above, name) = path.rsplit_once('/').unwrap_or(("", *path));
            Folder {
                id: 0,
                parent: paths[..index].iter().position(|it| *it == above),
                name: name.to_owned(),
                class: String::new(),
                role: [Role::Top, Role::Trash].get(index).copied(),
                visibility: Visibility::Shown,
                items: vec![0; usize::from(index != 1)],
            }
        };
        let mut folders = Vec::from_iter(paths.iter().enumerate().map(folder));
        complete(&mut folders);
        let places = places::of(&folders, &MailboxName::inbox());
        let shown = places.iter().filter(|it| it.is_for_mail).map(|it| {
            let attribute = it.special_use.map(SpecialUse::attribute);
            format!("{}{}", it.mailbox, attribute.unwrap_or_default())
        });
        Vec::from_iter(shown).join("|")
    }

    #[test]
    fn an_export_gives_the_folders_that_its_user_saw() {
        for (paths, expected) in [
            (
                "Posteingang|Gelöschte Elemente|Recoverable Items|Recoverable Items/Purges",
                "INBOX|Gelöschte Elemente\\Trash",
            ),
            (
                "Top-of-Information-Store|Top-of-Information-Store/Inbox|\
                 Top-of-Information-Store/Sent-Items|SubstrateFiles|SubstrateFiles/a",
                "INBOX|Sent-Items\\Sent",
            ),
            (
                "a (Primary)|a (Primary)/Haut|a (Primary)/Haut/Boîte de réception|\
                 a (Primary)/Haut/Deleted Items|a (Primary)/Recoverable Items|\
                 a (Primary)/Recoverable Items/Deletions|a (MainArchive)|\
                 a (MainArchive)/Top of Information Store",
                "INBOX|Deleted Items\\Trash|a (MainArchive)|a (MainArchive)/Top of Information Store",
            ),
            (
                "Inbox|Recoverable Items|Top of Information Store|Top of Information Store/Inbox",
                "INBOX|Recoverable Items|Top of Information Store|\
                 Top of Information Store/Inbox",
            ),
        ] {
            assert_eq!(mailboxes(paths), expected);
        }
    }
}
