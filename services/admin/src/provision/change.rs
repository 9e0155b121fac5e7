//! Planned changes, and the calls that carry them out.

mod bulk;
mod login;
mod profile;

use futures::StreamExt as _;
use postino_client::credential::{GivenPassword, Params};
use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::{
    AddAliasRequest, AddDomainAliasRequest, AddDomainRequest, AddressMapping, ChangeAliasRequest,
    ChangeGroupRequest, ImportDkimKeyRequest, RemoveAliasRequest, SetAccountNameRequest,
    SetDisabledRequest, SetForwardRequest, SetPasswordRequest, SetQuotaRequest,
};
use postino_proto::admin::v1::{SetSendOnlyRequest, SetSplitRequest};
use postino_proto::groups::MAX_CHANGES;
use postino_proto::store::v1::{Credential, SendingLimit};
use postino_roster::Quota;
use tokio::sync::Semaphore;

use super::inventory::{Inventory, key, same_targets};
use super::report::{Outcome, Report};
use crate::account::{limits, password};
use crate::domain::dkim;
use crate::progress::{Progress, Unit};
use crate::{AdminError, is_new};
pub(super) use login::{Login, Origin};
pub(super) use profile::Profile;

/// Steps in flight. Many calls spend a second waiting for caches to expire.
const STEPS_AT_ONCE: usize = 256;
/// Passwords that are hashed and stored at once: a hash takes a core.
const HASHES_AT_ONCE: usize = 8;

/// A change of one domain or address.
#[derive(Debug)]
pub(super) enum Change {
    Domain,
    /// Turns split delivery on.
    Split,
    /// Makes a domain send-only.
    SendOnly,
    ImportKey(ImportDkimKeyRequest),
    GenerateKey,
    DomainAlias {
        target: String,
    },
    Account {
        profile: Profile,
        quota: Option<Quota>,
        disabled: bool,
    },
    /// Of an existing account.
    Update {
        password: Option<GivenPassword>,
        quota: Option<Quota>,
    },
    Login(Login),
    /// Of an account.
    Limits(SendingLimit),
    /// The display name of an existing account.
    Name(String),
    /// Adds an empty group, or sets the display name of an existing one.
    Group {
        name: Option<String>,
    },
    /// A group's members and senders.
    Membership(ChangeGroupRequest),
    Alias {
        targets: Vec<String>,
    },
    RemoveAlias,
    /// Of an alias that keeps gone targets.
    Members {
        add: Vec<String>,
        remove: Vec<String>,
    },
    /// No target ends the forwarding.
    Forward {
        targets: Vec<String>,
        no_copy: bool,
    },
}

/// A change, and how it is reported.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) line: u64,
    /// The domain or address.
    pub(super) name: String,
    pub(super) change: Change,
    /// A step that is `Unchanged` is only reported.
    pub(super) outcome: Outcome,
    pub(super) subject: String,
}

impl Step {
    /// Adds a domain unless it is hosted.
    pub(super) fn domain(line: u64, name: String, inventory: &Inventory) -> Self {
        let outcome = match inventory.domains.contains(&name) {
            true => Outcome::Unchanged,
            false => Outcome::Added,
        };
        let subject = format!("domain {name}");
        Self {
            line,
            name,
            change: Change::Domain,
            outcome,
            subject,
        }
    }

    /// Adds an alias, or replaces its targets if they differ.
    pub(super) fn alias(
        line: u64,
        name: String,
        targets: Vec<String>,
        inventory: &Inventory,
    ) -> Self {
        let mut subject = format!("alias {name} -> {}", targets.join(", "));
        let outcome = match inventory.aliases.get(&key(&name)) {
            None => Outcome::Added,
            Some(old) if same_targets(old, &targets) => Outcome::Unchanged,
            Some(old) => {
                subject += &format!(" (was {})", old.join(", "));
                Outcome::Changed
            }
        };
        Self {
            line,
            name,
            change: Change::Alias { targets },
            outcome,
            subject,
        }
    }

    /// Adds an account.
    pub(super) fn account(
        line: u64,
        name: String,
        profile: Profile,
        quota: Option<Quota>,
        disabled: bool,
    ) -> Self {
        let mut subject = profile.subject(&name);
        if let Some(quota) = quota {
            subject += &format!(", {quota}");
        }
        if disabled {
            subject += ", disabled";
        }
        let change = Change::Account {
            profile,
            quota,
            disabled,
        };
        Self {
            line,
            name,
            change,
            outcome: Outcome::Added,
            subject,
        }
    }

    /// Gives an existing account another display name.
    pub(super) fn name(line: u64, address: String, name: String) -> Self {
        Self {
            line,
            subject: format!("name of {address} to \"{name}\""),
            name: address,
            change: Change::Name(name),
            outcome: Outcome::Changed,
        }
    }

