//! The limits of the sites that the queue delivers to.

use postino_proto::console::v1::Empty;
use postino_proto::queue::v1::{LimitReason, SiteStatus};
use postino_web_login::Json;
use serde::Serialize;
use utoipa::ToSchema;

use crate::extract::Admin;
use crate::page::{Reply, converted, number, text};

#[derive(Serialize, ToSchema)]
pub(crate) struct Sites {
    /// The busiest 1000.
    sites: Vec<Site>,
    /// There are more sites.
    truncated: bool,
    /// Queue processes that answered.
    answered: u32,
    /// Queue processes that did not answer, each with the error.
    missing: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Site {
    name: String,
    waiting: u64,
    running: u32,
    connections: Option<u64>,
    messages_per_connection: Option<u64>,
    messages_per_minute: Option<f64>,
    paused_until: Option<u64>,
    /// The replies that have caused the limits, newest first.
    reasons: Vec<SiteReason>,
    /// The latest domains whose mail it has deferred. `/api/admin/queue` has their counts.
    deferred_domains: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct SiteReason {
    limit: String,
    reply: String,
    at: u64,
    /// Whom the limit concerns: recipient, message, sender, source or site.
    scope: Option<String>,
    /// The recipient or envelope sender that was refused last.
    address: Option<String>,
    /// The address of a source pool for which the limit was learnt.
    source: Option<String>,
}

impl From<SiteStatus> for Site {
    fn from(site: SiteStatus) -> Self {
        Self {
            name: site.name,
            waiting: site.waiting,
            running: site.running,
            connections: number(site.connections.into()),
            messages_per_connection: number(site.messages_per_connection.into()),
            messages_per_minute: Some(site.messages_per_minute).filter(|rate| *rate > 0.0),
            paused_until: number(site.paused_until_ms),
            reasons: converted(site.reasons),
            deferred_domains: site.deferred_domains,
        }
    }
}

impl From<LimitReason> for SiteReason {
    fn from(reason: LimitReason) -> Self {
        Self {
            limit: reason.limit,
            reply: reason.reply,
            at: reason.at_ms,
            scope: text(reason.scope),
            address: text(reason.address),
            source: text(reason.source),
        }
    }
}

/// List the sites that the queue delivers to, with their limits. For global administrators.
#[utoipa::path(get, path = "/api/admin/queue/sites",
    responses((status = 200, description = "The sites", body = Sites)))]
pub(crate) async fn list_sites(Admin(admin): Admin) -> Reply<Sites> {
    let answer = admin.list_sites(Empty {}).await?;
    let missing = answer.missing.iter();
    let missing = missing.map(|it| format!("{}: {}", it.instance, it.error));
    Ok(Json(Sites {
        missing: missing.collect(),
        sites: converted(answer.sites),
        truncated: answer.truncated,
        answered: answer.answered,
    }))
}
