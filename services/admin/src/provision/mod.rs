//! Domains, accounts and aliases from files: `account import`, `alias import` and `apply`.
//!
//! Each command compares its file with an inventory of the names in it, and plans steps. The steps are
//! then carried out, unless it is a dry run, and one report is printed.

mod account_file;
mod alias_files;
mod alias_plan;
mod apply;
mod change;
mod existing;
mod gone_targets;
mod inventory;
mod manifest;
mod mappings;
mod mirror;
mod report;
mod rules;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::Args;
use futures::StreamExt as _;
use postino_command::input::EncodingArg;
use postino_proto::admin::v1::GetForwardRequest;
use postino_roster::{AccountFile, AccountOptions, Mapping, Problem};
use postino_types::Domain;

use crate::AdminError;
use crate::target::Target;
use alias_files::AliasFiles;
use alias_plan::leftovers::Named;
pub use apply::{ApplyArgs, apply};
use inventory::{Inventory, LOOKUPS_AT_ONCE};
use mappings::{Extent, Mappings};
pub(crate) use postino_roster::Quota;
use report::Report;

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

/// The arguments of `postino alias import`.
#[derive(Debug, Args)]
pub struct AliasImportArgs {
    /// Postfix virtual tables, aliases files or CSV files; detected by content. The first entry for a name
    /// applies. "-" reads standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also remove the aliases and forwarding that the files lack, in the domains of their entries' names.
    #[arg(long)]
    mirror: bool,
    /// Do not ask before the removals, allow any number of them, and accept files that look truncated.
    #[arg(long, requires = "mirror")]
    yes: bool,
    /// The domain of names that have none (myorigin in Postfix), and of addresses at localhost.
    #[arg(long)]
    domain: Option<Domain>,
    /// Say what a CSV column holds, by its heading or number: address, alias, target, copy, type,
    /// domain, active, disabled, status, deleted or ignore. Can be repeated.
    #[arg(long = "column", value_name = "HEADING=FIELD")]
    columns: Vec<Mapping>,
    #[command(flatten)]
    encoding: EncodingArg,
    /// Print the report and change nothing.
    #[arg(long)]
    dry_run: bool,
}

fn read(file: &Path) -> Result<Vec<u8>, AdminError> {
    let mut bytes = Vec::new();
    let read = postino_command::input::open(file).and_then(|mut it| it.read_to_end(&mut bytes));
    match read.map_err(|error| AdminError::Input(format!("{}: {error}", file.display())))? {
        0 if file == Path::new("-") => Err(AdminError::Input(
            "standard input is empty; kubectl exec and docker exec need -i".to_owned(),
        )),
        _ => Ok(bytes),
    }
}

/// The content of an imported file, converted to UTF-8.
fn read_as(file: &Path, encoding: EncodingArg) -> Result<Vec<u8>, AdminError> {
    let text = encoding.decode(&read(file)?).map(String::into_bytes);
    text.map_err(|error| AdminError::Input(format!("{}: {error}", file.display())))
}

/// The error for a problem of the whole file.
fn unreadable(file: &Path, problem: &Problem) -> AdminError {
    let (file, why) = (file.display(), problem.for_command_line());
    AdminError::Input(match problem.line {
        0 => format!("{file}: {why}"),
        line => format!("{file}: line {line}: {why}"),
    })
}

/// Reading a file needs to know which of its domains are hosted. Each pass assumes that of the domains that it
/// meets first, and is repeated if that was wrong. The inner error is the file's.
async fn read_accounts(
    target: &Target,
    bytes: &[u8],
    options: &AccountOptions,
    inventory: &mut Inventory,
) -> Result<Result<AccountFile, Problem>, AdminError> {
    loop {
        let assumed = RefCell::new(HashSet::new());
        let file = postino_roster::read_accounts(bytes, options, &|domain| {
            if inventory.asked.contains(domain.as_str()) {
                return inventory.hosts(domain);
            }
            assumed.borrow_mut().insert(domain.to_string());
            true
        });
        let assumed = assumed.into_inner();
        inventory
            .load_domains(target, assumed.iter().cloned())
            .await?;
        if assumed.is_subset(&inventory.domains) {
            return Ok(file);
        }
    }
}

