//! `postino account offboard` and `postino account convert`.

use clap::{Args, ValueEnum};
use postino_proto::admin::v1::{ConvertAccountRequest, OffboardAccountRequest};
use serde_json::json;

use super::show;
use crate::target::Target;
use crate::{AdminError, output};

#[derive(Debug, Args)]
pub struct OffboardArgs {
    /// The leaver's address.
    address: String,
    /// The colleague who gets the mailbox and the meetings.
    #[arg(long, value_name = "COLLEAGUE")]
    to: String,
    /// Cancel the leaver's meetings instead of handing them over.
    #[arg(long)]
    cancel_meetings: bool,
    /// Only list the steps.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub struct ConvertArgs {
    /// The account's address.
    address: String,
    /// What it becomes.
    #[arg(long, value_name = "KIND")]
    to: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// A shared mailbox, which has no password.
    Shared,
    /// A shared mailbox that accepts invitations while its calendar is free.
    Room,
    /// A user, who is disabled at first.
    User,
}

pub(crate) async fn offboard(target: &Target, arguments: OffboardArgs) -> Result<(), AdminError> {
    let (address, dry_run) = (arguments.address, arguments.dry_run);
    let request = OffboardAccountRequest {
        address: address.clone(),
        colleague: arguments.to.clone(),
        cancel_meetings: arguments.cancel_meetings,
        dry_run,
    };
    let response = target.admin()?.offboard_account(request).await?;
    let (mut lines, mut steps) = (Vec::new(), Vec::new());
    for step in &response.steps {
        lines.push(format!("- {}", output::harmless(&step.text)));
        steps.push(json!({ "kind": step.kind, "text": step.text }));
    }
    let unfinished = Some(response.unfinished).filter(|it| !it.is_empty());
    lines.push(match (&unfinished, dry_run) {
        (Some(why), _) => format!("not finished: {why}; run the command again"),
        (None, true) => "dry run: nothing was changed".to_owned(),
        (None, false) => format!("offboarded {address}"),
    });
    let result = json!({
        "address": address,
        "colleague": arguments.to,
        "dry_run": dry_run,
        "steps": steps,
        "unfinished": unfinished,
    });
    if unfinished.is_some() {
        output::bad_news();
    }
    output::done(target.json, &lines.join("\n"), &result);
    unfinished.map_or(Ok(()), |_| Err(AdminError::Shown))
}

pub(crate) async fn convert(target: &Target, arguments: ConvertArgs) -> Result<(), AdminError> {
    let ConvertArgs { address, to } = arguments;
    let request = ConvertAccountRequest {
        address: address.clone(),
        shared: to != Kind::User,
        room: to == Kind::Room,
    };
    let before = show::find(target, &address).await;
    let was_user = before.is_ok_and(|entry| !entry.shared);
    target.admin()?.convert_account(request).await?;
    let (kind, sentence) = match to {
        Kind::Shared => (
            "shared",
            "a shared mailbox; give access with postino share add",
        ),
        Kind::Room => ("room", "a room"),
        Kind::User if was_user => ("user", "already a user"),
        Kind::User => (
            "user",
            "a user; allow logins with postino account passwd and postino account enable",
        ),
    };
    let result = json!({ "address": address, "kind": kind });
    output::done(target.json, &format!("{address} is {sentence}"), &result);
    Ok(())
}
