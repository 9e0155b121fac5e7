//! `postino man DIR`.

use std::path::Path;

use anyhow::{Context as _, Result};
use clap::CommandFactory as _;

use super::{Cli, examples};

/// Writes one man page for each command into `directory`, which is created if needed.
pub(crate) fn write(directory: &Path) -> Result<()> {
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(examples::added(Cli::command()), directory))
        .with_context(|| directory.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_a_page_with_its_flags() -> Result<()> {
        let scratch = tempfile::tempdir()?;
        let directory = scratch.path().join("man1");
        write(&directory)?;
        for (page, text) in [
            ("postino.1", r"postino\-serve(1)"),
            ("postino-serve.1", r"\-\-roles"),
            ("postino-account-remove.1", r"\-\-yes"),
        ] {
            let found = std::fs::read_to_string(directory.join(page))?;
            assert!(found.contains(text), "{page}: {found}");
        }
        Ok(())
    }
}
