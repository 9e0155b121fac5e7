//! `postino apply`: makes the system match a file, and deletes nothing.

mod keys;

use std::path::{Path, PathBuf};

use clap::Args;
use postino_client::AdminClient;
use postino_planner::{
    Change, Inventory, Memberships, Outcome, Password, Planner, Refusal, Report, Source, Step, key,
};
use postino_proto::admin::v1::{GetGroupRequest, GetGroupResponse};
use postino_roster::alias_address;
use postino_types::{Domain, EmailAddress};
use toml::Spanned;

use super::change::Writer;
use super::load::Loader;
use super::manifest::{Account, Alias, Group, Manifest, display_name};
use super::rules;
use crate::AdminError;
use crate::account::limits;
use crate::target::Target;

/// The arguments of `postino apply`.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub struct ApplyArgs {
    /// A TOML file with domains, DKIM keys, accounts, groups, aliases and rules; "-" reads standard input.
    file: PathBuf,
    /// Print the report and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before a rule rejects or quarantines all mail.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub target: Target,
}

/// Runs `postino apply`. If any entry is invalid, nothing is changed.
#[postino_boxed::boxed(local)]
pub async fn apply(arguments: ApplyArgs) -> Result<(), AdminError> {
    let ApplyArgs {
        file,
        dry_run,
        yes,
        target,
    } = arguments;
    let text = postino_roster::decode(&super::read(&file)?);
    let text = text.map_err(|problem| super::unreadable(&file, &problem))?;
    let invalid = |why: String| AdminError::Input(format!("{}: {why}", file.display()));
    let manifest = Manifest::parse(&text).map_err(invalid)?;
    let (admin, has_accounts, mut inventory) = (&target.admin()?, true, Inventory::default());
    let loader = Loader {
        admin,
        has_accounts,
    };
    loader.names(&mut inventory, manifest.names()).await?;
    let mut plan = Plan {
        admin,
        directory: file.parent().unwrap_or(Path::new("")),
        line_ends: text.match_indices('\n').map(|(at, _)| at).collect(),
        planner: Planner::new(Source::Manifest, inventory),
        steps: Vec::new(),
        report: Report::new("entries", dry_run),
    };
    plan.entries(&manifest).await?;
    let rules = plan.rules(&manifest).await?;
    let (planner, mut steps, mut report) = (plan.planner, plan.steps, plan.report);
    if !report.invalid.is_empty() {
        report.sort();
        let errors = report.invalid.iter();
        let errors =
            String::from_iter(errors.map(|it| format!("\nline {}: {}", it.line, it.reason)));
        return Err(invalid(format!("nothing was changed{errors}")));
    }
    if !dry_run && !yes && crate::confirmation::is_interactive(&target) {
        rules.confirm()?;
    }
    planner.warn_of_unknown_targets(&steps, &mut report);
    planner.keep_gone_targets(&mut steps, &mut report);
    let writer = Writer::new(admin, steps.len()).await?;
    writer.carry_out(steps, &mut report).await;
    drop(writer);
    rules.carry_out(admin, &mut report).await;
    super::print(report, target.json)
}

/// Reads the entries of a file, and collects the planner's steps for them.
struct Plan<'a> {
    admin: &'a AdminClient,
    /// Of the file.
    directory: &'a Path,
    /// Their byte offsets.
    line_ends: Vec<usize>,
    planner: Planner,
    steps: Vec<Step>,
    report: Report,
}

