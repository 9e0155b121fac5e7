//! The commands of the replicated log, as bytes and back.
//!
//! `proto/postino/store/v1/command.proto` lists them; `apply/` says what each one does.

use bytes::{BufMut, Bytes, BytesMut};
use postino_proto::store::v1::application_command::Change as ApplicationChange;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::lost_body_command::Step as LostStep;
use postino_proto::store::v1::{Cause, Command, CommandAnswer, DeliverTarget};
use prost::Message;

/// The version in front of each command. A change that an older replica would misread raises it.
const VERSION: u8 = 1;

/// What a chunk of an upload starts with.
const CHUNK: [u8; 2] = [VERSION, 0x32];

/// What a mark for checksums starts with: the version, and the key of the field.
const MARK: [u8; 3] = [VERSION, 0x82, 0x04];

/// What `Archived` starts with.
const ARCHIVED: [u8; 3] = [VERSION, 0xc2, 0x25];

/// What `Accept`, `Settle`, `Deliver` and `Append` start with.
const LETTERS: [&[u8]; 4] = [
    &[VERSION, 0x0a],
    &[VERSION, 0x12],
    &[VERSION, 0x82, 0x01],
    &[VERSION, 0x8a, 0x01],
];

/// What a `CommitPack` starts with.
const COMMIT_PACK: [u8; 3] = [VERSION, 0xda, 0x0f];

/// Bytes of such a command that has no room for hundreds of recipients.
const FEW_RECIPIENTS: usize = 2048;

/// Bytes that are no command of this version. The replica that meets them halts: it is older than
/// whoever wrote them.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The version byte is missing or unknown.
    #[error("a command of version {0:?}")]
    Version(Option<u8>),
    /// The kind is unknown.
    #[error("a command of a kind that this version does not know")]
    Kind,
    /// The bytes are no protobuf message.
    #[error(transparent)]
    Prost(#[from] prost::DecodeError),
}

/// A command's bytes.
pub fn encode(kind: Kind) -> Bytes {
    let command = Command { kind: Some(kind) };
    let mut bytes = BytesMut::with_capacity(1 + command.encoded_len());
    bytes.put_u8(VERSION);
    command
        .encode(&mut bytes)
        .expect("a buffer grows as far as it has to");
    bytes.freeze()
}

/// Reads what [`encode`] wrote, without copying the byte fields.
pub fn decode(bytes: Bytes) -> Result<Kind, CommandError> {
    match bytes.first() {
        Some(&VERSION) => {}
        version => return Err(CommandError::Version(version.copied())),
    }
    let command = Command::decode(bytes.slice(1..))?;
    command.kind.ok_or(CommandError::Kind)
}

/// Whether a command is a `CommitPack`, without decoding it.
pub fn is_commit_pack(bytes: &[u8]) -> bool {
    bytes.starts_with(&COMMIT_PACK)
}

