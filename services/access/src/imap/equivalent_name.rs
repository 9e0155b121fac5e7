//! Refuses a new mailbox name that differs from an existing one only in Unicode normalization.

use std::collections::HashSet;

use postino_imap::response::ResponseCode;
use postino_proto::store::v1::ListMailboxesResponse;
use postino_types::MailboxName;
use unicode_normalization::UnicodeNormalization;

use super::failure::Failure;
use super::tree;
use crate::account::MailAccount;

/// The ASCII characters that are the NFC of another character (U+212A, U+037E, U+1FEF).
const ASCII_WITH_EQUIVALENT: [char; 3] = ['K', ';', '`'];

/// Fails if `name`, or a new level above it, equals another name after NFC. `leaving` is the mailbox that
/// is being renamed, which may take another form of its own name.
pub(super) async fn refuse(
    store: &MailAccount,
    name: &MailboxName,
    leaving: Option<&MailboxName>,
) -> Result<(), Failure> {
    if name.as_str().is_ascii() && !name.as_str().contains(ASCII_WITH_EQUIVALENT) {
        return Ok(());
    }
    refuse_among(&store.list_mailboxes(false).await?, name, leaving)
}

/// The same, against these mailboxes only.
pub(super) fn refuse_among(
    listed: &ListMailboxesResponse,
    name: &MailboxName,
    leaving: Option<&MailboxName>,
) -> Result<(), Failure> {
    let name = name.as_str();
    let mut existing: HashSet<&str> = tree::of(listed).into_keys().collect();
    if let Some(leaving) = leaving {
        existing.remove(leaving.as_str());
    }
    let levels = tree::ancestors(name).chain([name]);
    let new = levels.filter(|level| !existing.contains(level));
    let new: HashSet<String> = new.map(|level| level.nfc().collect()).collect();
    let is_taken = |other: &&str| new.contains(&other.nfc().collect::<String>());
    match existing.iter().any(is_taken) {
        true => Err(Failure::no(
            ResponseCode::AlreadyExists,
            "the name exists in another Unicode normalization form",
        )),
        false => Ok(()),
    }
}
