//! Mail that a mailing list manager sends through the `relay` listener (deploy/reference/authentication.md).
//!
//! Anyone can write the From field of a post, so no signature of ours may align with it.

use postino_message::Structure;
use postino_proto::mail::v1::Origin;
use postino_types::{Domain, EmailAddress, Reply, ReversePath};

use super::Session;
use super::from::{from_addresses, is_cut};
use crate::server::Port;

/// Whom the From field of a list's message names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Author {
    /// An address in the list's domain.
    List,
    /// A domain that the list's signature cannot align with.
    Unrelated,
    /// A domain that it may align with, or no single valid address.
    Doubtful,
}

impl Author {
    fn of(list: &Domain, authors: &[String]) -> Self {
        let [author] = authors else {
            return Self::Doubtful;
        };
        match author.parse::<EmailAddress>() {
            Ok(author) if author.domain() == list => Self::List,
            Ok(author) if !may_align(author.domain(), list) => Self::Unrelated,
            _ => Self::Doubtful,
        }
    }
}

/// Aligned domains share their organizational domain (RFC 7489 section 3.1.1), which has two labels or more.
fn may_align(one: &Domain, other: &Domain) -> bool {
    let [one, other] = [one, other].map(|it| it.as_str().rsplit('.').take(2));
    one.eq(other)
}

impl Session {
    /// The sender's domain, if a list manager sends from one of `inbound.list_domains`.
    pub(super) fn list_domain<'a>(&self, sender: &'a ReversePath) -> Option<&'a Domain> {
        let domain = sender.address()?.domain();
        let config = &self.server.inbound.config;
        (self.port == Port::Relay && config.is_list_domain(domain)).then_some(domain)
    }

    /// Records whether a list's message counts as an application's, and which domain signs it.
    pub(super) async fn mark_list_mail(
        &self,
        list: &Domain,
        structure: &Structure,
        origin: &mut Origin,
    ) -> Result<(), Reply> {
        let fields = structure.fields().filter(|field| field.is("From"));
        let authors = fields.flat_map(|field| from_addresses(&field.unfolded()));
        let authors: Vec<String> = authors.take(2).collect();
        let author = match is_cut(structure) {
            true => Author::Doubtful,
            false => Author::of(list, &authors),
        };
        origin.relay_listener = author == Author::List;
        origin.mailing_list = true;
        if author == Author::Doubtful {
            return Ok(());
        }
        // The nearest hosted domain, even without keys: its parent may be another organisation's.
        let mut name = list.as_str();
        while let Some((_, parent)) = name.split_once('.') {
            if self.is_hosted_domain(name).await? {
                name.clone_into(&mut origin.list_signer);
                break;
            }
            name = parent;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_siblings_and_subdomains_of_the_list_are_doubtful() {
        let list = "lists.a.test".parse().expect("a domain");
        for (from, expected) in [
            ("Fay via Team <team@Lists.A.test>", Author::List),
            ("fay@b.test", Author::Unrelated),
            ("fay@ba.test", Author::Unrelated),
            ("boss@A.test", Author::Doubtful),
            ("boss@a.test.", Author::Doubtful),
            ("boss@other.a.test", Author::Doubtful),
            ("boss@x.lists.a.test", Author::Doubtful),
            ("team@lists.a.test, boss@a.test", Author::Doubtful),
            ("nobody:;", Author::Doubtful),
        ] {
            let authors = from_addresses(from.as_bytes());
            assert_eq!(Author::of(&list, &authors), expected, "{from}");
        }
    }
}
