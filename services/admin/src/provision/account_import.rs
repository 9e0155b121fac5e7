//! `postino account import`. It plans and writes a batch of rows at a time, since it may share a store's memory limit.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::PathBuf;

use clap::Args;
use postino_client::{AdminClient, CallError};
use postino_command::input::EncodingArg;
use postino_planner::{Change, Inventory, Planner, Report, Source, Step};
use postino_proto::admin::v1::AddressMapping;
use postino_roster::{
    Account, AccountFile, AccountKind, AccountOptions, Mapping, Problem, check_line_end,
};
use postino_types::{Domain, EmailAddress};

use super::change::Writer;
use super::load::{Listing, Loader, pages_for};
use super::{mirror, passwords};
use crate::AdminError;
use crate::target::Target;

/// Rows whose stored accounts and steps are in memory at once.
const BATCH: usize = 20_000;
/// The most accounts without an entry that a report names.
const MISSING: usize = 1000;

/// The arguments of `postino account import`.
#[derive(Debug, Args)]
pub struct AccountImportArgs {
    /// A Dovecot passwd-file, postfix-accounts.cf or a CSV file; detected by content. "-" reads standard input.
    file: PathBuf,
    /// The domain of user names that have none.
    #[arg(long)]
    domain: Option<Domain>,
    /// The scheme of passwords without a {SCHEME} prefix, such as PLAIN or SHA512 [default: CRYPT;
    /// in a CSV file, plaintext].
    #[arg(long, value_name = "SCHEME")]
    default_scheme: Option<String>,
    /// Say what a CSV column holds, by its heading or number: address, password, hash, scheme, domain,
    /// name, type, quota, active, disabled, status, deleted or ignore. Can be repeated.
    #[arg(long = "column", value_name = "HEADING=FIELD")]
    columns: Vec<Mapping>,
    #[command(flatten)]
    encoding: EncodingArg,
    /// Generate a password for each account that has none, and write them to this new file, which only
    /// its owner can read.
    #[arg(long, value_name = "FILE")]
    generate_passwords: Option<PathBuf>,
    /// Give existing accounts the file's passwords, quotas and names, and disable the locked ones. Passwords
    /// that were set in Postino stay, and no account is removed.
    #[arg(long)]
    mirror: bool,
    /// Also create the accounts that were removed here, such as those of a trial import.
    #[arg(long)]
    recreate_removed: bool,
    /// Do not ask before an account replaces an alias, and accept a file that looks truncated.
    #[arg(long, requires = "mirror")]
    yes: bool,
    /// Print the report and change nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Runs `postino account import`.
pub(crate) async fn import_accounts(
    target: &Target,
    arguments: AccountImportArgs,
) -> Result<(), AdminError> {
    let admin = &target.admin()?;
    let mut import = Import::new(admin, &arguments);
    let file = import.read().await?;
    if arguments.mirror {
        import.list_domains(&file).await?;
    }
    // These rows may stop the import, so they are planned before any change.
    let aliases: HashSet<String> = import.planner.inventory.mappings.keys().cloned().collect();
    let is_first = |it: &Account| {
        (it.password.is_none() && it.kind == AccountKind::User)
            || (!aliases.is_empty() && aliases.contains(&it.address.folded()))
    };
    let total = file.count();
    let (mut left, mut steps) = (total, Vec::new());
    for rows in batches(&file, &is_first) {
        left -= rows.len();
        steps.extend(import.plan(rows).await?);
    }
    if !arguments.dry_run {
        if !arguments.yes {
            mirror::confirm_removals(target, &steps, None)?;
        }
        import.generate_passwords(&mut steps)?;
    }
    let writer = Writer::new(admin, total).await?;
    writer.carry_out(steps, &mut import.report).await;
    let is_later = |it: &Account| !is_first(it);
    for rows in batches(&file, &is_later) {
        if import.report.unfinished > 0 {
            break;
        }
        writer.progress.reach((total - left) as u64, total as u64);
        let count = rows.len();
        left -= count;
        match import.plan(rows).await {
            Ok(steps) => writer.carry_out(steps, &mut import.report).await,
            Err(error) if import.report.items.is_empty() => return Err(error.into()),
            Err(error) => {
                import.report.skip(0, error.to_string());
                import.report.unfinished += count;
            }
        }
    }
    drop(writer);
    drop(file);
    import.report.unfinished += left;
    import.planner.summarise(&mut import.report);
    super::print(import.report, target.json)
}

/// One pass over the accounts that `keep` selects.
fn batches<'a>(
    file: &'a AccountFile,
    keep: &'a (dyn Fn(&Account) -> bool + Sync),
) -> impl Iterator<Item = Vec<Account>> + Send {
    let mut rows = file.accounts().filter(keep);
    std::iter::from_fn(move || {
        let batch = Vec::from_iter(rows.by_ref().take(BATCH));
        (!batch.is_empty()).then_some(batch)
    })
}

struct Import<'a> {
    arguments: &'a AccountImportArgs,
    loader: Loader<'a>,
    planner: Planner,
    report: Report,
}

