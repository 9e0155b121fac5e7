//! Yes-or-no questions at a terminal.

use std::io::{self, IsTerminal as _, Write as _};

use crate::AdminError;
use crate::target::Target;

/// Whether a person is running the command. Any redirection, or `--json`, indicates a script.
pub fn is_interactive(target: &Target) -> bool {
    !target.json
        && io::stdin().is_terminal()
        && io::stdout().is_terminal()
        && io::stderr().is_terminal()
}

/// Fails unless the user answers yes.
pub fn confirm(question: &str) -> Result<(), AdminError> {
    match agrees(question)? {
        true => Ok(()),
        false => Err(AdminError::Input("nothing was changed".to_owned())),
    }
}

/// Whether the user answers yes.
pub fn agrees(question: &str) -> Result<bool, AdminError> {
    let mut answer = String::new();
    write!(io::stderr(), "{question} [y/N] ")
        .and_then(|()| io::stdin().read_line(&mut answer))
        .map_err(|error| AdminError::Input(format!("the terminal: {error}")))?;
    Ok(matches!(
        answer.trim().to_ascii_lowercase().as_str(),
        "y" | "yes"
    ))
}
