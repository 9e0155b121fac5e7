//! The mail flow rules of `postino apply`.

use std::collections::{BTreeMap, HashSet};
use std::path::Path;

use postino_client::{AdminClient, CallError, DIRECTORY_MEMORY};
use postino_planner::{Outcome, Report, key};
use postino_proto::admin::v1::PutRuleRequest;
use postino_proto::mail::v1::{Rule, RuleConditions};
use postino_types::Domain;
use serde::Deserialize;
use toml::{Table, Value};
use tonic::Code;

use crate::rule::options::LISTS;
use crate::rule::{RuleOptions, confirm, newly_stops_all_mail, view};
use crate::{AdminError, pages};

/// The keys of a rule beside its conditions and actions.
#[derive(Deserialize)]
struct Head {
    name: String,
    domain: Option<String>,
    /// Unset: an existing rule stays as it is.
    disabled: Option<bool>,
}

struct Declared {
    line: u64,
    rule: Rule,
    /// Its conditions, actions and state are the stored ones.
    is_stored: bool,
    /// What it does, on one line.
    effect: String,
    needs_confirmation: bool,
}

/// The rules of a file, and the order of the stored ones.
#[derive(Default)]
pub(super) struct Plan {
    declared: Vec<Declared>,
    /// The names of each scope.
    order: BTreeMap<String, Vec<String>>,
}

/// What else the file has.
pub(super) struct Context<'a> {
    pub(super) directory: &'a Path,
    /// The keys of its domains and addresses.
    pub(super) declared: &'a HashSet<String>,
    /// Those that do not exist yet.
    pub(super) added: HashSet<String>,
}

/// The values of a list, which may also be one value. Commas separate values, except in header fields.
fn list(name: &str, given: Value) -> Value {
    let all = match given {
        Value::Array(all) => all,
        text @ Value::String(_) => vec![text],
        other => return other,
    };
    let splits = !matches!(name, "header" | "set_header");
    let mut values = Vec::new();
    for value in all {
        match value {
            // A quoted local part may have a comma.
            Value::String(text) if splits && text.contains(',') && !text.contains('"') => {
                let pieces = text.split(',').map(str::trim).filter(|it| !it.is_empty());
                values.extend(pieces.map(Value::from));
            }
            other => values.push(other),
        }
    }
    Value::Array(values)
}

/// A rule of the file.
#[derive(Debug)]
struct Parsed {
    rule: Rule,
    /// Its state, if that is declared.
    disabled: Option<bool>,
    /// Its empty lists of exceptions and actions.
    ineffective: Vec<&'static str>,
}

fn parse(mut table: Table, directory: &Path) -> Result<Parsed, String> {
    let message = |error: toml::de::Error| error.message().to_owned();
    let head: Head = table.clone().try_into().map_err(message)?;
    for name in ["name", "domain", "disabled"] {
        table.remove(name);
    }
    let mut empty = Vec::new();
    for name in LISTS {
        if let Some(value) = table.get_mut(name) {
            *value = list(name, value.clone());
            empty.extend(value.as_array().is_some_and(Vec::is_empty).then_some(name));
        }
    }
    if let Some(is_set) = table.get("reject").and_then(Value::as_bool) {
        table.remove("reject");
        table.extend(is_set.then(|| ("reject".to_owned(), Value::from(""))));
    }
    let options: RuleOptions = table.try_into().map_err(message)?;
    let mut rule = Rule {
        name: head.name.to_ascii_lowercase(),
        ..Rule::default()
    };
    if let Some(text) = head.domain {
        let domain = text.parse::<Domain>();
        rule.domain = domain.map_err(|it| format!("{text}: {it}"))?.to_string();
    }
    options.set(&mut rule, directory)?;
    let mut ineffective = Vec::new();
    for name in empty {
        match RuleConditions::LISTS.contains(&name) {
            true => rule.conditions.get_or_insert_default().mark_empty(name),
            false => ineffective.push(name),
        }
    }
    Ok(Parsed {
        rule,
        disabled: head.disabled,
        ineffective,
    })
}

/// A file that still names a removed account must not pass its place to the next holder of the address,
/// unless it declares that holder.
fn keep_gone(rule: &mut Rule, old: &Rule, declared: &HashSet<String>) {
    for address in rule.addresses_mut() {
        let name = key(&address.text);
        let gone = old.addresses().find(|it| it.gone && it.text == name);
        if let Some(gone) = gone.filter(|_| !declared.contains(&name)) {
            address.principal = gone.principal;
        }
    }
}

