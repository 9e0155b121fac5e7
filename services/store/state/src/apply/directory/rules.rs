//! Mail flow rules, and how they follow the changes of domains.

use bytes::Bytes;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{Done, RefusalKind, RuleList, SetRulesCommand};
use postino_store_db::Family;

use crate::apply::batch::commit::{Commit, Outcome, refuse};
use crate::model::{Flow, Rows, by_subject, decode, rules};

pub(in crate::apply) fn set(commit: &mut Commit<'_>, command: SetRulesCommand) -> Outcome {
    let (domain, list) = (&command.domain, command.list.unwrap_or_default());
    if !domain.is_empty() {
        let target = commit.domain(domain)?.alias_of;
        if !target.is_empty() {
            let why = format!("{domain} is an alias of {target}, whose rules apply to it");
            return Err(refuse(RefusalKind::FailedPrecondition, why));
        }
    }
    let version = rules::of(&commit.rows, commit.space(), domain)?.version;
    // The second case is a repetition of this command.
    if version != command.if_version && version != list.version {
        let why = "the rules were changed at the same time; try again";
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    put(commit, domain, &list);
    Ok(Answer::Done(Done {}))
}

fn put(commit: &mut Commit<'_>, domain: &str, list: &RuleList) {
    let key = rules::key(commit.space(), domain);
    match list.rules.is_empty() {
        true => commit.rows.delete(Family::Directory, key),
        false => commit.put(Family::Directory, key, list),
    }
}

fn has_rules(commit: &Commit<'_>, domain: &str) -> Outcome<bool> {
    let key = rules::key(commit.space(), domain);
    Ok(commit.rows.get(Family::Directory, key)?.is_some())
}

/// Deletes the rules of a domain.
pub(super) fn forget(commit: &mut Commit<'_>, domain: &str) -> Outcome<()> {
    if has_rules(commit, domain)? {
        put(commit, domain, &RuleList::default());
    }
    Ok(())
}

/// Refuses a change after which the rules of another domain apply to this one.
pub(super) fn check_none(commit: &Commit<'_>, domain: &str) -> Outcome<()> {
    if has_rules(commit, domain)? {
        let why = format!("{domain} has rules of its own; remove them first (postino rule remove)");
        return Err(refuse(RefusalKind::FailedPrecondition, why));
    }
    Ok(())
}

/// Moves a renamed domain's rules, and renames its addresses in those of all scopes.
pub(super) fn follow_domain(commit: &mut Commit<'_>, from: &str, to: &str) -> Outcome<()> {
    check_none(commit, to)?;
    super::by_subject::follow(commit)?;
    let (range, mut changed) = (rules::all(commit.space()), Vec::new());
    let (source, wanted) = ((&commit.rows, commit.space()), [from.to_owned()]);
    by_subject::visit(source, &wanted, &range, &mut |_, value| {
        let old: RuleList = decode(Bytes::copy_from_slice(value))?;
        let mut new = old.clone();
        for rule in &mut new.rules {
            if rule.domain == from {
                to.clone_into(&mut rule.domain);
            }
            let follow = |address: &mut String| {
                if let Some((local_part, domain)) = address.rsplit_once('@')
                    && domain == from
                {
                    *address = format!("{local_part}@{to}");
                }
            };
            for address in rule.addresses_mut() {
                follow(&mut address.text);
            }
            if let Some(actions) = &mut rule.actions {
                follow(&mut actions.set_sender);
            }
        }
        if new != old {
            new.version = old.version.wrapping_add(1).max(1);
            changed.push(new);
        }
        Ok(Flow::Continue(()))
    })?;
    for list in changed {
        if let Some(first) = list.rules.first() {
            put(commit, &first.domain, &list);
        }
    }
    forget(commit, from)
}
