//! The settings of a process, which are loaded again when their file changes.

use anyhow::Result;

use super::Config;
use crate::cli::RunArgs;

/// The layers of a process's settings.
pub(crate) struct Watched {
    arguments: RunArgs,
    loader: fn(&RunArgs) -> Result<Config>,
    /// The file's content before the last load.
    seen: Option<Vec<u8>>,
}

impl Watched {
    /// Loads the settings for the first time.
    pub(crate) fn load(
        arguments: RunArgs,
        loader: fn(&RunArgs) -> Result<Config>,
    ) -> Result<(Config, Self)> {
        let seen = content(&arguments);
        let config = loader(&arguments)?;
        let watched = Self {
            arguments,
            loader,
            seen,
        };
        Ok((config, watched))
    }

    /// Whether there is a file that can be read again.
    pub(crate) fn has_file(&self) -> bool {
        self.seen.is_some()
    }

    /// The settings of all layers, if the file has changed since the last call. Blocks.
    pub(crate) fn changed(&mut self) -> Option<Result<Config>> {
        // An editor removes or empties the file for a moment.
        let now = content(&self.arguments).filter(|it| !it.is_empty())?;
        if self.seen.as_ref() == Some(&now) {
            return None;
        }
        self.seen = Some(now);
        Some((self.loader)(&self.arguments))
    }
}

/// A pipe can be read only once, so it is left to the loader.
fn content(arguments: &RunArgs) -> Option<Vec<u8>> {
    let path = arguments.config.as_deref().filter(|it| it.is_file())?;
    std::fs::read(path).ok()
}
