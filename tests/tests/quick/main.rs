//! The end-to-end tests of `tests/run.sh --quick`, and the checks of the source tree.

mod architecture;
mod first_letter;
mod licences;
mod refusals;
