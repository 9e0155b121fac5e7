//! Gmail labels as mailboxes and flags.

use postino_types::{Flag, FlagSet};

use super::languages::{LANGUAGES, System, fold};

/// Where a message of a Google Takeout export goes.
#[derive(Debug, Default)]
pub(super) struct Placement {
    /// Levels joined by `/`. Never empty.
    pub(super) mailboxes: Vec<String>,
    pub(super) flags: FlagSet,
    /// Whether a system label was recognised. Takeout translates them into the account's language.
    pub(super) has_system_label: bool,
}

/// Reads the labels of one file. Only one language counts beside English, since a user's own label may be
/// a system label of another.
#[derive(Default)]
pub(super) struct Labels {
    /// For each language, the evidence in the messages so far.
    evidence: [usize; LANGUAGES.len()],
}

impl Labels {
    /// Places a message by the decoded value of its `X-Gmail-Labels` field.
    pub(super) fn place(&mut self, field: &str) -> Placement {
        let labels = split(field);
        let folded: Vec<String> = labels.iter().map(|label| fold(label)).collect();
        let (mut language, mut best) = (&LANGUAGES[0], (0, 0));
        for (candidate, total) in LANGUAGES.iter().zip(&mut self.evidence) {
            let found = folded.iter().filter_map(|label| candidate.system(label));
            let (count, weight) = found.fold((0, 0), |(n, sum), it| (n + 1, sum + it.weight()));
            *total += count + weight;
            if (weight, *total) > best {
                (language, best) = (candidate, (weight, *total));
            }
        }
        // Some exports leave a few labels in English.
        let system = |label: &String| language.system(label).or(LANGUAGES[0].system(label));
        place(folded.iter().map(system).zip(labels))
    }
}

fn place(labels: impl Iterator<Item = (Option<System>, String)>) -> Placement {
    let mut placed = Placement::default();
    placed.flags.insert(Flag::Seen);
    let mut only = None;
    for (system, label) in labels {
        let Some(system) = system else {
            match label.strip_prefix("IMAP_").map(str::parse) {
                Some(Ok(keyword)) => drop(placed.flags.insert(keyword)),
                _ => placed.mailboxes.push(label),
            }
            continue;
        };
        let mut mailbox = None;
        match system {
            System::Inbox => mailbox = Some("INBOX"),
            System::Sent => mailbox = Some("Sent"),
            System::Chat => mailbox = Some("Chats"),
            System::Drafts => {
                mailbox = Some("Drafts");
                placed.flags.insert(Flag::Draft);
            }
            // Gmail shows these messages under no other label.
            System::Trash => only = Some("Trash"),
            System::Spam => only = only.or(Some("Junk")),
            System::Unread => drop(placed.flags.remove(&Flag::Seen)),
            System::Starred => drop(placed.flags.insert(Flag::Flagged)),
            System::Important => placed.flags.extend("$Important".parse::<Flag>()),
            System::Opened | System::Archived | System::Category => {}
        }
        // These are the same in many languages.
        placed.has_system_label |=
            !matches!(system, System::Spam | System::Chat | System::Important);
        placed.mailboxes.extend(mailbox.map(str::to_owned));
    }
    if let Some(only) = only.or(placed.mailboxes.is_empty().then_some("Archive")) {
        placed.mailboxes = vec![only.to_owned()];
    }
    placed
}

/// Labels are separated by commas. One that contains a comma or a quote is in quotes.
fn split(field: &str) -> Vec<String> {
    let (mut labels, mut label, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut characters = field.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' | '\\' if is_quoted && characters.next_if_eq(&'"').is_some() => label.push('"'),
            '"' if is_quoted || label.trim().is_empty() => is_quoted = !is_quoted,
            ',' if !is_quoted => labels.push(std::mem::take(&mut label)),
            other => label.push(other),
        }
    }
    labels.push(label);
    let labels = labels.iter().map(|label| label.trim().to_owned());
    labels.filter(|label| !label.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_become_mailboxes_and_flags() {
        for (field, mailboxes, flags) in [
            ("Inbox,Opened,Starred", "INBOX", "\\Seen \\Flagged"),
            ("Sent,Inbox,Unread,Important", "Sent|INBOX", "$Important"),
            ("Spam,Work,Unread", "Junk", ""),
            ("Trash,Spam,Sent", "Trash", "\\Seen"),
            ("Drafts", "Drafts", "\\Seen \\Draft"),
            (
                "Archived,Category Updates,IMAP_$Forwarded",
                "Archive",
                "\\Seen $Forwarded",
            ),
            (
                "Archived,\"A, \"\"B\"\"\", Work/Clients",
                "A, \"B\"|Work/Clients",
                "\\Seen",
            ),
            ("Category theory", "Category theory", "\\Seen"),
            ("", "Archive", "\\Seen"),
            ("Posteingang,Ungelesen,Markiert", "INBOX", "\\Flagged"),
            ("Posteingang,Unread", "INBOX", ""),
            (
                "Archiviert,Geöffnet,Kategorie \"Werbung\"",
                "Archive",
                "\\Seen",
            ),
            ("Gesendet,Kategorie B", "Sent|Kategorie B", "\\Seen"),
            (
                "Messages archivés,Ouvert,Catégorie\u{a0}: E-mails personnels",
                "Archive",
                "\\Seen",
            ),
            ("Boîte de réception,Non lus", "INBOX", ""),
            ("Papelera,No leídos,Importante", "Trash", "$Important"),
            ("Posta in arrivo,Da leggere", "INBOX", ""),
            ("Caixa de entrada,Não lida", "INBOX", ""),
            ("Входящие,Непрочитанные", "INBOX", ""),
            ("受信トレイ,未読", "INBOX", ""),
            (
                "Inbox,Opened,Papierkorb,Wichtig",
                "INBOX|Papierkorb|Wichtig",
                "\\Seen",
            ),
        ] {
            let placed = Labels::default().place(field);
            let names: Vec<&str> = placed.flags.iter().map(Flag::as_str).collect();
            assert_eq!(placed.mailboxes.join("|"), mailboxes, "{field}");
            assert_eq!(names.join(" "), flags, "{field}");
        }
    }

    #[test]
    fn earlier_messages_decide_the_language_of_an_ambiguous_one() {
        for (first, mailbox) in [("Inbox,Opened", "Papierkorb"), ("Posteingang", "Trash")] {
            let mut labels = Labels::default();
            labels.place(first);
            assert_eq!(labels.place("Papierkorb").mailboxes, [mailbox]);
        }
        assert!(!Labels::default().place("Innhólf,Spam").has_system_label);
    }
}
