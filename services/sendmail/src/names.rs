//! Turns the host's user names, such as `root` or `root@localhost`, into addresses.

use std::collections::HashSet;

use postino_message::{AddressItem, Mailbox, addresses};
use postino_types::{Domain, EmailAddress, ReversePath};

use crate::aliases::Aliases;
use crate::error::Error;
use crate::host;
use crate::settings::Settings;

pub(crate) struct Names {
    /// The domain of the host's users.
    pub(crate) domain: Domain,
    hostname: String,
    /// The login at the server. It is the sender of all the host's users.
    account: Option<EmailAddress>,
    aliases: Aliases,
}

impl Names {
    pub(crate) fn new(settings: &Settings) -> Result<Self, Error> {
        let hostname = host::hostname();
        let account: Option<EmailAddress> = settings.user.parse().ok();
        let domain = Some(settings.domain.clone()).filter(|domain| !domain.is_empty());
        let domain = domain
            .or_else(|| account.as_ref().map(|user| user.domain().to_string()))
            .or_else(host::mail_name)
            .unwrap_or_else(|| hostname.clone());
        let invalid = |error| Error::Settings(format!("domain {domain:?}: {error}"));
        Ok(Self {
            domain: domain.parse().map_err(invalid)?,
            hostname,
            account,
            aliases: Aliases::read(&settings.aliases)?,
        })
    }

    /// Whether a mailbox names a user of this host: it has no domain, or one of the host's names.
    pub(crate) fn is_local(&self, mailbox: &Mailbox) -> bool {
        mailbox.domain.as_deref().is_none_or(|domain| {
            let domain = String::from_utf8_lossy(domain).to_ascii_lowercase();
            let name = domain.strip_suffix(".localdomain").unwrap_or(&domain);
            let short = self.hostname.split('.').next().unwrap_or_default();
            ["localhost", &self.hostname, short].contains(&name)
        })
    }

    /// The address of a mailbox, without alias expansion.
    pub(crate) fn qualify(&self, mailbox: &Mailbox) -> Result<EmailAddress, Error> {
        let local = String::from_utf8_lossy(&mailbox.local);
        let domain = match &mailbox.domain {
            Some(domain) if !self.is_local(mailbox) => String::from_utf8_lossy(domain),
            _ => self.domain.as_str().into(),
        };
        let quoted = local.replace('\\', "\\\\").replace('"', "\\\"");
        let address = format!("\"{quoted}\"@{domain}").parse();
        address.map_err(|error| Error::Data(format!("{:?}: {error}", format!("{local}@{domain}"))))
    }

    /// The address under which a mailbox sends.
    pub(crate) fn author(&self, mailbox: &Mailbox) -> Result<EmailAddress, Error> {
        match &self.account {
            Some(account) if self.is_local(mailbox) => Ok(account.clone()),
            _ => self.qualify(mailbox),
        }
    }

    /// The envelope sender for the value of `-f`, or for a login name.
    pub(crate) fn sender(&self, text: &str) -> Result<ReversePath, Error> {
        match mailboxes(text.as_bytes()).as_slice() {
            _ if matches!(text.trim(), "" | "<>") => Ok(ReversePath::Null),
            [mailbox] => self.author(mailbox).map(ReversePath::Address),
            _ => Err(Error::Usage(format!("{text:?} is not one sender"))),
        }
    }

    /// The envelope recipients, each once. An unsupported alias target is an error only if no other is left.
    pub(crate) fn recipients(&self, named: Vec<Mailbox>) -> Result<Vec<EmailAddress>, Error> {
        let mut faults = Vec::new();
        let found = self.expand(named, &mut faults)?;
        if found.is_empty() && !faults.is_empty() {
            return Err(Error::Settings(faults.join("\n")));
        }
        faults.iter().for_each(|fault| crate::warn(fault));
        Ok(found)
    }