impl Plan<'_> {
    fn line<T>(&self, value: &Spanned<T>) -> u64 {
        let offset = value.span().start;
        self.line_ends.partition_point(|end| *end < offset) as u64 + 1
    }

    fn push(&mut self, line: u64, step: Result<Step, Refusal>) {
        match step {
            Ok(step) => self.steps.push(step),
            Err(refusal) => self.planner.refuse(line, refusal, &mut self.report),
        }
    }

    async fn entries(&mut self, manifest: &Manifest) -> Result<(), AdminError> {
        for text in &manifest.domains {
            let step = self.domain(text);
            self.push(self.line(text), step);
        }
        for text in &manifest.split_domains {
            self.push(self.line(text), self.elsewhere(text, Change::Split));
        }
        for text in &manifest.send_only_domains {
            self.push(self.line(text), self.elsewhere(text, Change::SendOnly));
        }
        for entry in &manifest.dkim_keys {
            self.dkim_key(entry).await?;
        }
        for entry in &manifest.accounts {
            self.account(entry).await?;
        }
        for entry in &manifest.aliases {
            let step = self.alias(entry);
            self.push(self.line(&entry.address), step);
        }
        self.groups(&manifest.groups).await?;
        if manifest.generate_dkim_keys {
            let generated = keys::generated(self.admin, &self.steps, &mut self.report).await;
            self.steps.extend(generated);
        }
        Ok(())
    }

    fn domain(&mut self, text: &Spanned<String>) -> Result<Step, Refusal> {
        let (line, name) = (self.line(text), domain_name(text.get_ref())?);
        self.planner.declare(&name)?;
        Ok(self.planner.domain(line, name))
    }

    /// Makes a domain split or send-only, as `change` says.
    fn elsewhere(&self, text: &Spanned<String>, change: Change) -> Result<Step, Refusal> {
        let name = domain_name(text.get_ref())?;
        self.planner.require_domain(&name)?;
        let (domains, subject) = match change {
            Change::SendOnly => (&self.planner.inventory.send_only, "send-only"),
            _ => (&self.planner.inventory.split, "split delivery"),
        };
        Ok(Step {
            line: self.line(text),
            change,
            outcome: Outcome::changed_if(!domains.contains(&name)),
            subject: format!("{subject} for {name}"),
            name,
        })
    }

    async fn account(&mut self, entry: &Account) -> Result<(), AdminError> {
        let (line, inventory) = (self.line(&entry.address), &self.planner.inventory);
        let (wanted, [hourly, daily]) =
            match (entry.wanted(self.directory, inventory), entry.limits()) {
                (Ok(wanted), Ok(limits)) => (wanted, limits),
                (Err(why), _) | (_, Err(why)) => {
                    self.report.reject(line, why);
                    // The entries that name the account have no fault of their own.
                    self.planner.declare(entry.address.get_ref()).ok();
                    return Ok(());
                }
            };
        let name = wanted.address.to_string();
        let old = inventory.entries.get(&wanted.address.folded());
        let old_limit = old.and_then(|it| it.sending_limit).unwrap_or_default();
        let mut password = None;
        if let Some(given) = wanted.password.clone().filter(|_| old.is_some()) {
            let stored = self.admin.password_hash(&name).await?;
            let compared = postino_task::blocking(move || Password::compare(&given, &stored)).await;
            password = Some(compared.map_err(|error| AdminError::Input(error.to_string()))?);
        }
        let mut steps = self
            .planner
            .account(line, wanted, password, &mut self.report);
        if !steps.is_empty() && hourly.or(daily).is_some() {
            let limit = limits::changed(old_limit, hourly, daily);
            steps.push(Step {
                line,
                subject: format!("limits of {name}: {}", limits::phrase(limit)),
                name,
                change: Change::Limits(limit),
                outcome: Outcome::changed_if(limit != old_limit),
            });
        }
        self.steps.append(&mut steps);
        Ok(())
    }

    fn alias(&mut self, entry: &Alias) -> Result<Step, Refusal> {
        let (line, (name, _)) = (
            self.line(&entry.address),
            alias_address(entry.address.get_ref())?,
        );
        let mut targets = Vec::new();
        for text in &entry.targets {
            let target = text.parse::<EmailAddress>();
            targets.push(
                target
                    .map_err(|error| format!("target {text}: {error}"))?
                    .to_string(),
            );
        }
        self.planner.alias(line, name, targets)
    }

    async fn groups(&mut self, entries: &[Group]) -> Result<(), AdminError> {
        let mut stored = Vec::new();
        for entry in entries {
            let (line, old) = (self.line(&entry.address), self.stored_group(entry).await?);
            let name = display_name(entry.name.as_deref()).map_err(Refusal::from);
            let address = entry.address.get_ref().as_str();
            let step = name.and_then(|name| self.planner.group(line, address, name, &old));
            self.push(line, step);
            stored.push(((line, address), entry, old));
        }
        let memberships = Memberships::new(&self.planner, &self.steps);
        for (place, entry, old) in stored {
            let lists = (entry.members.as_deref(), entry.senders.as_deref());
            match memberships.plan(place, lists, &old, &mut self.report) {
                Ok(step) => self.steps.extend(step),
                Err(why) => self.report.reject(place.0, why),
            }
        }
        Ok(())
    }

    /// The stored group, with all its members if the entry declares any. Empty for a new group.
    async fn stored_group(&self, entry: &Group) -> Result<GetGroupResponse, AdminError> {
        let mut request = GetGroupRequest {
            address: key(entry.address.get_ref()),
            ..GetGroupRequest::default()
        };
        if !self.planner.inventory.groups.contains(&request.address) {
            return Ok(GetGroupResponse::default());
        }
        let mut all = self.admin.get_group(request.clone()).await?;
        request.after = all.next.clone();
        while entry.members.is_some() && !request.after.is_empty() {
            let page = self.admin.get_group(request.clone()).await?;
            all.members.extend(page.members);
            request.after = page.next;
        }
        Ok(all)
    }

    async fn rules(&mut self, manifest: &Manifest) -> Result<rules::Plan, AdminError> {
        let added = self
            .steps
            .iter()
            .filter(|step| step.outcome == Outcome::Added);
        let added = added.filter(|step| !matches!(step.change, Change::ImportKey(_)));
        let context = rules::Context {
            directory: self.directory,
            declared: self.planner.declared(),
            added: added.map(|step| key(&step.name)).collect(),
        };
        let tables = manifest.rules.iter();
        let tables = Vec::from_iter(tables.map(|it| (self.line(it), it.get_ref().clone())));
        rules::Plan::new(self.admin, tables, context, &mut self.report).await
    }
}

fn domain_name(text: &str) -> Result<String, String> {
    let domain = text.parse::<Domain>();
    Ok(domain
        .map_err(|error| format!("{text}: {error}"))?
        .to_string())
}
