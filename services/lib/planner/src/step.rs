//! The planned changes of a file, each with its line in the report.

use postino_credential::{CredentialError, GivenPassword};
use postino_proto::admin::v1::{AddressMapping, ChangeGroupRequest, ImportDkimKeyRequest};
use postino_proto::store::v1::SendingLimit;
use postino_roster::{Quota, generate_password};
use postino_types::Secret;

use crate::{Kind, Origin, Outcome};

/// A change of one domain or address.
#[derive(Debug)]
pub enum Change {
    /// Adds a domain.
    Domain,
    /// Turns split delivery on.
    Split,
    /// Makes a domain send-only.
    SendOnly,
    /// Gives a domain a DKIM key.
    ImportKey(ImportDkimKeyRequest),
    /// Generates one.
    GenerateKey,
    /// Makes a domain an alias of this one.
    DomainAlias(String),
    /// Adds an account.
    Account(NewAccount),
    /// Of an existing account.
    Update(Update),
    /// Of an account.
    Limits(SendingLimit),
    /// The display name of an existing account.
    Name(String),
    /// Adds an empty group, or sets the display name of an existing one.
    Group(Option<String>),
    /// A group's members and senders.
    Membership(ChangeGroupRequest),
    /// Adds an alias, or replaces its targets.
    Alias(Vec<String>),
    /// Removes an alias, or ends the deferral of a removed one.
    RemoveAlias {
        /// Its mail is deferred for some days, in case the file was incomplete.
        defer: bool,
    },
    /// Of an alias that keeps gone targets.
    Members {
        /// New targets.
        add: Vec<String>,
        /// Live or gone targets.
        remove: Vec<String>,
    },
    /// Of an account.
    Forward {
        /// None ends the forwarding.
        targets: Vec<String>,
        /// The account keeps no copy.
        no_copy: bool,
    },
}

/// An account to add.
#[derive(Debug)]
pub struct NewAccount {
    /// Never a group.
    pub kind: Kind,
    /// The display name; may be empty.
    pub name: String,
    /// `None` for a shared mailbox or a room, and for a user until a password is generated.
    pub password: Option<GivenPassword>,
    /// Of the password.
    pub origin: Origin,
    /// `None`: the default.
    pub quota: Option<Quota>,
    /// Whether it must not log in.
    pub disabled: bool,
}

impl NewAccount {
    /// Gives a user without a password a random one, and returns that.
    pub fn generate_password(&mut self) -> Result<Option<Secret>, CredentialError> {
        if self.kind != Kind::User || self.password.is_some() {
            return Ok(None);
        }
        let generated = generate_password()?;
        self.password = Some(GivenPassword::Plain(generated.clone()));
        Ok(Some(generated))
    }
}

/// What changes about an existing account.
#[derive(Debug)]
pub struct Update {
    /// With its mark.
    pub password: Option<(GivenPassword, Origin)>,
    /// Whether it is disabled or enabled.
    pub disabled: Option<bool>,
    /// The new quota.
    pub quota: Option<Quota>,
}

/// A change, and how it is reported.
#[derive(Debug)]
pub struct Step {
    /// 0 if no line asks for it.
    pub line: u64,
    /// The domain or address.
    pub name: String,
    /// What to do.
    pub change: Change,
    /// A step that is `Unchanged` is only reported.
    pub outcome: Outcome,
    /// Such as `account alice@example.org`.
    pub subject: String,
}

impl Step {
    /// Removes an alias, or ends an account's forwarding.
    pub(crate) fn removal(line: u64, old: &AddressMapping, defer: bool) -> Self {
        let (kind, change) = match old.account {
            true => {
                let (targets, no_copy) = (Vec::new(), false);
                ("forwarding", Change::Forward { targets, no_copy })
            }
            false => ("alias", Change::RemoveAlias { defer }),
        };
        Self {
            line,
            name: old.address.clone(),
            change,
            outcome: Outcome::Removed,
            subject: format!("{kind} {} -> {}", old.address, old.targets.join(", ")),
        }
    }
}
