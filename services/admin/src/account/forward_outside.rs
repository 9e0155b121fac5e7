//! `postino account forward list`, `forbid` and `allow`, and the part of `show` about scripts.

use postino_client::AdminClient;
use postino_proto::admin::v1::forwarding_target::Kind;
use postino_proto::admin::v1::{
    AccountForwarding, ForwardingTarget, ListForwardingRequest, SetOutsideForwardingRequest,
};
use postino_types::Domain;
use serde::Serialize;
use serde_json::json;

use crate::{AdminError, output};

const COLUMNS: [&str; 5] = ["address", "by", "target", "outside", "suspended"];

/// Whether a domain's accounts may forward to outside addresses.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Policy {
    Forbid,
    Allow,
}

#[derive(Serialize)]
pub(crate) struct Row {
    address: String,
    by: &'static str,
    target: String,
    outside: bool,
    suspended: Option<String>,
}

fn row(address: &str, target: &ForwardingTarget) -> Row {
    Row {
        address: address.to_owned(),
        by: match target.kind() {
            Kind::Redirect => "redirect",
            Kind::Notify => "notify",
            Kind::Forward | Kind::Unspecified => "forward",
        },
        target: target.address.clone(),
        outside: target.outside,
        suspended: Some(target.suspended.clone()).filter(|it| !it.is_empty()),
    }
}

pub(super) async fn print(
    admin: &AdminClient,
    domain: Option<Domain>,
    outside: bool,
    json: bool,
) -> Result<(), AdminError> {
    let rows = list(admin, domain).await?.into_iter();
    let rows: Vec<Row> = rows.filter(|it| it.outside || !outside).collect();
    output::rows(json, &COLUMNS, &rows);
    Ok(())
}

pub(super) async fn set(
    admin: &AdminClient,
    domain: &Domain,
    policy: Policy,
    json: bool,
) -> Result<(), AdminError> {
    let (domain, forbidden) = (domain.to_string(), policy == Policy::Forbid);
    let request = SetOutsideForwardingRequest {
        domain: domain.clone(),
        forbidden,
    };
    admin.set_outside_forwarding(request).await?;
    let verb = if forbidden { "forbids" } else { "allows" };
    let sentence = format!("{domain} {verb} forwarding to outside addresses");
    let result = json!({ "domain": domain, "forbidden": forbidden });
    output::done(json, &sentence, &result);
    Ok(())
}

async fn list(admin: &AdminClient, domain: Option<Domain>) -> Result<Vec<Row>, AdminError> {
    let mut rows = Vec::new();
    let mut request = ListForwardingRequest {
        domain: domain.map(|it| it.to_string()).unwrap_or_default(),
        ..ListForwardingRequest::default()
    };
    loop {
        let page = admin.list_forwarding(request.clone()).await?;
        for account in &page.accounts {
            rows.extend(account.targets.iter().map(|it| row(&account.address, it)));
        }
        if page.next == 0 {
            rows.sort_by(|one, other| one.address.cmp(&other.address));
            return Ok(rows);
        }
        request.after = page.next;
    }
}

/// What one account sends elsewhere. If that cannot be read, this warns and returns nothing.
pub(crate) async fn of_account(admin: &AdminClient, address: &str) -> AccountForwarding {
    let request = ListForwardingRequest {
        address: address.to_owned(),
        ..ListForwardingRequest::default()
    };
    match admin.list_forwarding(request).await {
        Ok(mut page) => page.accounts.pop().unwrap_or_default(),
        Err(error) => {
            output::warnings(&[format!("the account's scripts cannot be read: {error}")]);
            AccountForwarding::default()
        }
    }
}

/// The targets of the account's scripts.
pub(crate) fn scripted(account: &AccountForwarding) -> Vec<Row> {
    let targets = account.targets.iter();
    let targets = targets.filter(|it| it.kind() != Kind::Forward);
    targets.map(|it| row(&account.address, it)).collect()
}

/// A line for each target of a script, and for each suspended target of forwarding.
pub(crate) fn lines(account: &AccountForwarding) -> Vec<String> {
    let (mut lines, script) = (Vec::new(), &account.script);
    for target in &account.targets {
        let to = &target.address;
        let line = match target.kind() {
            Kind::Redirect => format!("its Sieve script {script:?} redirects to {to}"),
            Kind::Notify => format!("its Sieve script {script:?} notifies {to}"),
            _ if target.suspended.is_empty() => continue,
            _ => format!("{to} gets no mail, and the account keeps a copy"),
        };
        lines.push(output::harmless(&match target.suspended.as_str() {
            "" => line,
            why => format!("{line} (suspended: {why})"),
        }));
    }
    if account.vacation {
        lines.push("it sends vacation replies".to_owned());
    }
    lines
}
