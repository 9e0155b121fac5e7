//! HTTPS requests to URLs that users or senders supply: Web Push and one-click unsubscribe.
//!
//! [`Egress`] connects only to the addresses that `address` allows, and for webhooks to the hosts that the
//! operator lists. It follows no redirect.
//! [`Recipient`] encrypts a push message, and [`Vapid`] identifies the server to a push service.

mod address;
mod client;
mod config;
mod encryption;
mod vapid;

pub use client::{Egress, EgressError};
pub use config::EgressConfig;
pub use encryption::{CryptoError, Recipient};
pub use postino_net::HttpsUrl;
pub use vapid::Vapid;
