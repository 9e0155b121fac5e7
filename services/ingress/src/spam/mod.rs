//! The settings, rules and metrics of the spam checks in [`crate::checks`].

pub(crate) mod client_dns;
pub(crate) mod config;
pub(crate) mod defaults;
pub(crate) mod dns_list;
pub(crate) mod observer;
pub(crate) mod reasons;
pub(crate) mod score;
pub(crate) mod sender;
