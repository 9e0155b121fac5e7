//! Passwords for accounts that a file gives none.

use postino_credential::{CredentialError, make_app_password};
use postino_types::Secret;

/// A random password of 100 bits, in groups of letters and digits that are easy to type.
pub fn generate_password() -> Result<Secret, CredentialError> {
    make_app_password("").map(|(password, _)| password)
}

/// A CSV file with the columns `email` and `password`, which [`read_accounts`](crate::read_accounts)
/// reads again.
pub fn password_list<'a>(accounts: impl IntoIterator<Item = (&'a str, &'a Secret)>) -> Secret {
    let mut text = "email,password\n".to_owned();
    for (address, password) in accounts {
        text += &format!("{},{}\n", cell(address), cell(password.expose()));
    }
    Secret::new(text)
}

fn cell(text: &str) -> String {
    // A spreadsheet would run such a cell as a formula. Addresses are read without outer spaces.
    let guard = if text.starts_with(['=', '+', '-', '@']) {
        " "
    } else {
        ""
    };
    match text.contains([',', ';', '"']) || !guard.is_empty() {
        true => format!("\"{guard}{}\"", text.replace('"', "\"\"")),
        false => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use postino_credential::{GivenPassword, check_strength};

    use super::*;
    use crate::AccountOptions;
    use crate::accounts::file::read_all;

    #[test]
    fn a_list_of_generated_passwords_is_read_again() {
        let addresses = ["a@example.org", "=1@example.org", "\"a,b\"@example.org"];
        let passwords = addresses.map(|_| generate_password().unwrap());
        assert_ne!(passwords[0].expose(), passwords[1].expose());
        let list = password_list(addresses.into_iter().zip(&passwords));
        assert!(list.expose().contains("\n\" =1@"));
        let options = AccountOptions::default();
        let file = read_all(list.expose().as_bytes(), &options, &|_| true).unwrap();
        assert_eq!(file.accounts.len(), 3);
        for ((account, address), password) in file.accounts.iter().zip(addresses).zip(&passwords) {
            assert_eq!(account.address.to_string(), address);
            let Some(GivenPassword::Plain(read)) = &account.password else {
                panic!("{account:?}");
            };
            assert_eq!(read.expose(), password.expose());
            assert_eq!(check_strength(password, address, 15), Ok(()));
        }
    }
}