/// The names of a scope after `name` is put behind `previous`, the file's rule before it. The first rule goes
/// before those of `declared`. A rule that is in order stays where it is.
fn ordered(names: &[String], name: &str, previous: Option<&str>, declared: &[&str]) -> Vec<String> {
    let mut names = names.to_vec();
    let find = |wanted: &str| names.iter().position(|it| it == wanted);
    let place = match (find(name), previous.and_then(find)) {
        (Some(own), Some(before)) if own < before => {
            names.remove(own);
            before
        }
        (Some(_), _) => return names,
        (None, Some(before)) => before + 1,
        (None, None) => {
            let first = names.iter().position(|it| declared.contains(&it.as_str()));
            first.unwrap_or(names.len())
        }
    };
    names.insert(place, name.to_owned());
    names
}

impl Plan {
    /// Has the store check each rule. Changes nothing.
    pub(super) async fn new(
        admin: &AdminClient,
        tables: Vec<(u64, Table)>,
        context: Context<'_>,
        report: &mut Report,
    ) -> Result<Self, AdminError> {
        let mut plan = Self::default();
        let (mut stored, mut labels) = (BTreeMap::<String, Rule>::new(), HashSet::new());
        for (line, table) in tables {
            let Parsed {
                mut rule,
                disabled,
                ineffective,
            } = match parse(table, context.directory) {
                Ok(parsed) => parsed,
                Err(why) => {
                    report.reject(line, why);
                    continue;
                }
            };
            if !plan.order.contains_key(&rule.domain) {
                let scope = pages::rules_of(admin, &rule.domain).await?;
                let names = scope.iter().map(|it| it.name.clone());
                plan.order.insert(rule.domain.clone(), names.collect());
                stored.extend(scope.into_iter().map(|it| (it.label(), it)));
            }
            let label = rule.label();
            if !labels.insert(label.clone()) {
                let why = format!("the rule {label} is declared twice");
                report.reject(line, why);
                continue;
            }
            for name in ineffective {
                report.warn(
                    line,
                    format!("rule {label}: {name} is empty, so that key has no effect"),
                );
            }
            let old = stored.get(&label);
            rule.disabled = disabled.unwrap_or(old.is_some_and(|it| it.disabled));
            if let Some(old) = old {
                keep_gone(&mut rule, old, context.declared);
            }
            let request = PutRuleRequest {
                domain: rule.domain.clone(),
                rule: Some(rule.clone()),
                dry_run: true,
                ..PutRuleRequest::default()
            };
            let (is_stored, effect) = match admin.put_rule(request).await {
                Ok(checked) => {
                    let new = checked.rule.unwrap_or_default();
                    let is_declared = |why: &String| {
                        let address = why.split(' ').next().unwrap_or_default();
                        context.declared.contains(address)
                    };
                    let warnings = checked.warnings.into_iter().filter(|it| !is_declared(it));
                    let is_stored = old == Some(&new);
                    for why in warnings.chain(view::gone(&new)) {
                        report.warn(line, why);
                    }
                    // An address that the file is about to create has no id yet.
                    let mut unbound = new.addresses().filter(|it| it.principal == 0);
                    let is_pending = unbound.any(|it| context.added.contains(&it.text));
                    (is_stored && !is_pending, view::summary(&new))
                }
                Err(error) if error.code() == Some(Code::NotFound) && !context.added.is_empty() => {
                    for why in postino_rules::warnings(&rule) {
                        report.warn(line, why);
                    }
                    (false, view::summary(&rule))
                }
                Err(error) if error.is_temporary() => return Err(error.into()),
                Err(error) => {
                    report.reject(line, format!("rule {label}: {error}"));
                    continue;
                }
            };
            plan.declared.push(Declared {
                line,
                needs_confirmation: newly_stops_all_mail(&rule, old),
                rule,
                is_stored,
                effect,
            });
        }
        Ok(plan)
    }

    /// Asks about each rule that would begin to stop all mail.
    pub(super) fn confirm(&self) -> Result<(), AdminError> {
        let mut drastic = self.declared.iter().filter(|it| it.needs_confirmation);
        drastic.try_for_each(|it| confirm(&it.rule))
    }

