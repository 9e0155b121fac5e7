//! Groups, shares, calendars and address books.

pub(super) mod collections;
mod console;
pub(super) mod groups;
mod organisations;
pub(super) mod shares;
