//! A delivery's delay in Jaeger, in `postino trace` and in the log. The readers get only a name of the message.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use postino_tests::Cluster;
use serde_json::Value;

use super::site::Site;
use crate::backend::Jaeger;
use crate::{list, tags};

/// A delay as one source shows it, in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Delay {
    pub(super) total: u64,
    /// By step.
    pub(super) parts: BTreeMap<String, u64>,
}

impl Delay {
    /// The answer to "why was it late?": the longest step, with its length.
    pub(super) fn longest(&self) -> (&str, u64) {
        let longest = self.parts.iter().max_by_key(|(_, ms)| **ms);
        longest.map_or(("nothing", 0), |(step, ms)| (step.as_str(), *ms))
    }
}

/// What Jaeger's search by Message-ID finds.
pub(super) struct Traced {
    pub(super) trace: Value,
    /// The span `mail.delivery` with the outcome `delivered`.
    pub(super) delivery: Value,
    pub(super) delay: Delay,
}

pub(super) async fn in_jaeger(jaeger: &Jaeger, message_id: &str) -> Result<Traced> {
    let id = format!("<{message_id}>");
    let found = jaeger.search("postino-ingress", "email.message_id", &id);
    let found = found.await?;
    let [trace] = found.as_slice() else {
        bail!("Jaeger finds {} traces", found.len());
    };
    let is_delivery = |span: &&Value| {
        span["operationName"] == "mail.delivery"
            && tags(span).any(|tag| tag == ("mail.outcome", "delivered"))
    };
    let delivery = list(&trace["spans"]).iter().find(is_delivery);
    let delivery = delivery.context("the trace has no delivery")?;
    let (mut total, mut parts) = (None, BTreeMap::new());
    for (key, value) in tags(delivery) {
        let step = key.strip_prefix("mail.delay.");
        if let Some(step) = step.and_then(|it| it.strip_suffix("_ms")) {
            parts.insert(step.to_owned(), value.parse::<u64>()?);
        } else if key == "mail.delay_ms" {
            total = Some(value.parse::<u64>()?);
        }
    }
    let total = total.with_context(|| format!("no delay in {delivery}"))?;
    Ok(Traced {
        trace: trace.clone(),
        delivery: delivery.clone(),
        delay: Delay { total, parts },
    })
}

/// What `postino trace --json` shows.
pub(super) struct Tracked {
    /// Whether the queue has delivered it, and not the accepting commit.
    pub(super) has_attempt: bool,
    pub(super) delay: Delay,
}

pub(super) async fn in_history(site: &Site, recipient: &str) -> Result<Tracked> {
    let found = site.json(&["trace", "--to", recipient]).await?;
    let mut events = list(&found).iter().flat_map(|it| list(&it["events"]));
    let event = events.find(|event| event["event"] == "delivered");
    let event = event.with_context(|| format!("no delivery in {found}"))?;
    let delay = parse_json(&event["delay"]);
    Ok(Tracked {
        has_attempt: event["attempt"].is_number(),
        delay: delay.with_context(|| format!("no delay in {event}"))?,
    })
}

fn parse_json(delay: &Value) -> Option<Delay> {
    let part = |part: &Value| Some((part["step"].as_str()?.to_owned(), part["ms"].as_u64()?));
    let parts = list(&delay["parts"]).iter().map(part);
    Some(Delay {
        total: delay["total_ms"].as_u64()?,
        parts: parts.collect::<Option<_>>()?,
    })
}

/// The fields of the log line of a recipient's delivery.
pub(super) fn log_line(cluster: &Cluster, recipient: &str) -> Option<Value> {
    ["queue-1", "ingress-1"].into_iter().find_map(|process| {
        let log = cluster.log(process);
        let lines = log.lines().filter(|line| line.contains(recipient));
        let lines = lines.filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let mut fields = lines.map(|line| line["fields"].clone());
        fields.find(|it| it["event"] == "delivered" && it["recipient_addresses"] == recipient)
    })
}

pub(super) fn in_log(cluster: &Cluster, recipient: &str) -> Result<Delay> {
    let fields = log_line(cluster, recipient).context("no log line")?;
    parse_log(&fields).with_context(|| format!("no delay in {fields}"))
}

/// `delays` is a text such as `store=0.004 greeting=3`.
fn parse_log(fields: &Value) -> Option<Delay> {
    let ms = |seconds: f64| (seconds * 1000.0).round() as u64;
    let part = |part: &str| {
        let (step, seconds) = part.split_once('=')?;
        Some((step.to_owned(), ms(seconds.parse().ok()?)))
    };
    let parts = fields["delays"].as_str()?.split_whitespace().map(part);
    Some(Delay {
        total: ms(fields["delay"].as_f64()?),
        parts: parts.collect::<Option<_>>()?,
    })
}
