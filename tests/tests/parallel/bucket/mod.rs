//! Object storage, against SeaweedFS.

mod backups;
mod client;
mod damage;
mod deletion;
mod drill;
mod outages;
mod providers;
mod reading;
mod site;
