//! The admin console's JSON API, under `/api/admin`.
//!
//! This process has no admin rights. Each route passes the caller's token to the store's console
//! services, which authorise, filter and audit. The modules here only convert to and from JSON.

mod account_details;
mod account_source;
mod accounts;
mod addresses;
mod administrators;
mod aliases;
mod applications;
mod archive;
mod audit;
mod cluster;
mod deleted_mail;
mod directories;
mod directory_syncs;
mod domain_aliases;
mod domain_limits;
mod domains;
mod extract;
mod flow;
mod global_scripts;
mod groups;
mod help_desk;
mod holds;
mod import;
mod logins;
mod mail_rules;
mod messages;
mod moves;
mod names;
mod offboarding;
mod openapi;
mod organisations;
mod page;
mod quarantine;
mod queue;
mod removed;
mod reports;
mod retention;
mod rooms;
mod routes;
mod scim;
mod scripts;
mod security;
mod shares;
mod sites;
mod spam;

use axum::Router;
use axum::extract::FromRef;
use postino_client::RoutingClient;
use postino_web_login::Logins;

/// The console's dependencies and settings.
#[derive(Clone)]
pub struct Console {
    /// Identifies callers, and has the store's client.
    pub logins: Logins,
    /// Makes the DNS queries.
    pub routing: RoutingClient,
    /// The server's host name.
    pub hostname: String,
    /// The base URL of Jaeger's web interface; empty: messages have no trace link.
    pub jaeger_url: String,
}

impl FromRef<Console> for Logins {
    fn from_ref(console: &Console) -> Self {
        console.logins.clone()
    }
}

/// All routes, with their whole paths.
pub fn router(console: Console) -> Router {
    routes::all().merge(scim::routes()).with_state(console)
}
