//! The examples at the end of `--help` and of the man pages.

use clap::Command;

/// One command line each. A command with subcommands shows its first [`OF_GROUP`].
const EXAMPLES: &str = include_str!("examples.txt");
const OF_GROUP: usize = 4;

/// Gives each command its examples.
pub(super) fn added(top: Command) -> Command {
    top.mut_subcommands(|command| below("postino", command))
}

fn below(parent: &str, command: Command) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let mut lines = Vec::from_iter(EXAMPLES.lines().filter(|line| {
        let rest = line.strip_prefix(path.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    }));
    if lines.is_empty() {
        return command;
    }
    if command.has_subcommands() {
        lines.truncate(OF_GROUP);
    }
    let before = command.get_after_help().map(|text| format!("{text}\n\n"));
    let text = format!(
        "{}Examples:\n  {}",
        before.unwrap_or_default(),
        lines.join("\n  ")
    );
    command
        .after_help(text)
        .mut_subcommands(|inner| below(&path, inner))
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use super::super::Cli;
    use super::*;

    #[test]
    fn every_example_is_a_valid_command() {
        for line in EXAMPLES.lines() {
            let words = crate::documented::commands(line).remove(0);
            if let Err(error) = Cli::try_parse_from(words) {
                panic!("{line}\n{error}");
            }
        }
    }

    #[test]
    fn the_daily_commands_have_examples() {
        let top = added(Cli::command());
        let daily = ["account", "queue", "restore", "trace"];
        let mut left = Vec::from(daily.map(|name| top.find_subcommand(name).expect(name)));
        while let Some(command) = left.pop() {
            let help = command.clone().render_help().to_string();
            assert!(
                help.contains("Examples:\n  postino "),
                "examples.txt has none for: {help}"
            );
            left.extend(command.get_subcommands());
        }
    }
}
