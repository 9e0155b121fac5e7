//! Evaluates tests.

use std::borrow::Cow;

use super::{Result, Run};
use crate::budget::{OPERATION, STORED_BYTE};
use crate::matching::{Captures, Comparison, Pattern};
use crate::outcome::key;
use crate::program::{Compare, DuplicateTest, Keys, Scope, Test, UniqueId, Values};
use crate::template::Template;
use crate::{Duplicate, value};

/// Steps for a question to the account, which may read a database.
pub(super) const LOOKUP: usize = 10_000;
/// Steps for compiling a state of a regular expression and allocating its match slots.
const REGEX_STATE: usize = 4096;

impl Run<'_, '_> {
    pub(super) fn test(&mut self, test: &Test) -> Result<bool> {
        self.budget.spend(OPERATION)?;
        match test {
            Test::Constant(result) => Ok(*result),
            Test::Not(test) => Ok(!self.test(test)?),
            Test::AllOf(tests) => all(tests, |test| self.test(test)),
            Test::AnyOf(tests) => Ok(!all(tests, |test| Ok(!self.test(test)?))?),
            Test::Exists(names, scope) => self.exists(names, *scope),
            Test::ValidNotifyMethod(uris) => all(uris, |uri| Ok(self.mailto(uri)?.is_ok())),
            Test::SizeOver(limit) => Ok(self.actions.size > *limit),
            Test::SizeUnder(limit) => Ok(self.actions.size < *limit),
            Test::MailboxExists(names) => all(names, |name| Ok(self.mailbox(name)?.is_some())),
            Test::SpecialUseExists {
                mailbox,
                attributes,
            } => self.special_use_exists(mailbox.as_ref(), attributes),
            Test::Duplicate(test) => self.duplicate(test),
            Test::Compare(test) if !self.is_answerable(&test.values)? => Ok(false),
            Test::Compare(test) => self.compare_with(test, |run, to| run.offer(&test.values, to)),
        }
    }

    /// Whether one header has all the fields (RFC 5703 section 4.3).
    fn exists(&self, names: &[Template], scope: Scope) -> Result<bool> {
        for header in self.headers(scope)? {
            let has = |name: &Template| {
                let name = self.expand(name)?;
                Ok(header.named(&name, self.budget)?.next().is_some())
            };
            if all(names, has)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The name of the mailbox, if it exists.
    fn mailbox(&self, name: &Template) -> Result<Option<String>> {
        let name = self.expand(name)?;
        let Ok(name) = value::mailbox(&name) else {
            return Ok(None);
        };
        self.existing_mailbox(name)
    }

    /// RFC 8579 section 3.
    fn special_use_exists(&self, name: Option<&Template>, attributes: &[Template]) -> Result<bool> {
        let mailbox = match name.map(|name| self.mailbox(name)).transpose()? {
            Some(None) => return Ok(false),
            mailbox => mailbox.flatten(),
        };
        all(attributes, |attribute| {
            self.budget.spend(LOOKUP)?;
            let attribute = self.expand(attribute)?;
            let account = self.environment.account;
            Ok(account.has_special_use(mailbox.as_deref(), value::special_use(&attribute)?))
        })
    }

    /// RFC 7352 section 3. All tests of a run see the records from before the run.
    fn duplicate(&mut self, test: &DuplicateTest) -> Result<bool> {
        if test.seconds == 0 {
            return Ok(false);
        }
        let id = match &test.id {
            UniqueId::Value(id) => self.expand(id)?,
            UniqueId::Header(name) => {
                let name = self.expand(name)?;
                let field = self.actions.header.named(&name, self.budget)?.next();
                match field.map(|field| field.text(self.budget)).transpose()? {
                    None | Some("") => return Ok(false),
                    Some(id) => Cow::Borrowed(id),
                }
            }
        };
        self.budget.spend(LOOKUP + id.len())?;
        let handle = self.expand_optional(test.handle.as_ref())?;
        let key = key(&["duplicate", &handle.unwrap_or_default(), &id]);
        let duplicates = &mut self.actions.duplicates;
        let known = duplicates.iter().position(|known| known.key == key);
        if known.is_none() {
            if duplicates.len() - self.actions.inherited_duplicates >= self.limits.duplicates {
                return Err(format!("more than {} duplicate IDs", self.limits.duplicates).into());
            }
            duplicates.push(Duplicate {
                key,
                seen: self.environment.account.is_duplicate(&key),
                record_seconds: None,
            });
        }
        let index = known.unwrap_or(duplicates.len() - 1);
        let duplicate = &mut duplicates[index];
        if test.last || !duplicate.seen {
            duplicate.record_seconds = duplicate.record_seconds.max(Some(test.seconds));
        }
        Ok(duplicate.seen)
    }

    /// Compares the test's keys with the values that `offer` supplies.
    pub(super) fn compare_with(
        &mut self,
        test: &Compare,
        offer: impl FnOnce(&Self, &mut Comparison<'_>) -> Result<()>,
    ) -> Result<bool> {
        let expanded;
        let keys = match &test.keys {
            Keys::Constant(keys) => keys,
            Keys::Variable(templates) => {
                expanded = self.patterns(test, templates)?;
                &expanded
            }
        };
        // RFC 5173 section 6: body tests set no match variables.
        let wanted = self.frame.source.script.captures && !matches!(test.values, Values::Body(_));
        let mut captures = Captures::new();
        let slot = wanted.then_some(&mut captures);
        let mut comparison = Comparison::new(test.method, keys, self.budget, slot);
        offer(self, &mut comparison)?;
        let matched = comparison.finish()?;
        if !captures.is_empty() {
            captures.iter_mut().for_each(|value| self.truncate(value));
            self.frame.captures = captures;
        }
        Ok(matched)
    }

    fn patterns(&self, test: &Compare, templates: &[Template]) -> Result<Vec<Pattern>> {
        let mut patterns = Vec::new();
        for template in templates {
            let text = self.expand(template)?;
            self.budget.spend_each(text.len(), 4 * STORED_BYTE)?;
            for key in test.values.keys_in(&text, test.method) {
                let pattern = Pattern::new(key, test.method)?;
                self.budget.spend_each(pattern.states(), REGEX_STATE)?;
                patterns.push(pattern);
            }
        }
        Ok(patterns)
    }
}

/// Stops at the first item that fails.
fn all<T>(items: &[T], mut holds: impl FnMut(&T) -> Result<bool>) -> Result<bool> {
    for item in items {
        if !holds(item)? {
            return Ok(false);
        }
    }
    Ok(true)
}
