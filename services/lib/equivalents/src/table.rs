//! A table from the names of settings to advice.

use std::collections::HashMap;
use std::sync::OnceLock;

use crate::advice::{Advice, Topic};
use crate::site::Given;
use crate::values;

type Commands = &'static [&'static str];
/// Returns `None` if it cannot translate the value.
pub(crate) type Translate = fn(&Given<'_>) -> Option<Advice>;

#[derive(Clone, Copy)]
enum Rule {
    Needless(&'static str),
    /// The text says which other advice covers it, or why no value needs anything.
    Covered(&'static str),
    /// The values with which Postino behaves the same, and the text for any other.
    Unless(&'static [&'static str], &'static str),
    ByHand(&'static str, Commands),
    Lacking(&'static str, Commands),
    /// Our setting, and the least value that it takes.
    Number(&'static str, u32),
    /// Our setting. A bare number is seconds.
    Time(&'static str),
    /// An empty value turns the setting off.
    With(Translate),
    /// An empty value has a meaning too.
    Always(Translate),
    /// A list of Postfix's restrictions, each of which gets its own advice.
    Restrictions,
}

pub(crate) struct Row {
    topic: Topic,
    /// Separated by white space. A name may have one `*`, if the row asks for a decision.
    names: &'static str,
    rule: Rule,
}

const fn row(topic: Topic, names: &'static str, rule: Rule) -> Row {
    Row { topic, names, rule }
}

pub(crate) const fn needless(names: &'static str, why: &'static str) -> Row {
    row(Topic::Other, names, Rule::Needless(why))
}

pub(crate) const fn covered(names: &'static str, why: &'static str) -> Row {
    row(Topic::Other, names, Rule::Covered(why))
}

pub(crate) const fn unless(
    topic: Topic,
    names: &'static str,
    values: &'static [&'static str],
    text: &'static str,
) -> Row {
    row(topic, names, Rule::Unless(values, text))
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

pub(crate) const fn always(topic: Topic, names: &'static str, translate: Translate) -> Row {
    row(topic, names, Rule::Always(translate))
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
        // The default of a name that only fits a pattern is not known.
        let is_off =
            (value.is_empty() || value.eq_ignore_ascii_case("no")) && !self.names.contains('*');
        let run = |advice: Advice, commands: Commands| {
            commands.iter().fold(advice, |advice, it| advice.run(it))
        };
        let by_hand = |key: &str| Advice::by_hand(&format!("`{key}` does not take this value."));
        let advice = match self.rule {
            Rule::Needless(why) => Advice::needless(why),
            Rule::Covered(why) => Advice::settled(why),
            Rule::Unless(values, text) => {
                match values.iter().any(|it| it.eq_ignore_ascii_case(value)) {
                    true => Advice::settled("Postino behaves the same."),
                    false => Advice::lacking(text),
                }
            }
            Rule::With(_) if value.is_empty() && !given.setting.is_section => Advice::off(),
            Rule::With(translate) | Rule::Always(translate) => {
                translate(given).unwrap_or_else(|| {
                    Advice::by_hand("This command cannot translate the value. See settings.md.")
                })
            }
            Rule::Restrictions => Advice::off(),
            _ if is_off => Advice::off(),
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
        match advice.topic {
            Topic::Other => advice.about(self.topic),
            _ => advice,
        }
    }
}

/// A whole name wins over a pattern, and an earlier pattern over a later one.
pub(crate) struct Table {
    rows: &'static [Row],
    by_name: OnceLock<HashMap<&'static str, &'static Row>>,
}

impl Table {
    pub(crate) const fn new(rows: &'static [Row]) -> Self {
        Self {
            rows,
            by_name: OnceLock::new(),
        }
    }

    /// Names that together reach all advice.
    pub(crate) fn examples(&self) -> Vec<String> {
        let mut examples: Vec<String> = Vec::new();
        for row in self.rows {
            let is_fixed = matches!(row.rule, Rule::Needless(_) | Rule::Covered(_));
            let count = if is_fixed { 1 } else { usize::MAX };
            examples.extend(
                row.names
                    .split_whitespace()
                    .take(count)
                    .map(|it| it.replace('*', "x")),
            );
        }
        examples
    }

    pub(crate) fn exact(&self, name: &str) -> Option<&'static Row> {
        let names = |row: &'static Row| row.names.split_whitespace().map(move |it| (it, row));
        let by_name = self
            .by_name
            .get_or_init(|| self.rows.iter().flat_map(names).collect());
        by_name.get(name).copied()
    }

    pub(crate) fn by_pattern(&self, name: &str) -> Option<&'static Row> {
        let fits = |pattern: &str| {
            let ends = pattern.split_once('*');
            ends.is_some_and(|(start, end)| name.starts_with(start) && name.ends_with(end))
        };
        let mut rows = self.rows.iter().filter(|it| it.names.contains('*'));
        rows.find(|it| it.names.split_whitespace().any(fits))
    }

    pub(crate) fn find(&self, name: &str) -> Option<&'static Row> {
        self.exact(name).or_else(|| self.by_pattern(name))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::Rule;
    use crate::{dovecot, postfix};

    #[test]
    fn a_pattern_always_asks_for_a_decision_and_no_name_has_two_rows() {
        for table in [&postfix::TABLE, &postfix::RESTRICTIONS, &dovecot::TABLE] {
            let mut seen = HashSet::new();
            for row in table.rows {
                let decides = matches!(row.rule, Rule::ByHand(..) | Rule::Lacking(..));
                for name in row.names.split_whitespace() {
                    assert!(decides || !name.contains('*'), "{name}");
                    assert!(seen.insert(name), "{name}");
                }
            }
        }
    }
}
