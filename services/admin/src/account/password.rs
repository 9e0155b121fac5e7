//! Passwords on their way from the operator to a credential.

use std::io::{self, IsTerminal as _};

use postino_client::AdminClient;
use postino_client::credential::{Params, check_strength, make};
use postino_command::input;
use postino_proto::admin::v1::GetCredentialCostRequest;
use postino_proto::store::v1::Credential;
use postino_types::Secret;

use crate::AdminError;

/// Asks for a new password, twice and unseen, if somebody sits there; `stdin`, or a standard input
/// that is no terminal, has it read from there: the first line, without its end.
pub(crate) fn read(stdin: bool) -> Result<Secret, AdminError> {
    let terminal = !stdin && io::stdin().is_terminal();
    let password = match terminal {
        true => ask(),
        false => input::password(io::stdin().lock()),
    };
    let password = password
        .map_err(|error| AdminError::Input(format!("cannot read the password: {error}")))?;
    match password.is_empty() {
        true => Err(AdminError::Input("the password is empty".into())),
        false => Ok(Secret::new(password)),
    }
}

/// A warning if the console would refuse the password. Scripts rely on commands to accept it.
pub(crate) fn weakness(password: &Secret, address: &str) -> Option<String> {
    let shortest = postino_config::AuthConfig::default().shortest_password;
    let weakness = check_strength(password, address, shortest as usize).err()?;
    Some(format!("{address} gets a weak password: {weakness}"))
}

fn ask() -> io::Result<String> {
    let password = rpassword::prompt_password("New password: ")?;
    match rpassword::prompt_password("Again: ")? == password {
        true => Ok(password),
        false => Err(io::Error::other("the passwords do not match")),
    }
}

/// What the running system makes credentials of. It tells, since only the hash travels there.
pub(crate) async fn params(admin: &AdminClient) -> Result<Params, AdminError> {
    let cost = admin
        .get_credential_cost(GetCredentialCostRequest {})
        .await?;
    Ok(cost.into())
}

/// Makes the credential of a password; the plaintext never leaves this process.
pub(crate) async fn credential(
    password: Secret,
    params: &Params,
) -> Result<Credential, AdminError> {
    let params = params.clone();
    let made = postino_task::blocking(move || make(&password, &params)).await;
    Ok(made.map_err(|error| AdminError::Input(error.to_string()))??)
}