/// Whether a command is to be taken while the disk has little room: all but those that bring
/// something new. What makes room, and what settles what was done, must go on.
// No catch-all: every new command needs a decision here.
#[deny(clippy::wildcard_enum_match_arm)]
pub fn is_urgent(kind: &Kind) -> bool {
    match kind {
        Kind::Accept(_)
        | Kind::UploadChunk(_)
        | Kind::Deliver(_)
        | Kind::Append(_)
        | Kind::AppendAll(_)
        | Kind::AppendImported(_)
        | Kind::Merge(_)
        | Kind::ImportMailbox(_)
        | Kind::RememberImported(_)
        | Kind::CreateMailbox(_)
        | Kind::BackfillCatalog(_)
        | Kind::SetMetadata(_)
        | Kind::ChangeScripts(_)
        | Kind::InitAccount(_)
        | Kind::InitAccounts(_)
        | Kind::IndexAliases(_)
        | Kind::IndexTargets(_)
        | Kind::ChangeAlias(_)
        | Kind::MarkImported(_)
        | Kind::CreateAccount(_)
        | Kind::AddDomain(_)
        | Kind::SetAlias(_)
        | Kind::SetForward(_)
        | Kind::SetDomainAlias(_)
        | Kind::BeginAccountMove(_)
        | Kind::OpenImport(_)
        | Kind::ImportEmail(_)
        | Kind::AddSamples(_)
        | Kind::RestoreKept(_)
        | Kind::UndoRemoval(_)
        | Kind::SetAccountName(_)
        | Kind::SetAccountKind(_)
        | Kind::SetSendingLimit(_)
        | Kind::SetSplit(_)
        | Kind::SetDomainSending(_)
        | Kind::SwitchAccounts(_)
        | Kind::RenameAccount(_)
        | Kind::RenameGroup(_)
        | Kind::SetOrganisation(_)
        | Kind::SetRules(_)
        | Kind::RestoreGroup(_)
        | Kind::RenameDomain(_)
        | Kind::ImportRows(_) => false,
        Kind::EditMailbox(command) => command.edit.as_ref().is_some_and(|edit| edit.mailbox != 0),
        Kind::AppendEvents(command) => command.mail.is_none() && command.refusals.is_none(),
        Kind::WriteBlob(command) => command.chunk.is_none(),
        Kind::PutGroup(command) => command.group != 0 && command.add.is_empty(),
        Kind::ChangeSenders(command) => command.correspondents.is_empty(),
        Kind::WriteDocuments(command) => command.writes.iter().all(|it| it.value.is_empty()),
        Kind::ChangeCollections(command) => {
            let mut changes = command.changes.iter().flat_map(|it| &it.change);
            changes.all(|it| matches!(it, Change::Delete(_) | Change::Remove(_)))
                && command.scheduling.iter().all(|it| it.messages.is_empty())
        }
        Kind::PutRecord(command) => command.value.is_empty(),
        Kind::Application(command) => !matches!(command.change, Some(ApplicationChange::Unsent(_))),
        Kind::Delegated(command) => command.urgent,
        Kind::Sequenced(command) => command.urgent,
        Kind::LostBody(command) => matches!(command.step, Some(LostStep::Discard(_))),
        Kind::SetAcl(_) | Kind::SetShareHints(_) | Kind::SetSendGrant(_) => true,
        Kind::Settle(_)
        | Kind::Retry(_)
        | Kind::AcquireLease(_)
        | Kind::ReleaseLease(_)
        | Kind::Reap(_)
        | Kind::ResolveAccept(_)
        | Kind::Hold(_)
        | Kind::EndHold(_)
        | Kind::ReleaseRemote(_)
        | Kind::EndSchedule(_)
        | Kind::RemoveLetters(_)
        | Kind::Quarantine(_)
        | Kind::ControlRecipients(_)
        | Kind::SetSuspension(_)
        | Kind::DeleteMailbox(_)
        | Kind::RenameMailbox(_)
        | Kind::Subscribe(_)
        | Kind::StoreFlags(_)
        | Kind::Transfer(_)
        | Kind::UpdateEmails(_)
        | Kind::SnoozeEmails(_)
        | Kind::WakeEmails(_)
        | Kind::Expunge(_)
        | Kind::ClaimRecent(_)
        | Kind::DropAccount(_)
        | Kind::SetCredential(_)
        | Kind::SetWebLogins(_)
        | Kind::SetGrant(_)
        | Kind::FinishImport(_)
        | Kind::CloseForMove(_)
        | Kind::LeaveAccount(_)
        | Kind::AbandonImport(_)
        | Kind::ReopenAccount(_)
        | Kind::AddAppPassword(_)
        | Kind::RevokeAppPassword(_)
        | Kind::SetQuota(_)
        | Kind::RemoveDomain(_)
        | Kind::ActivateAccount(_)
        | Kind::CloseAccount(_)
        | Kind::ForgetAccount(_)
        | Kind::RemoveAlias(_)
        | Kind::AllocateNode(_)
        | Kind::RecordNode(_)
        | Kind::RecordReplicas(_)
        | Kind::BeginMove(_)
        | Kind::EndMove(_)
        | Kind::SwitchAccount(_)
        | Kind::EndAccountMove(_)
        | Kind::Checksum(_)
        | Kind::RaiseLevel(_)
        | Kind::SetEpoch(_)
        | Kind::Jump(_)
        | Kind::Archived(_)
        | Kind::Closed(_)
        | Kind::CallOffAccountMove(_)
        | Kind::RecordQuota(_)
        | Kind::SetDomainLimits(_)
        | Kind::RecordDomainUsage(_)
        | Kind::RecordAct(_)
        | Kind::RecordBackup(_)
        | Kind::BeginPack(_)
        | Kind::CommitPack(_)
        | Kind::ForgetPacks(_)
        | Kind::PinPacks(_)
        | Kind::AdoptPacks(_)
        | Kind::ClaimBucket(_)
        | Kind::MarkHistory(_)
        | Kind::ForgetSamples(_)
        | Kind::PurgeKept(_)
        | Kind::RemoveMessages(_)
        | Kind::ExpireKept(_)
        | Kind::ChangeAccountStatus(_)
        | Kind::SetAccountStatus(_)
        | Kind::DeleteGroup(_)
        | Kind::RemoveGroup(_)
        | Kind::LinkExternal(_)
        | Kind::SetAdoption(_)
        | Kind::SetDisabled(_) => true,
    }
}

