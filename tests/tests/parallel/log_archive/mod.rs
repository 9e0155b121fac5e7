//! The log archive, restores from it, and the standby.

mod bases;
mod outage;
mod restore;
