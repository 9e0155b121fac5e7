//! Which domains one directory serves together. Renames and members cross only between those.

use postino_client::StoreClient;
use postino_proto::admin::v1::LdapDirectory;
use postino_proto::store::v1::{
    ExternalKind, ListExternalRequest, ListStoredRecordsRequest, RecordKind,
};

use crate::ldap::entry::normal_dn;
use crate::ldap::{Failure, decode, scope};

/// A domain's directory, and its organisation, which may be empty.
type Side<'a> = (&'a LdapDirectory, &'a str);

fn are_linked((one, own): Side<'_>, (other, theirs): Side<'_>) -> bool {
    let (Some(a), Some(b)) = (&one.settings, &other.settings) else {
        return false;
    };
    let predates_the_rule = !one.needs_same_base && !other.needs_same_base;
    own == theirs
        && a.urls.iter().any(|url| b.urls.contains(url))
        && (!own.is_empty() || predates_the_rule || normal_dn(&a.base_dn) == normal_dn(&b.base_dn))
}

/// A domain and those that its directory is linked to.
pub(super) async fn domains(
    store: &StoreClient,
    domain: &str,
    directory: &LdapDirectory,
) -> Result<Vec<String>, Failure> {
    let own = store.organisation_of(domain).await?;
    let (mut domains, mut after) = (Vec::new(), String::new());
    loop {
        let request = ListStoredRecordsRequest {
            kind: RecordKind::Ldap.into(),
            prefix: String::new(),
            after,
        };
        let page = store.list_records(request).await?;
        for record in page.records {
            let theirs = store.organisation_of(&record.key).await?;
            if record.key == domain || are_linked((directory, &own), (&decode(&record)?, &theirs)) {
                domains.push(record.key);
            }
        }
        if page.next.is_empty() {
            return Ok(domains);
        }
        after = page.next;
    }
}

/// The domains of a domain's organisation; none if it has no organisation.
pub(super) async fn organisation(
    store: &StoreClient,
    domain: &str,
) -> Result<Vec<String>, Failure> {
    if store.organisation_of(domain).await?.is_empty() {
        return Ok(Vec::new());
    }
    let request = ListExternalRequest {
        scope: Some(scope(domain, ExternalKind::Group)),
        ..ListExternalRequest::default()
    };
    Ok(store.list_external(request).await?.organisation_domains)
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::LdapSettings;

    use super::*;

    fn directory(url: &str, base: &str, needs_same_base: bool) -> LdapDirectory {
        let settings = LdapSettings {
            urls: vec![url.to_owned()],
            base_dn: base.to_owned(),
            ..LdapSettings::default()
        };
        LdapDirectory {
            settings: Some(settings),
            needs_same_base,
            ..LdapDirectory::default()
        }
    }

    #[test]
    fn a_url_in_common_links_only_one_tree_or_one_organisation() {
        let (old, new) = (directory("u", "o=a", false), directory("u", "o=a", true));
        for (one, other, organisations, is_linked) in [
            (&new, directory("u", "O=A", true), ["", ""], true),
            (&new, directory("u", "o=b", true), ["", ""], false),
            (&new, directory("u", "o=b", true), ["x", "x"], true),
            (&new, directory("v", "o=a", true), ["x", "x"], false),
            (&new, directory("u", "o=a", true), ["x", "y"], false),
            (&old, directory("u", "o=b", false), ["", ""], true),
            (&old, directory("u", "o=b", true), ["", ""], false),
            (&old, directory("u", "o=b", false), ["x", ""], false),
        ] {
            let [own, theirs] = organisations;
            assert_eq!(are_linked((one, own), (&other, theirs)), is_linked);
            assert_eq!(are_linked((&other, theirs), (one, own)), is_linked);
        }
    }
}
