//! A slow or heavy user delays nobody else, and exhausts no process.

mod bodies;
mod folders;
mod limits;
mod memory;
mod scheduled;
mod search;
mod streams;
mod uploads;
mod webmail;
