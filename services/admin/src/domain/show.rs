//! `postino domain show`.

use postino_client::AdminClient;
use postino_proto::admin::v1::ListGroupsRequest;
use postino_proto::store::v1::lookup_response::Entry;
use postino_types::Domain;
use serde_json::json;
use tonic::Status;

use super::dkim;
use super::limits::Limits;
use crate::details::{self, optional};
use crate::target::Target;
use crate::{AdminError, output, pages};

const FIELDS: [&str; 13] = [
    "domain",
    "alias_of",
    "domain_aliases",
    "suspended",
    "accounts",
    "aliases",
    "groups",
    "catch_all",
    "split",
    "send_only",
    "administrators",
    "dkim_keys",
    "limits",
];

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
        pages::aliases_in(&admin, name),
        details::domain_aliases(&admin, name),
        optional("groups", details::groups(&admin, of_domain)),
        optional("administrators", details::administrators(&admin, name)),
        optional("DKIM keys", dkim::list(&admin, name)),
    );
    let (alias_of, domain_aliases) = domain_aliases?;
    let (accounts, suspended) = accounts?;
    // Only its accounts show a domain's suspension.
    let suspended = (accounts > 0 || !alias_of.is_empty()).then_some(suspended);
    let administrators = administrators.map(|mut all| {
        all.retain(|it| it.domains.iter().any(|domain| domain == name));
        Vec::from_iter(all.into_iter().map(|it| it.address))
    });
    let limits = optional("limits", Limits::read(&admin, name)).await;
    let mut details = json!({
        "domain": name,
        "alias_of": alias_of,
        "domain_aliases": domain_aliases,
        "suspended": suspended,
        "accounts": accounts,
        "aliases": aliases?.len(),
        "groups": groups.map(|groups| groups.len()),
        "catch_all": catch_all,
        "split": split,
        "send_only": found.send_only,
        "administrators": administrators,
        "dkim_keys": keys.as_ref().map(|keys| Vec::from_iter(keys.iter().map(dkim::Row::from))),
    });
    details["limits"] = json!(limits.as_ref().map(Limits::phrases));
    let lines = details::lines(&details, &FIELDS);
    details["limits"] = json!(limits);
    output::done(target.json, &lines, &details);
    Ok(())
}

/// The number of accounts, and whether any is suspended.
async fn count_accounts(admin: &AdminClient, domain: &str) -> Result<(usize, bool), AdminError> {
    let (mut count, mut suspended, mut after) = (0, false, String::new());
    loop {
        let (mut page, more) = pages::accounts_after(admin, domain, after).await?;
        count += page.len();
        suspended |= page.iter().any(|it| it.suspended);
        match page.pop() {
            Some(last) if more => after = last.address,
            _ => return Ok((count, suspended)),
        }
    }
}
