//! Jaeger lists the messages that a dead store has delayed, and their traces name it.

use anyhow::{Context, Result};
use postino_tests::cluster::Node;
use serde_json::Value;

use crate::backend::Jaeger;
use crate::{list, tags};

/// The service of the spans that name a failure.
const SERVICE: &str = "postino-failures";
/// Their tag with the `HOST:PORT` of the process that has failed.
const PEER: &str = "postino.failed_peer";

/// The rules that are broken for the trace of a message that has waited for `dead`.
pub(super) async fn misses(jaeger: &Jaeger, trace: &Value, dead: &Node) -> Result<Vec<String>> {
    let address = dead.addresses.get("admin").context("a gRPC address")?;
    let (name, address) = (&dead.name, address.to_string());
    let mut misses = Vec::new();
    let victims = jaeger.search(SERVICE, PEER, &address).await?;
    if !victims.iter().any(|it| it["traceID"] == trace["traceID"]) {
        misses.push(format!("the search for the victims of {name} omits it"));
    }
    let all = list(&trace["spans"]).iter().flat_map(tags);
    let named = Vec::from_iter(all.filter(|tag| tag.0 == PEER).map(|tag| tag.1));
    if named.is_empty() || named.iter().any(|peer| *peer != address) {
        misses.push(format!("the trace names {named:?}; {name} is {address}"));
    }
    Ok(misses)
}
