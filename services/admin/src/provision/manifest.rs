//! The TOML file of `postino apply`.

use std::path::{Path, PathBuf};

use postino_client::credential::GivenPassword;
use postino_planner::{Inventory, Kind, Names, Wanted, key};
use postino_roster::{Quota, account_address, alias_address};
use postino_textfile::decode_exact;
use postino_types::{Domain, EmailAddress, Secret};
use serde::Deserialize;
use toml::Spanned;

use crate::account::limits::Limit;

/// The declared domains, DKIM keys, accounts, groups, aliases and rules.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Manifest {
    pub(super) domains: Vec<Spanned<String>>,
    pub(super) split_domains: Vec<Spanned<String>>,
    pub(super) send_only_domains: Vec<Spanned<String>>,
    pub(super) generate_dkim_keys: bool,
    pub(super) dkim_keys: Vec<DkimKey>,
    pub(super) accounts: Vec<Account>,
    pub(super) groups: Vec<Group>,
    pub(super) aliases: Vec<Alias>,
    pub(super) rules: Vec<Spanned<toml::Table>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Account {
    pub(super) address: Spanned<String>,
    name: Option<String>,
    password_file: Option<PathBuf>,
    password_env: Option<String>,
    password_hash: Option<String>,
    quota: Option<String>,
    hourly_recipients: Option<toml::Value>,
    daily_recipients: Option<toml::Value>,
    #[serde(default)]
    update_password: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Alias {
    pub(super) address: Spanned<String>,
    pub(super) targets: Vec<String>,
}

/// A key that is left out keeps what the group has.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Group {
    pub(super) address: Spanned<String>,
    pub(super) name: Option<String>,
    pub(super) members: Option<Vec<String>>,
    pub(super) senders: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DkimKey {
    pub(super) domain: Spanned<String>,
    pub(super) selector: String,
    pub(super) key_file: PathBuf,
}

/// Checks a display name, if one is declared.
pub(super) fn display_name(name: Option<&str>) -> Result<Option<String>, String> {
    name.map(postino_roster::display_name).transpose()
}

impl Manifest {
    /// The valid names in the file. The others are reported when their entries are planned.
    pub(super) fn names(&self) -> Names {
        let domains = self
            .domains
            .iter()
            .chain(&self.split_domains)
            .chain(&self.send_only_domains);
        let domains = domains.chain(self.dkim_keys.iter().map(|it| &it.domain));
        let domains = domains.filter_map(|it| it.get_ref().parse::<Domain>().ok());
        let names = self.accounts.iter().map(|it| &it.address);
        let names = names.chain(self.aliases.iter().map(|it| &it.address));
        let names = names.chain(self.groups.iter().map(|it| &it.address));
        let names = names.filter_map(|it| alias_address(it.get_ref()).ok());
        let lists = self.groups.iter().flat_map(|it| [&it.members, &it.senders]);
        let lists = lists.flatten();
        let lists = lists.chain(self.aliases.iter().map(|it| &it.targets));
        let recipients = lists
            .flatten()
            .filter_map(|it| it.parse::<EmailAddress>().ok());
        Names {
            domains: domains.map(|it| it.to_string()).collect(),
            keys: names.map(|(name, _)| key(&name)).collect(),
            recipients: recipients.collect(),
        }
    }

    /// The error names the line without quoting it, since it may hold a password or a key.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error: toml::de::Error| {
            let line = line_at(text, error.span().map_or(0, |span| span.start));
            let source = text.lines().nth(line as usize - 1).unwrap_or_default();
            let cause = match source.contains(['\u{a0}', '“', '”']) {
                true => "; the line has a no-break space or a typographic quote",
                false => "",
            };
            // serde quotes a misplaced string.
            match error.message().rsplit_once("\", expected ") {
                Some((_, expected)) => format!("line {line}: expected {expected}, not a string"),
                None => format!("line {line}: {}{cause}", error.message()),
            }
        })
    }
}

/// The number of the line that has this byte offset.
fn line_at(text: &str, offset: usize) -> u64 {
    text.bytes()
        .take(offset)
        .filter(|byte| *byte == b'\n')
        .count() as u64
        + 1
}

impl Account {
    /// The entry as the planner takes it. The password is read only if the account may get it.
    pub(super) fn wanted(&self, directory: &Path, inventory: &Inventory) -> Result<Wanted, String> {
        let address = account_address(self.address.get_ref())?;
        let key = address.folded();
        let old = inventory.entries.get(&key);
        self.check_source()?;
        let needs_password = match old {
            Some(_) => self.update_password,
            None => !inventory.removed.contains(&key),
        };
        let messages = old.map_or(0, |it| it.quota_messages);
        Ok(Wanted {
            quota: self.quota()?.map(|bytes| Quota { bytes, messages }),
            name: display_name(self.name.as_deref())?,
            password: needs_password
                .then(|| self.password(directory))
                .transpose()?,
            ..Wanted::new(address, Kind::User)
        })
    }

