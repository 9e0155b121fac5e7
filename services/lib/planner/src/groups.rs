//! The groups of a file. All are created before any gets members, so they can nest in any order.

use std::collections::{BTreeSet, HashMap, HashSet};

use postino_proto::admin::v1::{ChangeGroupRequest, GetGroupResponse};
use postino_proto::groups::MAX_NAMED_SENDERS;
use postino_types::EmailAddress;

use crate::inventory::same_targets;
use crate::{
    Change, Existing, Found, HOPS, Kind, Outcome, Planner, Refusal, Report, Step, Wanted,
    first_few, key,
};

impl Planner {
    /// Adds a group, or sets its display name. `old` is empty for a new group.
    pub fn group(
        &mut self,
        line: u64,
        address: &str,
        name: Option<String>,
        old: &GetGroupResponse,
    ) -> Result<Step, Refusal> {
        let mut wanted = Wanted::new(parse(address)?, Kind::Group);
        wanted.name = name;
        let found = old.group.as_ref().map_or(Found::Nothing, |old| {
            Found::Existing(Existing {
                address: old.address.clone(),
                kind: Kind::Group,
                name: old.name.clone(),
                ..Existing::default()
            })
        });
        let decision = self.decide(&wanted, &found)?;
        let mut subject = format!("group {}", wanted.address);
        subject.extend(wanted.name.iter().map(|it| format!(" ({it})")));
        Ok(Step {
            line,
            name: wanted.address.to_string(),
            change: Change::Group(wanted.name),
            outcome: match found {
                Found::Existing(_) => Outcome::changed_if(decision.name.is_some()),
                _ => Outcome::Added,
            },
            subject,
        })
    }
}

fn parse(text: &str) -> Result<EmailAddress, String> {
    text.parse().map_err(|error| format!("{text}: {error}"))
}

/// Plans members and senders, in the directory as it will be after the file's other steps.
#[derive(Debug)]
pub struct Memberships<'a> {
    planner: &'a Planner,
    /// The file's aliases.
    aliases: HashMap<String, Vec<String>>,
    /// The domains that have mailboxes on another server.
    split: HashSet<String>,
}

impl<'a> Memberships<'a> {
    /// `steps` are those of all other entries.
    pub fn new(planner: &'a Planner, steps: &[Step]) -> Self {
        let (mut aliases, mut split) = (HashMap::new(), planner.inventory.split.clone());
        for step in steps {
            match &step.change {
                Change::Alias(targets) => {
                    aliases.insert(key(&step.name), targets.clone());
                }
                Change::Split | Change::SendOnly => {
                    split.insert(step.name.clone());
                }
                _ => {}
            }
        }
        Self {
            planner,
            aliases,
            split,
        }
    }

    /// The key under which the store lists the account or group at an address. A rename leaves an alias.
    fn holder(&self, address: &str) -> Option<String> {
        let Planner {
            inventory,
            declared,
            ..
        } = self.planner;
        let mut name = key(address);
        for _ in 0..HOPS {
            let targets = self.aliases.get(&name).or(inventory.aliases.get(&name));
            let exists = declared.contains(&name) || inventory.has(&name);
            name = match targets.map(Vec::as_slice) {
                Some([target]) => key(target),
                Some(_) => return None,
                None if exists => return Some(name),
                None => {
                    let (local, domain) = name.rsplit_once('@')?;
                    format!("{local}@{}", inventory.domain_aliases.get(domain)?)
                }
            };
        }
        None
    }

    /// Sets the members and the senders that the entry declares. `old` has all the group's members.
    pub fn plan(
        &self,
        (line, address): (u64, &str),
        (members, senders): (Option<&[String]>, Option<&[String]>),
        old: &GetGroupResponse,
        report: &mut Report,
    ) -> Result<Option<Step>, String> {
        if members.is_none() && senders.is_none() {
            return Ok(None);
        }
        let name = key(address);
        let mut request = ChangeGroupRequest {
            address: name.clone(),
            ..ChangeGroupRequest::default()
        };
        if let Some(members) = members {
            for why in self.members(members, old, &mut request)? {
                report.warn(line, why);
            }
        }
        if let Some(declared) = senders {
            let removed = &self.planner.inventory.removed;
            let (gone, left): (Vec<String>, Vec<String>) = declared
                .iter()
                .cloned()
                .partition(|it| removed.contains(&key(it)) && self.holder(it).is_none());
            for sender in &gone {
                report.warn(line, format!("sender {sender}: it was removed"));
            }
            // A group whose last sender was removed keeps its policy.
            let senders = match left.is_empty() && !gone.is_empty() && old.group.is_some() {
                true => Vec::new(),
                false => self.senders(&left)?,
            };
            if old
                .group
                .as_ref()
                .is_none_or(|it| !same_targets(&it.senders, &senders))
            {
                request.senders = senders;
            }
        }
        let (mut subject, mut outcome) = (format!("members of {name}"), Outcome::Unchanged);
        for (label, list) in [
            ("add", &request.add),
            ("remove", &request.remove),
            ("senders", &request.senders),
        ] {
            if !list.is_empty() {
                subject += &format!("; {label} {}", first_few(list));
                outcome = Outcome::Changed;
            }
        }
        Ok(Some(Step {
            line,
            name,
            change: Change::Membership(request),
            outcome,
            subject,
        }))
    }

