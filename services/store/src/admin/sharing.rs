//! Groups, shares, calendars and address books.

pub(super) mod collections;
mod console;
pub(super) mod groups;
pub(super) mod shares;
