//! The commands that change and show a running system, one file each.

pub mod account;
pub mod account_command;
mod account_details;
mod account_limits;
mod account_move;
mod account_removal;
mod account_source;
mod account_spam;
pub mod acme;
pub mod administrator;
#[doc(hidden)]
pub mod administrator_command;
pub mod alias;
mod alias_members;
pub mod app_password;
pub mod audit;
pub mod backup;
pub mod bucket;
pub mod bucket_verify;
pub mod certificates;
pub mod cluster;
mod cluster_reach;
pub mod cluster_shards;
mod cluster_status;
mod cluster_verify;
mod cluster_wait;
mod confirmation;
mod deleted_mail;
mod demote;
mod details;
pub mod directory;
mod discard_lost;
pub mod discovery;
pub mod dkim;
pub mod domain;
pub mod domain_alias;
mod domain_details;
mod domain_limits;
pub mod events;
pub mod forward;
mod forward_outside;
pub mod group;
pub mod hold;
#[doc(hidden)]
pub mod log_archive;
mod lost;
mod names;
mod node_health;
mod offboarding;
mod one_time;
#[doc(hidden)]
pub mod organisation;
mod password;
mod private_file;
mod promote;
pub mod provision;
#[doc(hidden)]
pub mod quarantine;
pub mod queue;
mod queue_control;
mod queue_survey;
mod recent_logins;
mod removal;
pub mod reports;
pub mod retention;
mod room;
#[doc(hidden)]
pub mod rule;
mod secure;
pub mod setup;
pub mod share;
pub mod sieve;
pub mod spam;
mod split;
pub mod sso;
pub mod trace;
pub mod upgrade;
mod usage;
mod vacation;

pub use postino_command::{AdminError, is_new, lock, output, ports, target};
use postino_command::{next_step, pages, progress, time};
pub use postino_transfer::{archive, collections, migrate, restore};
