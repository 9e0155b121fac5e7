//! `postino queue sites`.

use postino_client::AdminClient;
use postino_proto::admin::v1::{ListSitesRequest, ListSitesResponse};
use postino_proto::queue::v1::{LimitReason, SiteStatus};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{AdminError, output};

/// The limits of a site. `None`: there is none, or it is unknown.
#[derive(Debug, Default, Serialize)]
pub(super) struct Limits {
    pub(super) connections: Option<u32>,
    pub(super) messages_per_connection: Option<u32>,
    pub(super) messages_per_minute: Option<f64>,
    /// RFC 3339. The pause for all senders.
    pub(super) paused_until: Option<String>,
    /// Newest first.
    pub(super) reasons: Vec<Reason>,
}

/// The remote reply from which the queue has learnt a limit.
#[derive(Debug, Serialize)]
pub(super) struct Reason {
    pub(super) limit: String,
    pub(super) reply: String,
    /// RFC 3339.
    pub(super) at: String,
}

#[derive(Serialize)]
struct Site {
    site: String,
    waiting: u64,
    running: u32,
    #[serde(flatten)]
    limits: Limits,
}

impl Limits {
    pub(super) fn of(site: &SiteStatus) -> Self {
        let set = |limit: u32| (limit > 0).then_some(limit);
        let reason = |reason: &LimitReason| Reason {
            limit: reason.limit.clone(),
            reply: reason.reply.clone(),
            at: output::time(reason.at_ms),
        };
        let rate = site.messages_per_minute;
        Self {
            connections: set(site.connections),
            messages_per_connection: set(site.messages_per_connection),
            messages_per_minute: (rate > 0.0).then_some(rounded(rate)),
            paused_until: (site.paused_until_ms > 0).then(|| output::time(site.paused_until_ms)),
            reasons: site.reasons.iter().map(reason).collect(),
        }
    }

    /// Whether some senders are paused, but not the whole site.
    pub(super) fn pauses_only_senders(&self) -> bool {
        self.paused_until.is_none() && self.reasons.iter().any(|it| it.limit == "sender")
    }
}

/// Rounds a rate per minute for display. One message a day is 0.0007 a minute.
fn rounded(rate: f64) -> f64 {
    let scale = if rate >= 100.0 {
        1.0
    } else if rate >= 1.0 {
        100.0
    } else {
        1e4
    };
    (rate * scale).round() / scale
}

/// A warning for each queue process whose part of the answer is missing.
pub(super) fn gaps(answer: &ListSitesResponse) -> Vec<String> {
    if answer.answered == 0 && answer.missing.is_empty() {
        return vec!["no queue process has announced itself".to_owned()];
    }
    let missing = answer.missing.iter();
    missing
        .map(|it| format!("queue process {} is missing: {}", it.instance, it.error))
        .collect()
}

/// Runs `postino queue sites`. Fails after the output if it is incomplete.
pub(super) async fn run(admin: &AdminClient, json: bool) -> Result<(), AdminError> {
    let answer = admin.list_sites(ListSitesRequest::default()).await?;
    let gaps = gaps(&answer);
    if !gaps.is_empty() {
        output::bad_news();
    }
    let site = |site: &SiteStatus| Site {
        site: site.name.clone(),
        waiting: site.waiting,
        running: site.running,
        limits: Limits::of(site),
    };
    let sites: Vec<Site> = answer.sites.iter().map(site).collect();
    if json {
        let missing = answer.missing.iter();
        let missing = missing.map(|it| json!({ "instance": it.instance, "error": it.error }));
        let missing: Vec<Value> = missing.collect();
        let result = json!({
            "sites": sites,
            "truncated": answer.truncated,
            "answered_processes": answer.answered,
            "missing_processes": missing,
        });
        output::done(true, "", &result);
    } else {
        print_tables(&sites);
    }
    if answer.truncated {
        output::aside(&"only the 1,000 busiest sites are shown");
    }
    if gaps.is_empty() {
        return Ok(());
    }
    output::warnings(&gaps);
    output::aside(&"      -> the output is incomplete; see postino cluster status");
    Err(AdminError::Shown)
}

fn print_tables(sites: &[Site]) {
    let (mut rows, mut reasons) = (Vec::new(), Vec::new());
    for site in sites {
        let limits = &site.limits;
        let senders = limits.pauses_only_senders().then_some("some senders only");
        rows.push(json!({
            "site": site.site,
            "waiting": site.waiting,
            "running": site.running,
            "connections": limits.connections,
            "per_connection": limits.messages_per_connection,
            "per_minute": limits.messages_per_minute.map(|rate| rate.to_string()),
            "paused_until": limits.paused_until.as_deref().or(senders),
        }));
        for Reason { limit, reply, at } in &limits.reasons {
            reasons.push(json!({ "site": site.site, "limit": limit, "at": at, "reply": reply }));
        }
    }
    let columns = [
        "site",
        "waiting",
        "running",
        "connections",
        "per_connection",
        "per_minute",
        "paused_until",
    ];
    output::rows(false, &columns, &rows);
    if !reasons.is_empty() {
        output::line(&"");
        output::rows(false, &["site", "limit", "at", "reply"], &reasons);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn higher_rates_have_fewer_decimals() {
        let shown = [5560.4111, 100.0 / 60.0, 1.0 / 60.0].map(|rate| rounded(rate).to_string());
        assert_eq!(shown, ["5560", "1.67", "0.0167"]);
    }
}
