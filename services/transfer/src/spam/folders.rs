//! Decides by folder and flags whether a user's message is spam, wanted, or no sample.

use postino_archive::roles;
use postino_classifier::Label;
use postino_proto::store::v1::{self, MailboxState};
use postino_types::{Flag, FlagSet, MailboxName, SpecialUse};

/// Servers keep their special folders at the top, or below one of these.
const ROOTS: [&str; 3] = ["INBOX/", "[Gmail]/", "[Google Mail]/"];

/// The label that a folder's name suggests. Trash, Sent and Drafts have none, nor have the folders
/// below them and below Junk.
pub(super) fn of_name(name: &str) -> Option<Label> {
    let role = |name: &str| {
        let name: MailboxName = name.parse().ok()?;
        roles::choose([(&name, None)])
            .first()
            .map(|(_, role)| *role)
    };
    let name = ROOTS
        .iter()
        .find_map(|root| name.strip_prefix(root))
        .unwrap_or(name);
    if role(name) == Some(SpecialUse::Junk) {
        return Some(Label::Spam);
    }
    let mut roles = name.split('/').filter_map(role);
    roles
        .all(|role| role == SpecialUse::Archive)
        .then_some(Label::Ham)
}

/// The label of a mailbox in the store.
pub(super) fn of_mailbox(mailbox: &MailboxState) -> Option<Label> {
    match mailbox.special_use() {
        v1::SpecialUse::Junk => Some(Label::Spam),
        v1::SpecialUse::Unspecified | v1::SpecialUse::Archive => of_name(&mailbox.name),
        v1::SpecialUse::Drafts | v1::SpecialUse::Sent | v1::SpecialUse::Trash => None,
    }
}

/// Whether a message's flags agree with the label of its folder.
pub(super) fn agrees(label: Label, flags: &FlagSet) -> bool {
    let has = |name: &str| {
        flags
            .iter()
            .any(|flag| flag.as_str().eq_ignore_ascii_case(name))
    };
    // A client that moves by COPY leaves the original behind with this flag.
    !flags.contains(&Flag::Deleted)
        && match label {
            Label::Spam => !has("$NotJunk"),
            Label::Ham => {
                flags.contains(&Flag::Seen) && !["\\Draft", "$Junk", "Junk"].into_iter().any(has)
            }
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_labelled_only_if_its_name_leaves_no_doubt() {
        for (names, label) in [
            (
                "Junk|spam|INBOX/Spam|[Gmail]/Spam|Junk-E-Mail",
                Some(Label::Spam),
            ),
            ("INBOX|Archive/2026|INBOX/Work|Antispam", Some(Label::Ham)),
            ("Trash|Trash/Old|Sent Items|Junk/Not spam|Work/Spam", None),
        ] {
            for name in names.split('|') {
                assert_eq!(of_name(name), label, "{name}");
            }
        }
    }

    #[test]
    fn wanted_mail_is_read_and_kept() {
        for (label, names, expected) in [
            (Label::Ham, "\\Seen \\Flagged", true),
            (Label::Ham, "", false),
            (Label::Ham, "\\Seen \\Deleted", false),
            (Label::Ham, "\\Seen $junk", false),
            (Label::Spam, "", true),
            (Label::Spam, "$NotJunk", false),
        ] {
            let flags = names
                .split_whitespace()
                .map(|name| name.parse().expect("a flag"));
            assert_eq!(agrees(label, &flags.collect()), expected, "{names}");
        }
    }
}