    /// Removes an alias, or ends an account's forwarding.
    pub(super) fn removal(line: u64, old: &AddressMapping) -> Self {
        let (kind, change) = match old.account {
            true => (
                "forwarding",
                Change::Forward {
                    targets: Vec::new(),
                    no_copy: false,
                },
            ),
            false => ("alias", Change::RemoveAlias),
        };
        Self {
            line,
            name: old.address.clone(),
            change,
            outcome: Outcome::Removed,
            subject: format!("{kind} {} -> {}", old.address, old.targets.join(", ")),
        }
    }

    /// Steps of a later stage depend on those of an earlier one.
    fn stage(&self) -> u8 {
        match self.change {
            // A removal sets aside the targets that lead to the alias, so it comes before they are written.
            Change::Domain | Change::RemoveAlias => 0,
            Change::Split | Change::SendOnly | Change::ImportKey(_) | Change::GenerateKey => 1,
            Change::Account { .. }
            | Change::Update { .. }
            | Change::Login(_)
            | Change::DomainAlias { .. }
            | Change::Name(_)
            | Change::Group { .. } => 2,
            Change::Alias { .. }
            | Change::Members { .. }
            | Change::Forward { .. }
            | Change::Membership(_)
            | Change::Limits(_) => 3,
        }
    }
}

/// Carries out the steps, unless it is a dry run, and records their results.
pub(super) async fn carry_out(
    admin: &AdminClient,
    mut steps: Vec<Step>,
    report: &mut Report,
) -> Result<(), AdminError> {
    let usual = postino_routing::RoutingConfig::default().alias_targets;
    for step in &steps {
        if let Change::Alias { targets } = &step.change
            && targets.len() > usual
        {
            let (name, count) = (&step.name, targets.len());
            let why = format!(
                "{name} has {count} targets; its mail is refused unless routing.alias_targets \
                 (default {usual}) is at least that"
            );
            report.warn(step.line, why);
        }
    }
    let dry_run = report.dry_run;
    for step in steps.extract_if(.., |step| dry_run || step.outcome == Outcome::Unchanged) {
        report.record(step.line, step.outcome, step.subject);
    }
    if !steps.is_empty() {
        let writer = Writer {
            admin,
            params: password::params(admin).await?,
            hashing: Semaphore::new(HASHES_AT_ONCE),
        };
        writer.all(&steps, report).await;
    }
    Ok(())
}

struct Writer<'a> {
    admin: &'a AdminClient,
    params: Params,
    hashing: Semaphore,
}