    /// The quota in bytes, if one is declared; 0 is no limit.
    fn quota(&self) -> Result<Option<u64>, String> {
        match self.quota.as_deref() {
            None => Ok(None),
            Some(size) => match crate::account::quota(size) {
                Ok(size) => Ok(Some(size.get())),
                Err(error) => Err(format!("quota: {error}")),
            },
        }
    }

    /// The hourly and the daily limit on recipients, where one is declared.
    pub(super) fn limits(&self) -> Result<[Option<Limit>; 2], String> {
        let parse = |key: &str, value: Option<&toml::Value>| {
            let text = value.map(|value| match value {
                toml::Value::Integer(number) => number.to_string(),
                value => value.as_str().unwrap_or_default().to_owned(),
            });
            let limit = text.map(|text| text.parse::<Limit>()).transpose();
            limit.map_err(|why| format!("{key}: {why}"))
        };
        Ok([
            parse("hourly_recipients", self.hourly_recipients.as_ref())?,
            parse("daily_recipients", self.daily_recipients.as_ref())?,
        ])
    }

    /// Fails unless the password has exactly one source.
    fn check_source(&self) -> Result<(), String> {
        let sources = [
            self.password_file.is_some(),
            self.password_env.is_some(),
            self.password_hash.is_some(),
        ];
        match sources.into_iter().filter(|is_set| *is_set).count() {
            1 => Ok(()),
            _ => Err("set exactly one of password_file, password_env and password_hash".to_owned()),
        }
    }

    /// Reads the password. A relative path starts at `directory`. Errors do not quote the value of
    /// the key, which may be the password itself by mistake, unless it looks like a variable's name.
    fn password(&self, directory: &Path) -> Result<GivenPassword, String> {
        let plain = |text: String| {
            let text = text
                .trim_start_matches('\u{feff}')
                .trim_end_matches(['\r', '\n']);
            GivenPassword::Plain(Secret::new(text))
        };
        let password = if let Some(file) = &self.password_file {
            let bytes = std::fs::read(directory.join(file));
            let text = bytes.and_then(|bytes| Ok(decode_exact(&bytes)?.into_owned()));
            plain(text.map_err(|error| format!("password_file: {error}"))?)
        } else if let Some(name) = &self.password_env {
            let text = std::env::var(name);
            plain(text.map_err(|_| self.unset(name))?)
        } else {
            let hash = self.password_hash.as_deref().unwrap_or_default();
            GivenPassword::parse_hash(hash.trim())
                .map_err(|error| format!("password_hash: {error}"))?
        };
        password.check().map_err(|error| error.to_string())?;
        Ok(password)
    }

    fn unset(&self, name: &str) -> String {
        let is_usual = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        let variable =
            match name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(is_usual) {
                true => format!("the variable {name}"),
                false => "the variable".to_owned(),
            };
        let address = self.address.get_ref();
        format!("password_env: {variable} for {address} is not set, or is not UTF-8")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unset_variable_is_named_unless_it_may_be_a_password() {
        for (name, is_named) in [("POSTINO_TEST_UNSET_1", true), ("hunter2", false)] {
            let text =
                format!("accounts = [{{ address = 'a@example.org', password_env = '{name}' }}]");
            let accounts = Manifest::parse(&text).unwrap().accounts;
            let error = accounts[0].password(Path::new("")).unwrap_err();
            assert!(error.contains("a@example.org"), "{error}");
            assert_eq!(error.contains(name), is_named, "{error}");
        }
    }

    #[test]
    fn an_error_names_the_line_and_not_the_password() {
        for rest in [
            "password = \"secret\"",
            "password_hash = secret",
            "update_password = 'secret'",
        ] {
            let text = format!("[[accounts]]\naddress = \"a@example.org\"\n{rest}\n");
            let error = Manifest::parse(&text).err().unwrap();
            assert!(
                error.starts_with("line 3: ") && !error.contains("secret"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_password_file_is_decoded_without_a_guess() {
        let directory = tempfile::tempdir().unwrap();
        let text = "accounts = [{ address = 'a@example.org', password_file = 'p' }]";
        let account = &Manifest::parse(text).unwrap().accounts[0];
        let read = |content: &[u8]| {
            std::fs::write(directory.path().join("p"), content).unwrap();
            account.password(directory.path())
        };
        let found = read(b"\xff\xfep\0\xe4\0\r\0\n\0");
        assert!(matches!(found, Ok(GivenPassword::Plain(plain)) if plain.expose() == "pä"));
        assert!(read(b"p\xe4\n").unwrap_err().contains("save as UTF-8"));
    }

    #[test]
    fn an_error_names_a_no_break_space() {
        let error = Manifest::parse("domains\u{a0}= []").err().unwrap();
        assert!(error.contains("no-break space"), "{error}");
    }

    #[test]
    fn a_password_has_one_source() {
        let text = "accounts = [{ address = 'a' }, { address = 'b', password_env = 'B' },\n\
                    { address = 'c', password_env = 'C', password_file = 'c' }]";
        let accounts = Manifest::parse(text).unwrap().accounts;
        let valid: Vec<bool> = accounts
            .iter()
            .map(|one| one.check_source().is_ok())
            .collect();
        assert_eq!(valid, [false, true, false]);
    }
}
