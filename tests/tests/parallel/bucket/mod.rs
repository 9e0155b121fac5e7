//! Object storage, against SeaweedFS.

mod backups;
mod client;
mod deletion;
mod drill;
mod outages;
mod reading;
mod site;
