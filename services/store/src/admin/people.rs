//! Accounts, aliases, forwarding and the directories that they come from.

pub(super) mod aliases;
pub(super) mod bulk;
mod console;
pub(super) mod directories;
pub(super) mod disabling;
pub(super) mod external;
pub(super) mod forwards;
mod help_desk;
pub(super) mod names;
mod offboarding;
mod outside;
mod rooms;
mod scim_addresses;
pub(super) mod securing;
mod split;
pub(super) mod usage;
