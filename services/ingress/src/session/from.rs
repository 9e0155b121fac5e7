//! Whether the `From:` of a submitted letter is the user's.

use postino_message::{AddressItem, Structure, addresses};
use postino_types::{EmailAddress, EnhancedStatus, Reply, ReversePath};

use super::Session;
use super::mail::Transaction;
use crate::config::FromCheck;
use crate::server::Port;

/// Limits the lookups for the authors of a redirected message.
const MAX_REDIRECTED_AUTHORS: usize = 8;

/// Whose address is in From.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Authorship {
    /// The submitter's, as far as that is checked.
    Own,
    /// An outsider's, whose message the user, a mailing list or another server passes on.
    Outside,
}

impl Session {
    /// Whether the `From:` of a submitted letter is the user's, unless any may be there
    /// (RFC 6409 section 6.1).
    pub(super) async fn check_from(
        &self,
        transaction: &Transaction,
        structure: &Structure,
    ) -> Result<Authorship, Reply> {
        if self.port == Port::Relay {
            self.check_relay_from(&transaction.reverse_path, structure)
                .await?;
            return Ok(Authorship::Own);
        }
        let (Some(user), FromCheck::Owned) = (&self.user, self.server.config.from_check) else {
            return Ok(Authorship::Own);
        };
        if is_cut(structure) {
            // What is not looked at may be anybody's.
            return Err(not_yours());
        }
        let sender = &transaction.reverse_path;
        let is_own = async |address: &EmailAddress| -> Result<bool, Reply> {
            Ok(transaction.is_own_sender(address) || self.owns(user.account, address).await?)
        };
        let mut foreign = Vec::new();
        for field in structure.fields().filter(|field| field.is("From")) {
            for address in from_addresses(&field.unfolded()) {
                // What is no address to us may still look like somebody's to a reader.
                let address: EmailAddress = address.parse().map_err(|_| not_yours())?;
                if !is_own(&address).await? {
                    foreign.push(address);
                }
                if foreign.len() > MAX_REDIRECTED_AUTHORS {
                    return Err(not_yours());
                }
            }
        }
        if foreign.is_empty() {
            return Ok(Authorship::Own);
        }
        // RFC 5322 section 3.6.6: a redirected message keeps its author. The newest Resent-From is first.
        // Outlook forwards an invitation with Sender instead (section 3.6.2).
        let mut is_passed_on = false;
        for name in ["Resent-From", "Sender"] {
            let field = structure.fields().find(|field| field.is(name));
            let named = field.map(|field| from_addresses(&field.unfolded()));
            if let [address] = &named.unwrap_or_default()[..]
                && let Ok(address) = address.parse::<EmailAddress>()
            {
                is_passed_on = is_passed_on || is_own(&address).await?;
            }
        }
        if !is_passed_on {
            return Err(not_yours());
        }
        for author in foreign {
            if self.vouches_for(sender, author.domain()).await? {
                return Err(not_yours());
            }
        }
        Ok(Authorship::Outside)
    }
}

impl Transaction {
    /// Whether an address is the envelope's, which `MAIL` has found to be the user's own.
    pub(super) fn is_own_sender(&self, address: &EmailAddress) -> bool {
        !self.is_sender_granted
            && matches!(&self.reverse_path, ReversePath::Address(sender) if sender == address)
    }
}

/// Whether the header is too long to be kept whole; the empty line behind it never is.
pub(super) fn is_cut(structure: &Structure) -> bool {
    let kept = structure.header.len() as u64 + 2;
    structure.root().header.len() > kept
}

pub(super) fn not_yours() -> Reply {
    let text = "The address in From: is not yours";
    Reply::new(550, EnhancedStatus::permanent(7, 1), text)
}

/// The addresses of a `From:` field as text.
pub(crate) fn from_addresses(value: &[u8]) -> Vec<String> {
    let text = |octets: &[u8]| String::from_utf8_lossy(octets).into_owned();
    let address = |item| match item {
        AddressItem::Mailbox(mailbox) => {
            let domain = mailbox.domain.as_deref()?;
            // Its quotes are taken off; in quotes, every local part can be read again.
            let local = text(&mailbox.local)
                .replace('\\', "\\\\")
                .replace('"', "\\\"");
            Some(format!("\"{local}\"@{}", text(domain)))
        }
        _ => None,
    };
    addresses(value).into_iter().filter_map(address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_whether_it_needs_quotes_or_not() {
        for (field, expected) in [
            ("Alice <alice@example.org>", "alice@example.org"),
            (r#""a b"@example.org"#, r#""a b"@example.org"#),
            (r#""a\"\\b"@example.org"#, r#""a\"\\b"@example.org"#),
        ] {
            let found = from_addresses(field.as_bytes());
            let [address] = found.as_slice() else {
                panic!("{field}: {found:?}");
            };
            let address: EmailAddress = address.parse().expect("an address");
            assert_eq!(address.to_string(), expected);
        }
    }
}
