//! Tests of `apply::bodies`.

mod packs;
mod separate;
mod splices;

use super::*;
