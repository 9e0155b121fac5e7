//! `postino migrate imap`: copies accounts from a running IMAP server.
//!
//! `server` and `source` speak IMAP. For each folder, `plan` compares the source, the mailbox and the
//! `state` of the last run; `transfer` copies what is new, and `folder` applies the other changes.

mod account;
mod acls;
mod arguments;
mod candidates;
mod check;
mod claims;
mod command;
mod dav;
mod download;
mod fetched;
mod folder;
mod folders;
mod logins;
mod meter;
mod namespace;
mod oauth;
mod owner;
mod plan;
mod report;
mod scripts;
mod server;
mod source;
mod state;
mod throttle;
mod transfer;
mod views;

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use postino_command::input::{self, EncodingArg};
use postino_net::ClientTls;
use postino_roster::{Notes, read_logins};
use postino_types::{EmailAddress, Secret};
use tokio::runtime::Handle;

use crate::AdminError;
use crate::archive::sink::Removed;
use crate::spam::imported::SpamTraining;
use crate::target::Target;
use crate::{output, pages};
use arguments::ImapArgs;
pub use command::MigrateCommand;
use folders::Virtual;
use logins::{Fallback, Login, Master};
use meter::Meter;
use report::AccountReport;
use server::{Encryption, Server};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Write,
    DryRun,
}

/// What happens to the copies of messages that are no longer on the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Vanished {
    Keep,
    Expunge,
}

/// What all accounts of a run share.
struct Migration {
    server: Server,
    target: Target,
    state: PathBuf,
    mode: Mode,
    vanished: Vanished,
    views: Virtual,
    removed: Removed,
    meter: Meter,
    /// The source's ManageSieve port, if scripts are copied.
    sieve_port: Option<u16>,
    /// Whether ACLs are copied.
    has_shares: bool,
    /// Whether mail in a public folder counts as left behind.
    misses_public_folders: bool,
}

/// Runs `postino migrate imap`. Fails, after the report, if any mail was left behind.
#[postino_boxed::boxed(local)]
async fn run(arguments: ImapArgs, target: Target) -> Result<(), AdminError> {
    let server = server(&arguments)?;
    let tokens = arguments.oauth.tokens(&server.tls).map(Fallback::OAuth);
    let fallback = tokens.or(master(&arguments)?.map(Fallback::Master));
    let file = arguments.accounts.as_deref();
    let (logins, rejected) = select(
        &target,
        file,
        arguments.encoding,
        &arguments.addresses,
        fallback,
    )
    .await?;
    if arguments.train_spam {
        // Fails before the migration if the caller may not use the filter.
        target.admin()?.spam_status().await?;
    }
    // A wrong host or certificate is reported once, not for every account.
    server.connect().await.map_err(|error| AdminError::Known {
        error: Box::new(AdminError::Unreachable(format!(
            "{} port {}: {error}",
            server.host, server.port
        ))),
        next: "check the host name, --port and --tls; --ca-file names a private CA",
    })?;
    let (mode, _lock) = match arguments.dry_run {
        true => (Mode::DryRun, None),
        false => (Mode::Write, Some(lock(&arguments.state)?)),
    };
    let mut sieve_port = (!arguments.no_sieve).then_some(arguments.sieve_port);
    let mut notes = Vec::new();
    if let Some(port) = sieve_port
        && let Err(why) = scripts::probe(&server, port).await
    {
        notes.push(why);
        sieve_port = None;
    }
    let migration = Arc::new(Migration {
        sieve_port,
        has_shares: !arguments.no_shares,
        misses_public_folders: !arguments.no_public_folders,
        server,
        target,
        state: arguments.state.clone(),
        mode,
        vanished: match arguments.expunge {
            true => Vanished::Expunge,
            false => Vanished::Keep,
        },
        views: match arguments.virtual_folders {
            true => Virtual::Copy,
            false => Virtual::Archive,
        },
        removed: Removed::of_flag(arguments.again),
        meter: Meter::new(logins.len()),
    });
    let copies = stream::iter(logins).map(|login| copy(Arc::clone(&migration), login));
    let copies = copies.buffer_unordered(arguments.parallel.into());
    let mut accounts: Vec<AccountReport> = copies.collect().await;
    migration.meter.end();
    accounts.sort_by(|a, b| a.address.cmp(&b.address));
    let training = spam_training(&arguments, &migration.target, &accounts).await;
    report::print(
        migration.target.json,
        mode,
        accounts,
        rejected,
        notes,
        training,
    )
}

/// Trains the spam filter from the accounts that were reached, or offers to if mail was copied.
async fn spam_training(
    arguments: &ImapArgs,
    target: &Target,
    accounts: &[AccountReport],
) -> Option<SpamTraining> {
    let reached = accounts.iter().filter(|it| !it.folders.is_empty());
    let addresses = Vec::from_iter(reached.map(|it| it.address.clone()));
    let mut folders = accounts.iter().flat_map(|it| &it.folders);
    match arguments.train_spam {
        _ if arguments.dry_run => None,
        true => Some(SpamTraining::run(target, &addresses).await),
        false => folders
            .any(|it| it.copied > 0)
            .then(|| SpamTraining::offer(&addresses)),
    }
}

/// Copies an account on its own thread, which may block on files and scan messages.
async fn copy(migration: Arc<Migration>, login: Login) -> AccountReport {
    let (address, shared) = (login.address.clone(), Arc::clone(&migration));
    let copied = postino_task::blocking(move || {
        Handle::current().block_on(Box::pin(account::copy(&shared, &login)))
    });
    let report = copied.await.unwrap_or_else(|error| AccountReport {
        address,
        folders: Vec::new(),
        scripts: Vec::new(),
        paused: false,
        error: Some(error.to_string()),
    });
    migration.meter.finished(&report);
    report
}

