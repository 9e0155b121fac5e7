//! Object storage, against SeaweedFS.

mod client;
