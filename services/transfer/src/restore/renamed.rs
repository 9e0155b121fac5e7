//! Finds an account that was renamed after the backup, by its id.

use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{AccountEntry, AccountState};
use postino_store::backup::{BackupError, SavedAccount, Source};
use postino_types::{EmailAddress, MailboxName};

use super::recreate::look_up;
use crate::target::Target;
use crate::{AdminError, output, pages};

/// Reads the saved account with this address, or else the one that the live account was before a rename.
pub(super) async fn read(
    target: &Target,
    source: &Source,
    (address, live): (&EmailAddress, Option<&Entry>),
    mailbox: Option<&MailboxName>,
) -> Result<SavedAccount, AdminError> {
    let (error, live) = match (SavedAccount::read(source, address, mailbox).await, live) {
        (Err(error @ BackupError::Refused(_)), Some(Entry::Account(live))) => (error, live),
        (read, _) => return Ok(read?),
    };
    let former = SavedAccount::address_of(source, live.account).await?;
    let former = former.and_then(|former| former.parse::<EmailAddress>().ok());
    let Some(former) = former.filter(|former| former.folded() != address.folded()) else {
        return Err(error.into());
    };
    let saved = SavedAccount::read(source, &former, mailbox).await?;
    match is_same(target, &saved, live).await? {
        true => Ok(saved),
        false => Err(AdminError::Input(format!(
            "{error}. If it was renamed, use: --account FORMER_ADDRESS --to {address}"
        ))),
    }
}

/// The live account that the saved one has become, if its address is another now. `entry` is what has the
/// saved address.
pub(super) async fn successor(
    target: &Target,
    saved: &SavedAccount,
    entry: Option<&Entry>,
) -> Result<Option<EmailAddress>, AdminError> {
    if matches!(entry, Some(Entry::Account(live)) if live.account == saved.id) {
        return Ok(None);
    }
    let mut accounts = pages::accounts(&target.admin()?, "").await?.into_iter();
    let live = accounts.find(|it| it.account == saved.id && it.state() == AccountState::Active);
    let renamed = match live {
        Some(live) if is_same(target, saved, &live).await? => live.address.parse().ok(),
        Some(live) if entry.is_none() => {
            output::warnings(&[format!(
                "{0} has the id that {1} had. If it was renamed, use --to {0}",
                live.address, saved.address
            )]);
            None
        }
        _ => None,
    };
    let old = &saved.address;
    match (entry, renamed) {
        (Some(Entry::Account(_)), Some(new)) => Err(AdminError::Input(format!(
            "the backup's {old} is now {new}, and another account has its address: add --to {new} or \
             --to {old}"
        ))),
        (Some(Entry::Alias(_) | Entry::Group(_)), None) => Err(AdminError::Input(format!(
            "{old} is now an alias or a group: add --to with the account that should get the mail"
        ))),
        (_, renamed) => Ok(renamed),
    }
}

/// Whether two accounts with one id are the same. A restored or rolled-back cluster may have given the id to
/// someone else.
async fn is_same(
    target: &Target,
    saved: &SavedAccount,
    live: &AccountEntry,
) -> Result<bool, AdminError> {
    if let Ok(former) = saved.address.parse()
        && let Some(Entry::Alias(alias)) = look_up(target, &former).await?
        && matches!(&alias.targets[..], [only] if only.eq_ignore_ascii_case(&live.address))
    {
        return Ok(true);
    }
    let hash = &saved.credential.password_hash;
    // Only a salted hash identifies an account.
    Ok(hash.contains('$')
        && !SavedAccount::is_lost_password(&saved.credential)
        && target
            .admin()?
            .password_hash(&live.address)
            .await?
            .password_hash
            == *hash)
}
