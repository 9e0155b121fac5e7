//! The `--file` of commands that take many addresses.

use std::path::Path;

use postino_command::input;
use postino_roster::{Notes, read_addresses};

use crate::{AdminError, output};

/// The addresses in a file of at most `limit` bytes. Prints the warnings.
pub(crate) fn read(path: &Path, limit: u64) -> Result<Vec<String>, AdminError> {
    let bytes = input::bytes(path, limit)
        .map_err(|error| AdminError::Input(format!("{}: {error}", path.display())))?;
    let mut notes = Notes::default();
    let addresses = read_addresses(&bytes, &mut notes);
    output::warnings(&Vec::from_iter(
        notes.warnings.iter().map(|it| it.in_file(path)),
    ));
    addresses.map_err(|problem| AdminError::Input(problem.in_file(path)))
}