impl Writer<'_> {
    /// Stops when the system becomes unreachable: each further step would wait for its timeout.
    async fn all(&self, steps: &[Step], report: &mut Report) {
        let progress = Progress::new(Unit::Steps, steps.len() as u64);
        report.unfinished = steps.len();
        for stage in 0..=3 {
            let steps = steps.iter().filter(|step| step.stage() == stage).collect();
            let Some(steps) = self.in_bulk(steps, &progress, report).await else {
                return;
            };
            let results = steps
                .into_iter()
                .map(|step| async move { (step, self.one(step).await) });
            let mut results = futures::stream::iter(results).buffer_unordered(STEPS_AT_ONCE);
            while let Some((step, result)) = results.next().await {
                report.unfinished -= 1;
                progress.add(1);
                match result {
                    Ok(()) => report.record(step.line, step.outcome, step.subject.clone()),
                    Err(error) => {
                        report.skip(step.line, format!("{}: {error}", step.name));
                        // Without split delivery, new accounts would take the old server's mail. Without
                        // the declared key, they would send unsigned mail.
                        if matches!(
                            step.change,
                            Change::Split | Change::SendOnly | Change::ImportKey(_)
                        ) || matches!(error, AdminError::Call(CallError::Unavailable(_)))
                        {
                            return;
                        }
                    }
                }
            }
        }
    }

    async fn one(&self, step: &Step) -> Result<(), AdminError> {
        let (admin, address) = (self.admin, step.name.clone());
        match &step.change {
            Change::Domain => {
                is_new(admin.add_domain(AddDomainRequest { domain: address }).await)?;
            }
            Change::Split => {
                let (domain, on) = (address, true);
                admin.set_split(SetSplitRequest { domain, on }).await?;
            }
            Change::SendOnly => {
                let (domain, on) = (address, true);
                admin
                    .set_send_only(SetSendOnlyRequest { domain, on })
                    .await?;
            }
            Change::ImportKey(request) => {
                admin.import_key(request.clone()).await?;
            }
            Change::GenerateKey => {
                // An RSA key takes a core of the store.
                let _turn = self.hashing.acquire_many(HASHES_AT_ONCE as u32).await;
                if dkim::provide(admin, &address).await.is_empty() {
                    return Err(AdminError::Input("it has no DKIM key".to_owned()));
                }
            }
            Change::Name(name) => {
                let name = name.clone();
                admin
                    .set_account_name(SetAccountNameRequest { address, name })
                    .await?;
            }
            Change::Group { name } => {
                let request = ChangeGroupRequest {
                    address,
                    name: name.clone(),
                    ..ChangeGroupRequest::default()
                };
                match step.outcome {
                    Outcome::Added => admin.add_group(request).await?,
                    _ => admin.change_group(request).await?,
                };
            }
            Change::Membership(request) => self.change_group(request.clone()).await?,
            Change::DomainAlias { target } => {
                let request = AddDomainAliasRequest {
                    domain: address,
                    target: target.clone(),
                };
                admin.add_domain_alias(request).await?;
            }
            Change::Account {
                profile,
                quota,
                disabled,
            } => {
                self.add_account(&address, profile).await?;
                let disable = async {
                    if *disabled {
                        let request = SetDisabledRequest {
                            address: address.clone(),
                            disabled: true,
                        };
                        admin.set_disabled(request).await?;
                    }
                    Ok::<(), CallError>(())
                };
                let (disabled, limited) = tokio::join!(disable, self.set_quota(&address, *quota));
                let partly = |what: &str, error: CallError| {
                    AdminError::Input(format!("the account was added, but {what}: {error}"))
                };
                disabled.map_err(|error| partly("not disabled", error))?;
                limited.map_err(|error| partly("without its quota", error))?;
            }
            Change::Update { password, quota } => {
                if let Some(password) = password {
                    let turn = self.hashing.acquire().await;
                    let request = SetPasswordRequest {
                        address: address.clone(),
                        credential: Some(self.credential(password, Origin::Other).await?),
                        revoke_app_passwords: false,
                    };
                    drop(turn);
                    crate::account::api_key::set_password(admin, request).await?;
                }
                self.set_quota(&address, *quota).await?;
            }
            Change::Login(login) => self.change_login(&address, login).await?,
            Change::RemoveAlias => match admin
                .remove_alias(RemoveAliasRequest {
                    address,
                    ..RemoveAliasRequest::default()
                })
                .await
            {
                Err(error) if error.code() != Some(tonic::Code::NotFound) => {
                    return Err(error.into());
                }
                _ => {}
            },
            Change::Limits(limit) => limits::set(admin, address, *limit).await?,
            Change::Alias { targets } => {
                let targets = targets.clone();
                admin
                    .add_alias(AddAliasRequest { address, targets })
                    .await?;
            }
            Change::Members { add, remove } => {
                let request = ChangeAliasRequest {
                    address,
                    add: add.clone(),
                    remove: remove.clone(),
                };
                admin.change_alias(request).await?;
            }
            Change::Forward { targets, no_copy } => {
                let request = SetForwardRequest {
                    address,
                    targets: targets.clone(),
                    no_copy: *no_copy,
                };
                admin.set_forward(request).await?;
            }
        }
        Ok(())
    }

    /// Many members take several calls.
    async fn change_group(&self, mut request: ChangeGroupRequest) -> Result<(), CallError> {
        loop {
            let remove = request
                .remove
                .split_off(request.remove.len().min(MAX_CHANGES));
            let space = MAX_CHANGES - request.remove.len();
            let add = request.add.split_off(request.add.len().min(space));
            self.admin.change_group(request.clone()).await?;
            if add.is_empty() && remove.is_empty() {
                return Ok(());
            }
            (request.add, request.remove) = (add, remove);
        }
    }

    async fn set_quota(&self, address: &str, quota: Option<Quota>) -> Result<(), CallError> {
        if let Some(Quota { bytes, messages }) = quota {
            let request = SetQuotaRequest {
                address: address.to_owned(),
                octets: bytes,
                messages,
            };
            self.admin.set_quota(request).await?;
        }
        Ok(())
    }

    async fn credential(
        &self,
        password: &GivenPassword,
        origin: Origin,
    ) -> Result<Credential, AdminError> {
        let (password, params) = (password.clone(), self.params.clone());
        let made = postino_task::blocking(move || match origin {
            Origin::Other => password.credential(&params),
            _ => password.file_credential(&params, origin == Origin::DisablingFile),
        });
        let made = made.await;
        Ok(made.map_err(|error| AdminError::Input(error.to_string()))??)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use postino_client::Channels;
    use postino_config::{AuthConfig, GrpcConfig};

    use super::*;

    #[tokio::test]
    async fn an_import_stops_when_the_system_is_unreachable() {
        // Bound but not listening: connections are refused, and no other test gets the port.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed = socket.local_addr().unwrap();
        let channels = Channels::new(GrpcConfig::default());
        let admin = AdminClient::new(
            vec![format!("http://{closed}")],
            channels,
            Duration::from_secs(9),
        );
        let writer = Writer {
            admin: &admin,
            params: Params::new(&AuthConfig::default()),
            hashing: Semaphore::new(1),
        };
        let step = |line| Step::domain(line, "a.test".to_owned(), &Inventory::default());
        let steps: Vec<Step> = (1..100).map(step).collect();
        let mut report = Report::new("entries", false);
        writer.all(&steps, &mut report).await;
        assert_eq!(
            (report.items.len(), report.skipped.len(), report.unfinished),
            (0, 1, 98)
        );
    }
}
