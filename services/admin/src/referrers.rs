//! What names an address: aliases, groups and rules, in any domain.

use std::collections::BTreeSet;
use std::slice;

use futures::StreamExt as _;
use postino_client::AdminClient;
use postino_proto::admin::v1::{FindReferrersRequest, FindReferrersResponse};
use postino_proto::mail::v1::Rule;
use postino_types::EmailAddress;

use crate::alias::members;
use crate::group::unconfirmed;
use crate::{AdminError, pages, rule};

const LOOKUPS_AT_ONCE: usize = 16;

/// `None` if the store cannot tell, so that listings must be searched.
async fn indexed(
    admin: &AdminClient,
    address: &EmailAddress,
) -> Result<Option<FindReferrersResponse>, AdminError> {
    let address = address.to_string();
    match admin.find_referrers(FindReferrersRequest { address }).await {
        Err(error) if error.is_unknown_method() => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// The aliases that have one of the addresses as a target, with or without a +tag.
pub(crate) async fn aliases(
    admin: &AdminClient,
    addresses: &[EmailAddress],
) -> Result<Vec<String>, AdminError> {
    let mut names = Vec::new();
    for address in addresses {
        match indexed(admin, address).await? {
            Some(found) => names.extend(found.aliases),
            None => return listed_aliases(admin, addresses).await,
        }
    }
    Ok(names)
}

async fn listed_aliases(
    admin: &AdminClient,
    addresses: &[EmailAddress],
) -> Result<Vec<String>, AdminError> {
    let is_named = |target: &String| {
        target.parse::<EmailAddress>().is_ok_and(|it| {
            addresses.contains(&it) || it.without_tag().is_some_and(|it| addresses.contains(&it))
        })
    };
    let mut all = pages::aliases(admin).await?;
    all.retain(|alias| alias.targets.iter().any(is_named));
    Ok(all.into_iter().map(|alias| alias.address).collect())
}

/// The rules of each scope that names one of these accounts or groups. All, until the store has indexed them.
pub(crate) async fn rules(
    admin: &AdminClient,
    addresses: &[EmailAddress],
) -> Result<Vec<Rule>, AdminError> {
    let lookups = addresses.iter().map(|address| indexed(admin, address));
    let mut results = futures::stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
    let (mut scopes, mut rules) = (BTreeSet::<String>::new(), Vec::new());
    while let Some(found) = results.next().await {
        match found? {
            Some(found) => scopes.extend(found.rule_scopes),
            None => return pages::rules(admin).await,
        }
    }
    for scope in scopes {
        rules.extend(pages::rules_of(admin, &scope).await?);
    }
    Ok(rules)
}

/// What a removal affects. It is read first, because the removal changes the indexes.
pub(crate) struct Affected {
    address: String,
    aliases: Result<Vec<String>, AdminError>,
    /// An empty domain stands for all.
    group_domains: Vec<String>,
    /// `None`: all.
    rule_scopes: Option<Vec<String>>,
}

impl Affected {
    /// A failure must not prevent the removal, so it becomes a warning.
    pub(crate) async fn by_removal(admin: &AdminClient, address: &str) -> Self {
        let mut affected = Self {
            address: address.to_owned(),
            aliases: Ok(Vec::new()),
            group_domains: Vec::new(),
            rule_scopes: Some(Vec::new()),
        };
        // Nothing names a catch-all.
        let Ok(parsed) = address.parse::<EmailAddress>() else {
            return affected;
        };
        match indexed(admin, &parsed).await {
            Ok(Some(found)) => {
                affected.aliases = Ok(found.aliases);
                affected.group_domains = found.group_domains;
                affected.rule_scopes = Some(found.rule_scopes);
            }
            Ok(None) => {
                affected.aliases = listed_aliases(admin, slice::from_ref(&parsed)).await;
                affected.group_domains = vec![String::new()];
                affected.rule_scopes = None;
            }
            Err(error) => affected.aliases = Err(error),
        }
        affected
    }

    /// Leaves out the aliases that are removed too.
    pub(crate) fn ignore_aliases(&mut self, is_removed: impl Fn(&str) -> bool) {
        if let Ok(aliases) = &mut self.aliases {
            aliases.retain(|it| !is_removed(it));
        }
    }

    /// The problems of the rules, aliases and groups, once the address is removed.
    pub(crate) async fn problems(self, admin: &AdminClient) -> Vec<String> {
        let mut warnings = rule::problems(admin, self.rule_scopes).await;
        match self.aliases {
            Ok(aliases) => {
                // An alias that named itself is gone too.
                let is_removed = |alias: &String| members::is_same(alias, &self.address);
                for alias in aliases.iter().filter(|it| !is_removed(it)) {
                    warnings.extend(members::problems(admin, alias).await);
                }
            }
            Err(error) => warnings.push(format!("aliases may point to {}: {error}", self.address)),
        }
        for domain in self.group_domains {
            warnings.extend(unconfirmed::after_removal(admin, &self.address, domain).await);
        }
        warnings
    }
}