    /// Fills in the members to add and to remove. Returns a warning for each one that is left out.
    fn members(
        &self,
        members: &[String],
        old: &GetGroupResponse,
        request: &mut ChangeGroupRequest,
    ) -> Result<Vec<String>, String> {
        let listed = || old.members.iter().map(|it| &it.address);
        let present: HashSet<String> = listed().map(|it| key(it)).collect();
        let gone: HashSet<String> = old.gone.iter().map(|it| key(it)).collect();
        let (mut wanted, mut warnings) = (HashSet::new(), Vec::new());
        for text in members {
            let address = parse(text)?;
            let (name, domain) = (address.folded(), address.domain());
            if gone.contains(&name) && !self.planner.declared.contains(&name) {
                warnings.push(format!(
                    "member {address}: it was removed, and gets no mail; postino group member add sets it again"
                ));
                continue;
            }
            let is_outside =
                !self.planner.hosts(domain.as_str()) || self.split.contains(domain.as_str());
            let member = match self.holder(text) {
                _ if present.contains(&name) => name,
                Some(holder) if holder == request.address => {
                    return Err(format!("{holder} cannot be its own member"));
                }
                Some(holder) => holder,
                None if is_outside => address.to_string(),
                None => {
                    warnings.push(format!("member {address}: no such account or group"));
                    continue;
                }
            };
            if wanted.insert(key(&member)) && !present.contains(&key(&member)) {
                request.add.push(member);
            }
        }
        request.remove = listed()
            .filter(|it| !wanted.contains(&key(it)))
            .cloned()
            .collect();
        Ok(warnings)
    }

    /// The store checks the same, but only after other steps have run.
    fn senders(&self, senders: &[String]) -> Result<Vec<String>, String> {
        let mut all = BTreeSet::new();
        for text in senders {
            all.insert(match text.as_str() {
                "members" => text.clone(),
                "anyone" | "internal" if senders.len() == 1 => text.clone(),
                _ if text.contains('@') => {
                    let unknown = || format!("sender {text}: no such account or group");
                    self.holder(text).ok_or_else(unknown)?
                }
                _ => return Err(senders_rule()),
            });
        }
        let named = all.iter().filter(|it| it.contains('@')).count();
        match all.is_empty() || named > MAX_NAMED_SENDERS {
            true => Err(senders_rule()),
            false => Ok(all.into_iter().collect()),
        }
    }
}

fn senders_rule() -> String {
    format!(
        "senders are anyone, internal, members, or up to {MAX_NAMED_SENDERS} addresses; only members can be combined with addresses"
    )
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::ListedMember;

    use super::*;
    use crate::{Inventory, Source};

    /// The report for a group with the member ann, who was once called old, and the gone member cy.
    /// `keys` is `members` or `senders`, followed by the list.
    fn plan(keys: &str) -> Result<(String, usize), String> {
        let mut inventory = Inventory::with_accounts(&["ann", "ben", "cy"]);
        let (ann, team) = ("ann@example.org".to_owned(), "team@example.org".to_owned());
        inventory
            .aliases
            .insert("old@example.org".into(), vec![ann.clone()]);
        inventory.removed.insert("kim@example.org".into());
        let mut planner = Planner::new(Source::Manifest, inventory);
        planner.declare(&team).unwrap();
        let old = GetGroupResponse {
            members: vec![ListedMember {
                address: ann,
                ..ListedMember::default()
            }],
            gone: vec!["cy@example.org".into()],
            ..GetGroupResponse::default()
        };
        let whole = |it: &str| it.to_owned() + if it.ends_with('@') { "example.org" } else { "" };
        let list = Vec::from_iter(keys.split(' ').skip(1).map(whole));
        let declared = |name: &str| keys.starts_with(name).then_some(&list[..]);
        let (lists, mut report) = (
            (declared("members"), declared("senders")),
            Report::new("entries", true),
        );
        let step = Memberships::new(&planner, &[]).plan((1, &team), lists, &old, &mut report)?;
        let subject = step.map(|it| it.subject).unwrap_or_default();
        let changes = subject
            .replace("example.org", "")
            .replace("members of team@", "");
        Ok((changes, report.warnings.len()))
    }

    #[test]
    fn a_group_gets_exactly_its_declared_members() {
        for (keys, changes, warnings) in [
            ("", "", 0),
            ("members Ann@", "", 0),
            ("members old@", "", 0),
            ("members ann@ cy@ typo@", "", 2),
            ("senders ann@ kim@", "; senders ann@", 1),
            ("members", "; remove ann@", 0),
            (
                "members ben@ BEN@ X@far.test",
                "; add X@far.test, ben@; remove ann@",
                0,
            ),
            ("senders members old@", "; senders ann@, members", 0),
        ] {
            assert_eq!(plan(keys), Ok((changes.to_owned(), warnings)), "{keys}");
        }
        for keys in [
            "members team@",
            "members ann",
            "senders",
            "senders typo@",
            "senders anyone ann@",
        ] {
            assert!(plan(keys).is_err(), "{keys}");
        }
    }
}
