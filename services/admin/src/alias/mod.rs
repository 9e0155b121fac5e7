//! `postino alias`.

pub(crate) mod members;

use clap::Subcommand;
use postino_client::AdminClient;
use postino_proto::admin::v1::{AddAliasRequest, RemoveAliasRequest};
use postino_proto::store::v1::AliasEntry;
use postino_proto::store::v1::lookup_response::Entry;
use postino_types::EmailAddress;
use serde::Serialize;
use serde_json::json;
use tonic::Code;

use crate::next_step::{ACCOUNTS, ALIASES, DOMAINS};
use crate::provision::{self, AliasImportArgs};
use crate::referrers::Affected;
use crate::target::Target;
use crate::{AdminError, details, output, pages};
use members::MemberAction;

/// The subcommands of `postino alias`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub enum Action {
    /// Add an alias for one or more addresses, or replace its targets. "@DOMAIN" is the catch-all of a domain.
    Add {
        address: String,
        #[arg(required = true)]
        targets: Vec<String>,
    },
    /// List the aliases.
    List,
    /// Remove an alias, or stop deferring the mail of one that an import has removed.
    Remove { address: String },
    /// Add aliases, forwarding and domain aliases from Postfix virtual or aliases files, or from CSV.
    Import(AliasImportArgs),
    /// Add or remove single targets of an alias.
    Member {
        #[command(subcommand)]
        action: MemberAction,
    },
}

#[derive(Serialize)]
struct Row {
    address: String,
    targets: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gone_targets: Vec<String>,
}

impl Action {
    /// Runs `postino alias`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        // An alias needs its domain, and an address that no account has.
        let (missing, existing) = match &self {
            Action::Add { .. } | Action::Import(_) => (DOMAINS, ACCOUNTS),
            Action::List | Action::Remove { .. } | Action::Member { .. } => (ALIASES, ALIASES),
        };
        let done = act(self, &target).await;
        done.map_err(|error| error.or_see(missing, existing))
    }
}

async fn act(action: Action, target: &Target) -> Result<(), AdminError> {
    let admin = target.admin()?;
    match action {
        Action::Add { address, targets } => {
            let gone_targets = Vec::new();
            add(
                target,
                &admin,
                Row {
                    address,
                    targets,
                    gone_targets,
                },
            )
            .await?
        }
        Action::Import(arguments) => provision::import_aliases(target, arguments).await?,
        Action::Member { action } => members::run(&admin, action, target.json).await?,
        Action::List => list(&admin, target.json).await?,
        Action::Remove { address } => {
            let affected = Affected::by_removal(&admin, &address).await;
            admin
                .remove_alias(RemoveAliasRequest {
                    address: address.clone(),
                    ..RemoveAliasRequest::default()
                })
                .await?;
            let sentence = format!("removed {address}");
            output::done(target.json, &sentence, &json!({ "address": address }));
            output::warnings(&affected.problems(&admin).await);
        }
    }
    Ok(())
}

async fn add(target: &Target, admin: &AdminClient, alias: Row) -> Result<(), AdminError> {
    let Row {
        address, targets, ..
    } = &alias;
    let request = AddAliasRequest {
        address: address.clone(),
        targets: targets.clone(),
    };
    let dropped = match admin.add_alias(request).await.map_err(AdminError::from) {
        // The advice about forwarding does not apply to a group.
        Err(error) if error.code() == Some(Code::AlreadyExists) => {
            let folded = address.parse::<EmailAddress>().map(|it| it.folded());
            let found = details::lookup(target, folded.unwrap_or_else(|_| address.clone())).await;
            return Err(match found.map(|found| found.entry) {
                Ok(Some(Entry::Account(_))) => is_an_account(&alias),
                _ => error,
            });
        }
        added => added?.dropped,
    };
    let mut warnings = members::problems(admin, address).await;
    if !dropped.is_empty() {
        warnings.push(format!(
            "{address} no longer leads to {}; postino alias member add keeps the other targets",
            dropped.join(", ")
        ));
    }
    let sentence = format!("{address} is an alias for {}", targets.join(", "));
    let result =
        json!({ "address": address, "targets": targets, "dropped": dropped, "warnings": warnings });
    output::done(target.json, &sentence, &result);
    output::warnings(&warnings);
    Ok(())
}

/// The refusal of an alias whose address belongs to an account.
fn is_an_account(alias: &Row) -> AdminError {
    let address = &alias.address;
    let is_own = |target: &String| target.parse::<EmailAddress>() == address.parse();
    let (why, next) = match alias.targets.iter().all(is_own) {
        true => (
            "receives its mail without an alias",
            "nothing needs to be done",
        ),
        false => (
            "cannot also be an alias",
            "postino account forward set ADDRESS TARGET... forwards its mail and keeps a copy",
        ),
    };
    let error = Box::new(AdminError::Input(format!(
        "{address} is an account and {why}"
    )));
    AdminError::Known { error, next }
}

/// A table needs a first pass, for its widths and for whether any alias has gone targets.
async fn list(admin: &AdminClient, json: bool) -> Result<(), AdminError> {
    let (mut has_gone, mut widest) = (false, [String::new(), String::new()]);
    let measure = |page: Vec<AliasEntry>| {
        for alias in page {
            has_gone |= !alias.gone_targets.is_empty();
            let cells = [alias.address, alias.targets.join(" ")];
            for (kept, cell) in widest.iter_mut().zip(cells) {
                if cell.chars().count() > kept.chars().count() {
                    *kept = cell;
                }
            }
        }
    };
    if !json {
        each_page(admin, measure).await?;
    }
    let columns: &[&str] = match has_gone {
        true => &["address", "targets", "gone_targets"],
        false => &["address", "targets"],
    };
    let mut printed = output::Pages::new(json, columns);
    printed.reserve(json!({ "address": widest[0], "targets": widest[1] }));
    let print = |page: Vec<AliasEntry>| printed.add(&Vec::from_iter(page.into_iter().map(row)));
    each_page(admin, print).await?;
    printed.end();
    Ok(())
}

async fn each_page(
    admin: &AdminClient,
    mut each: impl FnMut(Vec<AliasEntry>),
) -> Result<(), AdminError> {
    let mut after = Some(String::new());
    while let Some(last) = after {
        let (page, more) = pages::aliases_after(admin, "", last).await?;
        after = page.last().filter(|_| more).map(|it| it.address.clone());
        each(page);
    }
    Ok(())
}

fn row(alias: AliasEntry) -> Row {
    Row {
        address: alias.address,
        targets: alias.targets,
        gone_targets: alias.gone_targets,
    }
}