/// The account that a command is for, if its users or their correspondents sent it and it is for one
/// only. What the store does by itself is for nobody.
// No catch-all: every new command needs a decision here.
#[deny(clippy::wildcard_enum_match_arm)]
pub fn account(kind: &Kind) -> Option<u64> {
    let only = |targets: &[DeliverTarget]| match targets {
        [target] => Some(target.account),
        _ => None,
    };
    match kind {
        Kind::Accept(command) if command.recipients == 1 => only(&command.local),
        Kind::Deliver(command) => only(&command.targets),
        Kind::Append(command) => Some(command.account),
        Kind::AppendAll(command) => Some(command.account),
        Kind::AppendImported(command) => command.append.as_ref().map(|append| append.account),
        Kind::ImportMailbox(command) => Some(command.account),
        Kind::RememberImported(command) => Some(command.account),
        Kind::CreateMailbox(command) => Some(command.account),
        Kind::DeleteMailbox(command) => Some(command.account),
        Kind::RenameMailbox(command) => Some(command.account),
        Kind::Subscribe(command) => Some(command.account),
        Kind::StoreFlags(command) => Some(command.account),
        Kind::Transfer(command) => Some(command.account),
        Kind::UpdateEmails(command) => Some(command.account),
        Kind::SnoozeEmails(command) => Some(command.account),
        Kind::EditMailbox(command) => Some(command.account),
        Kind::Expunge(command) => Some(command.account),
        Kind::RestoreKept(command) => Some(command.account),
        Kind::ClaimRecent(command) => Some(command.account),
        Kind::WriteBlob(command) => Some(command.account),
        Kind::WriteDocuments(command) => Some(command.account),
        Kind::ChangeSenders(command) => Some(command.account),
        Kind::SetMetadata(command) => Some(command.account),
        Kind::ChangeCollections(command) => Some(command.account),
        Kind::SetAcl(command) => Some(command.account),
        Kind::Delegated(command) => Some(command.account),
        Kind::Sequenced(command) => Some(command.account),
        Kind::ChangeScripts(command) => Some(command.account),
        Kind::Accept(_)
        | Kind::Application(_)
        | Kind::Merge(_)
        | Kind::BackfillCatalog(_)
        | Kind::WakeEmails(_)
        | Kind::Settle(_)
        | Kind::Retry(_)
        | Kind::AcquireLease(_)
        | Kind::ReleaseLease(_)
        | Kind::UploadChunk(_)
        | Kind::Reap(_)
        | Kind::ResolveAccept(_)
        | Kind::Hold(_)
        | Kind::EndHold(_)
        | Kind::ReleaseRemote(_)
        | Kind::EndSchedule(_)
        | Kind::RemoveLetters(_)
        | Kind::Quarantine(_)
        | Kind::ControlRecipients(_)
        | Kind::SetSuspension(_)
        | Kind::InitAccount(_)
        | Kind::InitAccounts(_)
        | Kind::IndexAliases(_)
        | Kind::IndexTargets(_)
        | Kind::ChangeAlias(_)
        | Kind::MarkImported(_)
        | Kind::DropAccount(_)
        | Kind::SetCredential(_)
        | Kind::SetWebLogins(_)
        | Kind::SetGrant(_)
        | Kind::OpenImport(_)
        | Kind::ImportEmail(_)
        | Kind::ImportRows(_)
        | Kind::FinishImport(_)
        | Kind::CloseForMove(_)
        | Kind::LeaveAccount(_)
        | Kind::AbandonImport(_)
        | Kind::ReopenAccount(_)
        | Kind::AddAppPassword(_)
        | Kind::RevokeAppPassword(_)
        | Kind::SetQuota(_)
        | Kind::AddDomain(_)
        | Kind::RemoveDomain(_)
        | Kind::CreateAccount(_)
        | Kind::ActivateAccount(_)
        | Kind::CloseAccount(_)
        | Kind::ForgetAccount(_)
        | Kind::SetAlias(_)
        | Kind::SetForward(_)
        | Kind::SetDomainAlias(_)
        | Kind::RemoveAlias(_)
        | Kind::AllocateNode(_)
        | Kind::RecordNode(_)
        | Kind::RecordReplicas(_)
        | Kind::BeginMove(_)
        | Kind::EndMove(_)
        | Kind::BeginAccountMove(_)
        | Kind::SwitchAccount(_)
        | Kind::EndAccountMove(_)
        | Kind::Checksum(_)
        | Kind::RaiseLevel(_)
        | Kind::SetEpoch(_)
        | Kind::Jump(_)
        | Kind::Archived(_)
        | Kind::Closed(_)
        | Kind::CallOffAccountMove(_)
        | Kind::RecordQuota(_)
        | Kind::SetDomainLimits(_)
        | Kind::RecordDomainUsage(_)
        | Kind::RecordAct(_)
        | Kind::RecordBackup(_)
        | Kind::AppendEvents(_)
        | Kind::SetShareHints(_)
        | Kind::SetSendGrant(_)
        | Kind::PutRecord(_)
        | Kind::BeginPack(_)
        | Kind::CommitPack(_)
        | Kind::ForgetPacks(_)
        | Kind::PinPacks(_)
        | Kind::AdoptPacks(_)
        | Kind::LostBody(_)
        | Kind::ClaimBucket(_)
        | Kind::MarkHistory(_)
        | Kind::AddSamples(_)
        | Kind::ForgetSamples(_)
        | Kind::PurgeKept(_)
        | Kind::RemoveMessages(_)
        | Kind::UndoRemoval(_)
        | Kind::ExpireKept(_)
        | Kind::ChangeAccountStatus(_)
        | Kind::SetAccountStatus(_)
        | Kind::PutGroup(_)
        | Kind::RemoveGroup(_)
        | Kind::RestoreGroup(_)
        | Kind::DeleteGroup(_)
        | Kind::SetAccountName(_)
        | Kind::SetAccountKind(_)
        | Kind::SetSendingLimit(_)
        | Kind::SetSplit(_)
        | Kind::SetDomainSending(_)
        | Kind::SwitchAccounts(_)
        | Kind::RenameAccount(_)
        | Kind::RenameGroup(_)
        | Kind::SetOrganisation(_)
        | Kind::SetRules(_)
        | Kind::RenameDomain(_)
        | Kind::LinkExternal(_)
        | Kind::SetAdoption(_)
        | Kind::SetDisabled(_) => None,
    }
}

