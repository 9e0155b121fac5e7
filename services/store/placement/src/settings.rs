//! Finds the settings whose readers have different values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use postino_proto::cluster::v1::{NodeOverview, SettingDifference, SettingDigests, SettingReaders};
use postino_types::NodeId;

use super::reports::Heard;

/// The most paths and settings of a report, and their bytes. A process that changes every setting fits.
const MAX_SETTINGS: usize = 600;
const MAX_BYTES: usize = 16 * 1024;
/// The most differences in an overview, groups in a difference, and names in a group.
const MAX_DIFFERENCES: usize = 20;
const MAX_GROUPS: usize = 5;
const MAX_NAMES: usize = 5;

/// A process with its settings.
#[derive(Clone)]
pub(super) struct Reader {
    name: String,
    version: String,
    values: Arc<Values>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Values {
    read: BTreeSet<String>,
    changed: BTreeMap<String, u64>,
}

impl Reader {
    /// `None` if the report has no settings, or exceeds the limits.
    pub(super) fn new(name: String, version: &str, report: Option<SettingDigests>) -> Option<Self> {
        let SettingDigests { read, changed } = report?;
        let names = read.iter().chain(changed.iter().map(|it| &it.setting));
        let bytes: usize = names.map(String::len).sum();
        let fits = bytes <= MAX_BYTES && read.len() + changed.len() <= MAX_SETTINGS;
        fits.then(|| Self {
            name,
            version: version.to_owned(),
            values: Arc::new(Values {
                read: read.into_iter().collect(),
                changed: changed
                    .into_iter()
                    .map(|it| (it.setting, it.digest))
                    .collect(),
            }),
        })
    }
}

impl Values {
    fn reads(&self, setting: &str) -> bool {
        let mut sections = setting.match_indices('.').map(|(at, _)| &setting[..at]);
        self.read.contains(setting) || sections.any(|section| self.read.contains(section))
    }
}

/// The stores that are alive and have reported their settings.
pub(super) fn stores(nodes: &[NodeOverview], heard: &Heard) -> Vec<Reader> {
    let reader = |node: &NodeOverview| {
        let report = heard.nodes.get(&NodeId::new(node.node))?;
        let name = format!("{} (node {})", node.name, node.node);
        Reader::new(name, &report.version, report.settings.clone())
    };
    nodes
        .iter()
        .filter(|it| it.alive)
        .filter_map(reader)
        .collect()
}

/// The names of the processes that have equal reports. A tier is usually one entry.
type Variants<'a> = BTreeMap<&'a Values, Vec<&'a str>>;
/// For each value of a setting: the number of its readers, and their first names.
type Groups<'a> = Vec<(usize, Vec<&'a str>)>;

/// Compares only processes of one version, since versions differ in their settings and defaults.
pub(super) fn differences(readers: &[Reader]) -> Vec<SettingDifference> {
    let mut versions: BTreeMap<&str, Variants<'_>> = BTreeMap::new();
    for reader in readers {
        let variants = versions.entry(&reader.version).or_default();
        variants
            .entry(&reader.values)
            .or_default()
            .push(&reader.name);
    }
    let mut found: BTreeMap<Groups<'_>, Vec<String>> = BTreeMap::new();
    for variants in versions.values() {
        let changed: BTreeSet<_> = variants.keys().flat_map(|it| it.changed.keys()).collect();
        for setting in changed.into_iter().take(MAX_SETTINGS) {
            let groups = groups(variants, setting);
            if groups.len() > 1 {
                found.entry(groups).or_default().push(setting.clone());
            }
        }
    }
    let group = |(count, names): (usize, Vec<&str>)| SettingReaders {
        names: names.into_iter().map(str::to_owned).collect(),
        count: u32::try_from(count).unwrap_or(u32::MAX),
    };
    let listed = found.into_iter().take(MAX_DIFFERENCES);
    let listed = listed.map(|(groups, settings)| SettingDifference {
        settings,
        groups: groups.into_iter().map(group).collect(),
    });
    listed.collect()
}

/// The readers of a setting by its value, the smallest group first.
fn groups<'a>(variants: &Variants<'a>, setting: &str) -> Groups<'a> {
    let mut by_value: BTreeMap<Option<&u64>, BTreeSet<&'a str>> = BTreeMap::new();
    for (values, names) in variants.iter().filter(|(it, _)| it.reads(setting)) {
        let digest = values.changed.get(setting);
        by_value.entry(digest).or_default().extend(names);
    }
    let first =
        |names: BTreeSet<&'a str>| (names.len(), names.into_iter().take(MAX_NAMES).collect());
    let mut groups: Groups<'a> = by_value.into_values().map(first).collect();
    groups.sort_unstable();
    groups.truncate(MAX_GROUPS);
    groups
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::SettingDigest;

    use super::*;

    /// From "NAME VERSION PATH... SETTING=DIGEST...".
    fn reader(line: &str) -> Option<Reader> {
        let words = Vec::from_iter(line.split(' '));
        let mut report = SettingDigests::default();
        for word in &words[2..] {
            match word.split_once('=') {
                None => report.read.push((*word).to_owned()),
                Some((setting, digest)) => report.changed.push(SettingDigest {
                    setting: setting.to_owned(),
                    digest: digest.parse().unwrap(),
                }),
            }
        }
        Reader::new(words[0].to_owned(), words[1], Some(report))
    }

    #[test]
    fn only_readers_of_one_version_are_compared() {
        for (processes, expected) in [
            ("a 5 s s.x=1; b 5 s s.x=1", ""),
            ("a 5 s s.x=1; b 6 s s.x=2", ""),
            ("a 5 st st.x=1; b 5 s st.y", ""),
            ("a 5 s s.x=1; b 5 s.x", "s.x: a | b"),
            ("a 5 s; b 5 s t; c 5 s s.x=1 s.y.z=1", "s.x s.y.z: c | a b"),
            ("a 5 s s.x=1; b 5 s s.x=2; c 5 s", "s.x: a | b | c"),
        ] {
            let readers = Vec::from_iter(processes.split("; ").filter_map(reader));
            let found = differences(&readers).into_iter().map(|it| {
                let groups = Vec::from_iter(it.groups.iter().map(|group| group.names.join(" ")));
                format!("{}: {}", it.settings.join(" "), groups.join(" | "))
            });
            assert_eq!(String::from_iter(found), expected, "{processes}");
        }
    }

    #[test]
    fn reports_and_differences_of_settings_are_bounded() {
        assert!(reader(&format!("a 5 {}", "s".repeat(MAX_BYTES + 1))).is_none());
        assert!(reader(&format!("a 5{}", " s".repeat(MAX_SETTINGS + 1))).is_none());
        let readers = (0..50).filter_map(|n| reader(&format!("p{n} 5 s s.all={n} s.k{n}=1")));
        let found = differences(&Vec::from_iter(readers));
        assert_eq!(found.len(), MAX_DIFFERENCES);
        assert_eq!(found[0].groups.len(), MAX_GROUPS);
        let others = &found[1].groups[1];
        assert_eq!((others.count, others.names.len()), (49, MAX_NAMES));
    }
}
