//! Prints what a salvage, a renewal or the restore of a damaged backup has lost and changed.

use postino_store::backup::{Finding, Findings, LostMessage};
use serde_json::{Value, json};

use crate::{AdminError, output};

const RESTORABLE: &str =
    "\nlost messages; postino restore --account brings them from another backup:";
const NOT_RESTORABLE: &str = "\nlost messages that postino restore --account does not bring back, \
    and that postino discovery no longer lists; restore another backup into a separate cluster, and \
    run postino discovery export there:";

/// `restore --account` repairs any entry that stays, but adds only messages in mailboxes.
fn is_restorable(message: &LostMessage) -> bool {
    !message.is_removed || !matches!(message.kind, "held" | "recoverable")
}

fn finding(finding: &Finding) -> Value {
    let account = Some(&finding.account).filter(|account| !account.is_empty());
    json!({ "shard": finding.shard, "account": account, "what": finding.what })
}

fn message(message: &LostMessage) -> Value {
    json!({
        "account": message.account,
        "kind": message.kind,
        "restorable": is_restorable(message),
        "mailbox": message.mailbox,
        "uid": Some(message.uid).filter(|uid| *uid > 0),
        "size": message.size,
        "received": output::time(u64::try_from(message.received_ms).unwrap_or(0)),
    })
}

/// Adds the findings to a command's JSON result. Call it before anything is printed.
pub fn add(result: &mut Value, findings: &Findings) {
    if findings.has_losses() {
        output::bad_news();
    }
    result["losses"] = findings.losses.iter().map(finding).collect();
    result["lost"] = findings.messages.iter().map(message).collect();
    result["repairs"] = findings.repairs.iter().map(finding).collect();
}

/// Prints the findings, unless the output is JSON. Fails if anything is lost.
pub fn show(json: bool, findings: &Findings) -> Result<(), AdminError> {
    for (title, list) in [("changed", &findings.repairs), ("lost", &findings.losses)] {
        if !json && !list.is_empty() {
            output::line(&format_args!("\n{title}:"));
            let rows: Vec<Value> = list.iter().map(finding).collect();
            output::rows(false, &["shard", "account", "what"], &rows);
        }
    }
    let (restorable, others): (Vec<&LostMessage>, Vec<&LostMessage>) =
        findings.messages.iter().partition(|it| is_restorable(it));
    for (title, list) in [(RESTORABLE, restorable), (NOT_RESTORABLE, others)] {
        if !json && !list.is_empty() {
            output::line(&title);
            let rows: Vec<Value> = list.into_iter().map(message).collect();
            let columns = ["account", "kind", "mailbox", "uid", "size", "received"];
            output::rows(false, &columns, &rows);
        }
    }
    match findings.has_losses() {
        true => Err(AdminError::Shown),
        false => Ok(()),
    }
}