/// Whether a command is a mark for checksums: told by its first bytes, since every command that is
/// applied is asked.
pub fn is_mark(bytes: &[u8]) -> bool {
    bytes.starts_with(&MARK)
}

/// Whether a command is `Archived`, by its first bytes.
pub fn is_archived(bytes: &[u8]) -> bool {
    bytes.starts_with(&ARCHIVED)
}

/// The entries of other shards that a restore must include if it includes this command.
pub fn needs(bytes: &Bytes) -> Vec<Cause> {
    match is_archived(bytes).then(|| decode(bytes.clone())) {
        Some(Ok(Kind::Archived(command))) if !command.off => command.known,
        _ => Vec::new(),
    }
}

/// Whether a command is applied in some tens of microseconds: it brings or settles a letter for a few, or brings a
/// chunk. Told by its first bytes, too.
pub fn is_brief(bytes: &[u8]) -> bool {
    if bytes.starts_with(&CHUNK) {
        return true;
    }
    bytes.len() <= FEW_RECIPIENTS && LETTERS.iter().any(|start| bytes.starts_with(start))
}

/// Whether a command changes the flags of a few messages, which is as brief.
pub fn is_small_flag_change(bytes: &Bytes) -> bool {
    const OCTETS: usize = 96;
    const MESSAGES: u64 = 4;
    let Some(Ok(Kind::StoreFlags(store))) = (bytes.len() <= OCTETS).then(|| decode(bytes.clone()))
    else {
        return false;
    };
    let sizes = store
        .uids
        .iter()
        .map(|uids| u64::from(uids.last.saturating_sub(uids.first)) + 1);
    sizes.sum::<u64>() <= MESSAGES
}

/// Up to which entry bodies are to be summed up at a mark; 0 if all are, or if this is no mark.
pub fn bodies_upto(command: &Bytes) -> u64 {
    match is_mark(command).then(|| decode(command.clone())) {
        Some(Ok(Kind::Checksum(mark))) => mark.bodies_upto,
        _ => 0,
    }
}

/// An answer's bytes, which only this node's own service reads.
pub fn encode_answer(answer: Answer) -> Bytes {
    let answer = CommandAnswer {
        result: Some(answer),
    };
    answer.encode_to_vec().into()
}

/// Reads what [`encode_answer`] wrote.
pub fn decode_answer(bytes: Bytes) -> Result<Answer, CommandError> {
    CommandAnswer::decode(bytes)?
        .result
        .ok_or(CommandError::Kind)
}

#[cfg(test)]
mod tests;
