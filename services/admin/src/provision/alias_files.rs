//! Joins the alias files of one command into one table. As in Postfix, the first entry for a name applies.

use std::collections::{BTreeSet, HashSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use postino_roster::{AliasEntry, AliasFile, alias_address, check_line_end};
use postino_types::Domain;

use super::change::Step;
use super::inventory::Inventory;
use super::report::Report;
use super::{AliasImportArgs, mirror, unreadable};
use crate::AdminError;

#[derive(Default)]
pub(super) struct AliasFiles {
    /// Lines are numbered through all files.
    pub(super) entries: Vec<AliasEntry>,
    /// The names of the rows that are turned off.
    pub(super) inactive: Vec<String>,
    /// The words of the lines that could not be read.
    pub(super) skipped_names: HashSet<String>,
    /// The lines of the entries that come from CSV.
    csv_lines: HashSet<u64>,
    /// Each file without inactive rows, with all its lines and those of its entries.
    parts: Vec<(PathBuf, RangeInclusive<u64>, Vec<u64>)>,
    lines: u64,
}

impl AliasFiles {
    pub(super) fn read(
        arguments: &AliasImportArgs,
        report: &mut Report,
    ) -> Result<Self, AdminError> {
        let (paths, mut files) = (&arguments.files, Self::default());
        for path in paths {
            let bytes = super::read_as(path, arguments.encoding)?;
            let file = postino_roster::read_aliases(&bytes, &arguments.columns);
            let file = file.map_err(|problem| unreadable(path, &problem))?;
            if arguments.mirror
                && !arguments.yes
                && let Some(problem) = check_line_end(&bytes).err().or(file.context.doubt.clone())
            {
                return Err(mirror::refusal(path, &problem));
            }
            if paths.len() > 1 {
                report.files.push((path.display().to_string(), files.lines));
            }
            let (first, has_inactive) = (files.lines + 1, !file.context.inactive.is_empty());
            let lines = Vec::from_iter(file.entries.iter().map(|it| it.line + files.lines));
            files.add(file, report);
            if !has_inactive {
                files.parts.push((path.clone(), first..=files.lines, lines));
            }
        }
        Ok(files)
    }

    pub(super) fn add(&mut self, mut file: AliasFile, report: &mut Report) {
        for problem in file
            .notes
            .skipped
            .iter_mut()
            .chain(&mut file.notes.warnings)
        {
            problem.line += self.lines;
        }
        report.add_notes(&file.notes);
        for mut entry in file.entries {
            entry.line += self.lines;
            if file.context.is_csv {
                self.csv_lines.insert(entry.line);
            }
            self.entries.push(entry);
        }
        self.inactive.extend(file.context.inactive);
        self.skipped_names.extend(file.context.skipped_names);
        self.lines += file.context.lines;
    }

    /// Fails if a file has no entry that the plan uses. It may hold an error message in place of an export.
    pub(super) fn check_used(&self, steps: &[Step], report: &Report) -> Result<(), AdminError> {
        let planned: HashSet<u64> = steps.iter().map(|it| it.line).collect();
        let skipped: HashSet<u64> = report.skipped.iter().map(|it| it.line).collect();
        for (path, all, entries) in &self.parts {
            if entries
                .iter()
                .all(|it| skipped.contains(it) && !planned.contains(it))
            {
                let first = report.skipped.iter().find(|it| all.contains(&it.line));
                let cause =
                    first.map(|it| format!("line {}: {}", it.line + 1 - all.start(), it.reason));
                return Err(mirror::empty(path, cause));
            }
        }
        Ok(())
    }

    /// The domains that the names are, or are in, whether hosted or not.
    pub(super) fn domains(&self, default: Option<&Domain>) -> BTreeSet<String> {
        let names = self.entries.iter().map(|it| &it.name).chain(&self.inactive);
        let mut domains = BTreeSet::new();
        for name in names {
            match alias_address(name) {
                Ok((_, domain)) => domains.extend([domain.to_string()]),
                Err(_) => domains.extend(name.parse::<Domain>().ok().map(|it| it.to_string())),
            }
        }
        domains.extend(default.map(Domain::to_string));
        domains
    }

    /// The domains of the names that are addresses or catch-alls.
    pub(super) fn used_domains(&self) -> HashSet<Domain> {
        let names = self
            .entries
            .iter()
            .filter_map(|it| alias_address(&it.name).ok());
        names.map(|(_, domain)| domain).collect()
    }

    /// In CSV, a domain's name with addresses as targets is its catch-all. The row also declares a new domain.
    pub(super) fn find_catch_alls(&mut self, inventory: &Inventory) {
        let used = self.used_domains();
        for mut entry in std::mem::take(&mut self.entries) {
            let has_addresses =
                !entry.targets.is_empty() && entry.targets.iter().all(|it| it.contains('@'));
            if has_addresses
                && self.csv_lines.contains(&entry.line)
                && let Ok(domain) = entry.name.parse::<Domain>()
                && (inventory.hosts(&domain) || used.contains(&domain))
            {
                if !inventory.hosts(&domain) {
                    self.entries.push(entry.clone());
                }
                entry.name = format!("@{domain}");
            }
            self.entries.push(entry);
        }
    }
}
