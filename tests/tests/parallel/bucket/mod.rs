//! Object storage, against SeaweedFS.

mod archive;
mod backups;
mod client;
mod copies;
mod damage;
mod deletion;
mod drill;
mod objects;
mod outages;
mod providers;
mod reading;
mod site;
mod standby;
