//! Resolves a mailbox name to an account, and checks the user's rights there.
//!
//! A name without a root is personal, and needs no call. A personal mailbox whose name has a root hides
//! the shared mailbox of that name.

use postino_imap::command::Mailbox;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{ListMailboxesResponse, MailboxState};
use postino_types::{AccountId, MailboxName, SEPARATOR};

use super::namespace;
use crate::account::{MailAccount, Purpose};
use crate::imap::equivalent_name;
use crate::imap::failure::Failure;
use crate::imap::session::Stage;
use crate::imap::tree::ancestors;
use crate::store_error::StoreError;

/// A mailbox name in the account that it belongs to.
pub(in crate::imap) struct Place {
    pub(in crate::imap) account: MailAccount,
    /// As the owner sees it.
    pub(in crate::imap) name: MailboxName,
    pub(in crate::imap) rights: Rights,
    /// Set if the account is not the user's.
    pub(in crate::imap) root: Option<String>,
    /// The shared mailbox that the rights were read for.
    pub(in crate::imap) checked: Option<Box<MailboxState>>,
}

impl Place {
    pub(in crate::imap) fn personal(user: &MailAccount, name: MailboxName) -> Self {
        Self {
            account: user.clone(),
            name,
            rights: Rights::ALL,
            root: None,
            checked: None,
        }
    }

    /// The name, if it is valid and can only be a personal one.
    pub(in crate::imap) fn personal_name(mailbox: &Mailbox) -> Option<MailboxName> {
        let is_personal = namespace::split(mailbox.as_str()).is_none();
        mailbox.name().ok().filter(|_| is_personal)
    }

    /// The mailbox of a name, if the user has the `needed` rights. A personal one need not exist.
    pub(in crate::imap) async fn find(
        user: &MailAccount,
        mailbox: &Mailbox,
        needed: Rights,
    ) -> Result<Self, Failure> {
        match namespace::split(mailbox.as_str()) {
            Some((root, rest)) if !exists(user, mailbox.as_str()).await? => {
                let place = Box::pin(Self::find_shared(user, root, rest)).await?;
                require(place.rights, needed)?;
                Ok(place)
            }
            _ => Ok(Self::personal(user, mailbox.name()?)),
        }
    }

    async fn find_shared(user: &MailAccount, root: &str, rest: &str) -> Result<Self, StoreError> {
        let name: MailboxName = rest.parse().map_err(|_| StoreError::NotFound)?;
        let account = owner_at(user, root).await?.ok_or(StoreError::NotFound)?;
        let state = account.open_mailbox(&name, Purpose::Status).await?;
        let rights = user.rights_in(&account, Some(state.mailbox)).await?;
        Ok(Self {
            account,
            name,
            rights: rights.of(state.mailbox),
            root: Some(root.to_owned()),
            checked: Some(Box::new(state)),
        })
    }

    /// The place for a new name of CREATE, or of RENAME from `leaving`, if the user may create it.
    pub(in crate::imap) async fn vacant(
        user: &MailAccount,
        mailbox: &Mailbox,
        leaving: Option<&MailboxName>,
    ) -> Result<Self, Failure> {
        match namespace::split(mailbox.as_str()) {
            Some((root, rest)) if !exists(user, root).await? => {
                Box::pin(Self::vacant_shared(user, root, rest, leaving)).await
            }
            _ => {
                let name = mailbox.name_to_create()?;
                Box::pin(equivalent_name::refuse(user, &name, leaving)).await?;
                Ok(Self::personal(user, name))
            }
        }
    }

