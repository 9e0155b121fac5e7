//! The one binary: every role, the all-in-one, and the commands of the operator. Wiring only.

mod allocator;
mod cli;
mod config;
mod demo;
#[cfg(test)]
mod documented;
mod listen;
mod quick;
mod run;

use std::process::ExitCode;

use postino_admin as admin;
use postino_command::{AdminError, output};
use postino_transfer::archive;

use crate::cli::{Cli, Command, ConfigAction};

/// Exit codes: 0 done, 1 refused; 2, for what is not understood, is clap's.
fn main() -> ExitCode {
    allocator::tune();
    // sendmail's flags predate the conventions that clap follows.
    let line: Vec<_> = std::env::args_os().collect();
    if let Some(code) = postino_sendmail::run_if_named(&line) {
        return code;
    }
    let cli = Cli::read(line);
    let runtime = match quick::size_stacks(&mut tokio::runtime::Builder::new_multi_thread())
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            output::aside(&format_args!("postino: {error}"));
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(dispatch(cli.command)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(Refused) => ExitCode::FAILURE,
    }
}

/// The command was refused, and the user has been told why.
struct Refused;

async fn dispatch(command: Command) -> Result<(), Refused> {
    let (json, done) = match command {
        Command::Dev(arguments) => return ran(run::dev(arguments).await),
        Command::Serve(arguments) => return ran(run::serve(arguments).await),
        Command::Certificates(arguments) => (arguments.json, admin::certificates::run(&arguments)),
        Command::Acme { action, target } => (target.json, admin::acme::run(action, target).await),
        Command::Completion { shell } => {
            cli::completion::print(shell);
            return Ok(());
        }
        Command::Sendmail { .. } => unreachable!("main runs sendmail before clap"),
        Command::Man { directory } => return told(false, None, cli::man::write(&directory)),
        Command::Config { action, json } => {
            let next = match action {
                ConfigAction::Show { .. } => config::in_force::NEXT_STEP,
                _ => config::NEXT_STEP,
            };
            return told(json, Some(next), config::run(action, json));
        }
        Command::Setup(arguments) => {
            let json = arguments.target.json;
            (json, admin::setup::run(*arguments).await)
        }
        Command::Domain { action, target } => (target.json, action.run(target).await),
        Command::Account { action, target } => (target.json, action.run(target).await),
        Command::Address { action, target } => {
            (target.json, admin::address::run(action, target).await)
        }
        Command::Admin { action, target } => (target.json, action.run(target).await),
        Command::Alias { action, target } => (target.json, action.run(target).await),
        Command::Apply(arguments) => (
            arguments.target.json,
            admin::provision::apply(arguments).await,
        ),
        Command::Quarantine { action, target } => {
            (target.json, admin::quarantine::run(action, target).await)
        }
        Command::Queue { action, target } => (target.json, action.run(target).await),
        Command::Trace(arguments) => (arguments.target.json, admin::trace::run(arguments).await),
        Command::Events(arguments) => (arguments.target.json, admin::events::run(arguments).await),
        Command::Probe(arguments) => (arguments.target.json, admin::probe::run(arguments).await),
        Command::Reports(arguments) => {
            (arguments.target.json, admin::reports::run(arguments).await)
        }
        Command::Export(arguments) => (arguments.target.json, archive::export(arguments).await),
        Command::Import(arguments) => (arguments.target.json, archive::import(arguments).await),
        Command::Spam { action, target } => (target.json, admin::spam::run(action, target).await),
        Command::Retention { action, target } => {
            (target.json, admin::retention::run(action, target).await)
        }
        Command::Group { action, target } => (target.json, admin::group::run(action, target).await),
        Command::Organisation { action, target } => {
            (target.json, admin::organisation::run(action, target).await)
        }
        Command::Rule { action, target } => (target.json, admin::rule::run(action, target).await),
        Command::Sso { action, target } => (target.json, admin::sso::run(action, target).await),
        Command::Hold { action, target } => (target.json, admin::hold::run(action, target).await),
        Command::Share { action, target } => (target.json, admin::share::run(action, target).await),
        Command::Directory { action, target } => {
            (target.json, admin::directory::run(action, target).await)
        }
        Command::Discovery { action, target } => {
            (target.json, admin::discovery::run(action, target).await)
        }
        Command::Sieve { action, target } => (target.json, action.run(target).await),
        Command::Migrate(command) => (command.is_json(), command.run().await),
        Command::Calendar(command) => (command.is_json(), command.calendar().await),
        Command::Contacts(command) => (command.is_json(), command.contacts().await),
        Command::Backup { action, target } => (target.json, action.run(target).await),
        Command::Restore(command) => (command.is_json(), command.run().await),
        Command::Upgrade { action, target } => (target.json, action.run(target).await),
        Command::Audit { action, target } => (target.json, action.run(target).await),
        Command::Telemetry { action, target } => {
            (target.json, admin::telemetry::run(action, target).await)
        }
        Command::Cluster { action, target } => (target.json, action.run(target).await),
        Command::Archive { action, target } => {
            (target.json, admin::log_archive::run(action, target).await)
        }
        Command::Bucket { action, target } => {
            (target.json, admin::bucket::run(action, target).await)
        }
        Command::WorkloadsHook(arguments) => (false, admin::workloads_hook::run(arguments).await),
    };
    done.map_err(|error| {
        if !matches!(error, AdminError::Shown) {
            output::refused(json, &error, error.next_step().as_deref());
        }
        Refused
    })
}

/// A process that was to run has ended.
fn ran(outcome: anyhow::Result<()>) -> Result<(), Refused> {
    let next = outcome.as_ref().err().and_then(run::next_step);
    told(false, next, outcome)
}

fn told(json: bool, next: Option<&str>, outcome: anyhow::Result<()>) -> Result<(), Refused> {
    outcome.map_err(|error| {
        output::refused(json, &with_causes(&error), next);
        Refused
    })
}

/// An error with its causes, but for those that its text has already.
fn with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text += ": ";
            text += &cause;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_told_once() {
        for (setting, told) in [
            ("routing.routes=[\"nowhere\"]", "a route is"),
            ("telemetry.log=x=y=z", "level filter"),
        ] {
            let error = config::check(None, &[setting.to_owned()]).expect_err(setting);
            let text = with_causes(&error);
            assert_eq!(text.matches(told).count(), 1, "{text}");
        }
        let error = anyhow::anyhow!("no such file").context("mail.toml");
        assert_eq!(with_causes(&error), "mail.toml: no such file");
    }
}
