//! The log archive, restores from it, and the standby.

mod outage;
