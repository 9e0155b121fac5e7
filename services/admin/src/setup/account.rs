//! The domain, and somebody who gets its mail.

use std::fmt;

use postino_proto::admin::v1::{AddDomainRequest, ListAccountsRequest};
use postino_types::Secret;
use serde::Serialize;

use crate::account::password;
use crate::setup::SetupArgs;
use crate::{AdminError, account, is_new};

/// The first account of a domain, unless there is somebody already.
const FIRST: &str = "postmaster";
/// Letters of a password that is made up: none that look alike, and 32, so that each is as likely.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
/// Of them in one password: 100 bits.
const LENGTH: usize = 20;

/// What was made.
pub(super) struct Made {
    domain: String,
    domain_is_new: bool,
    /// None if the domain has somebody already.
    pub(super) account: Option<NewAccount>,
    /// The address that was to have one, if it is taken.
    pub(super) taken: Option<String>,
}

/// An account that was made.
#[derive(Serialize)]
pub(super) struct NewAccount {
    address: String,
    /// If it was made up.
    password: Option<String>,
}

impl fmt::Display for Made {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let domain = &self.domain;
        match self.domain_is_new {
            true => write!(f, "added {domain}")?,
            false => write!(f, "{domain} already exists")?,
        }
        if let Some(address) = &self.taken {
            write!(f, "\n{address} already exists and is unchanged")?;
        }
        match &self.account {
            None => Ok(()),
            Some(NewAccount {
                address,
                password: None,
            }) => write!(f, "\nadded {address}"),
            Some(NewAccount {
                address,
                password: Some(password),
            }) => write!(
                f,
                "\nadded {address} with the password {password} (to change it: postino account \
                 passwd {address})"
            ),
        }
    }
}

/// Makes what is missing.
pub(super) async fn make(arguments: &SetupArgs) -> Result<Made, AdminError> {
    let admin = arguments.target.admin()?;
    let domain = super::name(&arguments.domain);
    let request = AddDomainRequest {
        domain: domain.clone(),
    };
    let domain_is_new = is_new(admin.add_domain(request).await)?;
    let address = match &arguments.account {
        Some(name) if name.contains('@') => Some(name.clone()),
        Some(name) => Some(format!("{name}@{domain}")),
        None => {
            let request = ListAccountsRequest {
                limit: 1,
                domain: domain.clone(),
                ..ListAccountsRequest::default()
            };
            let some = admin.list_accounts(request).await?.accounts;
            some.is_empty().then(|| format!("{FIRST}@{domain}"))
        }
    };
    let mut made = Made {
        domain,
        domain_is_new,
        account: None,
        taken: None,
    };
    let Some(address) = address else {
        return Ok(made);
    };
    let (secret, password) = match arguments.password_stdin {
        true => (password::read(true)?, None),
        false => {
            let password = make_up()?;
            (Secret::new(password.as_str()), Some(password))
        }
    };
    let params = password::params(&admin).await?;
    let added = is_new(account::add(&admin, &address, secret, &params).await)?;
    match added {
        true => made.account = Some(NewAccount { address, password }),
        false => made.taken = Some(address),
    }
    Ok(made)
}

/// A password that nobody can guess.
fn make_up() -> Result<String, AdminError> {
    let mut random = [0; LENGTH];
    let filled = getrandom::fill(&mut random);
    filled
        .map_err(|error| AdminError::Input(format!("cannot generate random numbers: {error}")))?;
    let letter = |octet: &u8| char::from(LETTERS[usize::from(octet % 32)]);
    Ok(random.iter().map(letter).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing was said, as if it had the password that was given.
    #[test]
    fn an_account_that_is_there_is_said_to_stay_as_it_is() {
        let made = Made {
            domain: "a.test".to_owned(),
            domain_is_new: false,
            account: None,
            taken: Some("dora@a.test".to_owned()),
        };
        let told = "a.test already exists\ndora@a.test already exists and is unchanged";
        assert_eq!(made.to_string(), told);
    }

    #[test]
    fn passwords_are_long_and_differ() -> Result<(), AdminError> {
        let (one, other) = (make_up()?, make_up()?);
        assert_eq!(one.len(), LENGTH);
        assert!(one.bytes().all(|letter| LETTERS.contains(&letter)));
        assert_ne!(one, other);
        Ok(())
    }
}
