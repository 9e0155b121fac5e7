//! `postino address`: where an address's mail goes, and what refers to the address.

use clap::Subcommand;
use postino_proto::admin::v1::{AddressReference, DescribeAddressRequest};
use postino_proto::routing::v1::AddressStep;
use serde_json::{Value, json};

use crate::target::Target;
use crate::{AdminError, output};

/// The subcommands of `postino address`.
#[derive(Debug, Subcommand)]
pub enum AddressAction {
    /// Show each step from an address to its final recipients, as sendmail -bv does, and the aliases,
    /// forwarding, groups, rules and shares that refer to it. Sends no mail.
    Show {
        /// Any address, hosted or not.
        address: String,
    },
}

/// Runs `postino address`.
#[postino_boxed::boxed(local)]
pub async fn run(action: AddressAction, target: Target) -> Result<(), AdminError> {
    let AddressAction::Show { address } = action;
    let admin = target.admin()?;
    let report = admin
        .describe_address(DescribeAddressRequest { address })
        .await?;
    let recipients = report.steps.iter().filter(|it| it.is_recipient);
    let recipients = Vec::from_iter(recipients.map(|it| it.address.as_str()));
    let references = Vec::from_iter(report.references.iter().map(reference));
    let result = json!({
        "address": report.address,
        "steps": Vec::from_iter(report.steps.iter().map(step)),
        "recipients": recipients,
        "references": references,
        "warnings": report.warnings,
    });
    let steps = Vec::from_iter(report.steps.iter().map(line)).join("\n");
    let text = format!(
        "{steps}\n\nrecipients: {}\nreferences: {}",
        recipients.len(),
        references.len()
    );
    output::warnings(&report.warnings);
    output::done(target.json, &text, &result);
    if !target.json && !references.is_empty() {
        output::rows(false, &["kind", "from", "to", "detail"], &references);
    }
    Ok(())
}

fn step(it: &AddressStep) -> Value {
    json!({
        "depth": it.depth,
        "address": it.address,
        "kind": it.kind,
        "detail": it.detail,
        "recipient": it.is_recipient,
    })
}

fn reference(it: &AddressReference) -> Value {
    // Users choose the names of their mailboxes and calendars.
    let detail = output::harmless(&it.detail);
    json!({ "kind": it.kind, "from": it.from, "to": it.to, "detail": detail })
}

fn line(step: &AddressStep) -> String {
    let detail = &step.detail;
    let text = match step.kind.as_str() {
        "domain-alias" => "in a domain alias".to_owned(),
        "catch-all" => format!("taken by the catch-all {detail}"),
        "tag" => "has a tag".to_owned(),
        "group" => format!("group; senders: {detail}"),
        "mailbox" if !detail.is_empty() => format!("mailbox; {detail}"),
        "forwarding" if !detail.is_empty() => format!("forwards, and keeps no copy; {detail}"),
        "forwarding" => "forwards, and keeps no copy".to_owned(),
        "waiting" => "account that waits for its switch".to_owned(),
        "split" => "unknown here, in a split domain".to_owned(),
        "postmaster" if !detail.is_empty() => format!("postmaster; {detail}"),
        "srs" => "SRS address".to_owned(),
        "remote" => format!("remote, by {detail}"),
        "old-server" => format!("at the old server, {detail}"),
        "unknown" => "no such address".to_owned(),
        "deferred" => format!("deferred {detail}; postino alias remove ends that"),
        "loop" => "loop; it ends here".to_owned(),
        "repeated" => "also reached another way".to_owned(),
        "refused" => format!("refused: {detail}"),
        kind => kind.to_owned(),
    };
    let indent = "  ".repeat(step.depth as usize);
    match step.address.as_str() {
        "" => format!("{indent}{text}"),
        address => format!("{indent}{address}: {text}"),
    }
}
