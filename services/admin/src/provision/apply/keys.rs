//! The DKIM keys of a file.

use std::collections::HashSet;

use postino_client::AdminClient;
use postino_dkim::{Selector, SigningKey};
use postino_planner::{Change, Outcome, Refusal, Report, Step};
use postino_proto::admin::v1::{
    DkimKeyList, ImportDkimKeyRequest, ListDkimKeysRequest, PublicDkimKey,
};
use postino_proto::store::v1::DkimKeyState::{Active, Pending};
use postino_types::Domain;

use super::Plan;
use crate::AdminError;
use crate::domain::dkim;
use crate::provision::manifest::DkimKey;

/// A declared key that has been read.
struct Key {
    algorithm: &'static str,
    record: String,
    request: ImportDkimKeyRequest,
}

impl Plan<'_> {
    /// A retired key, which may have leaked, gets a warning and no step.
    pub(super) async fn dkim_key(&mut self, entry: &DkimKey) -> Result<(), AdminError> {
        let line = self.line(&entry.domain);
        let key = match self.read_key(entry) {
            Ok(key) => key,
            Err(refusal) => {
                self.push(line, Err(refusal));
                return Ok(());
            }
        };
        let domain = key.request.domain.clone();
        let stored = match self.planner.inventory.domains.contains(&domain) {
            true => self.admin.list_keys(ListDkimKeysRequest { domain }).await?,
            false => DkimKeyList::default(),
        };
        let is_stored = stored.keys.iter().any(|it| it.record == key.record);
        if !is_stored && stored.retired.contains(&key.record) {
            let (selector, name) = (&key.request.selector, &key.request.domain);
            let why = format!(
                "DKIM key {selector} of {name} was retired; remove it from the file, or bring it back with postino domain dkim import"
            );
            self.report.warn(line, why);
            return Ok(());
        }
        self.push(line, key.step(line, &stored.keys).map_err(Refusal::from));
        Ok(())
    }

    /// Errors do not quote `key_file`, which may be the key itself by mistake.
    fn read_key(&mut self, entry: &DkimKey) -> Result<Key, Refusal> {
        let domain = entry.domain.get_ref().parse::<Domain>();
        let domain = domain.map_err(|error| format!("domain: {error}"))?;
        self.planner.require_domain(domain.as_str())?;
        let selector = entry.selector.parse::<Selector>();
        let selector = selector.map_err(|error| error.to_string())?;
        let name = selector.record_name(domain.as_str());
        self.planner.declare(&name)?;
        let invalid = |why: &dyn std::fmt::Display| format!("key_file of {name}: {why}");
        let path = self.directory.join(&entry.key_file);
        let file = postino_command::input::bytes(&path, dkim::FILE_LIMIT);
        let file = file.map_err(|error| invalid(&error))?;
        let key = SigningKey::from_file(&file).map_err(|error| invalid(&error))?;
        let algorithm = key.algorithm().as_str();
        self.planner
            .declare(&format!("the {algorithm} key of {domain}"))?;
        Ok(Key {
            algorithm,
            record: key.record().map_err(|error| invalid(&error))?,
            request: ImportDkimKeyRequest {
                domain: domain.to_string(),
                selector: selector.to_string(),
                key_file: file.into(),
                when_published: false,
            },
        })
    }
}

impl Key {
    /// A key replaces another only once DNS has it.
    fn step(mut self, line: u64, stored: &[PublicDkimKey]) -> Result<Step, String> {
        let (selector, name) = (&self.request.selector, self.request.domain.clone());
        let subject = format!("DKIM key {selector} of {name}");
        let rival = |state| {
            let mut keys = stored.iter();
            keys.find(|it| it.algorithm == self.algorithm && it.state() == state)
        };
        let old = stored.iter().find(|it| it.selector == *selector);
        let (outcome, state) = match (old, rival(Active), rival(Pending)) {
            (Some(old), ..) if old.record == self.record => (Outcome::Unchanged, old.state()),
            (Some(_), ..) => {
                return Err(format!(
                    "the stored {subject} is another key; give a new key a new selector"
                ));
            }
            (None, Some(_), Some(pending)) => {
                return Err(format!(
                    "the key {} of {name} is pending; postino domain dkim retire removes it",
                    pending.selector
                ));
            }
            (None, Some(_), None) => (Outcome::Added, Pending),
            (None, None, _) => (Outcome::Added, Active),
        };
        self.request.when_published = state == Pending;
        let remark = match state {
            Active => "",
            Pending => ", which signs once DNS has its record",
            _ => ", which was replaced; remove it from the file",
        };
        Ok(Step {
            line,
            name,
            change: Change::ImportKey(self.request),
            outcome,
            subject: subject + remark,
        })
    }
}

/// Gives a key to each domain that the steps add without one. An existing domain may be unsigned on purpose,
/// or after an interrupted run, so it gets a warning.
pub(super) async fn generated(
    admin: &AdminClient,
    steps: &[Step],
    report: &mut Report,
) -> Vec<Step> {
    let imports = steps
        .iter()
        .filter(|it| matches!(it.change, Change::ImportKey(_)));
    let signed: HashSet<&String> = imports.map(|it| &it.name).collect();
    let domains = steps
        .iter()
        .filter(|it| matches!(it.change, Change::Domain));
    let mut generated = Vec::new();
    for domain in domains.filter(|it| !signed.contains(&it.name)) {
        let (line, name) = (domain.line, &domain.name);
        if domain.outcome == Outcome::Added {
            generated.push(Step {
                line,
                name: name.clone(),
                change: Change::GenerateKey,
                outcome: Outcome::Added,
                subject: format!("a generated DKIM key of {name}"),
            });
        } else if dkim::list(admin, name).await.is_ok_and(|it| it.is_empty()) {
            let why = format!("{name} has no DKIM key; run postino domain dkim generate {name}");
            report.warn(line, why);
        }
    }
    generated
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::DkimKeyState::{self, Replaced};

    use super::*;

    #[test]
    fn a_declared_key_never_displaces_another_before_it_is_published() {
        let plan = |stored: &[(&str, &str, DkimKeyState)]| {
            let stored = stored
                .iter()
                .map(|&(selector, record, state)| PublicDkimKey {
                    selector: selector.into(),
                    algorithm: "rsa".into(),
                    record: record.into(),
                    state: state.into(),
                    ..PublicDkimKey::default()
                });
            let key = Key {
                algorithm: "rsa",
                record: "A".into(),
                request: ImportDkimKeyRequest {
                    selector: "a".into(),
                    ..ImportDkimKeyRequest::default()
                },
            };
            let step = key.step(1, &Vec::from_iter(stored)).ok()?;
            let waits = matches!(&step.change, Change::ImportKey(it) if it.when_published);
            Some((step.outcome, waits))
        };
        let (other, unchanged) = (("b", "B", Active), Some((Outcome::Unchanged, false)));
        assert_eq!(plan(&[]), Some((Outcome::Added, false)));
        assert_eq!(plan(&[other]), Some((Outcome::Added, true)));
        assert_eq!(plan(&[("a", "A", Active)]), unchanged);
        assert_eq!(plan(&[("a", "A", Replaced), other]), unchanged);
        assert_eq!(plan(&[("a", "B", Active)]), None);
        assert_eq!(plan(&[other, ("c", "C", Pending)]), None);
    }
}
