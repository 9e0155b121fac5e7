//! The log archive, restores from it, and the standby.

mod bases;
mod damage;
mod damaged_promotion;
mod keys;
mod losses;
mod lost_region;
mod moves;
mod outage;
mod restore;
mod standby;
mod switch;
