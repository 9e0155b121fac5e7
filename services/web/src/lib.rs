//! The web service: the MTA-STS policy, Thunderbird autoconfig, Outlook autodiscover, and
//! certificates by ACME. It runs in processes with the access role and keeps no state of its own.

pub mod acme;
mod autoconfig;
mod autodiscover;
mod config;
mod gate;
mod listener;
mod metrics;
mod mta_sts;
mod routes;
mod site;

pub use config::{MtaStsConfig, MtaStsMode, WebConfig, WebTls};
pub use listener::{Surroundings, serve};
pub use site::Site;
