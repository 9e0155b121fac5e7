//! The `sendmail` command: reads a message from standard input and submits it by SMTP.
//!
//! `arguments` reads the traditional flags and `settings` the file. `input` reads the message, and
//! `message` completes its header. `names` and `aliases` turn the host's user names into addresses. `relay`
//! speaks to the server. `spool` keeps the messages that no server took.
//! `dialogue` is the SMTP session of `-bs`.

mod aliases;
mod arguments;
mod dialogue;
mod envelope;
mod error;
mod host;
mod input;
mod message;
mod names;
mod relay;
mod settings;
mod spool;
mod submission;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::process::ExitCode;

use crate::arguments::{Arguments, Mode};
use crate::error::Error;
use crate::settings::Settings;
use crate::submission::Submitter;

/// The flags, for `--help`.
pub const FLAGS: &str = "\
Flags:
  -t           Also send to the addresses in To, Cc and Bcc
  -i, -oi      A line with a single dot does not end the message
  -f ADDRESS   The envelope sender; -r is the same
  -F NAME      The sender's full name, for a message without From
  -N, -R, -V   The DSN parameters NOTIFY, RET and ENVID
  -C FILE      The settings [default: /etc/postino/sendmail.toml]
  -bs          Speak SMTP on standard input and output
  -bp          List the spooled messages, as mailq
  -q           Send the spooled messages
  -bi          Check the aliases file, as newaliases

Other traditional flags, such as -B, -o and -v, are accepted and ignored. Exit codes follow sysexits.h.";

/// Runs the command if the command line names it: as `postino sendmail`, or by a link called `sendmail`,
/// `mailq` or `newaliases`. `line` starts with the program. Returns `None` for any other command line,
/// and for `postino sendmail --help`.
pub fn run_if_named(line: &[OsString]) -> Option<ExitCode> {
    let (program, words) = line.split_first()?;
    let (mode, words) = match Path::new(program).file_name()?.to_str()? {
        "sendmail" => (Mode::Send, words),
        "mailq" => (Mode::List, words),
        "newaliases" => (Mode::CheckAliases, words),
        _ => match words {
            [_, only] if only == "--help" || only == "-h" => return None,
            [command, words @ ..] if command == "sendmail" => (Mode::Send, words),
            _ => return None,
        },
    };
    Some(match run(mode, words) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            warn(&error);
            ExitCode::from(error.exit_code())
        }
    })
}

fn run(mode: Mode, words: &[OsString]) -> Result<(), Error> {
    let words = words.iter().map(|word| word.to_string_lossy().into_owned());
    let arguments = Arguments::parse(mode, words)?;
    let settings = Settings::load(arguments.settings.as_deref())?;
    match arguments.mode {
        Mode::Send => Submitter::new(&settings)?.send(&arguments, io::stdin().lock()),
        Mode::Dialogue => {
            let submitter = Submitter::new(&settings)?;
            dialogue::serve(&submitter, io::stdin().lock(), io::stdout().lock())
        }
        Mode::List => list(&settings),
        Mode::Flush => spool::flush(&settings),
        Mode::CheckAliases => names::Names::new(&settings)?.check_aliases(),
    }
}

fn list(settings: &Settings) -> Result<(), Error> {
    let mut output = io::stdout().lock();
    spool::list(&settings.spool, &mut output)?;
    // Scripts parse the output, so only a person gets this.
    if output.is_terminal() {
        writeln!(
            output,
            "This is only the spool of sendmail. postino queue list shows the server's queue."
        )?;
    }
    Ok(())
}

/// Writes a line to standard error, which the caller may have closed.
fn warn(text: &dyn std::fmt::Display) {
    let _ = writeln!(io::stderr(), "sendmail: {text}");
}
