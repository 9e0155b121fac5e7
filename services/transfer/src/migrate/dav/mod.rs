//! `postino migrate dav`: copies calendars and address books from a CalDAV or CardDAV server.
//!
//! `session` speaks HTTP, `discovery` finds an account's collections, and `copy` transfers what has changed
//! since the last run.

mod copy;
mod discovery;
mod resource;
mod session;
mod url;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures::{StreamExt, stream};
use postino_command::input::EncodingArg;
use postino_outside::http_client;

use super::logins::{Fallback, Login};
use super::oauth::Tokens;
use super::state::StateFiles;
use crate::collections::kind::Kind;
use crate::collections::owner::Owner;
use crate::collections::tally::{Report, Tally};
use crate::progress::{Progress, Unit};
use crate::target::Target;
use crate::{AdminError, output};
use copy::Copier;
use session::Session;
use url::Url;

const SHARED: &str =
    "its shares are not copied; add them with postino share add, and pass --no-shares";

#[derive(Debug, Args)]
pub(super) struct DavArgs {
    /// The source's host name, or the URL of its DAV service.
    url: String,
    /// Copy only these accounts [default: those in --accounts, or else all accounts].
    #[arg(value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// CSV file with one line per account: address, password on the source, and optionally the user name
    /// there. With OAuth the password may be empty. A header row can name
    /// the columns in another order.
    #[arg(
        long,
        value_name = "FILE",
        required_unless_present = "oauth_token_file"
    )]
    accounts: Option<PathBuf>,
    #[command(flatten)]
    encoding: EncodingArg,
    /// Log in with the access token in a file. The name must contain "{user}", which stands for the user name
    /// on the source.
    #[arg(long, value_name = "FILE", value_parser = token_files)]
    oauth_token_file: Option<String>,
    /// PEM file with the CAs to trust for the source, instead of the system's.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Allow an http:// URL: passwords and data travel in plain text.
    #[arg(long)]
    plaintext: bool,
    /// Also log in at this host and its subdomains if the source refers to them; can be repeated.
    #[arg(long, value_name = "HOST")]
    allow_host: Vec<String>,
    /// Directory that records what was copied. Use the same one for every run.
    #[arg(long, value_name = "DIR", default_value = "postino-migration")]
    state: PathBuf,
    /// Number of accounts to copy at once.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    parallel: u16,
    /// Timeout for each request to the source, such as 90s or 2m. A bare number is seconds.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::time::timeout)]
    timeout: u64,
    /// Delete the copies of items that are no longer on the source.
    #[arg(long)]
    expunge: bool,
    /// Accept that shares are not copied. Otherwise a shared calendar or address book gives exit status 1.
    #[arg(long)]
    no_shares: bool,
    /// Log in, compare and report, but change nothing.
    #[arg(long)]
    dry_run: bool,
}

/// The token decides whose data the source shows, so one token would give all accounts the same.
fn token_files(pattern: &str) -> Result<String, &'static str> {
    match pattern.contains(super::oauth::USER) {
        true => Ok(pattern.to_owned()),
        false => Err("each account needs its own token: put {user} into the name"),
    }
}

/// What all accounts of a run share.
struct Migration {
    arguments: DavArgs,
    target: Target,
    start: Url,
    http: http_client::Client,
}

pub(super) async fn run(mut arguments: DavArgs, target: Target) -> Result<(), AdminError> {
    let start = Url::parse(&arguments.url).map_err(|why| AdminError::Input(why.to_owned()))?;
    if !start.is_secure && !arguments.plaintext {
        return Err(AdminError::Input(
            "use an https:// URL, or allow plain text with --plaintext".to_owned(),
        ));
    }
    let tls = super::client_tls(
        arguments.ca_file.as_deref(),
        Duration::from_secs(arguments.timeout),
    )?;
    let tokens = arguments
        .oauth_token_file
        .clone()
        .map(Tokens::PerUser)
        .map(Fallback::OAuth);
    let file = arguments.accounts.as_deref();
    let (logins, rejected) = super::select(
        &target,
        file,
        arguments.encoding,
        &arguments.addresses,
        tokens,
    )
    .await?;
    // A directory of its own, so that `migrate imap` can run at the same time.
    arguments.state.push("dav");
    let migration = Migration {
        arguments,
        target,
        start,
        http: tls
            .http()
            .build()
            .map_err(|error| AdminError::Input(error.to_string()))?,
    };
    migration.probe().await?;
    let arguments = &migration.arguments;
    let _lock = (!arguments.dry_run)
        .then(|| super::lock(&arguments.state))
        .transpose()?;
    migration.copy_all(&logins, rejected).await
}

impl Migration {
    async fn copy_all(&self, logins: &[Login], rejected: Vec<String>) -> Result<(), AdminError> {
        let progress = Progress::new(Unit::Steps, logins.len() as u64);
        let copies = stream::iter(logins).map(async |login| {
            let mut report = Report::default();
            let outcome = self.copy(login, &mut report).await;
            progress.add(1);
            (login.address.as_str(), report, outcome)
        });
        let mut accounts: Vec<_> = copies
            .buffer_unordered(self.arguments.parallel.into())
            .collect()
            .await;
        progress.end();
        accounts.sort_by_key(|it| it.0);
        let mut failed = rejected.len() as u64;
        let mut all = Report {
            dry_run: self.arguments.dry_run,
            collections: Vec::new(),
            warnings: rejected,
        };
        for (address, report, outcome) in accounts {
            failed += u64::from(outcome.is_err());
            all.collections.extend(report.collections);
            let warnings = report
                .warnings
                .into_iter()
                .chain(outcome.err().map(|it| it.to_string()));
            all.warnings
                .extend(warnings.map(|it| format!("{address}: {it}")));
        }
        let outcome = match failed {
            0 => Ok(()),
            _ => Err(AdminError::Input(format!(
                "{} not copied completely",
                output::counted(failed, "account was", "accounts were")
            ))),
        };
        all.print(outcome, self.target.json)
    }

    async fn copy(&self, login: &Login, report: &mut Report) -> Result<(), AdminError> {
        let copier = Copier {
            session: Session {
                migration: self,
                login,
            },
            owner: Owner::find(&self.target, &login.address).await?,
            files: StateFiles::of(&self.arguments.state, login),
        };
        let mut has_home = false;
        for kind in Kind::ALL {
            let Some(sources) =
                discovery::collections(&copier.session, kind, &mut report.warnings).await?
            else {
                report
                    .warnings
                    .push(format!("the source has no {}s", kind.noun()));
                continue;
            };
            has_home = true;
            let mut state = copier.load(kind)?;
            for source in sources {
                let copied = state.of(&source);
                let mut tally = Tally::new(&login.address, kind, &copied.name);
                if let Err(error) = copier.copy(&source, copied, &mut tally).await {
                    tally.fail(&source.url.path, &error);
                }
                if source.is_shared && !self.arguments.no_shares {
                    tally.fail(&source.url.path, &SHARED);
                }
                report.collections.push(tally);
                copier.save(kind, &state)?;
            }
        }
        let why = "no CalDAV or CardDAV service was found; pass the URL that clients use";
        has_home
            .then_some(())
            .ok_or_else(|| AdminError::Input(why.to_owned()))
    }
}
