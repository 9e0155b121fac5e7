//! The conditions of the command table that do not fit into their rows.

use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{
    AddSamplesRequest, ChangeCollectionsCommand, Credential, DeliverTarget, DocumentKind,
    DocumentWrite, LoginTokenKind, SampleOrigin, SetWebLoginsCommand, SettleCommand,
    WriteDocumentsCommand,
};

use crate::levels::{
    HELP_DESK, IMPORTED_HASHES, LOWEST, ORGANISATIONS, SUSPENDED_DOMAINS, WILDCARD_NAMES, highest,
};

pub(super) fn only_account(targets: &[DeliverTarget]) -> Option<u64> {
    match targets {
        [target] => Some(target.account),
        _ => None,
    }
}

pub(super) fn only_deletes(command: &ChangeCollectionsCommand) -> bool {
    let mut changes = command.changes.iter().flat_map(|it| &it.change);
    changes.all(|it| matches!(it, Change::Delete(_) | Change::Remove(_)))
        && command.scheduling.iter().all(|it| it.messages.is_empty())
}

pub(super) fn credential_level(credential: Option<&Credential>) -> u32 {
    let Some(credential) = credential else {
        return LOWEST;
    };
    highest(
        LOWEST,
        &[
            (!credential.import_id.is_empty(), IMPORTED_HASHES),
            (credential.is_external(), ORGANISATIONS),
            (credential.is_one_time(), HELP_DESK),
            (
                credential.suspended || credential.stays_disabled,
                SUSPENDED_DOMAINS,
            ),
        ],
    )
}

pub(super) fn name_level(name: &str) -> u32 {
    highest(LOWEST, &[(has_wildcard(name), WILDCARD_NAMES)])
}

pub(super) fn has_proof(credential: &Credential) -> bool {
    credential.import_id.contains(' ')
}

pub(super) fn has_sso_token(command: &SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.sso)
}

pub(super) fn has_last_login(command: &WriteDocumentsCommand) -> bool {
    let login = DocumentKind::Login;
    command.writes.iter().any(|write| write.kind() == login)
}

pub(super) fn has_newer_samples(command: &AddSamplesRequest) -> bool {
    let read = SampleOrigin::Read;
    let mut samples = command.samples.iter();
    !command.withdrawn.is_empty() || samples.any(|it| it.digest != 0 || it.origin() == read)
}

pub(super) fn quarantines(settle: &SettleCommand) -> bool {
    let mut children = settle.letters.iter().flat_map(|it| &it.notifications);
    children.any(|child| !child.quarantined.is_empty())
}

pub(super) fn is_quota_warning(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::QuotaWarning
}

pub(super) fn is_reminder_plan(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::Reminders
}

pub(super) fn is_application(write: &DocumentWrite) -> bool {
    write.kind() == DocumentKind::Application
}

pub(super) fn has_send_key(command: &SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.kind() == LoginTokenKind::Send)
}

pub(super) fn has_lasting_key(command: &SetWebLoginsCommand) -> bool {
    let mut tokens = command.logins.iter().flat_map(|it| &it.tokens);
    tokens.any(|it| it.outlives_password)
}

/// Older builds would deliver the message with its original header.
pub(super) fn has_edits(targets: &[DeliverTarget]) -> bool {
    let destinations = targets.iter().flat_map(|target| &target.destination);
    let mut plans = destinations.flat_map(|destination| &destination.plan);
    plans.any(|plan| !plan.edits.is_empty())
}

/// Older builds would spool the unchanged message.
pub(super) fn has_splices(settle: &SettleCommand) -> bool {
    let derived = settle.letters.iter().flat_map(|it| &it.notifications);
    let mut sources = derived.flat_map(|it| &it.body);
    sources.any(|source| !source.splices.is_empty())
}

/// Older builds refuse such a mailbox name when they apply a command.
fn has_wildcard(name: &str) -> bool {
    name.contains(['%', '*'])
}
