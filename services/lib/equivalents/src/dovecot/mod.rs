//! The settings of Dovecot 2.3 and 2.4.
//!
//! Version 2.4 drops a section's name from the settings within it: `ssl_server { cert_file }` is
//! `ssl_server_cert_file`. The table names the settings in the sections of 2.3 in the same way.

mod rules;
mod table;

pub(crate) use table::TABLE;

use crate::advice::Advice;
use crate::read::Setting;
use crate::site::{Given, Site};
use crate::table::Row;

/// The settings that 2.4 prints as a section, with one line for each entry.
pub(crate) const LISTS: [&str; 6] = [
    "auth_mechanisms",
    "mail_plugins",
    "protocols",
    "sieve_extensions",
    "sieve_global_extensions",
    "sieve_plugins",
];
/// Sections that only say where a setting applies.
const FILTERS: [&str; 5] = ["plugin", "protocol", "local", "local_name", "remote"];

fn find(setting: &Setting) -> Option<&'static Row> {
    if setting.is_section {
        return TABLE.exact(&format!("{}{{}}", setting.name));
    }
    let kinds = setting.sections.iter().rev().map(|it| it.kind.as_str());
    let kinds: Vec<&str> = kinds.filter(|it| !FILTERS.contains(it)).collect();
    if let Some(list) = kinds.first().filter(|it| LISTS.contains(it)) {
        return TABLE.exact(list);
    }
    if let Some(whole) = kinds.iter().find_map(|it| TABLE.exact(&format!("{it}/"))) {
        return Some(whole);
    }
    // In 2.3, `quota_rule2` is a second `quota_rule`.
    let name = setting
        .name
        .trim_end_matches(|it: char| it.is_ascii_digit());
    let mut names: Vec<String> = kinds.iter().map(|kind| format!("{kind}_{name}")).collect();
    names.push(match name.strip_prefix("imapsieve_mailbox") {
        Some(rest) => format!(
            "imapsieve_mailbox{}",
            rest.trim_start_matches(|it: char| it.is_ascii_digit())
        ),
        None => name.to_owned(),
    });
    let exact = names.iter().find_map(|it| TABLE.exact(it));
    exact.or_else(|| names.iter().find_map(|it| TABLE.by_pattern(it)))
}

pub(crate) fn advise(site: &Site<'_>, setting: &Setting) -> Vec<Advice> {
    let value = setting.value.clone();
    let given = Given {
        site,
        setting,
        value,
    };
    let advice = find(setting).map_or_else(Advice::unknown, |row| row.advise(&given));
    let is_narrow = setting
        .sections
        .iter()
        .any(|it| it.kind == "local" || it.kind == "remote");
    vec![if is_narrow && !advice.settings.is_empty() {
        advice.narrowed()
    } else {
        advice
    }]
}