    /// Stores the rules in the file's order, unless it is a dry run, and records the results.
    pub(super) async fn carry_out(mut self, admin: &AdminClient, report: &mut Report) {
        let (mut previous, mut has_changed) = (BTreeMap::<&str, &str>::new(), false);
        for (done, declared) in self.declared.iter().enumerate() {
            if report.unfinished > 0 {
                report.unfinished += self.declared.len() - done;
                return;
            }
            let Declared { line, rule, .. } = declared;
            let (domain, name) = (rule.domain.as_str(), rule.name.as_str());
            let peers = self.declared.iter().filter(|it| it.rule.domain == domain);
            let peers = Vec::from_iter(peers.map(|it| it.rule.name.as_str()));
            let names = self.order.entry(domain.to_owned()).or_default();
            let new = ordered(names, name, previous.get(domain).copied(), &peers);
            let outcome = match names.contains(&rule.name) {
                false => Outcome::Added,
                true if declared.is_stored && new == *names => Outcome::Unchanged,
                true => Outcome::Changed,
            };
            if !report.dry_run && outcome != Outcome::Unchanged {
                let position = new.iter().zip(1..).find(|(it, _)| *it == name);
                let request = PutRuleRequest {
                    domain: domain.to_owned(),
                    rule: Some(rule.clone()),
                    replace: outcome == Outcome::Changed,
                    position: position.map_or(0, |it| it.1),
                    dry_run: false,
                    no_wait: true,
                };
                if let Err(error) = admin.put_rule(request).await {
                    report.skip(*line, format!("rule {}: {error}", rule.label()));
                    if matches!(error, CallError::Unavailable(_)) {
                        report.unfinished += self.declared.len() - done - 1;
                        return;
                    }
                    continue;
                }
                has_changed = true;
            }
            *names = new;
            previous.insert(domain, name);
            report.record_rule(*line, outcome, &rule.label(), &declared.effect);
        }
        if has_changed {
            tokio::time::sleep(DIRECTORY_MEMORY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declared_rules_take_the_files_order_and_others_stay() {
        for (stored, file, expected) in [
            ("", "a b", "a b"),
            ("x b y", "a b c", "x a b c y"),
            ("b x a", "a b", "x a b"),
            ("c b a", "a b c", "a b c"),
            ("a x b", "a b", "a x b"),
        ] {
            let mut names = Vec::from_iter(stored.split_whitespace().map(str::to_owned));
            let (file, mut previous) = (Vec::from_iter(file.split(' ')), None);
            for name in &file {
                names = ordered(&names, name, previous, &file);
                previous = Some(*name);
            }
            assert_eq!(names.join(" "), expected);
        }
    }

    #[test]
    fn a_list_may_be_one_value_and_an_unknown_key_is_named() {
        let parsed = |text: &str| parse(toml::from_str(text).unwrap(), Path::new(""));
        let Parsed { rule, .. } = parsed("name = 'A'\nattachment = 'exe'\nreject = true").unwrap();
        assert_eq!(rule.name, "a");
        assert_eq!(rule.condition_texts(), [("attachment", "exe".to_owned())]);
        assert_eq!(rule.action_texts(), [("reject", String::new())]);
        let error = parsed("name = 'a'\nfoter = 'x'").unwrap_err();
        assert!(error.contains("foter"), "{error}");
    }

    #[test]
    fn commas_separate_values_and_an_empty_list_stays_a_condition() {
        let parsed = |text: String| parse(toml::from_str(&text).unwrap(), Path::new("")).unwrap();
        let lists = "attachment = 'exe, js,'\nheader = 'Subject: a, b'\nexcept_sender = []";
        let found = parsed(format!("name = 'a'\n{lists}"));
        assert_eq!(found.ineffective, ["except_sender"]);
        let when = found.rule.conditions.unwrap();
        assert_eq!(when.attachments, ["exe", "js"]);
        assert_eq!((when.headers.len(), when.larger_than), (1, 0));
        for name in RuleConditions::LISTS {
            let rule = parsed(format!("name = 'a'\n{name} = []")).rule;
            assert_eq!(rule.condition_texts(), [(name, "(empty)".to_owned())]);
        }
    }
}
