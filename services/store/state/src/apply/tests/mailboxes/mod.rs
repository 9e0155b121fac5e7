//! Tests of `apply::mailboxes`.

mod catalog;
mod change_groups;
mod commands;
mod imported;
mod keywords;
mod provisional;
pub(super) mod recovery;
mod runs;
mod seen_runs;
mod sharing;
mod source_uids;

use super::*;