    async fn vacant_shared(
        user: &MailAccount,
        root: &str,
        rest: &str,
        leaving: Option<&MailboxName>,
    ) -> Result<Self, Failure> {
        let account = owner_at(user, root).await?.filter(|_| !rest.is_empty());
        let account = account.ok_or(StoreError::Forbidden)?;
        let name = Mailbox::new(rest).name_to_create()?;
        let mut granted = user.rights_in(&account, None).await?;
        let states = granted
            .mailboxes
            .iter_mut()
            .filter_map(|it| it.state.take());
        let known = ListMailboxesResponse {
            mailboxes: states.collect(),
            ..ListMailboxesResponse::default()
        };
        // RFC 4314 section 4: the nearest existing parent decides.
        let named = |name: &str| known.mailboxes.iter().find(|it| it.name == name);
        let rights = match ancestors(name.as_str()).filter_map(named).last() {
            Some(parent) => granted.of(parent.mailbox),
            None => Rights::from_bits(granted.account_rights),
        };
        if !rights.contains(Rights::CREATE) {
            return Err(StoreError::Forbidden.into());
        }
        equivalent_name::refuse_among(&known, &name, leaving)?;
        Ok(Self {
            account,
            name,
            rights,
            root: Some(root.to_owned()),
            checked: None,
        })
    }

    /// The owner, unless that is the user.
    pub(in crate::imap) fn owner(&self) -> Option<AccountId> {
        self.root.is_some().then(|| self.account.id())
    }

    /// The name as the user sees it.
    pub(in crate::imap) fn shown(&self) -> String {
        match &self.root {
            Some(root) => format!("{root}{SEPARATOR}{}", self.name),
            None => self.name.to_string(),
        }
    }

    /// The mailbox's state. Calls the store only for a personal mailbox.
    pub(in crate::imap) async fn state(&self) -> Result<MailboxState, StoreError> {
        match &self.checked {
            Some(state) => Ok(MailboxState::clone(state)),
            None => self.account.open_mailbox(&self.name, Purpose::Status).await,
        }
    }

    /// Fails if a rename has given the name to another mailbox since the rights were read.
    pub(in crate::imap) fn confirm(&self, state: &MailboxState) -> Result<(), StoreError> {
        match &self.checked {
            Some(checked) if checked.mailbox != state.mailbox => Err(StoreError::NotFound),
            _ => Ok(()),
        }
    }

    /// Fails unless the user has at least one of these rights.
    pub(in crate::imap) fn require_any(&self, rights: Rights) -> Result<(), StoreError> {
        match self.rights.intersects(rights) {
            true => Ok(()),
            false => Err(refusal(self.rights)),
        }
    }

    /// Whether the user may learn the UIDs of new messages (RFC 4315 section 3).
    pub(in crate::imap) fn shows_uids(&self) -> bool {
        self.rights.contains(Rights::READ)
    }

    pub(in crate::imap) fn is_selected(&self, stage: &Stage) -> bool {
        matches!(stage, Stage::Selected(_, selected)
            if selected.name == self.name && selected.cache.account().id() == self.account.id())
    }
}

/// Fails unless `rights` are not empty and include `needed`.
pub(in crate::imap) fn require(rights: Rights, needed: Rights) -> Result<(), StoreError> {
    match !rights.is_empty() && rights.contains(needed) {
        true => Ok(()),
        false => Err(refusal(rights)),
    }
}

/// A mailbox that the user can neither list nor read looks like a missing one (RFC 4314 section 6).
fn refusal(rights: Rights) -> StoreError {
    match rights.intersects(Rights::READER) {
        true => StoreError::Forbidden,
        false => StoreError::NotFound,
    }
}

/// The account at a root, if it may share mailboxes with the user.
pub(in crate::imap) async fn owner_at(
    user: &MailAccount,
    root: &str,
) -> Result<Option<MailAccount>, StoreError> {
    let owners = user.owners(|owner| namespace::root(owner).eq_ignore_ascii_case(root));
    Ok(owners.await?.first().map(|owner| user.delegated_by(owner)))
}

/// Whether the user has a personal mailbox of this name.
pub(in crate::imap) async fn exists(user: &MailAccount, name: &str) -> Result<bool, StoreError> {
    let Ok(name) = name.parse::<MailboxName>() else {
        return Ok(false);
    };
    match Box::pin(user.open_mailbox(&name, Purpose::Status)).await {
        Err(StoreError::NotFound) => Ok(false),
        opened => opened.map(|_| true),
    }
}
