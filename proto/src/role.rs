//! Administrators' roles.

use std::str::FromStr;

use crate::store::v1::AdminRole;

/// What an administrator may do. Each role may do all that those before it may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Changes nothing.
    ReadOnly,
    /// Also helps users who are not administrators.
    HelpDesk,
    /// Everything within the grant.
    Full,
}

impl Role {
    /// The role in a field of the type [`AdminRole`]. prost's getter would take an unknown one for full.
    pub fn of(field: i32) -> Self {
        match AdminRole::try_from(field) {
            Ok(AdminRole::Full) => Self::Full,
            Ok(AdminRole::HelpDesk) => Self::HelpDesk,
            Ok(AdminRole::ReadOnly) | Err(_) => Self::ReadOnly,
        }
    }

    /// The value of such a field.
    pub fn field(self) -> i32 {
        i32::from(match self {
            Self::ReadOnly => AdminRole::ReadOnly,
            Self::HelpDesk => AdminRole::HelpDesk,
            Self::Full => AdminRole::Full,
        })
    }

    /// Its name on the command line and in the admin API.
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadOnly => "read-only",
            Self::HelpDesk => "help-desk",
            Self::Full => "full",
        }
    }
}

impl FromStr for Role {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::ReadOnly, Self::HelpDesk, Self::Full].into_iter();
        all.find(|role| role.name() == name)
            .ok_or("the role must be full, help-desk or read-only")
    }
}
