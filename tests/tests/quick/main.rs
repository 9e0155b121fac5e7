//! The end-to-end tests of `tests/run.sh --quick`, and the checks of the source tree.

mod architecture;
mod archive;
mod command_line;
mod exporter;
mod far_end;
mod first_letter;
mod imap_rights;
mod jmap_sharing;
mod licences;
mod refusals;
mod seeds;
mod setup;
mod traces;
