//! The parts that `account show` and `domain show` share.

use std::time::Duration;

use postino_client::AdminClient;
use postino_proto::admin::v1::{AdministratorEntry, FindNamesRequest, ListGroupsRequest};
use postino_proto::store::v1::{LookupRequest, LookupResponse};
use postino_types::Domain;
use serde_json::Value;

use crate::target::{ANSWER, Target, patiently};
use crate::{AdminError, output};

/// The wait for one optional part. A shard without a leader must not hide the other parts.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The wait for what only a hint needs.
pub(crate) const HINT_TIMEOUT: Duration = Duration::from_secs(5);

/// The directory's entry for a folded address.
pub(crate) async fn lookup(target: &Target, address: String) -> Result<LookupResponse, AdminError> {
    let client = target.mailboxes()?;
    patiently(ANSWER, LookupRequest { address }, async |request| {
        client.clone().lookup(request).await
    })
    .await
}

/// Waits for a part of the details. If it cannot be read, prints a warning and returns `None`.
pub(crate) async fn optional<T>(
    name: &str,
    part: impl Future<Output = Result<T, AdminError>>,
) -> Option<T> {
    let why = match tokio::time::timeout(TIMEOUT, part).await {
        Ok(Ok(value)) => return Some(value),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no answer".to_owned(),
    };
    output::warnings(&[format!("cannot read the {name}: {why}")]);
    None
}

/// The sorted addresses of the groups that match the request.
pub(crate) async fn groups(
    admin: &AdminClient,
    mut request: ListGroupsRequest,
) -> Result<Vec<String>, AdminError> {
    let mut addresses = Vec::new();
    loop {
        let page = admin.list_groups(request.clone()).await?;
        addresses.extend(page.groups.into_iter().map(|group| group.address));
        if page.next == 0 {
            addresses.sort();
            return Ok(addresses);
        }
        request.after = page.next;
    }
}

/// The grant of a folded address, or the administrators of a domain.
pub(crate) async fn administrators(
    admin: &AdminClient,
    name: &str,
) -> Result<Vec<AdministratorEntry>, AdminError> {
    let mut request = FindNamesRequest {
        administrators: true,
        ..FindNamesRequest::default()
    };
    match name.contains('@') {
        true => request.addresses.push(name.to_owned()),
        false => request.domains.push(name.to_owned()),
    }
    Ok(admin.find_names(request).await?.administrators)
}

/// The domain that a folded domain is an alias of, or else nothing, and its own domain aliases.
pub(crate) async fn domain_aliases(
    admin: &AdminClient,
    domain: &str,
) -> Result<(String, Vec<String>), AdminError> {
    let request = FindNamesRequest {
        domains: vec![domain.to_owned()],
        ..FindNamesRequest::default()
    };
    let mut found = admin.find_names(request).await?;
    let found = found.domains.pop().unwrap_or_default();
    Ok((found.alias_of, found.aliases))
}

/// Why a name that was given as a domain can have no accounts. `None` also if the store does not say.
pub(crate) async fn why_no_accounts(target: &Target, name: &str) -> Option<String> {
    let unknown = format!("there is no domain {name}");
    let Ok(domain) = name.parse::<Domain>() else {
        return Some(unknown);
    };
    let ask = async {
        let found = lookup(target, format!("@{domain}")).await.ok()?;
        if !found.domain_is_local {
            return Some(unknown);
        }
        let admin = target.admin().ok()?;
        let (alias_of, _) = domain_aliases(&admin, domain.as_str()).await.ok()?;
        (!alias_of.is_empty())
            .then(|| format!("{domain} is an alias of {alias_of}, which has the accounts"))
    };
    tokio::time::timeout(HINT_TIMEOUT, Box::pin(ask))
        .await
        .ok()?
}

/// One line for each named field. A null field could not be read; a missing one is not set.
pub(crate) fn lines(details: &Value, names: &[&str]) -> String {
    let line = |name: &&str| {
        let text = match details.get(*name) {
            Some(Value::Null) => "unknown".to_owned(),
            Some(Value::Bool(true)) => "yes".to_owned(),
            Some(Value::Bool(false)) => "no".to_owned(),
            Some(Value::Array(items)) => Vec::from_iter(items.iter().map(item)).join(", "),
            Some(value) => output::cell(value),
            None => String::new(),
        };
        format!("{name:22}{}", if text.is_empty() { "none" } else { &text })
    };
    Vec::from_iter(names.iter().map(line)).join("\n")
}

/// An item of a list: its name, and its state if it has one.
fn item(value: &Value) -> String {
    let name = output::cell(value.get("name").unwrap_or(value));
    match value.get("state") {
        Some(state) => format!("{name} ({})", output::cell(state)),
        None => name,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tonic::Status;

    use super::*;

    #[tokio::test]
    async fn a_part_that_failed_is_told_from_an_empty_one() {
        let failure = async { Err::<u64, _>(Status::unavailable("no leader").into()) };
        let details = json!({
            "failed": optional("part", failure).await,
            "empty": [],
            "keys": [{ "name": "a\u{1b}b", "state": "active" }, "c"],
        });
        let text = lines(&details, &["failed", "empty", "missing", "keys"]);
        let values = Vec::from_iter(text.lines().map(|line| &line[22..]));
        assert_eq!(values, ["unknown", "none", "none", "a b (active), c"]);
    }
}
