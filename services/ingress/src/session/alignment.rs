//! Whether forwarding would turn a DMARC failure into a pass.
//!
//! Our SPF records permit our address. The next server therefore gives DMARC an aligned SPF pass if the
//! envelope sender and the From field are both in a domain of ours (RFC 7489 section 3.1.2).

use postino_types::{Domain, Reply, ReversePath};

use super::{Session, unavailable};
use crate::checks::{DmarcFailure, is_within};

/// Limit of the lookups for one author, since the client chooses the names.
const MAX_LOOKUPS: usize = 8;

impl Session {
    /// The first of `failures` that would pass if the message left with the reverse-path `sender`.
    pub(super) async fn find_aligned<'a>(
        &self,
        sender: &str,
        failures: &'a [DmarcFailure],
    ) -> Result<Option<&'a DmarcFailure>, Reply> {
        // RFC 7208 section 2.4: for the null sender, SPF checks the HELO name.
        let hostname = self.server.surroundings.hostname.as_str();
        let identity = sender.rsplit_once('@').map_or(hostname, |parts| parts.1);
        for failure in failures {
            for domain in linking_domains(identity, failure.domain.as_str()) {
                if self.is_ours(domain).await? {
                    return Ok(Some(failure));
                }
            }
        }
        Ok(None)
    }

    /// Whether a message with this reverse-path would be taken for one that `author` has authorised: the
    /// domain is ours, is below one of ours, or aligns with the reverse-path.
    pub(super) async fn vouches_for(
        &self,
        sender: &ReversePath,
        author: &Domain,
    ) -> Result<bool, Reply> {
        let (hostname, author) = (&self.server.surroundings.hostname, author.as_str());
        let identity = sender.address().map_or(hostname, |sender| sender.domain());
        let mut domains = linking_domains(author, author);
        domains.extend(linking_domains(identity.as_str(), author));
        domains.push(author);
        domains.dedup();
        for domain in domains {
            if self.is_ours(domain).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a domain is hosted here or is our hostname. A relay domain is neither.
    async fn is_ours(&self, domain: &str) -> Result<bool, Reply> {
        if domain == self.server.surroundings.hostname.as_str() {
            return Ok(true);
        }
        let address = format!("@{domain}");
        let store = &self.server.clients.store;
        match store.cached_lookup(address).await {
            Ok(found) => Ok(found.domain_is_local),
            Err(error) => {
                tracing::warn!(%error, "the domain of a forwarded message cannot be looked up");
                Err(unavailable())
            }
        }
    }
}

/// The SPF identity and its parents that are also the author's domain, a parent or a subdomain of it,
/// shortest first. If one of them is ours, the two align.
fn linking_domains<'a>(identity: &'a str, author: &str) -> Vec<&'a str> {
    let parents = std::iter::successors(Some(identity), |name| Some(name.split_once('.')?.1));
    let mut linking: Vec<&str> = parents
        .filter(|name| name.contains('.') && (is_within(name, author) || is_within(author, name)))
        .collect();
    linking.reverse();
    linking.truncate(MAX_LOOKUPS);
    linking
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_subdomains_and_siblings_are_linked() {
        for (identity, author, expected) in [
            ("a.test", "a.test", &["a.test"][..]),
            ("a.test", "x.a.test", &["a.test"]),
            ("mx.a.test", "a.test", &["a.test", "mx.a.test"]),
            ("mx.a.test", "x.a.test", &["a.test"]),
            ("a.test", "b.test", &[]),
            ("a.test", "ba.test", &[]),
        ] {
            assert_eq!(linking_domains(identity, author), expected, "{author}");
        }
        let deep = "x.".repeat(100) + "a.test";
        let linking = linking_domains(&deep, "a.test");
        assert_eq!((linking.len(), linking[0]), (MAX_LOOKUPS, "a.test"));
    }
}