/// Runs `postino account import`.
pub(crate) async fn import_accounts(
    target: &Target,
    arguments: AccountImportArgs,
) -> Result<(), AdminError> {
    let (admin, json) = (&target.admin()?, target.json);
    let mut report = Report::new("accounts", arguments.dry_run);
    let bytes = read_as(&arguments.file, arguments.encoding)?;
    let mut inventory = Inventory::default();
    let mut options = AccountOptions::default();
    options.domain = arguments.domain;
    options.scheme = arguments.default_scheme;
    options.columns = arguments.columns;
    options.generate_passwords = arguments.generate_passwords.is_some();
    options.unlabelled_passwords = !options.generate_passwords;
    options.locked_accounts = arguments.mirror;
    let file = read_accounts(target, &bytes, &options, &mut inventory).await?;
    let file = file.map_err(|problem| unreadable(&arguments.file, &problem))?;
    report.add_notes(&file.notes);
    if arguments.mirror && !arguments.yes {
        let checked = postino_roster::check_line_end(&bytes);
        checked.map_err(|problem| mirror::refusal(&arguments.file, &problem))?;
    }
    // The command may share a store's memory limit, so each copy of the file is freed after its last use.
    drop((bytes, file.notes));
    let keys: HashSet<String> = file.accounts.iter().map(|it| it.address.folded()).collect();
    let mut mirrored = None;
    if arguments.mirror {
        if keys.is_empty() && report.skipped.is_empty() {
            return Err(mirror::empty(&arguments.file, None));
        }
        let domains: BTreeSet<String> = keys
            .iter()
            .map(|it| inventory::domain_of(it).to_owned())
            .collect();
        let extent = Extent {
            all_accounts: true,
            pages: pages_for(keys.len()),
        };
        let mut stored = Mappings::load(admin, &domains, extent).await?;
        existing::name_missing(&keys, &stored, &mut report);
        // Accounts are compared through the inventory.
        stored.all.retain(|_, it| !it.account);
        mirror::name_other_domains(admin, &domains, &mut report).await?;
        mirrored = Some(stored);
    }
    inventory.load_addresses(target, keys).await?;
    if arguments.recreate_removed {
        inventory.removed.clear();
    }
    let passwords = match existing::passwords(admin, &file.accounts, &inventory).await {
        Err(error) if !arguments.mirror => {
            report.warn(0, format!("the passwords were not compared: {error}"));
            HashMap::new()
        }
        passwords => passwords?,
    };
    let mirrored = mirrored.as_ref();
    let plan = account_file::plan(file.accounts, &inventory, &passwords, mirrored, &mut report)?;
    if !arguments.dry_run && !arguments.yes {
        mirror::confirm_removals(target, &plan.steps, usize::MAX)?;
    }
    let is_needed = !arguments.dry_run && !plan.generated.is_empty();
    if let Some(path) = arguments.generate_passwords.filter(|_| is_needed) {
        // First, so that no account gets a password that is then lost.
        account_file::save_passwords(&path, &plan.generated)?;
        report.password_file = Some(path);
    }
    change::carry_out(admin, plan.steps, &mut report).await?;
    report.print(json)
}

/// Runs `postino alias import`.
pub(crate) async fn import_aliases(
    target: &Target,
    arguments: AliasImportArgs,
) -> Result<(), AdminError> {
    let (admin, json) = (&target.admin()?, target.json);
    let mut report = Report::new("entries", arguments.dry_run);
    let (domain, is_mirror) = (arguments.domain.as_ref(), arguments.mirror);
    let mut files = AliasFiles::read(&arguments, &mut report)?;
    let mut inventory = Inventory::default();
    inventory
        .load_domains(target, files.domains(domain))
        .await?;
    files.find_catch_alls(&inventory);
    alias_plan::names::load(target, &files.entries, domain, &mut inventory).await?;
    let named = Named::of(&files, domain, &inventory);
    let hosted = named
        .domains
        .iter()
        .filter(|it| inventory.domains.contains(*it));
    let hosted = BTreeSet::from_iter(hosted.cloned());
    let extent = Extent {
        all_accounts: false,
        pages: if is_mirror {
            usize::MAX
        } else {
            pages_for(files.entries.len())
        },
    };
    let stored = Mappings::load(admin, &hosted, extent).await?;
    let mut entries = alias_plan::recipients::checked(
        std::mem::take(&mut files.entries),
        domain,
        &inventory,
        &mut report,
    );
    let accounts = alias_plan::forwarding_accounts(&entries, domain, &inventory);
    let lookups = accounts.into_iter().map(|address| async move {
        let request = GetForwardRequest {
            address: address.clone(),
        };
        // An account whose forwarding cannot be read fails later, with its line number.
        (
            address,
            admin.get_forward(request).await.unwrap_or_default(),
        )
    });
    let mut forwards = futures::stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
    while let Some((address, found)) = forwards.next().await {
        if !found.gone_targets.is_empty() {
            inventory
                .gone_targets
                .insert(address.clone(), found.gone_targets);
        }
        inventory
            .forwards
            .extend(found.forward.map(|it| (address, it)));
    }
    let mut steps = if is_mirror {
        let removals = named.removals(&mut entries, &stored, &mut inventory, &mut report);
        let steps = alias_plan::plan(&entries, domain, true, &inventory, &mut report);
        files.check_used(&steps, &report)?;
        mirror::name_other_domains(admin, &named.domains, &mut report).await?;
        named.join(removals, steps, &inventory, &mut report)
    } else {
        named.warn(&stored, &inventory, &mut report);
        alias_plan::plan(&entries, domain, false, &inventory, &mut report)
    };
    let aliases = steps
        .iter()
        .filter(|it| matches!(it.change, change::Change::Alias { .. }));
    let declared = HashSet::from_iter(aliases.map(|it| inventory::key(&it.name)));
    for step in &mut steps {
        gone_targets::keep(step, &inventory, &declared, &mut report);
    }
    if !arguments.dry_run && !arguments.yes {
        mirror::confirm_removals(target, &steps, stored.all.len())?;
    }
    change::carry_out(admin, steps, &mut report).await?;
    report.print(json)
}

/// The pages of a domain's mappings that a file with this many entries justifies.
fn pages_for(entries: usize) -> usize {
    2 + entries / 1000
}
