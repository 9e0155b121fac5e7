//! Mailboxes of other accounts (RFC 2342, RFC 4314).
//!
//! The store does not check a delegate's reads, so there are only three ways to a shared mailbox: by name
//! through [`place`], in a list through [`listing`], and as the selected mailbox through [`selected`]. Each
//! reads the current rights.

pub(super) mod listing;
pub(super) mod namespace;
pub(super) mod place;
pub(super) mod selected;
pub(super) mod subscriptions;

use std::time::Duration;

/// How often a waiting session looks for changes that no change stream reports: new shares, and group
/// memberships.
pub(super) const RECHECK: Duration = Duration::from_secs(5);