    /// Aliases apply to the host's users only. Unsupported targets are described in `faults`.
    fn expand(
        &self,
        named: Vec<Mailbox>,
        faults: &mut Vec<String>,
    ) -> Result<Vec<EmailAddress>, Error> {
        let (mut expanded, mut seen, mut found) = (HashSet::new(), HashSet::new(), Vec::new());
        // Each mailbox with the aliases that led to it.
        let mut open: Vec<_> = named.into_iter().rev().map(|one| (one, vec![])).collect();
        while let Some((mailbox, mut path)) = open.pop() {
            let name = String::from_utf8_lossy(&mailbox.local).to_lowercase();
            // In `root: root, admin`, the second `root` is the user.
            let may_be_alias = self.is_local(&mailbox) && !path.contains(&name);
            let Some(targets) = self.aliases.targets(&name).filter(|_| may_be_alias) else {
                let address = self.qualify(&mailbox)?;
                found.extend(seen.insert(address.folded()).then_some(address));
                continue;
            };
            if !expanded.insert(name.clone()) {
                continue;
            }
            path.push(name.clone());
            for target in targets.into_iter().rev() {
                let bare = target.trim_start_matches('"');
                if bare.starts_with(['|', '/']) || bare.starts_with(":include:") {
                    if target != "/dev/null" {
                        faults.push(format!(
                            "the alias {name} leads to {target}; only addresses are supported"
                        ));
                    }
                    continue;
                }
                let target = mailboxes(target.trim_start_matches('\\').as_bytes());
                open.extend(target.into_iter().map(|one| (one, path.clone())));
            }
        }
        Ok(found)
    }

    /// Names every entry of the aliases file that cannot be used.
    pub(crate) fn check_aliases(&self) -> Result<(), Error> {
        let lines = self.aliases.malformed.iter();
        let mut faults: Vec<_> = lines
            .map(|line| format!("line {line} of the aliases file is not \"NAME: TARGETS\""))
            .collect();
        for name in self.aliases.names() {
            let fault = self.expand(mailboxes(name.as_bytes()), &mut faults).err();
            faults.extend(fault.map(|error| error.to_string()));
        }
        faults.sort();
        faults.dedup();
        match faults.is_empty() {
            true => Ok(()),
            false => Err(Error::Settings(faults.join("\n"))),
        }
    }
}

/// The mailboxes of an address list, also those within groups.
pub(crate) fn mailboxes(list: &[u8]) -> Vec<Mailbox> {
    let items = addresses(list).into_iter();
    let mailboxes = items.filter_map(|item| match item {
        AddressItem::Mailbox(mailbox) => Some(mailbox),
        _ => None,
    });
    mailboxes.collect()
}

#[cfg(test)]
impl Names {
    /// The host web1.lan, whose users are at example.org.
    pub(crate) fn sample(aliases: &str, account: Option<&str>) -> Self {
        Self {
            domain: "example.org".parse().expect("a domain"),
            hostname: "web1.lan".to_owned(),
            account: account.map(|account| account.parse().expect("an address")),
            aliases: Aliases::parse(aliases),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALIASES: &str = "\u{feff}# Roles\r\npostmaster: root\r\nRoot: root, ops@example.net, # on call\r\n\
        \t\\ann a#b@example.net\r\nnobody: /dev/null\r\none: two\r\ntwo: one\r\nrt: \"|/bin/rt --queue a\"\r\n";

    fn recipients(list: &str) -> Result<String, Error> {
        let found = Names::sample(ALIASES, None).recipients(mailboxes(list.as_bytes()))?;
        let found: Vec<_> = found.iter().map(ToString::to_string).collect();
        Ok(found.join(" "))
    }

    #[test]
    fn user_names_become_addresses() -> Result<(), Error> {
        let root = "root@example.org ops@example.net ann@example.org a#b@example.net";
        for (list, expected) in [
            ("bob", "bob@example.org"),
            ("bob@localhost, bob@WEB1, bob@web1.lan", "bob@example.org"),
            ("Bob <bob@example.net>", "bob@example.net"),
            ("root@example.net", "root@example.net"),
            ("ROOT@localhost.localdomain", root),
            ("postmaster, root", root),
            ("nobody", ""),
            ("rt, bob", "bob@example.org"),
            ("one", "one@example.org"),
        ] {
            assert_eq!(recipients(list)?, expected, "{list}");
        }
        Ok(())
    }

    #[test]
    fn an_alias_to_a_program_is_refused_by_name() {
        let error = recipients("rt").expect_err("a program");
        assert!(error.to_string().contains("|/bin/rt --queue a"), "{error}");
        let names = Names::sample(&format!("{ALIASES}broken\n"), None);
        let faults = names.check_aliases().expect_err("two faults").to_string();
        assert_eq!(faults.lines().count(), 2, "{faults}");
        assert!(faults.contains("line 9 "), "{faults}");
    }

    #[test]
    fn users_of_the_host_send_as_the_account_that_logs_in() -> Result<(), Error> {
        let names = Names::sample("", Some("web1@example.org"));
        assert_eq!(names.sender("root")?.to_string(), "web1@example.org");
        assert_eq!(names.sender("a@b.test")?.to_string(), "a@b.test");
        assert!(names.sender("<>")?.is_null());
        assert!(names.sender("a, b").is_err());
        Ok(())
    }
}
