//! The forwarding to set on the old server. It keeps no copy there, which the last migration would double.

use clap::ValueEnum;
use postino_proto::store::v1::AccountEntry;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Server {
    Exchange,
    Postfix,
    /// A virtual table that keeps Postfix from forwarding the accounts' mail too.
    PostfixVirtual,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Over,
    Back,
}

impl Server {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Exchange => "exchange",
            Self::Postfix => "postfix",
            Self::PostfixVirtual => "postfix_virtual",
        }
    }

    pub(super) fn heading(self, direction: Direction) -> &'static str {
        match (self, direction) {
            (Self::Exchange, _) => "Exchange: run these commands in its PowerShell",
            (Self::Postfix, Direction::Over) => {
                "Postfix: add these lines to a table in transport_maps, and run postmap"
            }
            (Self::Postfix, Direction::Back) => {
                "Postfix: remove these lines from transport_maps, and run postmap"
            }
            (Self::PostfixVirtual, Direction::Over) => {
                "Postfix: add these lines to the first table in virtual_alias_maps, and run postmap"
            }
            (Self::PostfixVirtual, Direction::Back) => {
                "Postfix: remove these lines from the first table in virtual_alias_maps, and run postmap"
            }
        }
    }
}

/// A user's mailbox at the old server.
pub(super) struct Mailbox {
    address: String,
    /// Our host name.
    host: String,
    /// The account's address in a domain alias, which Exchange does not take for its own.
    routing_address: Option<String>,
}

impl Mailbox {
    pub(super) fn new(entry: &AccountEntry, host: &str, via: Option<&str>) -> Self {
        let local = entry
            .address
            .rsplit_once('@')
            .map_or("", |(local, _)| local);
        Self {
            address: match entry.old_address.as_str() {
                "" => entry.address.clone(),
                old => old.to_owned(),
            },
            host: host.to_owned(),
            routing_address: via.map(|domain| format!("{local}@{domain}")),
        }
    }

    /// `None` if Exchange has no address to forward to.
    pub(super) fn line(&self, server: Server, direction: Direction) -> Option<String> {
        let target = match (server, direction) {
            (Server::Postfix, _) => {
                return Some(format!("{} smtp:[{}]", table_key(&self.address), self.host));
            }
            (Server::PostfixVirtual, _) => {
                return Some(format!("{0} {0}", table_key(&self.address)));
            }
            (Server::Exchange, Direction::Over) => quoted(self.routing_address.as_ref()?),
            (Server::Exchange, Direction::Back) => "$null".to_owned(),
        };
        // ForwardingAddress would take precedence.
        let other = if direction == Direction::Over {
            " -ForwardingAddress $null"
        } else {
            ""
        };
        Some(format!(
            "Set-Mailbox -Identity {} -ForwardingSmtpAddress {target}{other} -DeliverToMailboxAndForward $false",
            quoted(&self.address)
        ))
    }
}

/// A PowerShell string without expansion. Typographic single quotes end one too.
fn quoted(text: &str) -> String {
    let mut quoted = String::from('\'');
    for c in text.chars() {
        if matches!(c, '\'' | '\u{2018}'..='\u{201b}') {
            quoted.push(c);
        }
        quoted.push(c);
    }
    quoted + "'"
}

/// In a Postfix table, `#` begins a comment unless it is quoted.
fn table_key(address: &str) -> String {
    match address.rsplit_once('@') {
        Some((local, domain)) if local.starts_with('#') => format!("\"{local}\"@{domain}"),
        _ => address.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_stay_text() {
        assert_eq!(
            quoted("o'n$(x)\u{2019}@a.test"),
            "'o''n$(x)\u{2019}\u{2019}@a.test'"
        );
        assert_eq!(table_key("#1@a.test"), "\"#1\"@a.test");
    }

    #[test]
    fn a_renamed_account_is_forwarded_from_its_old_address() {
        let entry = AccountEntry {
            address: "new@a.test".into(),
            old_address: "old@a.test".into(),
            ..AccountEntry::default()
        };
        let mailbox = Mailbox::new(&entry, "mx.a.test", Some("in.a.test"));
        let line = |server| mailbox.line(server, Direction::Over).unwrap();
        assert_eq!(line(Server::Postfix), "old@a.test smtp:[mx.a.test]");
        assert_eq!(line(Server::PostfixVirtual), "old@a.test old@a.test");
        assert_eq!(
            line(Server::Exchange),
            "Set-Mailbox -Identity 'old@a.test' -ForwardingSmtpAddress 'new@in.a.test' \
             -ForwardingAddress $null -DeliverToMailboxAndForward $false"
        );
    }
}
