//! Passwords, app passwords, web logins, administrators and login throttling.

pub(crate) mod account;
pub(crate) mod administrators;
pub(crate) mod app_passwords;
pub(crate) mod logins;
pub(crate) mod rehash;
pub(crate) mod throttle;
pub(crate) mod web_login;
