//! `postino --help`: the commands under headings, which clap cannot do by itself.

use std::fmt::Write as _;

use clap::Command;
use clap::builder::StyledStr;

/// Each heading with its commands.
const GROUPS: [(&str, &[&str]); 7] = [
    (
        "Server",
        &[
            "acme",
            "certificates",
            "config",
            "dev",
            "serve",
            "setup",
            "telemetry",
        ],
    ),
    (
        "Domains and users",
        &[
            "account",
            "address",
            "admin",
            "alias",
            "apply",
            "directory",
            "domain",
            "group",
            "organisation",
            "share",
            "sso",
        ],
    ),
    (
        "Mail flow",
        &[
            "events",
            "probe",
            "quarantine",
            "queue",
            "reports",
            "rule",
            "sendmail",
            "sieve",
            "spam",
            "trace",
        ],
    ),
    (
        "User data",
        &["calendar", "contacts", "export", "import", "migrate"],
    ),
    ("Compliance", &["audit", "discovery", "hold", "retention"]),
    (
        "Cluster and storage",
        &[
            "archive", "backup", "bucket", "cluster", "restore", "upgrade",
        ],
    ),
    ("Help", &["completion", "help", "man"]),
];

/// Gives the top command a help text with the headings of [`GROUPS`].
pub(super) fn grouped(top: Command) -> Command {
    let mut template = StyledStr::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (heading, names) in GROUPS {
        let entry = |name: &&'static str| match top.find_subcommand(name) {
            Some(found) => {
                Command::new(*name).about(found.get_about().cloned().unwrap_or_default())
            }
            // clap adds this command later.
            None => Command::new(*name).about("Print the help of a command"),
        };
        let mut group = Command::new("postino")
            .disable_help_flag(true)
            .disable_help_subcommand(true)
            .subcommand_help_heading(heading)
            .subcommands(names.iter().map(entry))
            .help_template("{all-args}");
        let _ = writeln!(template, "{}", group.render_help().ansi());
    }
    let header = top.get_styles().get_header();
    let _ = write!(template, "{header}Options:{header:#}\n{{options}}");
    top.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::super::Cli;
    use super::*;

    #[test]
    fn every_command_has_one_heading() {
        let mut top = Cli::command();
        top.build();
        let shown = top.get_subcommands().filter(|one| !one.is_hide_set());
        let mut commands = Vec::from_iter(shown.map(Command::get_name));
        let mut listed = GROUPS.map(|(_, names)| names).concat();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn the_help_lists_sorted_commands_under_their_headings() {
        let help = grouped(Cli::command()).render_help().to_string();
        let first = help.split("\n\n").next().unwrap_or_default();
        for feature in ["SMTP", "JMAP", "web mail", "calendars", "contacts"] {
            assert!(first.contains(feature), "{first}");
        }
        for (heading, names) in GROUPS {
            let start = format!("{heading}:\n");
            let mut blocks = help.split("\n\n");
            let block = blocks.find_map(|block| block.strip_prefix(&start));
            // The continuation of a description is indented further.
            let lines = block
                .expect(heading)
                .lines()
                .filter(|it| !it.starts_with("   "));
            let found = Vec::from_iter(lines.filter_map(|it| it.split_whitespace().next()));
            assert_eq!(found, names);
            assert!(found.is_sorted(), "{found:?}");
        }
        assert!(help.contains("Manage hosted domains") && help.contains("--version"));
    }
}
