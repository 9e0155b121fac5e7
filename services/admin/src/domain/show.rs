//! `postino domain show`.

use postino_client::AdminClient;
use postino_proto::admin::v1::{ListAliasesRequest, ListGroupsRequest};
use postino_proto::store::v1::lookup_response::Entry;
use postino_types::Domain;
use serde_json::json;
use tonic::Status;

use super::dkim;
use super::limits::Limits;
use crate::details::{self, optional};
use crate::target::Target;
use crate::{AdminError, output, pages};

const FIELDS: [&str; 11] = [
    "domain",
    "alias_of",
    "domain_aliases",
    "accounts",
    "aliases",
    "groups",
    "catch_all",
    "split",
    "administrators",
    "dkim_keys",
    "limits",
];
/// Aliases in one call.
const PAGE: u32 = 1000;

pub(crate) async fn show(target: &Target, domain: &Domain) -> Result<(), AdminError> {
    let (admin, name) = (target.admin()?, domain.as_str());
    let found = details::lookup(target, format!("@{name}")).await?;
    if !found.domain_is_local {
        return Err(Status::not_found("there is no such domain").into());
    }
    let split = crate::split::is_on(&found, name);
    let catch_all = match found.entry {
        Some(Entry::Alias(alias)) => alias.targets,
        _ => Vec::new(),
    };
    let of_domain = ListGroupsRequest {
        domain: name.to_owned(),
        ..ListGroupsRequest::default()
    };
    let (accounts, aliases, domain_aliases, groups, administrators, keys) = tokio::join!(
        count_accounts(&admin, name),
        count_aliases(&admin, name),
        pages::domain_aliases(&admin),
        optional("groups", details::groups(&admin, of_domain)),
        optional("administrators", details::administrators(&admin)),
        optional("DKIM keys", dkim::list(&admin, name)),
    );
    let domain_aliases = domain_aliases?;
    let alias_of = domain_aliases.iter().find(|it| it.domain == name);
    let own_aliases = domain_aliases.iter().filter(|it| it.target == name);
    let administrators = administrators.map(|mut all| {
        all.retain(|it| it.domains.iter().any(|domain| domain == name));
        Vec::from_iter(all.into_iter().map(|it| it.address))
    });
    let limits = optional("limits", Limits::read(&admin, name)).await;
    let mut details = json!({
        "domain": name,
        "alias_of": alias_of.map_or("", |it| it.target.as_str()),
        "domain_aliases": Vec::from_iter(own_aliases.map(|it| &it.domain)),
        "accounts": accounts?,
        "aliases": aliases?,
        "groups": groups.map(|groups| groups.len()),
        "catch_all": catch_all,
        "split": split,
        "administrators": administrators,
        "dkim_keys": keys.as_ref().map(|keys| Vec::from_iter(keys.iter().map(dkim::Row::from))),
    });
    details["limits"] = json!(limits.as_ref().map(Limits::phrases));
    let lines = details::lines(&details, &FIELDS);
    details["limits"] = json!(limits);
    output::done(target.json, &lines, &details);
    Ok(())
}

async fn count_accounts(admin: &AdminClient, domain: &str) -> Result<usize, AdminError> {
    let (mut count, mut after) = (0, String::new());
    loop {
        let (mut page, more) = pages::accounts_after(admin, domain, after).await?;
        count += page.len();
        match page.pop() {
            Some(last) if more => after = last.address,
            _ => return Ok(count),
        }
    }
}

/// Counts without the catch-all. The store lists aliases by domain, each domain's catch-all first.
async fn count_aliases(admin: &AdminClient, domain: &str) -> Result<usize, AdminError> {
    let suffix = format!("@{domain}");
    let (mut count, mut after_address) = (0, suffix.clone());
    loop {
        let request = ListAliasesRequest {
            after_address,
            limit: PAGE,
        };
        let mut page = admin.list_aliases(request).await?;
        let own = page
            .aliases
            .iter()
            .filter(|it| it.address.ends_with(&suffix));
        count += own.count();
        match page.aliases.pop() {
            Some(last) if page.more && last.address.ends_with(&suffix) => {
                after_address = last.address;
            }
            _ => return Ok(count),
        }
    }
}
