//! Joins the alias files of one command into one table.

use std::collections::{BTreeSet, HashSet};

use postino_roster::{AliasEntry, AliasFile, alias_address};
use postino_types::Domain;

use super::duplicates::Origins;
use super::used_domains;
use crate::{Inventory, Report};

/// The entries of one command's alias files.
#[derive(Debug, Default)]
pub struct AliasTable {
    pub(super) default_domain: Option<Domain>,
    /// Lines are numbered through all files.
    pub(super) entries: Vec<AliasEntry>,
    /// The names of the rows that are turned off.
    pub(super) inactive: Vec<String>,
    /// The words of the lines that could not be read.
    pub(super) skipped_names: HashSet<String>,
    pub(super) origins: Origins,
    /// The lines of the entries that come from CSV.
    csv_lines: HashSet<u64>,
    lines: u64,
}

impl AliasTable {
    /// An empty table. `default_domain` is that of names without one, and of addresses at localhost.
    pub fn new(default_domain: Option<Domain>) -> Self {
        Self {
            default_domain,
            ..Self::default()
        }
    }

    /// The number of lines in the files so far.
    pub fn lines(&self) -> u64 {
        self.lines
    }

    /// Appends a file, and puts its problems into the report.
    pub fn add(&mut self, mut file: AliasFile, report: &mut Report) {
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
        let local_lines = file.context.local_lines.iter().map(|it| it + self.lines);
        self.origins.local_lines.extend(local_lines);
        self.lines += file.context.lines;
        self.origins.file_ends.push(self.lines);
    }

    /// The domains that the names are, or are in, whether hosted or not.
    pub fn domains(&self) -> BTreeSet<String> {
        let names = self.entries.iter().map(|it| &it.name).chain(&self.inactive);
        let mut domains = BTreeSet::new();
        for name in names {
            match alias_address(name) {
                Ok((_, domain)) => domains.extend([domain.to_string()]),
                Err(_) => domains.extend(name.parse::<Domain>().ok().map(|it| it.to_string())),
            }
        }
        domains.extend(self.default_domain.iter().map(Domain::to_string));
        domains
    }

    /// In CSV, a domain's name with addresses as targets is its catch-all. The row also declares a new domain.
    /// The inventory must have [`Self::domains`].
    pub fn find_catch_alls(&mut self, inventory: &Inventory) {
        let used = used_domains(&self.entries);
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
