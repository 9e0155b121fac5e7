//! The addresses that a script may redirect to, found without running it.

use crate::syntax::{self, Argument, Node};
use crate::{CompileError, Limits};

/// The address of each `redirect` command as it is written, in order. It may contain variables.
///
/// # Errors
/// The first syntax error, or an exceeded limit.
pub fn redirects(source: &[u8], limits: &Limits) -> Result<Vec<String>, CompileError> {
    let mut found = Vec::new();
    collect(syntax::parse(source, limits)?, &mut found);
    Ok(found)
}

fn collect(commands: Vec<Node>, found: &mut Vec<String>) {
    for mut command in commands {
        if command.name == "redirect"
            && let Some((_, Argument::String(address))) = command.arguments.pop()
        {
            found.push(address);
        }
        collect(command.block.unwrap_or_default(), found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_count_in_every_branch_and_not_in_comments_or_strings() {
        let source = br#"# redirect "comment@x.test";
            if true { if false { REDIRECT :copy "a@x.test"; } } else { redirect "${to}"; }
            reject "redirect \"string@x.test\";";"#;
        let found = redirects(source, &Limits::default()).unwrap();
        assert_eq!(found, ["a@x.test", "${to}"]);
    }
}
