//! `postino account api-key`, `postino account webhook` and `postino account suppression`.

use clap::Subcommand;
use postino_client::AdminClient;
use postino_proto::admin::v1::{
    AddWebhookRequest, ApiKeyRequest, Application, ApplicationSecret, GetApplicationRequest,
    LiftSuppressionRequest, RemoveWebhookRequest, SetSuppressionRequest,
};
use serde_json::json;

use crate::{AdminError, output};

pub(super) const API_KEYS: &str = "postino account api-key list ADDRESS shows the API keys";
pub(super) const WEBHOOKS: &str = "postino account webhook list ADDRESS shows the webhooks";

/// The subcommands of `postino account api-key`.
#[doc(hidden)]
#[derive(Debug, Subcommand)]
pub enum ApiKeyAction {
    /// Generate a key and print it. It cannot be shown again.
    Add {
        /// The account's address.
        address: String,
        /// A name for the key, such as "shop".
        name: String,
    },
    /// List an account's keys, with their last use.
    List {
        /// The account's address.
        address: String,
    },
    /// Revoke a key.
    Remove {
        /// The account's address.
        address: String,
        /// The key's name.
        name: String,
    },
}

/// The subcommands of `postino account webhook`.
#[doc(hidden)]
#[derive(Debug, Subcommand)]
pub enum WebhookAction {
    /// Add a webhook, and print its signing secret. It cannot be shown again.
    Add {
        /// The account's address.
        address: String,
        /// The URL that receives the events: https, or one of web_egress.webhook_hosts.
        url: String,
    },
    /// List an account's webhooks.
    List {
        /// The account's address.
        address: String,
    },
    /// Remove a webhook, and drop its waiting events.
    Remove {
        /// The account's address.
        address: String,
        /// The webhook's id in the list.
        id: String,
    },
}

/// The subcommands of `postino account suppression`.
#[doc(hidden)]
#[derive(Debug, Subcommand)]
pub enum SuppressionAction {
    /// Stop sending to recipients whose mailbox does not exist, and bulk mail to those who complain.
    On {
        /// The account's address.
        address: String,
    },
    /// Send to all recipients again. The entries stay.
    Off {
        /// The account's address.
        address: String,
    },
    /// List the suppressed recipients.
    List {
        /// The account's address.
        address: String,
    },
    /// Send to a suppressed recipient again.
    Lift {
        /// The account's address.
        address: String,
        /// The suppressed address.
        recipient: String,
    },
}

async fn get(admin: &AdminClient, address: &str, after: String) -> Result<Application, AdminError> {
    let address = address.to_owned();
    let request = GetApplicationRequest { address, after };
    Ok(admin.get_application(request).await?)
}

fn print_secret(json: bool, new: &ApplicationSecret) {
    let result = json!({ "id": new.id, "secret": new.secret });
    output::done(json, &new.secret, &result);
}

pub(super) async fn api_key(
    admin: &AdminClient,
    action: ApiKeyAction,
    json: bool,
) -> Result<(), AdminError> {
    match action {
        ApiKeyAction::Add { address, name } => {
            let new = admin.add_api_key(ApiKeyRequest { address, name }).await?;
            print_secret(json, &new);
        }
        ApiKeyAction::List { address } => {
            let mut rows = Vec::new();
            for key in get(admin, &address, String::new()).await?.keys {
                let (created, used) = (output::time(key.created_ms), output::time(key.used_ms));
                rows.push(json!({ "name": key.name, "created": created, "used": used }));
            }
            output::rows(json, &["name", "created", "used"], &rows);
        }
        ApiKeyAction::Remove { address, name } => {
            let sentence = format!("revoked the API key {name:?} of {address}");
            let result = json!({ "address": address, "name": name });
            let request = ApiKeyRequest { address, name };
            admin.remove_api_key(request).await?;
            output::done(json, &sentence, &result);
        }
    }
    Ok(())
}

pub(super) async fn webhook(
    admin: &AdminClient,
    action: WebhookAction,
    json: bool,
) -> Result<(), AdminError> {
    match action {
        WebhookAction::Add { address, url } => {
            let request = AddWebhookRequest { address, url };
            print_secret(json, &admin.add_webhook(request).await?);
        }
        WebhookAction::List { address } => {
            let mut rows = Vec::new();
            for it in get(admin, &address, String::new()).await?.webhooks {
                let created = output::time(it.created_ms);
                rows.push(json!({ "id": it.id, "url": it.url, "created": created }));
            }
            output::rows(json, &["id", "url", "created"], &rows);
        }
        WebhookAction::Remove { address, id } => {
            let sentence = format!("removed the webhook {id} of {address}");
            let result = json!({ "address": address, "id": id });
            let request = RemoveWebhookRequest { address, id };
            admin.remove_webhook(request).await?;
            output::done(json, &sentence, &result);
        }
    }
    Ok(())
}

pub(super) async fn suppression(
    admin: &AdminClient,
    action: SuppressionAction,
    json: bool,
) -> Result<(), AdminError> {
    let (address, enabled) = match action {
        SuppressionAction::On { address } => (address, true),
        SuppressionAction::Off { address } => (address, false),
        SuppressionAction::List { address } => return list_suppressed(admin, &address, json).await,
        SuppressionAction::Lift { address, recipient } => {
            let sentence = format!("{recipient} is not suppressed for {address}");
            let result = json!({ "address": address, "recipient": recipient });
            let request = LiftSuppressionRequest { address, recipient };
            admin.lift_suppression(request).await?;
            output::done(json, &sentence, &result);
            return Ok(());
        }
    };
    let sentence = state(&address, enabled);
    let result = json!({ "address": address, "enabled": enabled });
    let request = SetSuppressionRequest { address, enabled };
    admin.set_suppression(request).await?;
    output::done(json, &sentence, &result);
    Ok(())
}

fn state(address: &str, enabled: bool) -> String {
    let word = if enabled { "on" } else { "off" };
    format!("suppression is {word} for {address}")
}

async fn list_suppressed(admin: &AdminClient, address: &str, json: bool) -> Result<(), AdminError> {
    let (mut rows, mut after) = (Vec::new(), String::new());
    let enabled = loop {
        let application = get(admin, address, after).await?;
        let page = application.suppressed.unwrap_or_default();
        for entry in page.entries {
            rows.push(json!({
                "address": entry.address,
                "reason": entry.reason(),
                "created": output::time(entry.created_ms),
                "queue_id": entry.queue_id,
            }));
        }
        if page.next.is_empty() {
            break application.suppression;
        }
        after = page.next;
    };
    let result = json!({ "enabled": enabled, "entries": rows });
    output::done(json, &state(address, enabled), &result);
    if !json && !rows.is_empty() {
        output::rows(false, &["address", "reason", "created", "queue_id"], &rows);
    }
    Ok(())
}
