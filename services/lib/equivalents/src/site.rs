//! All settings of the old server, for advice that depends on several. Expands Postfix's variables.

use std::collections::{HashMap, HashSet};

use crate::postfix;
use crate::read::{MAIN, Program, Setting};

/// The most variables that one value expands. This also ends a loop.
const EXPANSIONS: usize = 200;
/// A value stops growing at this many bytes.
const LONGEST: usize = 1 << 16;

pub(crate) struct Site<'a> {
    pub(crate) settings: &'a [Setting],
    /// By scope, and then by name.
    values: HashMap<&'a str, HashMap<&'a str, &'a str>>,
    /// The variables in the values that Postfix's table reads.
    variables: HashSet<&'a str>,
}

/// One setting, as a rule sees it.
pub(crate) struct Given<'a> {
    pub(crate) site: &'a Site<'a>,
    pub(crate) setting: &'a Setting,
    /// With Postfix's variables expanded.
    pub(crate) value: String,
}

impl Given<'_> {
    /// The value of another setting in the same section or service, or in main.cf, or its default. `None` if it is empty.
    pub(crate) fn other(&self, name: &str) -> Option<String> {
        let scope = self.setting.scope.as_str();
        let value = match self.setting.program {
            Program::Postfix => self.site.value(scope, name),
            Program::Dovecot => self.site.get(scope, name)?.to_owned(),
        };
        Some(value).filter(|it| !it.is_empty())
    }

    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.other(name)
            .is_some_and(|it| crate::values::is_yes(&it))
    }
}

/// Splits after the name at the start.
fn name(text: &str) -> (&str, &str) {
    let end = text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    text.split_at(end.unwrap_or(text.len()))
}

/// The text within the brackets that start `text`, and the rest.
fn enclosed(text: &str) -> Option<(&str, &str)> {
    let (open, close) = [('{', '}'), ('(', ')')]
        .into_iter()
        .find(|(open, _)| text.starts_with(*open))?;
    let mut depth = 0_usize;
    let end = text.find(|letter: char| {
        depth = depth + usize::from(letter == open) - usize::from(letter == close);
        depth == 0
    })?;
    Some((&text[1..end], &text[end + 1..]))
}

/// What `?SET`, `:UNSET` or `?{SET}:{UNSET}` gives (postconf(5), "Postfix main.cf file format").
fn chosen(condition: &str, is_set: bool) -> Option<&str> {
    let text = condition.get(1..)?;
    let (first, rest) = enclosed(text).unwrap_or((text, ""));
    let second = rest
        .strip_prefix(':')
        .and_then(enclosed)
        .map_or("", |it| it.0);
    match (condition.chars().next()?, is_set) {
        ('?', true) | (':', false) => Some(first),
        ('?', false) => Some(second),
        (':', true) => Some(""),
        _ => None,
    }
}

impl<'a> Site<'a> {
    pub(crate) fn new(settings: &'a [Setting]) -> Self {
        let mut site = Self {
            settings,
            values: HashMap::new(),
            variables: HashSet::new(),
        };
        for setting in settings {
            if !setting.is_section {
                let scope = site.values.entry(setting.scope.as_str()).or_default();
                scope.insert(setting.name.as_str(), setting.value.as_str());
            }
            let row = postfix::TABLE.find(&setting.name);
            if setting.program == Program::Postfix && row.is_none_or(|it| !it.is_needless()) {
                for reference in setting.value.split('$').skip(1) {
                    site.variables
                        .insert(name(reference.trim_start_matches(['{', '('])).0);
                }
            }
        }
        site
    }

    pub(crate) fn get(&self, scope: &str, name: &str) -> Option<&'a str> {
        self.values.get(scope)?.get(name).copied()
    }

    pub(crate) fn is_variable(&self, name: &str) -> bool {
        self.variables.contains(name)
    }

    /// A parameter of Postfix as a service sees it, unexpanded. `None` if its default is not known.
    pub(crate) fn parameter(&self, scope: &str, name: &str) -> Option<&'a str> {
        let given = self.get(scope, name).or_else(|| self.get(MAIN, name));
        given.or_else(|| postfix::default(self, scope, name))
    }

    /// A parameter of Postfix as a service sees it, expanded. Empty if its default is not known.
    pub(crate) fn value(&self, scope: &str, name: &str) -> String {
        self.expand(scope, self.parameter(scope, name).unwrap_or_default())
    }

    /// A variable without a known value stays, so that the result is not taken for complete.
    pub(crate) fn expand(&self, scope: &str, value: &str) -> String {
        let (mut text, mut left) = (String::new(), EXPANSIONS);
        self.expand_into(scope, value, &mut text, &mut left);
        text.trim().to_owned()
    }

    fn expand_into(&self, scope: &str, mut value: &str, text: &mut String, left: &mut usize) {
        while let Some((before, after)) = value.split_once('$') {
            let (reference, rest) = enclosed(after).unwrap_or_else(|| name(after));
            let (variable, condition) = name(reference);
            let known = self.parameter(scope, variable);
            let replacement = match condition {
                "" => known,
                _ => known.and_then(|it| chosen(condition, !it.is_empty())),
            };
            text.push_str(before);
            match replacement.filter(|_| *left > 0 && text.len() < LONGEST) {
                Some(replacement) => {
                    *left -= 1;
                    self.expand_into(scope, replacement, text, left);
                }
                None => {
                    text.push('$');
                    text.push_str(variable);
                }
            }
            value = rest;
        }
        text.push_str(value);
    }
}
