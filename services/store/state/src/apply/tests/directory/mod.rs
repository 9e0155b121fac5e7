//! Tests of `apply::directory`.

mod account_status;
mod aliases;
mod auditing;
mod by_subject;
mod domain_sending;
mod entries;
mod external;
mod forwards;
mod groups;
mod names;
mod organisations;
mod placement;
mod records;
mod rules;
mod targets;

use super::*;
