//! One snapshot of one shard, from the node that leads it to a replica that is behind.
//!
//! When the connection breaks, the sender keeps its view of the shard and the receiver its files, for
//! [`GRACE`]. The sender then asks how many parts have arrived, and continues from there. The digest at
//! the end covers all parts, whichever connection they came on.

mod receiver;
mod sender;

use std::time::Duration;

pub(super) use receiver::Arrivals;
pub(crate) use receiver::receive;
pub(super) use sender::{Shipment, send};

/// How long an interrupted snapshot can be resumed.
const GRACE: Duration = Duration::from_secs(120);