fn server(arguments: &ImapArgs) -> Result<Server, AdminError> {
    let timeout = Duration::from_secs(arguments.timeout);
    Ok(Server {
        host: arguments.host.clone(),
        port: arguments.port.unwrap_or(match arguments.tls {
            Encryption::Implicit => 993,
            Encryption::Starttls | Encryption::None => 143,
        }),
        encryption: arguments.tls,
        tls: client_tls(arguments.ca_file.as_deref(), timeout)?,
        timeout,
        max_pause: Duration::from_secs(arguments.max_pause),
    })
}

fn client_tls(ca_file: Option<&Path>, timeout: Duration) -> Result<ClientTls, AdminError> {
    let tls = match ca_file {
        Some(file) => ClientTls::with_ca_file(file, timeout),
        None => ClientTls::new(timeout),
    };
    tls.map_err(|error| AdminError::Input(error.to_string()))
}

/// The addresses of Postino's accounts in the domains that are named, or else in those of the file of logins, or
/// else in all.
async fn addresses(
    target: &Target,
    named: &[String],
    file: Option<&[u8]>,
) -> Result<BTreeSet<String>, AdminError> {
    // No account has an address literal, and the store refuses to list one.
    let domain = |address: EmailAddress| {
        (!address.domain().is_literal()).then(|| address.domain().to_string())
    };
    let domains: BTreeSet<String> = match (named, file) {
        ([], None) => BTreeSet::from([String::new()]),
        ([], Some(file)) => {
            // The caller reports the file's problems.
            let rows = read_logins(file, &mut Notes::default()).unwrap_or_default();
            rows.into_iter()
                .filter_map(|row| domain(row.address))
                .collect()
        }
        _ => {
            let named = named
                .iter()
                .filter_map(|it| it.parse::<EmailAddress>().ok());
            named.filter_map(domain).collect()
        }
    };
    let (admin, mut addresses) = (target.admin()?, BTreeSet::new());
    for domain in domains {
        let accounts = pages::accounts(&admin, &domain).await?;
        addresses.extend(accounts.into_iter().map(|entry| entry.address));
    }
    Ok(addresses)
}

/// The accounts to copy, and why others that were named cannot be copied.
async fn select(
    target: &Target,
    file: Option<&Path>,
    encoding: EncodingArg,
    named: &[String],
    fallback: Option<Fallback>,
) -> Result<(Vec<Login>, Vec<String>), AdminError> {
    let (mut logins, mut rejected) = (Vec::new(), Vec::new());
    let read = |file: &Path| encoding.decode(&fs::read(file)?);
    let text = file.map(|file| read(file).map_err(|error| at(file, &error)));
    let text = text.transpose()?.map(String::into_bytes);
    let accounts = &addresses(target, named, text.as_deref()).await?;
    if let Some((file, text)) = file.zip(text) {
        let parsed = logins::parse(&text, accounts, fallback.as_ref());
        let parsed = parsed.map_err(|problem| at(file, &io::Error::other(problem)))?;
        let warning = |why: &String| format!("{}, {why}", file.display());
        output::warnings(&Vec::from_iter(parsed.warnings.iter().map(warning)));
        for line in parsed.logins {
            match line {
                Ok(login) => logins.push(login),
                Err(why) => rejected.push(format!("{}, {why}", file.display())),
            }
        }
    } else {
        for address in accounts {
            match Login::new(address.clone(), address, "", fallback.as_ref()) {
                Ok(login) => logins.push(login),
                Err(why) => rejected.push(format!("{address}: {why}")),
            }
        }
    }
    if !named.is_empty() {
        let folded = |text: &String| match text.parse::<EmailAddress>() {
            Ok(address) => address.folded(),
            Err(_) => text.clone(),
        };
        let mut named: BTreeSet<String> = named.iter().map(folded).collect();
        logins.retain(|login| named.remove(&login.address));
        let missing = |address: String| match accounts.contains(&address) {
            true => format!("{address}: --accounts has no valid line for it"),
            false => format!("{address}: Postino has no such account; create it first"),
        };
        rejected = named.into_iter().map(missing).collect();
    }
    match logins.is_empty() && rejected.is_empty() {
        true => Err(AdminError::Input("there are no accounts to migrate".into())),
        false => Ok((logins, rejected)),
    }
}

fn master(arguments: &ImapArgs) -> Result<Option<Master>, AdminError> {
    let (Some(user), Some(file)) = (&arguments.master_user, &arguments.master_password_file) else {
        return Ok(None);
    };
    let password = input::open(file).and_then(input::password);
    let password = password.map_err(|error| at(file, &error))?;
    if password.is_empty() {
        return Err(at(file, &io::Error::other("the first line is empty")));
    }
    Ok(Some(Master {
        user: user.clone(),
        password: Secret::new(password),
        separator: arguments.master_separator.clone(),
    }))
}

/// Keeps other runs out of the state directory until the file is dropped.
fn lock(directory: &Path) -> Result<File, AdminError> {
    let file = state::create(directory).and_then(|()| File::create(directory.join("lock")));
    let file = file.map_err(|error| at(directory, &error))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(at(
            directory,
            &io::Error::other("another migration is using this state directory"),
        )),
        Err(TryLockError::Error(error)) => Err(at(directory, &error)),
    }
}

fn at(path: &Path, error: &io::Error) -> AdminError {
    AdminError::Input(format!("{}: {error}", path.display()))
}
