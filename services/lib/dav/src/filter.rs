//! The filters of calendar-query (RFC 4791 section 9.7) and addressbook-query (RFC 6352 section 10.5).

mod parse;
#[cfg(test)]
mod tests;
mod text;

use std::cell::OnceCell;

use postino_calendar::{Component, Period, Property, Series, Zone};

pub use parse::time_range;
pub use text::{COLLATIONS, TextMatch};

/// The components of which a calendar object has one type.
const ITEMS: [&str; 3] = ["VEVENT", "VTODO", "VJOURNAL"];

/// A condition on a calendar object or a vCard.
#[derive(Debug, Clone)]
pub struct Filter(Node);

/// A `comp-filter`, `prop-filter` or `param-filter`.
#[derive(Debug, Clone, Default)]
struct Node {
    /// In upper case.
    name: String,
    is_not_defined: bool,
    /// One test is enough.
    is_any_of: bool,
    tests: Vec<Test>,
}

#[derive(Debug, Clone)]
enum Test {
    Component(Node),
    Property(Node),
    Parameter(Node),
    Text(TextMatch),
    Time(Period),
}

impl Filter {
    /// Whether an object matches. `floating` is the zone of times that have none.
    pub fn matches(&self, object: &Component, floating: &Zone) -> bool {
        let subject = Subject {
            object,
            floating,
            series: OnceCell::new(),
        };
        !self.0.is_not_defined && subject.component(&self.0, object, object)
    }

    /// The component type that every match has, if there is one.
    pub fn component(&self) -> Option<&str> {
        Some(&self.item()?.name)
    }

    /// A period that every match touches, if there is one.
    pub fn period(&self) -> Option<Period> {
        let tests = self.item().unwrap_or(&self.0).required();
        tests.iter().find_map(|test| match test {
            Test::Time(period) => Some(*period),
            _ => None,
        })
    }

    /// Whether it tests more than [`Self::component`].
    pub fn needs_content(&self) -> bool {
        match self.0.tests.len() {
            0 => self.0.is_not_defined,
            1 => self.item().is_none_or(|item| !item.tests.is_empty()),
            _ => true,
        }
    }

    fn item(&self) -> Option<&Node> {
        self.0.required().iter().find_map(|test| match test {
            Test::Component(it) if !it.is_not_defined && ITEMS.contains(&&*it.name) => Some(it),
            _ => None,
        })
    }
}

impl Node {
    /// The tests that every match passes.
    fn required(&self) -> &[Test] {
        match self.is_any_of && self.tests.len() > 1 {
            true => &[],
            false => &self.tests,
        }
    }

    fn passes(&self, test: impl FnMut(&Test) -> bool) -> bool {
        match self.is_any_of && !self.tests.is_empty() {
            true => self.tests.iter().any(test),
            false => self.tests.iter().all(test),
        }
    }

    fn finds<T>(&self, mut named: impl Iterator<Item = T>, matches: impl FnMut(T) -> bool) -> bool {
        match self.is_not_defined {
            true => named.next().is_none(),
            false => named.any(matches),
        }
    }
}

/// A name without a group stands for every group (RFC 6352 section 10.5.1).
pub(crate) fn has_name(property: &Property, name: &str) -> bool {
    match (name.split_once('.'), &property.group) {
        (Some((group, name)), Some(own)) => own.eq_ignore_ascii_case(group) && property.is(name),
        _ => property.is(name),
    }
}

struct Subject<'a> {
    object: &'a Component,
    floating: &'a Zone,
    series: OnceCell<Option<Series<'a>>>,
}

impl<'a> Subject<'a> {
    fn series(&self) -> Option<&Series<'a>> {
        self.series
            .get_or_init(|| Series::new(self.object, self.floating).ok())
            .as_ref()
    }

    fn component(&self, node: &Node, parent: &'a Component, component: &'a Component) -> bool {
        node.passes(|test| match test {
            Test::Component(node) => node.finds(component.children(&node.name), |child| {
                self.component(node, component, child)
            }),
            Test::Property(node) => {
                let named = component
                    .properties
                    .iter()
                    .filter(|it| has_name(it, &node.name));
                node.finds(named, |property| self.property(node, property))
            }
            Test::Time(period) => self.overlaps(parent, component, *period),
            Test::Parameter(_) | Test::Text(_) => false,
        })
    }

    fn overlaps(&self, parent: &'a Component, component: &'a Component, period: Period) -> bool {
        let Some(series) = self.series() else {
            return true;
        };
        let found = match component.name.as_str() {
            "VCALENDAR" => Ok(component
                .items()
                .any(|it| self.overlaps(component, it, period))),
            "VALARM" => series.alarm_overlaps(parent, component, period),
            _ => series.overlaps(component, period),
        };
        // A rule that is too costly to follow must not hide its event, or fail the whole query.
        found.unwrap_or(true)
    }

    fn property(&self, node: &Node, property: &Property) -> bool {
        node.passes(|test| match test {
            Test::Text(text) => text.matches(&property.text()),
            Test::Time(period) => self
                .series()
                .is_none_or(|it| it.property_overlaps(property, *period)),
            Test::Parameter(node) => parameter(node, property),
            Test::Component(_) | Test::Property(_) => false,
        })
    }
}

fn parameter(node: &Node, property: &Property) -> bool {
    let values = || property.parameter_values(&node.name);
    node.finds(values().take(1), |_| {
        node.passes(|test| matches!(test, Test::Text(text) if text.matches_any(values())))
    })
}
