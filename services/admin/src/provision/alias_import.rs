//! `postino alias import`.

use std::collections::{BTreeSet, HashSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::Args;
use futures::StreamExt as _;
use postino_client::AdminClient;
use postino_command::input::EncodingArg;
use postino_planner::{AliasTable, Change, Inventory, Named, Planner, Report, Source, Step, key};
use postino_proto::admin::v1::MarkImportedRequest;
use postino_roster::{Mapping, check_line_end};
use postino_types::Domain;
use tonic::Code;

use super::change::Writer;
use super::load::{LOOKUPS_AT_ONCE, Listing, Loader, pages_for};
use super::mirror;
use crate::AdminError;
use crate::referrers::Affected;
use crate::target::Target;

const MARKS_PER_CALL: usize = 1000;

/// The arguments of `postino alias import`.
#[derive(Debug, Args)]
pub struct AliasImportArgs {
    /// Postfix virtual tables, aliases files or CSV files; detected by content. The first entry for a name
    /// applies. "-" reads standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also remove the imported aliases and the forwarding that the files lack, in the domains of their entries' names.
    #[arg(long)]
    mirror: bool,
    /// Do not ask before the removals, allow any number of them, and accept files that look truncated. Mail for
    /// a removed alias is then refused at once, and not deferred for five days.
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

/// Runs `postino alias import`.
pub(crate) async fn import_aliases(
    target: &Target,
    arguments: AliasImportArgs,
) -> Result<(), AdminError> {
    let (admin, mut report) = (&target.admin()?, Report::new("entries", arguments.dry_run));
    let (mut table, parts) = read(&arguments, &mut report)?;
    let (has_accounts, mut inventory) = (false, Inventory::default());
    let loader = Loader {
        admin,
        has_accounts,
    };
    loader.domains(&mut inventory, table.domains()).await?;
    table.find_catch_alls(&inventory);
    let names = table.names();
    let (source, pages) = match arguments.mirror {
        true => (Source::Mirror, usize::MAX),
        false => (Source::Import, pages_for(names.keys.len())),
    };
    loader.names(&mut inventory, names).await?;
    let named = Named::of(&table, &inventory);
    let deferrals = arguments.yes.then_some(Listing::Deferrals);
    for listing in std::iter::once(Listing::Mappings).chain(deferrals) {
        (loader.list(&mut inventory, &named.domains, (listing, pages), |_| true)).await?;
    }
    let mut planner = Planner::new(source, inventory);
    planner.is_confirmed = arguments.yes;
    let steps = planner.aliases(table, &named, &mut report);
    if arguments.mirror {
        check_used(&parts, &steps, &report)?;
        mirror::name_other_domains(admin, &named.domains, &mut report).await?;
    }
    if !arguments.dry_run && !arguments.yes {
        let mappings = planner.inventory.mappings.values();
        let removable = mappings.filter(|it| it.imported || it.account).count();
        mirror::confirm_removals(target, &steps, Some(removable))?;
    }
    if (steps.iter()).any(|it| matches!(it.change, Change::RemoveAlias { defer: true })) {
        let next = "--yes, or postino alias remove, ends that";
        report.warn(
            0,
            format!("mail for the removed aliases is deferred for five days; {next}"),
        );
    }
    let (unmarked, mut affected) = (planner.unmarked(&steps), Vec::new());
    if !arguments.dry_run {
        affected = affected_by(admin, &steps).await;
    }
    let writer = Writer::new(admin, steps.len()).await?;
    writer.carry_out(steps, &mut report).await;
    if !arguments.dry_run && report.unfinished == 0 {
        mark(admin, &unmarked, &mut report).await;
        let checks = futures::stream::iter(affected).map(|it| it.problems(admin));
        let problems: Vec<Vec<String>> = checks.buffered(LOOKUPS_AT_ONCE).collect().await;
        for problem in BTreeSet::from_iter(problems.into_iter().flatten()) {
            report.warn(0, problem);
        }
    }
    drop(writer);
    super::print(report, target.json)
}

/// A file without inactive rows, with all its lines and those of its entries.
type Part<'a> = (&'a Path, RangeInclusive<u64>, Vec<u64>);

fn read<'a>(
    arguments: &'a AliasImportArgs,
    report: &mut Report,
) -> Result<(AliasTable, Vec<Part<'a>>), AdminError> {
    let (mut table, mut parts) = (AliasTable::new(arguments.domain.clone()), Vec::new());
    for path in &arguments.files {
        let bytes = super::read_as(path, arguments.encoding)?;
        let file = postino_roster::read_aliases(&bytes, &arguments.columns);
        let file = file.map_err(|problem| super::unreadable(path, &problem))?;
        if arguments.mirror
            && !arguments.yes
            && let Some(problem) = check_line_end(&bytes).err().or(file.context.doubt.clone())
        {
            return Err(mirror::refusal(path, &problem));
        }
        let before = table.lines();
        if arguments.files.len() > 1 {
            report.files.push((path.display().to_string(), before));
        }
        if file.context.inactive.is_empty() {
            let entries = file.entries.iter().map(|it| it.line + before).collect();
            parts.push((
                path.as_path(),
                before + 1..=before + file.context.lines,
                entries,
            ));
        }
        table.add(file, report);
    }
    Ok((table, parts))
}

/// Fails if a file has no entry that the plan uses. It may hold an error message in place of an export.
fn check_used(parts: &[Part<'_>], steps: &[Step], report: &Report) -> Result<(), AdminError> {
    let planned: HashSet<u64> = steps.iter().map(|it| it.line).collect();
    let skipped: HashSet<u64> = report.skipped.iter().map(|it| it.line).collect();
    for (path, all, entries) in parts {
        if (entries.iter()).all(|it| skipped.contains(it) && !planned.contains(it)) {
            let first = report.skipped.iter().find(|it| all.contains(&it.line));
            let cause =
                first.map(|it| format!("line {}: {}", it.line + 1 - all.start(), it.reason));
            return Err(mirror::empty(path, cause));
        }
    }
    Ok(())
}

/// The aliases, groups and rules that lose a target by the steps' removals.
async fn affected_by(admin: &AdminClient, steps: &[Step]) -> Vec<Affected> {
    let removals = steps
        .iter()
        .filter(|it| matches!(it.change, Change::RemoveAlias { .. }));
    let removed: HashSet<String> = removals.clone().map(|it| key(&it.name)).collect();
    let lookups = Vec::from_iter(removals.map(|it| Affected::by_removal(admin, &it.name)));
    let lookups = futures::stream::iter(lookups).buffered(LOOKUPS_AT_ONCE);
    let mut all: Vec<Affected> = lookups.collect().await;
    for affected in &mut all {
        affected.ignore_aliases(|alias| removed.contains(&key(alias)));
    }
    all
}

/// Records that an import lists the aliases, so that a later mirror may remove them.
async fn mark(admin: &AdminClient, aliases: &[String], report: &mut Report) {
    for addresses in aliases.chunks(MARKS_PER_CALL).map(<[String]>::to_vec) {
        if let Err(error) = admin.mark_imported(MarkImportedRequest { addresses }).await {
            let why =
                format!("--mirror spares the aliases until an import lists them again: {error}");
            return match error.code() {
                // The cluster's feature level has no marks yet.
                Some(Code::FailedPrecondition) => report.warn(0, why),
                _ => report.skip(0, why),
            };
        }
    }
}