impl<'a> Import<'a> {
    fn new(admin: &'a AdminClient, arguments: &'a AccountImportArgs) -> Self {
        let source = match arguments.mirror {
            true => Source::Mirror,
            false => Source::Import,
        };
        let mut planner = Planner::new(source, Inventory::default());
        planner.is_confirmed = arguments.yes;
        let has_accounts = true;
        Self {
            arguments,
            loader: Loader {
                admin,
                has_accounts,
            },
            planner,
            report: Report::new("accounts", arguments.dry_run),
        }
    }

    /// Checking a file needs to know which of its domains are hosted. Each pass assumes that of the domains that it
    /// meets first, and is repeated if that was wrong.
    async fn read(&mut self) -> Result<AccountFile, AdminError> {
        let (arguments, inventory) = (self.arguments, &mut self.planner.inventory);
        let (path, generate_passwords) = (&arguments.file, arguments.generate_passwords.is_some());
        let bytes = super::read_as(path, arguments.encoding)?;
        let options = AccountOptions {
            domain: arguments.domain.clone(),
            scheme: arguments.default_scheme.clone(),
            columns: arguments.columns.clone(),
            generate_passwords,
            unlabelled_passwords: !generate_passwords,
            locked_accounts: arguments.mirror,
        };
        let line_end = (arguments.mirror && !arguments.yes).then(|| check_line_end(&bytes));
        let unreadable = |problem: Problem| super::unreadable(path, &problem);
        let mut file = postino_roster::read_accounts(bytes, &options).map_err(unreadable)?;
        let notes = loop {
            let assumed = RefCell::new(HashSet::new());
            let notes = file.check(&|domain| {
                if inventory.asked.contains(domain.as_str()) {
                    return inventory.hosts(domain);
                }
                assumed.borrow_mut().insert(domain.to_string());
                true
            });
            let assumed = assumed.into_inner();
            self.loader.domains(inventory, assumed.clone()).await?;
            if assumed.is_subset(&inventory.domains) {
                break notes.map_err(unreadable)?;
            }
        };
        if let Some(Err(problem)) = line_end {
            return Err(mirror::refusal(path, &problem));
        }
        if arguments.mirror && file.count() == 0 && notes.skipped.is_empty() {
            return Err(mirror::empty(path, None));
        }
        self.report.add_notes(&notes);
        Ok(file)
    }

    /// Finds the aliases at the rows' addresses, and names the accounts and domains that the file lacks.
    async fn list_domains(&mut self, file: &AccountFile) -> Result<(), AdminError> {
        let (mut named, mut domains) = (HashSet::with_capacity(file.count()), BTreeSet::new());
        for account in file.accounts() {
            named.insert(account.address.folded().into_boxed_str());
            domains.insert(account.address.domain().to_string());
        }
        let (inventory, report, mut missing) = (&mut self.planner.inventory, &mut self.report, 0);
        let keep = |old: &AddressMapping| {
            let address = old.address.parse::<EmailAddress>();
            let is_named = address.is_ok_and(|it| named.contains(it.folded().as_str()));
            if old.account && !is_named {
                missing += 1;
                if missing <= MISSING {
                    let why = "has no valid entry in the file, and stays";
                    report.warn(0, format!("{} {why}", old.address));
                }
            }
            is_named && !old.account
        };
        let listing = (Listing::Addresses, pages_for(file.count()));
        self.loader.list(inventory, &domains, listing, keep).await?;
        if missing > MISSING || !inventory.partial.is_empty() {
            report.warn(0, "more accounts have no entry in the file, and stay");
        }
        mirror::name_other_domains(self.loader.admin, &domains, report).await
    }

    async fn plan(&mut self, rows: Vec<Account>) -> Result<Vec<Step>, CallError> {
        let (inventory, report) = (&mut self.planner.inventory, &mut self.report);
        let keys = rows.iter().map(|it| it.address.folded()).collect();
        self.loader.keys(inventory, keys).await?;
        if self.arguments.recreate_removed {
            inventory.removed.clear();
        }
        let compared = match passwords::compare(self.loader.admin, &rows, inventory).await {
            Err(error) if !self.arguments.mirror => {
                report.warn(0, format!("the passwords were not compared: {error}"));
                HashMap::new()
            }
            compared => compared?,
        };
        let mut steps = Vec::new();
        for row in rows {
            let password = compared.get(&row.address.folded()).copied();
            steps.extend(self.planner.account(row.line, row.into(), password, report));
        }
        self.planner.end_batch();
        Ok(steps)
    }

    /// Saves them at once, so that no account gets a password that is then lost.
    fn generate_passwords(&mut self, steps: &mut [Step]) -> Result<(), AdminError> {
        let mut generated = Vec::new();
        for step in steps {
            if let Change::Account(new) = &mut step.change {
                generated.extend(new.generate_password()?.map(|it| (step.name.clone(), it)));
            }
        }
        let path = self.arguments.generate_passwords.as_ref();
        if let Some(path) = path.filter(|_| !generated.is_empty()) {
            passwords::save(path, &generated)?;
            self.report.password_file = Some(path.clone());
        }
        Ok(())
    }
}
