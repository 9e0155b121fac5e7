//! `postino account forward`.

use clap::Subcommand;
use postino_proto::admin::v1::{AccountForwarding, GetForwardRequest, SetForwardRequest};
use postino_types::Domain;
use serde::Serialize;

use super::forward_outside::{self, Policy};
use crate::alias::members;
use crate::target::Target;
use crate::{AdminError, output, split};

/// The subcommands of `postino account forward`.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Forward an account's mail to these addresses, in place of any earlier ones.
    Set {
        address: String,
        #[arg(required = true)]
        targets: Vec<String>,
        /// Keep no copy in the account's mailbox.
        #[arg(long)]
        no_copy: bool,
    },
    /// Show where an account's mail is forwarded, and where its Sieve script sends it.
    Show { address: String },
    /// Stop forwarding an account's mail.
    Clear { address: String },
    /// List where accounts send their mail on: by forwarding, Sieve redirects and notifications.
    List {
        /// List only the accounts of this domain.
        #[arg(long)]
        domain: Option<Domain>,
        /// List only addresses that are not hosted, or belong to another organisation.
        #[arg(long)]
        outside: bool,
    },
    /// Stop a domain's accounts from sending their mail on to outside addresses. They keep that mail.
    Forbid {
        /// The hosted domain.
        domain: Domain,
    },
    /// Let a domain's accounts send their mail on to outside addresses again.
    Allow {
        /// The hosted domain.
        domain: Domain,
    },
}

impl Action {
    pub(super) fn is_about_domains(&self) -> bool {
        matches!(
            self,
            Self::List { .. } | Self::Forbid { .. } | Self::Allow { .. }
        )
    }
}

#[derive(Serialize)]
struct Row {
    address: String,
    targets: Vec<String>,
    keeps_copy: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gone_targets: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    sieve: Vec<forward_outside::Row>,
}

pub(super) async fn run(target: &Target, action: Action) -> Result<(), AdminError> {
    let (admin, json) = (&target.admin()?, target.json);
    let set = async |address: String, targets: Vec<String>, no_copy: bool| {
        let request = SetForwardRequest {
            address: address.clone(),
            targets,
            no_copy,
        };
        admin.set_forward(request).await.map(|_| address)
    };
    let is_shown = matches!(action, Action::Show { .. });
    let address = match action {
        Action::Set {
            address,
            targets,
            no_copy,
        } => {
            let address = set(address, targets, no_copy).await?;
            split::note_waiting(target, &address, "that mail is not forwarded").await;
            address
        }
        Action::Clear { address } => set(address, Vec::new(), false).await?,
        Action::Show { address } => address,
        Action::List { domain, outside } => {
            return forward_outside::print(admin, domain, outside, json).await;
        }
        Action::Forbid { domain } => {
            return forward_outside::set(admin, &domain, Policy::Forbid, json).await;
        }
        Action::Allow { domain } => {
            return forward_outside::set(admin, &domain, Policy::Allow, json).await;
        }
    };
    let request = GetForwardRequest {
        address: address.clone(),
    };
    let found = admin.get_forward(request).await?;
    let forward = found.forward.unwrap_or_default();
    let targets = forward.targets.join(", ");
    let elsewhere = match is_shown {
        true => forward_outside::of_account(admin, &address).await,
        false => AccountForwarding::default(),
    };
    let sieve = forward_outside::scripted(&elsewhere);
    let sentence = match (targets.is_empty(), forward.no_copy) {
        (true, _) if !sieve.is_empty() => format!("{address} sends mail on by Sieve"),
        (true, _) => format!("{address} does not forward"),
        (false, false) => format!("{address} forwards to {targets} and keeps a copy"),
        (false, true) => format!("{address} forwards to {targets} and keeps no copy"),
    };
    let row = Row {
        address,
        targets: forward.targets,
        keeps_copy: !forward.no_copy,
        gone_targets: found.gone_targets,
        sieve,
    };
    let lines = [vec![sentence], forward_outside::lines(&elsewhere)].concat();
    output::done(json, &lines.join("\n"), &row);
    if !row.targets.is_empty() || !row.gone_targets.is_empty() {
        output::warnings(&members::problems(admin, &row.address).await);
    }
    Ok(())
}
