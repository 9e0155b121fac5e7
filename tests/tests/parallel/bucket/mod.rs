//! Object storage, against SeaweedFS.

mod client;
mod deletion;
mod outages;
mod reading;
mod site;
