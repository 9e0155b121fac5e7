//! `postino domain split`.

mod forwarding;
mod queued;
pub(crate) mod renames;
mod stranded;
pub(crate) mod switch;

use clap::{Args, ValueEnum};
use postino_client::AdminClient;
use postino_proto::admin::v1::SetSplitRequest;
use postino_proto::routing::v1::old_server::Verification;
use postino_proto::routing::v1::{OldServer, ProbeOldServerRequest};
use postino_proto::split::waiting_warning;
use postino_proto::store::v1::{AccountEntry, LookupResponse};
use postino_types::Domain;
use serde_json::json;

use crate::account::show;
use crate::target::Target;
use crate::{AdminError, details, output, pages};

/// The arguments of `postino domain split`.
#[derive(Debug, Args)]
pub struct SplitArgs {
    /// The hosted domain. It needs an entry in routing.routes.
    domain: Domain,
    /// Without this, the command shows the state and checks the old server.
    state: Option<State>,
    /// Turn it off although groups, aliases or forwarding name addresses that do not exist here.
    #[arg(long, requires = "state")]
    force: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum State {
    On,
    Off,
}

/// Whether the answer is about a domain that is split itself, and not through a domain alias.
pub(crate) fn is_on(found: &LookupResponse, domain: &str) -> bool {
    found.split.as_ref().is_some_and(|it| it.domain == domain)
}

pub(crate) fn waits(entry: &AccountEntry) -> bool {
    !entry.old_address.is_empty()
}

pub(crate) async fn run(arguments: &SplitArgs, target: &Target) -> Result<(), AdminError> {
    let (admin, domain) = (target.admin()?, arguments.domain.as_str());
    let lookup = async || {
        let found = details::lookup(target, format!("@{domain}")).await;
        found.map(|found| Some(found).filter(|it| is_on(it, domain)))
    };
    let turns_off = arguments.state == Some(State::Off);
    let (mut warnings, mut checked) = (Vec::new(), None);
    if turns_off && lookup().await?.is_some() {
        let accounts = pages::accounts(&admin, domain).await?;
        warnings = check_off(arguments, &accounts, target).await?;
        checked = Some(accounts);
    }
    if let Some(state) = arguments.state {
        let request = SetSplitRequest {
            domain: domain.to_owned(),
            on: state == State::On,
        };
        admin.set_split(request).await?;
    }
    let split = if turns_off { None } else { lookup().await? };
    let on = split.is_some();
    let server = old_server(&admin, domain, on).await?;
    let accounts = match checked {
        Some(accounts) => accounts,
        None => pages::accounts(&admin, domain).await?,
    };
    let waiting = accounts.iter().filter(|it| waits(it)).count();
    let here = accounts.len() - waiting;
    let mut sentence = format!("split delivery is off for {domain}");
    if let Some(found) = split {
        warnings = problems(domain, &server, found.entry.is_some());
        sentence = format!(
            "split delivery is on for {domain}, to {}\naccounts that wait: {waiting}; that get their mail here: {here}",
            if server.route.is_empty() {
                "no route"
            } else {
                &server.route
            }
        );
    }
    output::warnings(&warnings);
    let result = json!({
        "domain": domain,
        "split": on,
        "route": server.route,
        "waiting": waiting,
        "switched": here,
        "warnings": warnings,
    });
    output::done(target.json, &sentence, &result);
    Ok(())
}

/// Refuses to leave targets without their mail. With `--force`, returns them as warnings.
async fn check_off(
    arguments: &SplitArgs,
    accounts: &[AccountEntry],
    target: &Target,
) -> Result<Vec<String>, AdminError> {
    if accounts.iter().any(waits) {
        // The store refuses, and names an account.
        return Ok(Vec::new());
    }
    let targets = match stranded::find(target, arguments.domain.as_str(), accounts).await {
        Err(error) if arguments.force => vec![format!("the targets were not checked: {error}")],
        targets => targets?,
    };
    if targets.is_empty() || arguments.force {
        return Ok(targets);
    }
    let error = Box::new(AdminError::Input(format!(
        "split delivery stays on: these addresses would get no mail, and senders no bounce\n  {}",
        targets.join("\n  ")
    )));
    let next =
        "create these addresses or remove them as targets; --force turns it off all the same";
    Err(AdminError::Known { error, next })
}

async fn old_server(
    admin: &AdminClient,
    domain: &str,
    call_out: bool,
) -> Result<OldServer, AdminError> {
    let domain = domain.to_owned();
    let request = ProbeOldServerRequest { domain, call_out };
    Ok(admin.check_split(request).await?)
}

fn problems(domain: &str, server: &OldServer, has_catch_all: bool) -> Vec<String> {
    let mut all = Vec::new();
    if server.route.is_empty() {
        all.push(format!(
            "routing.routes has no entry for {domain}, so mail for the old server is deferred"
        ));
    }
    match server.verification() {
        Verification::AcceptsAny => all.push(
            "the old server accepts any address, so mail for unknown ones bounces after it is accepted; \
             turn on recipient validation there, unless it is an Exchange Mailbox server, which then \
             refuses the whole message"
                .to_owned(),
        ),
        Verification::Unanswered => all.push(
            "the old server does not say whether a recipient exists, so mail for addresses without an \
             account here is deferred"
                .to_owned(),
        ),
        Verification::RefusesUnknown | Verification::Unspecified => {}
    }
    if !server.unlisted.is_empty() {
        all.push(format!(
            "inbound.internal_servers does not list {}, so colleagues' mail from the old server counts as \
             outside mail",
            server.unlisted.join(", ")
        ));
    }
    if has_catch_all {
        all.push(format!(
            "the catch-all @{domain} takes the mail of addresses without an account here, so the old \
             server does not get it"
        ));
    }
    all
}

/// Warns if the account waits. The command has succeeded, so a failed lookup is no error.
pub(crate) async fn note_waiting(target: &Target, address: &str, effect: &str) {
    let found = show::find(target, address).await;
    if found.is_ok_and(|entry| waits(&entry)) {
        output::warnings(&[waiting_warning(address, effect)]);
    }
}
