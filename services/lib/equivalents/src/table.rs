//! A table from the names of settings to advice.

use crate::advice::{Advice, Topic};
use crate::site::Given;
use crate::values;

type Commands = &'static [&'static str];
/// Returns `None` if it cannot translate the value.
pub(crate) type Translate = fn(&Given<'_>) -> Option<Advice>;

#[derive(Clone, Copy)]
enum Rule {
    Needless(&'static str),
    Same(&'static str, Commands),
    ByHand(&'static str, Commands),
    Lacking(&'static str, Commands),
    /// Our setting, and the least value that it takes.
    Number(&'static str, u32),
    /// Our setting. A bare number is seconds.
    Time(&'static str),
    With(Translate),
    /// A list of Postfix's restrictions, each of which gets its own advice.
    Restrictions,
}

pub(crate) struct Row {
    topic: Topic,
    /// Separated by white space. A name may have one `*`.
    names: &'static str,
    rule: Rule,
}

const fn row(topic: Topic, names: &'static str, rule: Rule) -> Row {
    Row { topic, names, rule }
}

pub(crate) const fn needless(names: &'static str, why: &'static str) -> Row {
    row(Topic::Other, names, Rule::Needless(why))
}

pub(crate) const fn same(
    topic: Topic,
    names: &'static str,
    text: &'static str,
    run: Commands,
) -> Row {
    row(topic, names, Rule::Same(text, run))
}

pub(crate) const fn by_hand(
    topic: Topic,
    names: &'static str,
    text: &'static str,
    run: Commands,
) -> Row {
    row(topic, names, Rule::ByHand(text, run))
}

pub(crate) const fn lacking(
    topic: Topic,
    names: &'static str,
    text: &'static str,
    run: Commands,
) -> Row {
    row(topic, names, Rule::Lacking(text, run))
}

pub(crate) const fn number(names: &'static str, key: &'static str, least: u32) -> Row {
    row(Topic::Other, names, Rule::Number(key, least))
}

pub(crate) const fn time(names: &'static str, key: &'static str) -> Row {
    row(Topic::Other, names, Rule::Time(key))
}

pub(crate) const fn with(topic: Topic, names: &'static str, translate: Translate) -> Row {
    row(topic, names, Rule::With(translate))
}

pub(crate) const fn restrictions(names: &'static str) -> Row {
    row(Topic::Refusals, names, Rule::Restrictions)
}

impl Row {
    pub(crate) fn is_restrictions(&self) -> bool {
        matches!(self.rule, Rule::Restrictions)
    }

    pub(crate) fn is_needless(&self) -> bool {
        matches!(self.rule, Rule::Needless(_))
    }

    pub(crate) fn advise(&self, given: &Given<'_>) -> Advice {
        let value = given.value.as_str();
        let is_off = value.is_empty() || value.eq_ignore_ascii_case("no");
        let run = |advice: Advice, commands: Commands| {
            commands.iter().fold(advice, |advice, it| advice.run(it))
        };
        let by_hand = |key: &str| Advice::by_hand(&format!("`{key}` does not take this value."));
        let advice = match self.rule {
            Rule::Needless(why) => Advice::needless(why),
            Rule::With(translate) if given.setting.is_section || !value.is_empty() => {
                translate(given).unwrap_or_else(|| {
                    Advice::by_hand("This command cannot translate the value. See settings.md.")
                })
            }
            Rule::With(_) | Rule::Restrictions => Advice::off(),
            _ if is_off => Advice::off(),
            Rule::Same(text, commands) => run(Advice::same(text), commands),
            Rule::ByHand(text, commands) => run(Advice::by_hand(text), commands),
            Rule::Lacking(text, commands) => run(Advice::lacking(text), commands),
            Rule::Number(key, least) => match value.parse::<u32>() {
                Ok(number) if number >= least => Advice::same("").set(key, number),
                _ => by_hand(key),
            },
            Rule::Time(key) => match values::seconds(value, 1) {
                Some(seconds @ 1..) => Advice::same("").set_text(key, values::duration(seconds)),
                _ => by_hand(key),
            },
        };
        advice.about(self.topic)
    }
}

/// A whole name wins over a pattern, and an earlier pattern over a later one.
pub(crate) struct Table(pub(crate) &'static [Row]);

impl Table {
    /// Names that together reach all advice.
    pub(crate) fn examples(&self) -> Vec<String> {
        let mut examples: Vec<String> = Vec::new();
        for row in self.0 {
            let count = if row.is_needless() { 1 } else { usize::MAX };
            examples.extend(
                row.names
                    .split_whitespace()
                    .take(count)
                    .map(|it| it.replace('*', "x")),
            );
        }
        examples
    }

    fn first(&self, fits: impl Fn(&str) -> bool) -> Option<&'static Row> {
        let rows: &'static [Row] = self.0;
        rows.iter()
            .find(|row| row.names.split_whitespace().any(&fits))
    }

    pub(crate) fn exact(&self, name: &str) -> Option<&'static Row> {
        self.first(|it| it == name)
    }

    pub(crate) fn by_pattern(&self, name: &str) -> Option<&'static Row> {
        self.first(|it| {
            let ends = it.split_once('*');
            ends.is_some_and(|(start, end)| name.starts_with(start) && name.ends_with(end))
        })
    }

    pub(crate) fn find(&self, name: &str) -> Option<&'static Row> {
        self.exact(name).or_else(|| self.by_pattern(name))
    }
}
