//! `postino account logins` and `postino account unthrottle`.

use std::net::IpAddr;

use postino_proto::admin::v1::{LiftThrottleRequest, ListRecentLoginsRequest, RecentLogin};
use serde::Serialize;
use serde_json::json;

use crate::target::Target;
use crate::{AdminError, output};

const COLUMNS: [&str; 6] = [
    "time",
    "protocol",
    "client",
    "outcome",
    "count",
    "wait_seconds",
];

#[derive(Serialize)]
struct Row {
    time: String,
    protocol: &'static str,
    client: String,
    outcome: &'static str,
    count: u32,
    /// `None` unless the client is throttled.
    wait_seconds: Option<u64>,
}

fn seconds(wait_ms: u64) -> Option<u64> {
    (wait_ms > 0).then_some(wait_ms.div_ceil(1000))
}

fn row(login: RecentLogin) -> Row {
    let event = login.event.unwrap_or_default();
    Row {
        time: output::time(event.at_ms),
        protocol: event.protocol().name(),
        outcome: event.outcome().name(),
        client: event.client,
        count: event.count,
        wait_seconds: seconds(login.wait_ms),
    }
}

pub(crate) async fn list(target: &Target, address: String) -> Result<(), AdminError> {
    let request = ListRecentLoginsRequest { address };
    let report = target.admin()?.list_recent_logins(request).await?;
    let rows = Vec::from_iter(report.logins.into_iter().map(row));
    let (account, code) = (
        seconds(report.account_wait_ms),
        seconds(report.code_wait_ms),
    );
    if target.json {
        let result =
            json!({ "logins": rows, "account_wait_seconds": account, "code_wait_seconds": code });
        output::done(true, "", &result);
        return Ok(());
    }
    output::rows(false, &COLUMNS, &rows);
    if let Some(wait) = account {
        output::line(&format_args!("new clients are throttled for {wait} s"));
    }
    if let Some(wait) = code {
        output::line(&format_args!("TOTP codes are throttled for {wait} s"));
    }
    if account.is_some() || rows.iter().any(|row| row.wait_seconds.is_some()) {
        output::aside(&"      -> postino account unthrottle ADDRESS lifts the throttle");
    }
    Ok(())
}

pub(crate) async fn unthrottle(
    target: &Target,
    address: String,
    client: Option<IpAddr>,
) -> Result<(), AdminError> {
    let request = LiftThrottleRequest {
        address: address.clone(),
        client: client.map(|it| it.to_string()).unwrap_or_default(),
    };
    let clients = target.admin()?.lift_throttle(request).await?.clients;
    let sentence = match clients.is_empty() {
        true => format!("forgot the wrong passwords for {address}"),
        false => format!("{} may log in to {address} again", clients.join(", ")),
    };
    let result = json!({ "address": address, "clients": clients });
    output::done(target.json, &sentence, &result);
    Ok(())
}
