//! `postino admin` with `grant --role`. The released [`AdministratorAction`] cannot get fields.

use clap::{Arg, ArgMatches, Command, FromArgMatches, Subcommand};
use postino_proto::admin::v1::GrantRoleRequest;
use postino_proto::calls::Role;
use serde_json::json;

use crate::administrator::{self, AdministratorAction};
use crate::next_step::ACCOUNTS;
use crate::target::Target;
use crate::{AdminError, output};

/// All subcommands of `postino admin`.
#[derive(Debug)]
pub struct AdministratorCommand {
    action: AdministratorAction,
    role: Role,
}

impl FromArgMatches for AdministratorCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let grant = matches.subcommand_matches("grant");
        let role = grant.and_then(|grant| grant.get_one::<Role>("role"));
        Ok(Self {
            action: AdministratorAction::from_arg_matches(matches)?,
            role: role.copied().unwrap_or(Role::Full),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for AdministratorCommand {
    fn augment_subcommands(command: Command) -> Command {
        let role = Arg::new("role")
            .long("role")
            .value_name("ROLE")
            .value_parser(|name: &str| name.parse::<Role>())
            .help(
                "full, help-desk or read-only. The help desk also resets passwords, lifts \
                 throttles and sets vacation replies [default: full]",
            );
        AdministratorAction::augment_subcommands(command).mut_subcommand("grant", |it| it.arg(role))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        AdministratorAction::has_subcommand(name)
    }
}

impl AdministratorCommand {
    /// Runs `postino admin`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        match self.action {
            AdministratorAction::Grant {
                address,
                global,
                domain: domains,
            } if self.role != Role::Full => {
                let request = GrantRoleRequest {
                    address,
                    global,
                    domains,
                    role: self.role.name().to_owned(),
                };
                let granted = grant_role(&target, request).await;
                granted.map_err(|error| error.or_see(ACCOUNTS, ACCOUNTS))
            }
            action => administrator::run(action, target).await,
        }
    }
}

async fn grant_role(target: &Target, request: GrantRoleRequest) -> Result<(), AdminError> {
    target.admin()?.grant_role(request.clone()).await?;
    let (address, role) = (request.address, request.role);
    let reach = match request.global {
        true => "all domains".to_owned(),
        false => request.domains.join(", "),
    };
    let sentence = format!("{address} has the role {role} for {reach}");
    let scope = administrator::scope(request.global);
    let result =
        json!({ "address": address, "scope": scope, "domains": request.domains, "role": role });
    output::done(target.json, &sentence, &result);
    Ok(())
}
