//! Errors of temporary files. They name the temporary directory, because the file being read is not at fault.

use std::env;
use std::io::{self, Write};

/// Adds the temporary directory and the remedy to an error from creating or writing a temporary file.
pub fn unwritable(error: io::Error) -> io::Error {
    io::Error::other(format!(
        "cannot write to the temporary directory {}: {error}; set TMPDIR to a writable directory \
         with enough free space",
        env::temp_dir().display()
    ))
}

/// Writes to a temporary file, and passes its errors through [`unwritable`]. A copy can then tell
/// them from the errors of its source.
#[derive(Debug)]
pub struct Writer<W>(pub W);

impl<W: Write> Write for Writer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(bytes).map_err(unwritable)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(unwritable)
    }
}
